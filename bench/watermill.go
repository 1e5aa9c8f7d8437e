package main

import (
	"context"
	"fmt"
	"sync"

	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	wmmessage "github.com/ThreeDotsLabs/watermill/message"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
)

const (
	// watermillPrefetch is the prefetch of Watermill's ready-made configurations.
	watermillPrefetch = 1
	// equalPrefetch is the prefetch of both consumers in the comparison with a tuned Watermill.
	equalPrefetch = 100
)

// watermillLoop is Watermill's AMQP subscriber, without its router. A subscription delivers one message at a time, so
// each worker has a subscription with its share of the prefetch. Watermill declares the queue again.
func watermillLoop(workers, prefetch int) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		cfg := amqp.NewDurableQueueConfig(t.testbed.url)
		cfg.Queue.Arguments, cfg.Consume.Qos.PrefetchCount = map[string]any(t.Doc.WorkQueue.Arguments), prefetch/workers
		cfg.Marshaler = textMarshaler{}
		subscriber, err := amqp.NewSubscriber(cfg, contest.WatermillLog{})
		if err != nil {
			return err
		}
		defer subscriber.Close()
		subscriptions := make([]<-chan *wmmessage.Message, workers)
		for i := range subscriptions {
			if subscriptions[i], err = subscriber.Subscribe(ctx, t.Doc.WorkQueue.Name); err != nil {
				return err
			}
		}
		var running sync.WaitGroup
		for _, messages := range subscriptions {
			running.Go(func() {
				for msg := range messages {
					// Watermill may subscribe again after ctx ends, and get the messages whose acks its close has lost.
					if ctx.Err() == nil {
						m.countDelivery()
					}
					msg.Ack()
				}
			})
		}
		running.Wait()
		return unlessDone(ctx, errClosed)
	}
}

// textMarshaler converts headers to text. Watermill's default refuses a number, such as our publisher's timestamp.
type textMarshaler struct{ amqp.DefaultMarshaler }

func (textMarshaler) Unmarshal(d amqp091.Delivery) (*wmmessage.Message, error) {
	msg := wmmessage.NewMessage(d.MessageId, d.Body)
	for name, value := range d.Headers {
		msg.Metadata.Set(name, fmt.Sprint(value))
	}
	return msg, nil
}
