package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// FailedMessages implements Peek, Move and Purge of a [Topic] for any broker. M is the broker's type for a stored
// message.
type FailedMessages[M any] struct {
	Manifest topology.Manifest
	// Open opens the topic's dead-letter or parked queue.
	Open func(context.Context, topology.ManifestQueue) (transfer.Queue[M], error)
	// Message converts a stored message of that queue, and parses how it failed.
	Message func(topology.ManifestQueue, M) Message
	// WithBody returns a copy of a stored message with another body, and with its header [topology.HeaderEdited] set to
	// the parameter mark.
	WithBody func(q topology.ManifestQueue, stored M, body []byte, mark string) M
	// ForDisplay, if set, changes a message that a peek returns. Filters see it unchanged.
	ForDisplay func(Message) Message
	// KeyIsGroup says that a routing key names an entity and not a route, as a Kafka key or an SQS message group does.
	KeyIsGroup bool
	// Retries is empty if the broker does not show waiting retries.
	Retries StoredRetries[M]
}

// openQueue is a [FailedMessages] with its dead-letter or parked queue opened.
type openQueue[M any] struct {
	FailedMessages[M]
	transfer.Queue[M]
	source topology.ManifestQueue
}

func (f FailedMessages[M]) open(ctx context.Context, role topology.Role) (openQueue[M], error) {
	q := openQueue[M]{FailedMessages: f}
	schemas, _ := ctx.Value(schemasKey{}).([]Schema)
	q.Message = func(source topology.ManifestQueue, stored M) Message {
		msg := f.Message(source, stored)
		msg.schemas = schemas
		msg.stored = stored
		return msg
	}
	var err error
	if role == RoleWaiting {
		return q, Invalidf("waiting retries cannot be purged: dead-letter them first")
	}
	if q.source, err = FailedQueue(f.Manifest, role); err == nil {
		q.Queue, err = f.Open(ctx, q.source)
	}
	return q, ExplainTimeout(err)
}

// run is the queue's Run, with errors that explain a timeout.
func (q openQueue[M]) run(ctx context.Context, to transfer.Target, s transfer.Selection[M]) (transfer.Report, error) {
	r, err := q.Run(ctx, to, s)
	for i, f := range r.Failures {
		r.Failures[i].Err = ExplainTimeout(f.Err)
	}
	return r, ExplainTimeout(err)
}

// messageParser is a [Topic] that can parse a message that another topic has read from a queue that both share.
type messageParser interface {
	parseAgain(role topology.Role, msg Message) Message
}

var _ messageParser = FailedMessages[struct{}]{}

func (f FailedMessages[M]) parseAgain(role topology.Role, msg Message) Message {
	stored, isSameBroker := msg.stored.(M)
	source, err := FailedQueue(f.Manifest, role)
	if err != nil || !isSameBroker {
		return msg
	}

	parsed := f.Message(source, stored)
	parsed.schemas = msg.schemas
	return parsed
}

// topicFilter returns a filter for the topic's messages, or nil if messages of other topics are included.
func (q openQueue[M]) topicFilter(otherTopics bool) func(M) bool {
	if d := q.Manifest.Discovery; otherTopics || d != nil && d.WholeQueue {
		return nil
	}
	return func(m M) bool { return q.Manifest.Owns(q.Message(q.source, m).OriginalQueue) }
}

// Peek implements [Topic].
func (f FailedMessages[M]) Peek(ctx context.Context, role topology.Role, o PeekOptions) (PeekResult, error) {
	if role == RoleWaiting {
		return f.peekRetries(ctx, o)
	}
	q, err := f.open(ctx, role)
	if err != nil {
		return PeekResult{}, err
	}
	out, err := q.scan(ctx, o, false)
	out.Notes = append(OthersNote(out.Others), out.Notes...)
	return out, err
}

