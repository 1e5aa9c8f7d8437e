package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// testbed is the vhost in which the benchmark runs. Its connection declares the queues; the measured loops have
// their own connections.
type testbed struct {
	options
	vhost      string
	conn       *amqp091.Connection
	topicCount int // how many topics were declared

	// caseName and runSize are the name and the number of messages of the current run.
	caseName string
	runSize  int
}

// openTestbed connects. The connection outlives ctx, so that an interrupted run can remove its topic.
func openTestbed(ctx context.Context, o options) (*testbed, error) {
	uri, err := amqp091.ParseURI(o.url)
	if err != nil {
		return nil, errors.New("the broker's URL is not one") // the parse error may quote a password
	}
	p := &testbed{options: o, vhost: uri.Vhost}
	p.conn, err = p.dial(context.WithoutCancel(ctx))
	return p, err
}

// dial opens a connection, which is closed when ctx is done.
func (p *testbed) dial(ctx context.Context) (*amqp091.Connection, error) {
	conn, err := amqp091.Dial(p.url)
	if err != nil {
		return nil, fmt.Errorf("connecting to vhost %q: %w", p.vhost, err)
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return conn, nil
}

// topic is the newly declared topology of one run.
type topic struct {
	topics.Topic
	testbed *testbed
	ch      *amqp091.Channel
	objects rmqtopology.Objects
}

// topic declares a new topic. The function schedule sets the retry strategy and delays in the topic's spec.
func (p *testbed) topic(schedule func(*rmqtopology.Spec)) (_ *topic, err error) {
	p.topicCount++
	spec := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "bench-" + strconv.Itoa(p.topicCount), VHost: p.vhost},
		Retry:    topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Jitter: topology.DefaultJitter},
	}
	spec.DeadLetterQueue = spec.DeadLetterQueueName()
	schedule(&spec)
	t := &topic{testbed: p}
	if t.objects, err = spec.Build(); err != nil {
		return nil, err
	}
	if t.Topic, err = topics.RabbitMQ(p.url, spec); err != nil {
		return nil, fmt.Errorf("declaring topic %q: %w", spec.Topic, err)
	}
	t.ch, err = p.conn.Channel()
	return t, err
}

// remove deletes the topic with its messages.
func (t *topic) remove() error {
	for _, q := range t.objects.Queues {
		if _, err := t.ch.QueueDelete(q.Name, false, false, false); err != nil {
			return fmt.Errorf("deleting queue %q: %w", q.Name, err)
		}
	}
	for _, e := range t.objects.Exchanges {
		if err := t.ch.ExchangeDelete(e.Name, false, false); err != nil {
			return fmt.Errorf("deleting exchange %q: %w", e.Name, err)
		}
	}
	if err := t.ch.Close(); err != nil {
		return fmt.Errorf("closing a channel: %w", err)
	}
	return nil
}

// checkMinDepth fails unless at least n messages are ready in a queue.
func (t *topic) checkMinDepth(queue string, n int) error {
	q, err := t.ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	switch {
	case err != nil:
		return fmt.Errorf("asking for the depth of queue %q: %w", queue, err)
	case q.Messages < n:
		return fmt.Errorf("queue %q has %d messages, not %d: some are lost", queue, q.Messages, n)
	default:
		return nil
	}
}

// fill puts n messages into the work queue and returns when all are confirmed.
func (t *topic) fill(ctx context.Context, n int) error {
	if err := t.Fill(ctx, n); err != nil {
		return fmt.Errorf("filling queue %q: %w", t.Doc.WorkQueue.Name, err)
	}
	return nil
}
