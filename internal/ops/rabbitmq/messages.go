package rabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	rabbitmqtransfer "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/transfer"
	rabbitmqverify "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer/jsonl"
)

// messageOf is a delivery, with what is known of how it came where it is.
func messageOf(m topology.Manifest, d *amqp091.Delivery) ops.Message {
	msg := ops.NewMessage(m, consumer.ParseDead(transport.MessageOf(d), m.Headers))
	msg.Record = func() jsonl.Record { return recordOf(d) }
	return msg
}

// filterOf is a filter of deliveries; nil wants all.
func filterOf(m topology.Manifest, want ops.Filter) func(*amqp091.Delivery) bool {
	if want == nil {
		return nil
	}
	return func(d *amqp091.Delivery) bool {
		msg := messageOf(m, d)
		return want(&msg)
	}
}

// own says which messages are the topic's; nil takes all.
func (t *topic) own(others bool) func(*amqp091.Delivery) bool {
	if others {
		return nil
	}
	return rabbitmqtransfer.Own(t.m)
}

// Peek takes messages and requeues them, whatever ends it.
func (t *topic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (ops.Peeked, error) {
	return t.scan(ctx, role, o, false)
}

// scan is Peek, but deletes the matching messages if discard is set.
func (t *topic) scan(ctx context.Context, role topology.Role, o ops.PeekOptions, discard bool) (ops.Peeked, error) {
	var out ops.Peeked
	queue, dial, unacked, err := t.begin(ctx, role)
	if err != nil {
		return out, err
	}
	peek, err := t.peek(ctx, dial, queue)
	if err != nil {
		return out, advised(t.m, queue, err)
	}
	if err := peek.refuse(o.AcceptLoss); err != nil {
		return out, err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	collect := out.Collect(o, stop)
	options := rabbitmqtransfer.Options{
		Dial: dial, Source: queue.Name, Limit: o.Limit, Discard: discard, Own: t.own(o.OtherTopics), Filter: filterOf(t.m, o.Filter), Progress: o.Progress,
	}
	if !discard {
		options.DryRun, options.Limit = true, peek.wanted(o.Limit)
		options.Each = func(d *amqp091.Delivery) { collect(messageOf(t.m, d)) }
	}
	report, err := rabbitmqtransfer.Move(ctx, options)
	out.Found, out.Scanned, out.Unacked = report.Found, report.Moved+report.Skipped+report.Doubtful, unacked
	out.Consumers = peek.consumers
	requeued := out.Scanned
	if discard {
		out.Matched, requeued = report.Moved, report.Skipped
	}
	out.Notes = append(ops.OthersNote(report.Others), peek.notes(requeued, out.Scanned >= out.Found)...)
	if out.Cover(o, out.Found+int(held(unacked))) && out.Scanned < out.Found {
		out.Notes = append(out.Notes, out.Coverage()+".")
	}
	if err = cmp.Or(context.Cause(ctx), err); err != nil { // the last message may have ended ctx
		return out, fmt.Errorf("scanning queue %q: %w", queue.Name, advised(t.m, queue, err))
	}
	if n := held(unacked); n > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%s %s unacked by another client and not scanned.", ops.MessageCount(n), ops.Plural(n, "was", "were")))
	}
	return out, nil
}

// begin is what every run needs: its queue, the way there, and how many messages others have unacked. It drops cached
// reads, so that the guards of a long-lived process see the current limits and routes.
func (t *topic) begin(ctx context.Context, role topology.Role) (queue topology.ManifestQueue, dial rabbitmqtransfer.Dial, unacked *int64, err error) {
	if queue, err = ops.FailedQueue(t.m, role); err != nil {
		return queue, nil, nil, err
	}
	broker, err := t.access.AMQP(t.m.VHost)
	if err != nil {
		return queue, nil, nil, err
	}
	if client, err := t.shared(t.access.Config); err == nil {
		client.Forget(t.m.VHost)
	}
	unacked, err = t.unacked(ctx, broker.Dial, queue)
	return queue, broker.Dial, unacked, err
}

// held is a count that may be unknown.
func held(n *int64) int64 {
	if n == nil {
		return 0
	}
	return *n
}

// Move copies messages and acknowledges each when its copy is confirmed.
func (t *topic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	out := ops.NotMoved()
	queue, dial, unacked, err := t.begin(ctx, role)
	if err != nil {
		return out, err
	}
	var peek peek
	if o.DryRun || o.Filter != nil { // what is only read is requeued
		if peek, err = t.peek(ctx, dial, queue); err != nil {
			return out, advised(t.m, queue, err)
		}
		if err := peek.refuse(o.AcceptLoss); err != nil {
			return out, err
		}
	}
	options := rabbitmqtransfer.Options{
		Dial: dial, Source: queue.Name, Exchange: o.Exchange, RoutingKey: o.RoutingKey, Limit: o.Limit, Rate: o.Rate,
		DryRun: o.DryRun, Own: t.own(o.OtherTopics), Filter: filterOf(t.m, o.Filter), Progress: o.Progress,
	}
	if o.Queue != "" {
		options.Exchange, options.RoutingKey = "", o.Queue
	}
	if o.Replay {
		options = rabbitmqtransfer.Replay(t.m, options, o.KeepCount)
	} else {
		options.Edit = rabbitmqtransfer.KeepHistory
	}
	if o.Exchange != "" && o.RoutingKey == "" && options.Route == nil { // each message's own
		options = rabbitmqtransfer.ByOriginalKey(t.m.Headers, options)
	}
	if options, out.Notes, err = t.guard(ctx, queue, options, o.AcceptLoss); err != nil {
		return out, err
	}
	out.Unacked = unacked
	r, err := rabbitmqtransfer.Move(ctx, options)
	out.Notes = append(out.Notes, ops.OthersNote(r.Others)...)
	out.Notes = append(out.Notes, peek.notes(o.Requeued(r), r.Moved+r.Skipped+r.Failed+r.Doubtful >= r.Found)...)
	for i := range r.Failures {
		r.Failures[i].Err = advised(t.m, queue, r.Failures[i].Err)
	}
	out.Report = r
	if err == nil {
		out.Missed(o, func(n int) string {
			return fmt.Sprintf("%s %s not scanned: a consumer, replay or inspect had received %s; run the command again", ops.MessageCount(n), ops.Plural(n, "was", "were"), ops.Plural(n, "it", "them"))
		})
	}
	return out, advised(t.m, queue, err)
}

// guard keeps a run from losing messages at either end, and tells of those that a migration has elsewhere. With AMQP alone the
// manifest is believed.
func (t *topic) guard(ctx context.Context, queue topology.ManifestQueue, options rabbitmqtransfer.Options, acceptLoss bool) (guarded rabbitmqtransfer.Options, notes []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, unackedWithin)
	defer cancel()
	if text := t.migration(ctx, queue.Name); text != "" {
		notes = append(notes, text+".")
	}
	if acceptLoss {
		return options, notes, nil
	}
	if options.Exchange == "" {
		if text := t.migration(ctx, options.RoutingKey); text != "" {
			return options, notes, fmt.Errorf("moved messages may be deleted with the target queue: %s; wait for the migration to finish, %s", text, elseAccept)
		}
	}
	target := t.m.TopicOf(options.RoutingKey)
	if client, err := t.Admin(ctx); err == nil {
		options.RouteChecked = client.View().ReplaysSafely(ctx, target)
	}
	return rabbitmqtransfer.Guarded(target, queue, options, t.known(ctx)), notes, nil
}

