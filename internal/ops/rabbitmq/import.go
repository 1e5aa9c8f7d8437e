package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
	rabbitmqtransfer "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer/jsonl"
)

// closeWithin bounds the closing of an importer's connections.
const closeWithin = 5 * time.Second

// importer publishes records as a move with the same options publishes deliveries.
type importer struct {
	m     topology.Manifest
	to    ops.ImportTarget
	queue topology.ManifestQueue // the dead-letter or parked queue
	move  rabbitmqtransfer.Options
	// limits are those of the target queues that drop their oldest messages.
	limits    map[string]rmqtopology.Capacity
	conn      *amqp.Conn // for counts: the broker may block the publisher's connection
	publisher *amqp.Publisher
}

// Importer connects, and reads the limits of the target.
func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, dial, _, err := t.begin(ctx, role)
	if err != nil {
		return nil, err
	}
	i := &importer{m: t.m, to: to, queue: queue, move: rabbitmqtransfer.Options{RoutingKey: to.Queue, Edit: rabbitmqtransfer.KeepHistory}}
	switch {
	case to.Replay:
		i.move = rabbitmqtransfer.Replay(t.m, i.move, false)
	case to.Queue == "", to.Queue == queue.Name:
		i.move.RoutingKey, i.move.Edit = queue.Name, restore
	}
	if i.conn, err = dial(ctx, " (import)"); err != nil {
		return nil, advised(t.m, queue, err)
	}
	i.publisher = amqp.NewPublisher(amqp.Options{Dial: func(ctx context.Context) (*amqp.Conn, error) { return dial(ctx, " (import, publisher)") }})
	if err := i.inspect(ctx, t, to.AcceptLoss); err != nil {
		i.Close(ctx)
		return nil, advised(t.m, queue, err)
	}
	return i, nil
}

// inspect refuses a target that is missing or unsafe, and sets limits.
func (i *importer) inspect(ctx context.Context, t *topic, acceptLoss bool) error {
	targets := t.m.WorkQueues()
	if i.move.Exchange == "" {
		targets = []topology.ManifestQueue{{Name: i.move.RoutingKey}}
		if _, err := i.count(ctx, i.move.RoutingKey); amqp.ReplyCode(err) == amqp091.NotFound {
			return fmt.Errorf("queue %q does not exist in vhost %q: create it, or choose another queue with --to", i.move.RoutingKey, t.m.VHost)
		}
	}
	if acceptLoss {
		return nil
	}
	i.limits = map[string]rmqtopology.Capacity{}
	for _, q := range targets {
		live, err := t.deliveries(ctx, q)
		if err != nil {
			return fmt.Errorf("importing to queue %q %w: checking its length limit needs the management API, which failed: %v. Set --management-url",
				q.Name, rmqtopology.ErrMayLose, err) //nolint:errorlint // its cause must not select other advice
		}
		if c := live.Queue.Capacity(live.Policies); !c.Refuses && c.Below(rmqtopology.Boundless()) {
			i.limits[q.Name] = c
		}
	}
	guarded, _, err := t.guard(ctx, i.queue, i.move, false)
	if err != nil {
		return err
	}
	return guarded.CheckRoute()
}

// count is how many messages are ready in a queue.
func (i *importer) count(ctx context.Context, queue string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	q, err := ops.Await(ctx, func() (amqp091.Queue, error) { return i.conn.FindQueue(queue) })
	return q.Messages, amqp.Said(err)
}

// restore gives a copy its dead-letter history back. It leaves out what would deliver the copy elsewhere, and the counts
// of the old delivery.
func restore(of *amqp091.Delivery, made *amqp091.Publishing) {
	all := maps.Clone(of.Headers)
	for _, name := range []string{topology.HeaderCC, topology.HeaderBCC, topology.HeaderDeliveryCount, topology.HeaderAcquiredCount} {
		delete(all, name)
	}
	maps.Copy(all, made.Headers)
	made.Headers = all
}

func (i *importer) Target() string {
	if i.move.Exchange != "" {
		return i.m.Topic
	}
	return i.move.RoutingKey
}

// copyOf is what is published for a delivery, and its routing key.
func (i *importer) copyOf(d *amqp091.Delivery) (key string, msg amqp091.Publishing) {
	key, msg = i.move.RoutingKey, amqp.Copy(d, nil, nil)
	if i.move.Route != nil {
		key = i.move.Route(d)
	}
	i.move.Edit(d, &msg)
	return key, msg
}

func (i *importer) Check(r *jsonl.Record) (note string, err error) {
	d, err := deliveryOf(r)
	if err != nil {
		return "", err
	}
	if err := i.to.CheckOrigin(i.m, rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), i.m.Headers).Queue); err != nil {
		return "", err
	}
	if i.move.Check != nil && i.move.Check(d) != nil {
		return "", errors.New("the headers do not record the routing key, which selects the shard: pass --to with a shard's queue")
	}
	key, msg := i.copyOf(d)
	if err := i.conn.CheckSendable(i.move.Exchange, key, &msg); err != nil {
		return "", fmt.Errorf("the message cannot be published: %w", err)
	}
	if d.Headers[topology.HeaderCC] != nil || d.Headers[topology.HeaderBCC] != nil {
		note = "CC and BCC headers are left out, because the broker would deliver a copy to each queue that they name. "
	}
	if d.Expiration != "" || d.UserId != "" {
		note += fmt.Sprintf("expiration and user_id become the headers %s and %s.", topology.HeaderOriginalExpiration, topology.HeaderOriginalUserID)
	}
	return strings.TrimSpace(note), nil
}

func (i *importer) Guard(ctx context.Context, n int) error {
	for queue, limit := range i.limits {
		has, err := i.count(ctx, queue)
		if err != nil {
			return fmt.Errorf("importing to queue %q %w: it has a length limit, and its message count cannot be read: %w; %s", queue, rmqtopology.ErrMayLose, err, elseAccept)
		}
		if why := limit.Shortfall(rmqtopology.Boundless(), int64(has+n)); why != "" {
			return fmt.Errorf("importing to queue %q %w: it has %d, %d would be added, and %s. Import fewer, set the queue's overflow to reject-publish, %s",
				queue, rmqtopology.ErrMayLose, has, n, why, elseAccept)
		}
	}
	return nil
}

func (i *importer) Publish(_ context.Context, records []*jsonl.Record) []error {
	results := make([]error, len(records))
	var confirms sync.WaitGroup
	for n, r := range records {
		d, err := deliveryOf(r)
		if results[n] = err; err != nil {
			continue
		}
		key, msg := i.copyOf(d)
		confirms.Add(1)
		i.publisher.Publish(i.move.Exchange, key, msg, func(err error) {
			results[n] = advised(i.m, i.queue, err)
			confirms.Done()
		})
	}
	confirms.Wait() // the publisher has its own timeouts
	return results
}

func (i *importer) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWithin)
	defer cancel()
	_, _ = i.publisher.Close(ctx), i.conn.Close(ctx) // every message has its result
}
