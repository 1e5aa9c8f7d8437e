package redeliver_test

import (
	"context"
	"log"
	"net/http"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/secrets"
)

// Operators list this consumer's failing messages at its probe port. With the token, they can also retry or dead-letter
// them at once.
func ExampleHealthHandler_retries() {
	// The function open stands for Open of a broker's package, such as redeliver/rabbitmq.
	serve := func(ctx context.Context, open func(redeliver.Config) (redeliver.Runner, error)) error {
		consumer, err := open(redeliver.Config{ActionToken: secrets.File("/run/secrets/action-token")})
		if err != nil {
			return err
		}
		probes := &http.Server{Addr: ":8081", Handler: redeliver.HealthHandler(consumer), ReadHeaderTimeout: time.Second}
		go func() { log.Println(probes.ListenAndServe()) }()
		return consumer.Run(ctx)
	}
	_ = serve
}