// scan is a peek that deletes the matching messages if discard is set.
func (q openQueue[M]) scan(ctx context.Context, o PeekOptions, discard bool) (out PeekResult, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	collect := out.Collect(o, stop)
	selection := transfer.Selection[M]{
		// A peek is a dry run of a transfer, and a purge is a transfer that discards.
		Own: q.topicFilter(o.OtherTopics), Limit: o.Limit, Progress: o.Progress, DryRun: !discard, Discard: discard,
		Counted: o.isCounted, Records: o.records, IsUnfiltered: o.isUnfiltered, Observer: o.observer,
	}
	if !discard || o.Filter != nil {
		selection.Filter = func(stored M) bool {
			msg := q.Message(q.source, stored)
			if !out.selects(o.Filter, &msg) {
				return false
			}
			if q.ForDisplay != nil {
				msg = q.ForDisplay(msg)
			}
			collect(msg)
			return true
		}
	}
	blockers := q.watchBlockers(&selection)
	r, err := q.run(ctx, transfer.Target{OtherTopics: o.OtherTopics, AcceptLoss: o.AcceptLoss}, selection)
	out.Found, out.Scanned, out.Others, out.Missed, out.Lost = r.Found, r.Scanned(), r.Others, r.Missed, r.Lost
	out.Unacked, out.Consumers, out.Notes = r.Unacked, r.Consumers, append(out.notes(), r.Warnings...)
	out.mayBeLate = r.MayBeLate
	// The scan cannot read the messages that other consumers have unacked. Count them as missed, unless the scan
	// stopped at its limit anyway.
	if r.Unacked != nil && (o.Limit == 0 || out.Matched < o.Limit) {
		out.Missed += int(*r.Unacked)
	}
	blocked, blockedNotes := blockers.explain(r)
	out.Blocked = blocked
	out.Notes = append(blockedNotes, out.Notes...)
	if r.Missed > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%s: %s.", out.Coverage(), r.Advice))
	}
	if discard {
		out.Matched = r.Moved
		if err == nil && len(r.Failures) > 0 {
			err = fmt.Errorf("%s may not be deleted: %w", MessageCount(r.Failed+r.Doubtful), r.Failures[0].Err)
		}
	}
	// Check ctx too: if o.Each failed on the last message, it cancelled ctx and Run may not have noticed.
	if err = cmp.Or(err, context.Cause(ctx)); err != nil {
		return out, fmt.Errorf("scanning queue %q: %w", q.source.Name, err)
	}
	return out, nil
}

// Move implements [Topic].
func (f FailedMessages[M]) Move(ctx context.Context, role topology.Role, o MoveOptions) (MoveResult, error) {
	if role == RoleWaiting {
		return f.moveRetries(ctx, o)
	}
	q, err := f.open(ctx, role)
	if err != nil {
		return NotMoved(), err
	}
	if err := q.Abilities().Check(o.Target); err != nil {
		return NotMoved(), &InvalidError{err}
	}
	selection := transfer.Selection[M]{
		Own: q.topicFilter(o.OtherTopics), Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun, Progress: o.Progress,
		Patch: q.patcher(o), Observer: o.Observer,
	}
	var unknown Unknown
	if o.Filter != nil {
		selection.Filter = func(stored M) bool { return unknown.selects(o.Filter, new(q.Message(q.source, stored))) }
	}
	blockers := q.watchBlockers(&selection)
	r, err := q.run(ctx, o.Target, selection)
	// A negative Left means that the queue's depth is unknown. If nothing was scanned either, the move never began.
	if err != nil && r.Left < 0 && r.Scanned() == 0 {
		return NotMoved(), err
	}
	out := MoveResult{Report: r, Unacked: r.Unacked, Unknown: unknown}
	out.Skipped -= out.Undecided
	blocked, blockedNotes := blockers.explain(r)
	out.Blocked = blocked
	out.Notes = slices.Concat(blockedNotes, unknown.notes(), r.Warnings)
	if err == nil && r.Missed > 0 {
		out.MissedAdvice = r.Advice
	}
	return out, err
}

// Purge implements [Topic]. It deletes only the messages that the queue had when it began.
func (f FailedMessages[M]) Purge(ctx context.Context, role topology.Role, o PurgeOptions) (PurgeResult, error) {
	q, err := f.open(ctx, role)
	if err != nil {
		return PurgeResult{}, err
	}
	needsNoScan := o.Confirm == nil && o.Filter == nil && o.Observer == nil && q.topicFilter(o.OtherTopics) == nil
	if purger, canPurge := q.Queue.(transfer.Purger); canPurge && needsNoScan {
		r, err := purger.Purge(ctx)
		out := PurgeResult{Messages: r.Moved, Unacked: r.Unacked, Notes: r.Warnings}
		if r.Unacked != nil {
			out.Kept = *r.Unacked
		}
		return out, ExplainTimeout(err)
	}

	o.needsTwoScans = q.Abilities().PurgesInTwoRuns && !o.Counted
	return o.PurgeMatching(func(o PeekOptions, discard bool) (PeekResult, error) { return q.scan(ctx, o, discard) })
}
