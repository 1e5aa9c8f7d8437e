package main

import (
	"context"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
)

const (
	// watermillPrefetch is the prefetch of Watermill's ready-made configurations.
	watermillPrefetch = 1
	// equalPrefetch is the prefetch of both consumers in the comparison with a tuned Watermill.
	equalPrefetch = 100
)

// watermillLoop is one subscription of Watermill's AMQP subscriber, without its router. Only the prefetch and the
// queue's arguments differ from its configuration for durable queues. Watermill declares the queue again.
func watermillLoop(prefetch int) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		cfg := amqp.NewDurableQueueConfig(t.testbed.url)
		cfg.Queue.Arguments, cfg.Consume.Qos.PrefetchCount = map[string]any(t.Doc.WorkQueue.Arguments), prefetch
		subscriber, err := amqp.NewSubscriber(cfg, watermill.NopLogger{})
		if err != nil {
			return err
		}
		defer subscriber.Close()
		messages, err := subscriber.Subscribe(ctx, t.Doc.WorkQueue.Name)
		if err != nil {
			return err
		}
		for msg := range messages {
			m.countDelivery()
			msg.Ack()
		}
		return unlessDone(ctx, errClosed)
	}
}
