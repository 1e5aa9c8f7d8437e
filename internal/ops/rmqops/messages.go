package rmqops

import (
	"context"
	"maps"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/rmqtransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// messageOf converts a delivery, and parses how it failed.
func messageOf(m topology.Manifest, d *amqp091.Delivery) ops.Message {
	msg := ops.NewMessage(m, consumer.ParseDeadOf(m, rmqtransport.MessageOf(d)))
	msg.Record = func() jsonl.Record { return recordOf(d) }
	return msg
}

// failedMessages returns the topic's Peek, Move and Purge.
func (t *topic) failedMessages() ops.FailedMessages[*amqp091.Delivery] {
	return ops.FailedMessages[*amqp091.Delivery]{
		Manifest: t.m,
		Message:  func(_ topology.ManifestQueue, d *amqp091.Delivery) ops.Message { return messageOf(t.m, d) },
		WithBody: withBody,
		Retries:  t.retries(),
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*amqp091.Delivery], error) {
			queue, err := t.open(rmqtransfer.Open, q)
			return queueWithAdvice{queue, func(err error) error { return withAdvice(t.m, q, err) }}, err
		},
	}
}

func (t *topic) open(
	open func(rmqtransfer.Config, topology.Manifest, topology.ManifestQueue) rmqtransfer.Queue, q topology.ManifestQueue,
) (rmqtransfer.Queue, error) {
	broker, err := t.access.AMQP(t.m.VHost)
	if err != nil {
		return rmqtransfer.Queue{}, err
	}
	cfg := rmqtransfer.Config{Dial: broker.Dial, Management: t.management, NoTestRead: t.access.NoTestRead}
	if client, err := t.sharedClient(t.access.Config); err == nil { // some runs need no management API
		cfg.Dial = client.InMajority(broker)
	}
	return open(cfg, t.m, q), nil
}

// management returns a view of the management API with an empty cache, so that the message-loss checks of a long-lived
// process see the current limits and routes.
func (t *topic) management(ctx context.Context) (rmqtransfer.Management, error) {
	client, err := t.Admin(ctx)
	if err != nil {
		return nil, err
	}
	return client.FreshView(), nil
}

// queueWithAdvice adds the command's advice to a queue's errors.
type queueWithAdvice struct {
	rmqtransfer.Queue
	advise func(error) error
}

func (q queueWithAdvice) Run(
	ctx context.Context, to transfer.Target, s rmqtransfer.Selection,
) (transfer.Report, error) {
	r, err := q.Queue.Run(ctx, to, s)
	for i := range r.Failures {
		r.Failures[i].Err = q.advise(r.Failures[i].Err)
	}
	return r, q.advise(err)
}

func (q queueWithAdvice) Purge(ctx context.Context) (transfer.Report, error) {
	r, err := q.Queue.Purge(ctx)
	return r, q.advise(err)
}

func withBody(_ topology.ManifestQueue, original *amqp091.Delivery, body []byte, patchDigest string) *amqp091.Delivery {
	clone := withHeaders(original, amqp091.Table{topology.HeaderEdited: patchDigest})
	clone.Body = body
	return clone
}

func withHeaders(original *amqp091.Delivery, headers map[string]any) *amqp091.Delivery {
	clone := *original
	clone.Headers = amqp091.Table{}
	maps.Copy(clone.Headers, original.Headers)
	maps.Copy(clone.Headers, headers)
	return &clone
}
