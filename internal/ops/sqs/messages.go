package sqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	sqsapi "github.com/redeliver/terraform-provider-redeliver/internal/sqs/api"
	sqstransfer "github.com/redeliver/terraform-provider-redeliver/internal/sqs/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer/jsonl"
)

// messageOf is a message, with what is known of how it came where it is. Its group is its routing key for filters.
func messageOf(m topology.Manifest, from *types.Message) ops.Message {
	msg := ops.NewMessage(m, consumer.ParseDead(transport.MessageOf(from), m.Headers))
	msg.Group, msg.Record = msg.RoutingKey, func() jsonl.Record { return recordOf(from) }
	return msg
}

// shown is a message as people see it: with its group, and without times that only tell when it was sent.
func shown(msg ops.Message) ops.Message {
	if msg.Group != "" {
		msg.OriginalRoutingKey = ""
	}
	if msg.FailedAt.Equal(msg.Timestamp) { // SQS does not tell when it moved a message
		msg.FailedAt, msg.FirstSeen = time.Time{}, time.Time{}
	}
	return msg
}

// transferred is a queue as package transfer/sqs has it.
func transferred(q topology.ManifestQueue) sqstransfer.Queue {
	return sqstransfer.Queue{Name: q.Name, URL: q.URL, ARN: q.ARN}
}

// own says which messages are the topic's; nil takes all.
func (t *topic) own(others bool) func(*types.Message) bool {
	if others {
		return nil
	}
	return transport.Own(t.m)
}

// Peek receives messages and makes them visible again, whatever ends it. Meanwhile nobody else receives them.
func (t *topic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (ops.Peeked, error) {
	return t.scan(ctx, role, o, false)
}

// scan is Peek, but deletes the matching messages if discard is set.
func (t *topic) scan(ctx context.Context, role topology.Role, o ops.PeekOptions, discard bool) (ops.Peeked, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return ops.Peeked{}, err
	}
	live, err := t.Attributes(ctx, queue)
	if err != nil {
		return ops.Peeked{}, err
	}
	if err := mayPeek(queue, live.Attributes, o.AcceptLoss); err != nil {
		return ops.Peeked{}, err
	}
	inFlight := int64(live.Depth().InFlight)
	if d := t.m.Discovery; d != nil && d.WholeQueue && len(d.ByName) > 0 && inFlight > 0 && !o.AcceptLoss {
		return ops.Peeked{}, fmt.Errorf("queue %q may be a work queue in use: no queue redrives to it, and it has messages in flight. "+
			"A scan would hide messages from its consumers. Stop them, or pass --accept-loss", queue.Name)
	}
	out := ops.Peeked{Unacked: &inFlight}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	collect := out.Collect(o, stop)
	report, err := sqstransfer.Move(ctx, sqstransfer.Options{
		Client: t.Client, Source: transferred(queue), Limit: o.Limit, DryRun: !discard, Discard: discard, Own: t.own(o.OtherTopics), Progress: progress(o.Progress),
		System: append(transport.SystemAttributes(), types.MessageSystemAttributeNameMessageDeduplicationId,
			types.MessageSystemAttributeNameSequenceNumber, types.MessageSystemAttributeNameSenderId),
		Filter: func(from *types.Message) bool {
			msg := messageOf(t.m, from)
			if o.Filter != nil && !o.Filter(&msg) {
				return false
			}
			collect(shown(msg))
			return true
		},
	})
	out.Scanned = report.Moved + report.Skipped + report.Doubtful
	out.Found = max(report.Found, out.Scanned)
	requeued := out.Scanned
	if discard {
		out.Matched, requeued = report.Moved, report.Skipped
	}
	out.Notes = append(ops.OthersNote(report.Others), peekNotes(queue, live.Depth(), requeued)...)
	if out.Cover(o, max(out.Found, live.Depth().Total())) {
		why := "SQS allows 120,000 messages in flight"
		if queue.Type == sqstopology.FIFO {
			why = "scanned messages block the rest of their groups"
		}
		out.Notes = append(out.Notes, fmt.Sprintf("%s; that total is approximate, and %s.", out.Coverage(), why))
	}
	if sqsapi.OverLimit(err) && out.Missed > 0 {
		err = nil
	}
	if err == nil && report.Doubtful > 0 {
		err = fmt.Errorf("SQS did not delete %s: run the command again", ops.MessageCount(report.Doubtful))
	}
	if err = cmp.Or(caused(ctx, err), context.Cause(ctx)); err != nil { // the last message may have ended ctx
		return out, fmt.Errorf("scanning queue %q: %w", queue.Name, err)
	}
	return out, nil
}

