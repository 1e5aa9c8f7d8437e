// Command shipping consumes orders and serves health probes.
package main

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

type order struct{ Address string }

func newHandler(ship func(context.Context, order) error) redeliver.Handler {
	return redeliver.JSON(func(ctx context.Context, o order, _ *redeliver.Message) redeliver.Outcome {
		if o.Address == "" {
			return redeliver.Reject(errors.New("the order has no address")) // a retry cannot help
		}
		if err := ship(ctx, o); err != nil {
			return redeliver.Retry(err)
		}
		return redeliver.Ack()
	})
}

func run() error {
	ctx, stop := redeliver.ShutdownSignals(context.Background())
	defer stop()
	manifest, err := redeliver.FollowManifest(ctx, redeliver.ManifestFile("orders.manifest.json"), 0)
	if err != nil {
		return err
	}
	probes, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:8080")
	if err != nil {
		return err
	}
	consumer, err := rabbitmq.Open(ctx, rabbitmq.Config{
		URL:      os.Getenv("AMQP_URL"),
		Manifest: manifest,
		Handler: newHandler(func(_ context.Context, o order) error {
			log.Println("shipping to", o.Address) // call your warehouse here
			return nil
		}),
	})
	if err != nil {
		return err
	}
	go func() { log.Println(http.Serve(probes, redeliver.HealthHandler(consumer))) }()
	return consumer.Run(ctx)
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
