//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// spec returns a topic with a work queue and a dead-letter queue.
func (s *site) spec(topic string) rmqtopology.Spec {
	return rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: topic, VHost: s.vhost},
		DeadLetterQueue: topic + "-dlq",
		Retry: topology.RetryPolicy{
			Strategy: topology.InPlace, MaxRetries: 1, Delays: []time.Duration{time.Second},
		},
	}
}

// writeManifest returns the name of the file.
func (s *site) writeManifest(spec rmqtopology.Spec) (string, error) {
	m, err := spec.Manifest()
	if err != nil {
		return "", err
	}
	file := filepath.Join(s.dir, spec.Topic+".json")
	return file, os.WriteFile(file, m.Encode(), 0o600)
}

// create declares a topic, and gives it n dead letters.
func (s *site) create(ctx context.Context, spec rmqtopology.Spec, n int) error {
	objects, err := spec.Build()
	if err != nil {
		return err
	}
	if err := rabbit.Declare(s.ch, objects); err != nil {
		return err
	}

	for i := range n {
		msg := deadLetter(spec.Topic, i)
		if err := s.ch.PublishWithContext(ctx, "", spec.DeadLetterQueue, false, false, msg); err != nil {
			return err
		}
	}
	return s.awaitDepth(ctx, spec.DeadLetterQueue, n)
}

// awaitDepth waits until exactly n messages are ready.
func (s *site) awaitDepth(ctx context.Context, queue string, n int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	err := harness.Until(ctx, 5*time.Millisecond, func() bool {
		state, _ := s.ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		return state.Messages == n
	})
	if err != nil {
		return fmt.Errorf("waiting for %d messages in queue %q: %w", n, queue, err)
	}
	return nil
}

var causes = []string{
	"dial tcp 10.0.3.17:5432: connect: connection refused",
	"the payment service answered 503 Service Unavailable",
	"context deadline exceeded while awaiting the headers",
	`pq: duplicate key violates constraint "payments_key"`,
}

// deadLetter has a body of 1 KiB, and an error of 200 bytes with six wrappers and the number of an order.
func deadLetter(topic string, i int) amqp091.Publishing {
	failure := fmt.Sprintf("handling the event: processing order %d: reserving the stock: charging the customer: "+
		"calling the payment gateway: storing the transaction: %s", 1_000_000+i, causes[i%len(causes)])

	return amqp091.Publishing{
		MessageId: fmt.Sprint("m-", i), ContentType: "application/json", DeliveryMode: amqp091.Persistent,
		Timestamp: time.Now(),
		Body:      fmt.Appendf(nil, `{"order":"%08d","note":"%s"}`, i, strings.Repeat("x", 994)),
		Headers: amqp091.Table{
			topology.Redeliver.Headers().Error: failure,
			topology.HeaderDeath: []any{amqp091.Table{
				"queue": topic, "reason": "rejected", "count": int64(1), "time": time.Now(), "exchange": "shop",
				"routing-keys": []any{"order.created"},
			}},
		},
	}
}