// mayPeek refuses to peek where that may move a message away: a queue with a redrive policy of its own, which no topic's
// dead end has.
func mayPeek(queue topology.ManifestQueue, live sqstopology.Attributes, accepted bool) error {
	target, receives, redrives := live.RedriveTarget()
	if !redrives || accepted {
		return nil
	}
	return fmt.Errorf("scanning queue %q may move messages out of it: its redrive policy moves a message to %s after %d "+
		"receives, and a scan counts as a receive. Remove that policy, or pass --accept-loss", queue.Name, target, receives)
}

// peekNotes say what SQS cannot promise.
func peekNotes(queue topology.ManifestQueue, depth sqsadmin.Depth, looked int) []string {
	var out []string
	if n := depth.InFlight + depth.Delayed; n > 0 {
		out = append(out, fmt.Sprintf("about %s in flight or delayed %s not scanned: SQS does not return %s.", ops.MessageCount(n), ops.Plural(n, "was", "were"), ops.Plural(n, "it", "them")))
	}
	if looked == 0 {
		return out
	}
	out = append(out, fmt.Sprintf("SQS counts a scan as a receive: the receive count of the %s increased by one%s.", ops.MessageCount(looked), ops.Plural(looked, "", " each")))
	if queue.Type == sqstopology.FIFO {
		return append(out, "a scan blocks each message group for other consumers while it runs, and reads at most the first 10 messages of a group.")
	}
	return append(out, "a standard queue is unordered: another scan may show different messages, or a different order.")
}

// Move moves messages: the whole of a dead-letter queue by the service's own message-move task, anything else by sending
// each message and then deleting it.
func (t *topic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	out := ops.NotMoved()
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return out, err
	}
	if live, err := t.Attributes(ctx, queue); err == nil { // whoever may move need not be allowed to ask
		inFlight := int64(live.Depth().InFlight)
		out.Unacked = &inFlight
	}
	target, err := targetOf(t.m, o)
	if err != nil {
		return out, err
	}
	options := sqstransfer.Options{
		Client: t.Client, Source: transferred(queue), Target: target, FIFO: strings.HasSuffix(target.Name, ".fifo"), Limit: o.Limit, Rate: o.Rate,
		DryRun: o.DryRun, System: transport.SystemAttributes(), Own: t.own(o.OtherTopics), Progress: progress(o.Progress),
	}
	if o.Replay { // what counts the retries begins again
		options.Without = append(t.m.Headers.Counts(), t.m.Headers.FirstSeen)
	}
	if o.Filter != nil {
		options.Filter = func(from *types.Message) bool {
			msg := messageOf(t.m, from)
			return o.Filter(&msg)
		}
	}
	move := sqstransfer.Move
	if role == topology.RoleDeadLetter && t.m.Final == topology.FinalBroker && options.Native() && o.Rate == 0 && o.Queue == "" {
		move = sqstransfer.Replay
	} else if err := t.mayMove(ctx, queue, target, o); err != nil {
		return out, err
	}
	moved, err := move(ctx, options)
	out.Report = counted(moved)
	out.Notes = append(ops.OthersNote(out.Others), peekNotes(queue, sqsadmin.Depth{}, o.Requeued(out.Report))...) // what is in flight the report counts
	if err == nil && queue.Type == sqstopology.FIFO && (o.DryRun || out.Skipped+out.Failed > 0) {
		out.Missed(o, func(n int) string {
			return fmt.Sprintf("about %s %s not scanned: in a FIFO queue, a message that stays blocks the rest of its group; move that message first", ops.MessageCount(n), ops.Plural(n, "was", "were"))
		})
	}
	return out, caused(ctx, err)
}

