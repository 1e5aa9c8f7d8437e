package rmqops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// retries returns the retries in the topic's hold queues.
func (t *topic) retries() ops.StoredRetries[*amqp091.Delivery] {
	return ops.StoredRetries[*amqp091.Delivery]{
		Queues: t.m.HoldQueues, Message: t.retryOf, CountHidden: t.countHidden, CountLag: statisticsLag,
		Open: func(q topology.ManifestQueue) (transfer.Queue[*amqp091.Delivery], error) {
			queue, err := t.open(rmqtransfer.OpenHold, q)
			return queueWithAdvice{queue, func(err error) error { return withAdvice(t.m, q, err) }}, err
		},
		WithHeaders: withHeaders,
	}
}

// statisticsLag is the age that RabbitMQ's counts can have.
const statisticsLag = 10 * time.Second

// subscriptionsTimeout bounds a count that a survey can do without.
const subscriptionsTimeout = time.Second

// countHidden counts the messages that consumers have, or that the broker delays. Consumers that pause or stop requeue
// their retries, so the ready messages then count too.
func (t *topic) countHidden(ctx context.Context) (n ops.HiddenCount, err error) {
	if _, err := t.sharedClient(t.access.Config); err != nil {
		return n, err
	}
	subscribed := t.countSubscriptions(ctx) // first, because the replicas have just counted theirs
	status, err := t.Status(ctx)
	if err != nil && !errors.Is(err, rmqadmin.ErrUnauthorized) {
		err = connerr.Transient(err)
	}

	mayDelay := func(q ops.Queue) bool {
		return q.Role == topology.RoleWork && (q.DelaysRetries || t.m.Discovery != nil)
	}
	if !slices.ContainsFunc(status.Queues, mayDelay) {
		n.Subscribed = subscribed
	}

	n.Consumers = new(0)
	for _, q := range status.Queues {
		if q.Role == topology.RoleWork && q.Consumers != nil {
			*n.Consumers += *q.Consumers
		}

		switch {
		case q.Role != topology.RoleWork:
		case q.Messages == nil && q.State != "":
			return n, connerr.Transient(fmt.Errorf("queue %q has the state %q", q.Name, q.State))
		case q.Messages == nil || q.Ready == nil || q.Unacked == nil:
			return ops.HiddenCount{Messages: -1, Subscribed: n.Subscribed}, nil
		case t.m.Paused || q.Consumers != nil && *q.Consumers == 0:
			n.Messages += int(*q.Messages)
		case mayDelay(q):
			n.Messages += int(*q.Messages - *q.Ready)
		default:
			n.Messages += int(*q.Unacked)
		}
	}
	return n, err
}

// countSubscriptions counts the consumers of the work queues over AMQP, which has no lag. It returns nil if the user
// cannot, and the statistics then have to do.
func (t *topic) countSubscriptions(ctx context.Context) *int {
	ctx, cancel := context.WithTimeout(ctx, subscriptionsTimeout)
	defer cancel()

	broker, err := t.access.AMQP(t.m.VHost)
	if err != nil {
		return nil
	}
	conn, err := broker.Dial(ctx, " (count)")
	if err != nil {
		return nil
	}
	defer conn.Close(ctx)
	defer context.AfterFunc(ctx, conn.Abandon)()

	sum := 0
	for _, q := range t.m.WorkQueues() {
		live, err := conn.FindQueue(q.Name)
		if err != nil {
			return nil
		}
		sum += live.Consumers
	}
	return &sum
}

func (t *topic) retryOf(q topology.ManifestHoldQueue, d *amqp091.Delivery) ops.Message {
	msg := messageOf(t.m, d)
	rejections := rmqtopology.Rejections(msg.Headers, t.m.WorkQueue.Name)
	attempts := int(t.m.Headers.Retries(msg.Headers) + rejections)
	// Topics can share a custom hold queue, which then tells their messages apart by the routing key.
	if attempts == 0 || rejections == 0 && q.Route != nil && q.Route.RoutingKey != d.RoutingKey {
		return msg
	}
	// RabbitMQ does not show when a message expires, and few conventions record when it failed.
	var due time.Time
	if rejections > 0 || t.m.Headers.LastFailedAt != "" && msg.Headers[t.m.Headers.LastFailedAt] != nil {
		due = msg.FailedAt.Add(time.Duration(q.Delay))
	} else {
		msg.FailedAt = time.Time{}
	}
	return msg.Waiting(t.m, q, attempts, due)
}
