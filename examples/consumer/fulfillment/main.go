// Command fulfillment publishes a shipment for each order. It has signals, probes and metrics.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverprom"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/secrets"
)

var (
	listen        = flag.String("listen", "127.0.0.1:9090", "address of the probes and metrics; :9090 in a pod")
	ordersFile    = flag.String("orders", "orders.manifest.json", "manifest of the topic to consume")
	shipmentsFile = flag.String("shipments", "shipments.manifest.json", "manifest of the topic to publish to")
	user          = flag.String("user", "fulfillment", "name of the broker's user")
	passwordFile  = flag.String("password-file", "password", "file with the password of the broker's user")
	tokenFile     = flag.String("token-file", "token", "file with the token that operators' commands need")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := redeliver.ShutdownSignals(context.Background())
	defer stop()

	metrics := redeliverprom.New(redeliverprom.Config{})
	prometheus.MustRegister(metrics)

	// Listen before connecting, so that /livez answers while the service waits for the broker.
	var probes redeliver.HealthProbes
	mux := http.NewServeMux()
	mux.Handle("/", &probes)
	mux.Handle("/metrics", promhttp.Handler())
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", *listen)
	if err != nil {
		return err
	}
	go func() { log.Fatal(http.Serve(listener, mux)) }()

	readPassword := secrets.File(*passwordFile)
	cfg := rabbitmq.Config{
		URL: os.Getenv("AMQP_URL"),
		Credentials: func(context.Context) (rabbitmq.Credentials, error) {
			password, err := readPassword()
			return rabbitmq.Credentials{User: *user, Password: password}, err
		},
		Consumer: redeliver.Config{
			HandlerTimeout: time.Minute,
			WaitForBroker:  5 * time.Minute, // the publisher waits too
			ActionToken:    secrets.File(*tokenFile),
			Telemetry:      metrics,
			// One customer's backlog leaves half of the workers to the others.
			KeyLimit: redeliver.KeyLimit{Key: redeliver.KeyFromHeader("customer"), Workers: 4},
		},
		Publisher: redeliver.PublisherConfig{Telemetry: metrics},
	}

	if cfg.Manifest, err = redeliver.FollowManifest(ctx, redeliver.ManifestFile(*shipmentsFile), 0); err != nil {
		return unlessStopped(ctx, err)
	}
	shipments, err := rabbitmq.OpenPublisher(ctx, cfg)
	if err != nil {
		return unlessStopped(ctx, err)
	}
	defer shipments.Close() // after Run, because handlers still publish during the shutdown

	if cfg.Manifest, err = redeliver.FollowManifest(ctx, redeliver.ManifestFile(*ordersFile), 0); err != nil {
		return unlessStopped(ctx, err)
	}
	cfg.Handler = newHandler(shipments)
	orders, err := rabbitmq.Open(ctx, cfg)
	if err != nil {
		return unlessStopped(ctx, err)
	}

	probes.Set(orders, redeliver.PublisherHealth(shipments))
	return orders.Run(ctx)
}

// unlessStopped drops the error of a start that a signal has interrupted.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return nil
}

type order struct{ ID string }

func newHandler(shipments redeliver.Publisher) redeliver.Handler {
	return redeliver.JSON(func(ctx context.Context, o order, msg *redeliver.Message) redeliver.Outcome {
		if o.ID == "" {
			return redeliver.Reject(errors.New("the order has no id"))
		}

		// A retry publishes the same id, so the next service can recognize a duplicate.
		shipment := redeliver.Outgoing{ID: "shipment-" + o.ID, Body: msg.Body}
		return redeliver.FromError(shipments.Publish(ctx, shipment))
	})
}