// targetOf is where messages go: the topic's work queue, or another queue of its account and region.
func targetOf(m topology.Manifest, o ops.MoveOptions) (sqstransfer.Queue, error) {
	switch {
	case o.Exchange != "":
		return sqstransfer.Queue{}, ops.Invalidf("--to-exchange %q: Amazon SQS has no exchanges; name a queue with --to", o.Exchange)
	case o.KeepCount:
		return sqstransfer.Queue{}, ops.Invalidf("--keep-count does not work on Amazon SQS: a replayed message is a new message with a new receive count; remove the flag")
	}
	work := transferred(m.WorkQueue)
	name := cmp.Or(o.Queue, work.Name)
	return sqstransfer.Queue{Name: name, URL: strings.TrimSuffix(work.URL, work.Name) + name, ARN: strings.TrimSuffix(work.ARN, work.Name) + name}, nil
}

// mayMove refuses what would come to nothing: a target that is not there, and a look at messages that a redrive policy
// would move away for it.
func (t *topic) mayMove(ctx context.Context, queue topology.ManifestQueue, target sqstransfer.Queue, o ops.MoveOptions) error {
	if _, err := t.Attributes(ctx, topology.ManifestQueue{Name: target.Name, URL: target.URL, ARN: target.ARN}); errors.Is(err, sqsadmin.ErrNotFound) {
		return err
	}
	if !o.DryRun && o.Filter == nil {
		return nil
	}
	live, err := t.Attributes(ctx, queue)
	if denied, _ := sqsapi.Denied(err); denied {
		return nil // whoever may move need not be allowed to ask
	}
	if err != nil {
		return err
	}
	return mayPeek(queue, live.Attributes, o.AcceptLoss)
}

// counted is a report without the count's approximation: a task that has ended has none.
func counted(r transfer.Report) transfer.Report {
	r.Found = max(0, r.Found, r.Moved)
	return r
}

// progress passes counted reports to tell, which may be nil.
func progress(tell func(transfer.Report)) func(transfer.Report) {
	if tell == nil {
		return nil
	}
	return func(r transfer.Report) { tell(counted(r)) }
}

// caused is an error with the reason why ctx has ended in the place of that it has.
func caused(ctx context.Context, err error) error {
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
		return err
	}
	why := []error{context.Cause(ctx)}
	var several interface{ Unwrap() []error }
	if errors.As(err, &several) {
		for _, e := range several.Unwrap() {
			if !errors.Is(e, ctx.Err()) {
				why = append(why, e)
			}
		}
	}
	return errors.Join(why...)
}

// Purge discards the topic's messages one by one; with those of other topics all at once, those in flight and delayed too.
func (t *topic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.Purged, error) {
	if o.Filter != nil {
		return o.PurgeMatching(func(o ops.PeekOptions, discard bool) (ops.Peeked, error) { return t.scan(ctx, role, o, discard) })
	}
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return ops.Purged{}, err
	}
	live, err := t.Attributes(ctx, queue)
	if err != nil {
		return ops.Purged{}, err
	}
	inFlight := int64(live.Depth().InFlight)
	would := ops.Purged{Messages: live.Depth().Total(), Approximate: true, Unacked: &inFlight}
	if !o.OtherTopics {
		would.Messages, would.Kept = would.Messages-int(inFlight), inFlight
	}
	return o.Purge(would, func() (int, int, error) {
		if !o.OtherTopics {
			r, err := sqstransfer.Move(ctx, sqstransfer.Options{
				Client: t.Client, Source: transferred(queue), Discard: true, System: transport.SystemAttributes(), Own: t.own(false),
				Progress: progress(o.Progress),
			})
			return r.Moved, r.Others, caused(ctx, err)
		}
		live, err := t.Attributes(ctx, queue) // the question may have waited for its answer
		if err != nil {
			return 0, 0, err
		}
		if _, err := t.Client.PurgeQueue(ctx, &sqs.PurgeQueueInput{QueueUrl: &queue.URL}); err != nil {
			return 0, 0, fmt.Errorf("purging queue %q: %w%s", queue.Name, sqsapi.Said(err), purgeAdvice(err))
		}
		return live.Depth().Total(), 0, nil
	})
}

// purgeAdvice is what to do where a queue cannot be purged.
func purgeAdvice(err error) string {
	var again *types.PurgeQueueInProgress
	if errors.As(err, &again) {
		return "; SQS allows one purge per queue every 60 seconds: try again in a minute"
	}
	if denied, _ := sqsapi.Denied(err); denied {
		return "; this needs sqs:PurgeQueue on the queue"
	}
	return ""
}
