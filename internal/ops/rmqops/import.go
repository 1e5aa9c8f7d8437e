package rmqops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// closeTimeout bounds the closing of an importer's connections.
	closeTimeout = 5 * time.Second
	// longBatch is the size of a batch if no length limit must be checked between batches. The end of each batch leaves
	// the queue idle for one write to its disk.
	longBatch = 10 * amqp.DefaultWindow
)

// importer publishes exported records. It routes them and edits their headers in the same way as moving messages from a
// queue to the same target. The field move holds those settings.
type importer struct {
	m     topology.Manifest
	to    ops.ImportTarget
	queue topology.ManifestQueue // the dead-letter or parked queue
	move  rmqtransfer.Options
	// limits holds the length limits of the target queues that drop their oldest messages.
	limits map[string]rmqtopology.Capacity
	// initialCounts has the message counts, before the import, of the target queues that may drop messages. It is
	// filled only with --accept-loss.
	initialCounts map[string]int
	// risks are the risks of message loss that do not depend on the number of messages.
	risks []error
	// conn reads queue depths. It is separate from the publisher's connection, which the broker may block.
	conn      *amqp.Conn
	publisher *amqp.Publisher
}

// Importer connects, and reads the limits of the target.
func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	source, err := t.open(rmqtransfer.Open, queue)
	if err != nil {
		return nil, err
	}
	i := &importer{m: t.m, to: to, queue: queue, move: source.Resolve(to.Target(""))}
	if !to.Replay && (to.Queue == "" || to.Queue == queue.Name) {
		i.move.RoutingKey, i.move.Edit = queue.Name, restoreHeaders
	}
	dial := i.move.Dial
	if i.conn, err = dial(ctx, " (import)"); err != nil {
		return nil, withAdvice(t.m, queue, err)
	}
	i.publisher = amqp.NewPublisher(amqp.Options{Dial: func(ctx context.Context) (*amqp.Conn, error) { return dial(ctx, " (import, publisher)") }})
	if err := i.inspectTarget(ctx, t, source); err != nil {
		i.Close(ctx)
		return nil, withAdvice(t.m, queue, err)
	}
	name := i.move.RoutingKey
	if i.move.Exchange != "" {
		name = t.m.Topic
	}

	destination := ops.Destination[importedCopy]{
		Name: name, Convert: i.Convert, ID: i.ID, Publish: i.Publish, Guard: i.Guard, Losses: i.Losses, Disconnect: i.Close,
	}
	if len(i.limits) == 0 {
		destination.Batch = longBatch
	}
	return destination, nil
}

// inspectTarget returns an error if the target queue is missing. It fills i.limits, i.initialCounts and i.risks.
func (i *importer) inspectTarget(ctx context.Context, t *topic, source rmqtransfer.Queue) error {
	targets := t.m.WorkQueues()
	if i.move.Exchange == "" {
		targets = []topology.ManifestQueue{{Name: i.move.RoutingKey}}
		if _, err := i.readQueueCounts(ctx, i.move.RoutingKey); amqp.ReplyCode(err) == amqp091.NotFound {
			return fmt.Errorf("queue %q does not exist in vhost %q: create it, or choose another queue with --to", i.move.RoutingKey, t.m.VHost)
		}
	}
	i.limits, i.initialCounts = map[string]rmqtopology.Capacity{}, map[string]int{}
	api, apiErr := t.management(ctx)
	for _, q := range targets {
		live, err := rmqtopology.Deliveries{}, apiErr
		if err == nil {
			live, err = api.Deliveries(ctx, t.m.VHost, q)
		}
		if err != nil {
			// Include only the text of err, so that withAdvice does not base its advice on that error.
			i.risks = append(i.risks, fmt.Errorf("importing to queue %q %w: checking its length limit %w: %s",
				q.Name, rmqtopology.ErrMayLose, rmqtransfer.ErrUnchecked, err.Error()))
			break
		}
		if c := live.Queue.Capacity(live.Policies); !c.RejectsWhenFull && c.MayFallShortOf(rmqtopology.UnlimitedCapacity()) {
			i.limits[q.Name] = c
		}
		_, hasLimit := i.limits[q.Name]
		if i.to.AcceptLoss && (hasLimit || live.Setting(rmqtopology.ArgMessageTTL) != nil) && !live.DeadLetters() {
			// Ignore an error: the same request would fail again in Losses, which then reports a possible loss.
			counts, _ := i.readQueueCounts(ctx, q.Name)
			i.initialCounts[q.Name] = counts.Messages
		}
	}
	if !i.to.AcceptLoss {
		source.WithKeyChecks(ctx, &i.move)
		for _, q := range targets {
			i.risks = append(i.risks, source.RouteRisks(ctx, i.conn, q.Name, i.move.Exchange == "")...)
		}
	}
	return nil
}

// readQueueCounts returns the numbers of a queue's ready messages and consumers.
func (i *importer) readQueueCounts(ctx context.Context, queue string) (amqp091.Queue, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	q, err := ops.Await(ctx, func() (amqp091.Queue, error) { return i.conn.FindQueue(queue) })
	return q, amqp.FormatReply(err)
}

// restoreHeaders adds the original headers, with the dead-letter history, to the outgoing message. It omits the old
// delivery counts. It also omits CC and BCC, which would route the message to further queues.
func restoreHeaders(original *amqp091.Delivery, msg *amqp091.Publishing) {
	headers := maps.Clone(original.Headers)
	for _, name := range []string{topology.HeaderCC, topology.HeaderBCC, topology.HeaderDeliveryCount, topology.HeaderAcquiredCount} {
		delete(headers, name)
	}
	maps.Copy(headers, msg.Headers)
	msg.Headers = headers
}

