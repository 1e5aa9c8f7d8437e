// Command demo-redis runs the quickstart for Redis Streams on a private server. It cleans up even if it is interrupted.
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

func main() { demo.Main(run) }

func run(ctx context.Context) error {
	demo.Heading("1. Start a Redis server")
	server, err := redistest.Start(ctx, redistest.Options{})
	if err != nil {
		return err
	}
	defer server.Close()
	fmt.Println("Redis at", server.Address())
	return demo.Stream{
		Example: "quickstart-redis", Env: demo.EnvWithOnly("REDELIVER_REDIS_", "URL", server.URL()), AddUser: server.SetUser,
		Drift: func(ctx context.Context) error { return causeDrift(ctx, server) },
		OpenPublisher: func(ctx context.Context, url string, m redeliver.Manifest) (redeliver.Publisher, error) {
			return redis.OpenPublisher(ctx, redis.Config{URL: url, Manifest: m})
		},
		Open: func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.Handler) (redeliver.Runner, error) {
			return redis.Open(ctx, redis.Config{URL: url, Manifest: m, Consumer: cfg, Handler: h})
		},
		HandleDead: func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.DeadHandler) (redeliver.Runner, error) {
			return redis.HandleDead(ctx, redis.Config{URL: url, Manifest: m, Consumer: cfg}, h)
		},
	}.Run(ctx)
}

func causeDrift(ctx context.Context, server *redistest.Server) error {
	fmt.Println("EXPIRE {orders}-dlq 86400")
	client := server.Client()
	defer client.Close()
	return client.Expire(ctx, "{orders}-dlq", 24*time.Hour).Err()
}
