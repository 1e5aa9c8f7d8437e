//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	topic     = "bench-triage"
	queueName = topic + "-dlq"
)

// queue is the dead-letter queue of a topic, with the default arguments.
type queue struct {
	conn           *amqp091.Connection
	ch             *amqp091.Channel
	publishedCount int
}

// openQueue declares the queue, and writes its topic's manifest to a file.
func openQueue(manifest string) (*queue, error) {
	url := os.Getenv(rmqtest.EnvAMQPURL)
	if url == "" {
		return nil, fmt.Errorf("no broker: run it with bin/withbroker, which sets %s", rmqtest.EnvAMQPURL)
	}
	m, err := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: topic, VHost: "/"}, DeadLetterQueue: queueName,
		Retry: topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 1, Delays: []time.Duration{time.Second}},
	}.Manifest()
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(manifest, m.Encode(), 0o600); err != nil {
		return nil, err
	}
	q := &queue{}
	if q.conn, err = amqp091.Dial(url); err != nil {
		return nil, err
	}
	if q.ch, err = q.conn.Channel(); err != nil {
		return nil, err
	}
	_, err = q.ch.QueueDeclare(queueName, true, false, false, false, amqp091.Table(m.DeadLetter.Arguments))
	return q, err
}

// fill publishes up to n messages in total, and waits until exactly that many are ready.
func (q *queue) fill(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for ; q.publishedCount < n && ctx.Err() == nil; q.publishedCount++ {
		if err := q.ch.PublishWithContext(ctx, "", queueName, false, false, message(q.publishedCount)); err != nil {
			return err
		}
	}
	for {
		state, err := q.ch.QueueDeclarePassive(queueName, true, false, false, false, nil)
		if err != nil || state.Messages == n {
			return err
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("the queue has %d messages, want %d: %w", state.Messages, n, err)
		}
	}
}

// message returns dead letter number i, which has a body of 1 KiB. Every error differs, and the messages form 20
// groups.
func message(i int) amqp091.Publishing {
	return amqp091.Publishing{
		MessageId: fmt.Sprint("m-", i), ContentType: "application/json", DeliveryMode: amqp091.Persistent, Timestamp: time.Now(),
		Body: fmt.Appendf(nil, `{"order":"%08d","note":"%s"}`, i, strings.Repeat("x", 994)),
		Headers: amqp091.Table{
			topology.Redeliver.Headers().Error: fmt.Sprintf("charging order %d: timeout after %d ms", i, 1000+i%500),
			topology.HeaderDeath: []any{amqp091.Table{
				"queue": topic, "reason": "rejected", "count": int64(1), "time": time.Now(), "exchange": "shop",
				"routing-keys": []any{fmt.Sprint("order.", i%20)},
			}},
		},
	}
}

func (q *queue) close() error {
	_, err := q.ch.QueueDelete(queueName, false, false, false)
	return errors.Join(err, q.conn.Close())
}
