package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

const newDelays = `["100ms", "1s", "2s"]`

// changeDelays applies new retry delays while a consumer polls the manifest for changes. It then publishes a failing
// message to show the new delays.
func changeDelays(ctx context.Context, b *broker, ws *demo.Workspace, consumerURL string, m redeliver.Manifest) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	var latestManifest atomic.Pointer[redeliver.Manifest] // a service would read a file or a parameter
	latestManifest.Store(&m)
	source := func(context.Context) ([]byte, error) { return latestManifest.Load().Bytes(), nil }
	followedManifest, err := redeliver.FollowManifest(ctx, source, time.Second)
	if err != nil {
		return err
	}
	start := time.Now()
	consumer, err := rabbitmq.Open(ctx, rabbitmq.Config{
		URL: consumerURL, Manifest: followedManifest, Handler: redeliver.JSON(new(handler).handle),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(e redeliver.Event) {
			if e.Message != nil {
				demo.PrintEvent(start, e.Message.ID, e)
			}
		}},
	})
	if err != nil {
		return err
	}
	defer consumer.Close()
	go func() { _ = consumer.Run(ctx) }() // Close returns its error

	fmt.Printf("the consumer runs policy %s; applying delays = %s\n", consumer.Health().Policy, newDelays)
	ws.SetVariable("delays", newDelays)
	if err := ws.Run(ctx, "apply", "-input=false", "-auto-approve"); err != nil {
		return err
	}
	newManifest, _, err := readOutputs(ctx, ws)
	if err != nil {
		return err
	}
	latestManifest.Store(&newManifest)
	if err := await(ctx, func() bool { return consumer.Health().Policy == newManifest.Policy() }); err != nil {
		return fmt.Errorf("waiting for the new policy: %w", err)
	}
	fmt.Printf("the consumer runs policy %s, without a restart\n\n", newManifest.Policy())
	if err := publishFlaky(ctx, b, newManifest); err != nil {
		return err
	}
	return errors.Join(await(ctx, func() bool { return consumer.Stats().Acked > 0 }), consumer.Close())
}

func publishFlaky(ctx context.Context, b *broker, m redeliver.Manifest) error {
	adminURL := b.urlOf(url.UserPassword(b.username, b.password))
	publisher, err := rabbitmq.OpenPublisher(ctx, rabbitmq.Config{URL: adminURL, Manifest: m})
	if err != nil {
		return err
	}
	defer publisher.Close()
	return publisher.Publish(ctx, redeliver.Outgoing{
		ID: "flaky", Body: []byte(`{"wish":"fail twice"}`), RoutingKey: "order.placed",
	})
}

func await(ctx context.Context, condition func() bool) error {
	for ctx.Err() == nil && !condition() {
		time.Sleep(50 * time.Millisecond)
	}
	return ctx.Err()
}