// known is what is known of a queue's deliveries: with AMQP alone, what its manifest says.
func (t *topic) known(ctx context.Context) func(topology.ManifestQueue) rmqtopology.Deliveries {
	return func(q topology.ManifestQueue) rmqtopology.Deliveries {
		known, _ := t.deliveries(ctx, q)
		return known
	}
}

// migration tells of one of the queue that is not finished; "" where none is seen, or nobody can be asked.
func (t *topic) migration(ctx context.Context, queue string) string {
	client, err := t.Admin(ctx)
	if err != nil {
		return ""
	}
	text, _ := rabbitmqverify.Migration(ctx, client, t.m.VHost, queue)
	return text
}

// unackedWithin is how long the management API may take to say what a run can do without: how many messages are unacked, or a
// live limit.
const unackedWithin = 5 * time.Second

// unacked asks the management API, if there is one. A quorum queue's count is up to 10 seconds old; without a consumer it may
// be that of a peek which is over, and is not told.
func (t *topic) unacked(ctx context.Context, dial rabbitmqtransfer.Dial, queue topology.ManifestQueue) (*int64, error) {
	limited, cancel := context.WithTimeout(ctx, unackedWithin)
	defer cancel()
	client, err := t.Admin(limited)
	if err != nil {
		return nil, nil //nolint:nilnil // messages are moved without it
	}
	depths, err := client.DepthsNow(limited, t.m.VHost, []string{queue.Name})
	if err != nil || !depths[0].Known {
		return nil, nil //nolint:nilnil // as above
	}
	n := depths[0].Unacknowledged
	if n == 0 || queue.Type == rmqtopology.Classic {
		return &n, nil
	}
	_, consumers, err := rabbitmqtransfer.Ready(ctx, dial, queue.Name)
	if err != nil || consumers == 0 {
		return nil, advised(t.m, queue, err)
	}
	return &n, nil
}

// Purge discards what is ready. Unacked messages stay, and those of other topics unless they are asked for.
func (t *topic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.Purged, error) {
	if o.Filter != nil {
		return o.PurgeMatching(func(o ops.PeekOptions, discard bool) (ops.Peeked, error) { return t.scan(ctx, role, o, discard) })
	}
	queue, dial, unacked, err := t.begin(ctx, role)
	if err != nil {
		return ops.Purged{}, err
	}
	ready, _, err := rabbitmqtransfer.Ready(ctx, dial, queue.Name)
	if err != nil {
		return ops.Purged{}, advised(t.m, queue, err)
	}
	return o.Purge(ops.Purged{Messages: ready, Unacked: unacked, Kept: held(unacked)}, func() (int, int, error) {
		if o.OtherTopics || t.m.Discovery != nil && t.m.Discovery.WholeQueue {
			n, err := rabbitmqtransfer.Purge(ctx, dial, queue.Name)
			return n, 0, advised(t.m, queue, err)
		}
		options := rabbitmqtransfer.Options{Dial: dial, Source: queue.Name, Discard: true, Own: rabbitmqtransfer.Own(t.m), Progress: o.Progress}
		if !o.AcceptLoss {
			options = rabbitmqtransfer.Guarded(t.m, queue, options, t.known(ctx))
		}
		r, err := rabbitmqtransfer.Move(ctx, options)
		if errors.Is(err, rmqtopology.ErrMayLose) { // what is another topic's is requeued
			return 0, 0, fmt.Errorf("%w; or pass --other-topics to delete all messages, including those from other topics", err)
		}
		return r.Moved, r.Others, advised(t.m, queue, err)
	})
}
