// Command demo-nats runs the quickstart for NATS JetStream on a private server. It cleans up even if it is interrupted.
package main

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func main() { demo.Main(run) }

func run(ctx context.Context) error {
	demo.Heading("1. Start a NATS server")
	server, err := natstest.Start(ctx, natstest.Options{})
	if err != nil {
		return err
	}
	defer server.Close()
	fmt.Println("JetStream at", server.Address())
	return demo.Stream{
		Example: "quickstart-nats", Env: demo.EnvWithOnly("REDELIVER_NATS_", "URL", server.URL()), AddUser: server.SetUser,
		Drift: func(ctx context.Context) error { return causeDrift(ctx, server.URL()) },
		OpenPublisher: func(ctx context.Context, url string, m redeliver.Manifest) (redeliver.Publisher, error) {
			return nats.OpenPublisher(ctx, nats.Config{URL: url, Manifest: m})
		},
		Open: func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.Handler) (redeliver.Runner, error) {
			return nats.Open(ctx, nats.Config{URL: url, Manifest: m, Consumer: cfg, Handler: h})
		},
		HandleDead: func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.DeadHandler) (redeliver.Runner, error) {
			return nats.HandleDead(ctx, nats.Config{URL: url, Manifest: m, Consumer: cfg}, h)
		},
	}.Run(ctx)
}

func causeDrift(ctx context.Context, url string) error {
	fmt.Println("consumer orders-consumer: max_deliver -1 -> 2")
	conn, err := natsapi.Dial(ctx, natsapi.Config{URL: url})
	if err != nil {
		return err
	}
	defer conn.Close()
	queue := natstopology.Spec{Names: topology.Names{Topic: "orders"}}.Queue()
	queue.ConsumerSettings[natstopology.MaxDeliver] = "2"
	return natsadmin.Apply(ctx, conn, queue)
}