// importedCopy is the message to publish for a record, with its routing key.
type importedCopy struct {
	key string
	msg amqp091.Publishing
}

func (i *importer) Convert(r *jsonl.Record) (out importedCopy, note string, err error) {
	d, err := deliveryOf(r)
	if err != nil {
		return out, "", err
	}
	origin := rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), d.Body, i.m.Headers)
	if err := i.to.CheckOrigin(i.m, origin.Queue); err != nil {
		return out, "", err
	}
	if i.move.Check != nil {
		err = i.move.Check(d)
	}
	_, isSpringError := errors.AsType[rmqtransfer.SpringRouteError](err)
	_, isRepublishError := errors.AsType[rmqtransfer.RepublishRouteError](err)
	if isSpringError || isRepublishError || errors.Is(err, topology.ErrSymfonyStamp) {
		return out, "", err
	} else if err != nil {
		return out, "", errors.New("the headers do not record the routing key, which selects the shard: " +
			"pass --to with a shard's queue")
	}
	key, msg := i.move.RoutingKey, amqp.Copy(d, nil, nil)
	if i.move.Route != nil {
		key = i.move.Route(d)
	}
	i.move.Edit(d, &msg)
	if note, err = i.fit(key, &msg); err != nil {
		return out, "", err
	}
	if d.Headers[topology.HeaderCC] != nil || d.Headers[topology.HeaderBCC] != nil {
		note += "CC and BCC headers are left out, because the broker would deliver a copy to each queue that they name. "
	}
	if d.Expiration != "" || d.UserId != "" {
		note += fmt.Sprintf("expiration and user_id become the headers %s and %s.", topology.HeaderOriginalExpiration, topology.HeaderOriginalUserID)
	}
	return importedCopy{key, msg}, strings.TrimSpace(note), nil
}

// Guard returns an error that lists every risk of message loss. With AcceptLoss, it fails only if the target is certain
// to overflow.
func (i *importer) Guard(ctx context.Context, n int) error {
	risks, overflows := slices.Clone(i.risks), []error(nil)
	for _, queue := range slices.Sorted(maps.Keys(i.limits)) {
		limit := i.limits[queue]
		counts, err := i.readQueueCounts(ctx, queue)
		depth := counts.Messages
		if err != nil {
			risks = append(risks, fmt.Errorf("importing to queue %q %w: it has a length limit, and its message count "+
				"cannot be read: %w", queue, rmqtopology.ErrMayLose, err))
		} else if shortfall := limit.Shortfall(rmqtopology.UnlimitedCapacity(), int64(depth+n)); shortfall != "" {
			risk := fmt.Errorf("importing to queue %q %w: it has %d, %d would be added, and %s. Import fewer, or set the "+
				"queue's overflow to reject-publish", queue, rmqtopology.ErrMayLose, depth, n, shortfall)
			risks = append(risks, risk)
			if i.move.Exchange == "" && int64(depth+n) > limit.Messages {
				overflows = append(overflows, risk)
			}
		}
	}
	switch {
	case i.to.AcceptLoss:
		return rmqtransfer.JoinRisks(overflows)
	case len(overflows) > 0:
		// Omit the advice to use --accept-loss, because that flag does not allow a certain overflow.
		return rmqtransfer.JoinRisks(risks)
	default:
		return withAdvice(i.m, i.queue, rmqtransfer.JoinRisks(risks))
	}
}

// Losses counts dropped messages. RabbitMQ does not report them, so Losses infers them from each queue's depth before
// and after the import.
func (i *importer) Losses(ctx context.Context, published int) (lost int, notes []string) {
	for _, queue := range slices.Sorted(maps.Keys(i.initialCounts)) {
		counts, err := i.readQueueCounts(ctx, queue)
		switch missingCount := i.initialCounts[queue] + published - counts.Messages; {
		case missingCount <= 0:
		case err != nil || counts.Consumers > 0 || i.move.Exchange != "":
			notes = append(notes, fmt.Sprintf("queue %q may have dropped messages at its limits.", queue))
		default:
			lost += missingCount
			notes = append(notes, fmt.Sprintf("queue %q dropped messages at its limits: %d lost.", queue, missingCount))
		}
	}
	return lost, notes
}

// Publish stops after a failure, so that a resumed import repeats at most one window of messages.
func (i *importer) Publish(_ context.Context, copies []importedCopy) []error {
	var confirms []chan error
	var results []error
	awaitOldest := func() error {
		err := <-confirms[len(results)] // the publisher has its own timeouts
		results = append(results, withAdvice(i.m, i.queue, err))
		return err
	}

	for n, c := range copies {
		if n >= amqp.DefaultWindow && awaitOldest() != nil {
			break
		}
		confirm := make(chan error, 1)
		confirms = append(confirms, confirm)
		i.publisher.Publish(i.move.Exchange, c.key, c.msg, func(err error) { confirm <- err })
	}

	for len(results) < len(confirms) {
		_ = awaitOldest() // results has the error
	}
	return results
}

func (i *importer) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	// Ignore errors, because Publish has already returned the result of every message.
	_, _ = i.publisher.Close(ctx), i.conn.Close(ctx)
}

func (i *importer) ID(r *jsonl.Record) string {
	d, _ := deliveryOf(r) // Convert has validated r
	return cmp.Or(d.MessageId, topology.HeaderText(d.Headers[topology.HeaderMessageID]))
}
