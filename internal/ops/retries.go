package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// RoleWaiting selects a topic's waiting retries in Peek and Move of a [Topic]: those that the broker shows, and those
// that the given [Replicas] report. A move needs Replay, which runs them now, or DeadLetter.
const RoleWaiting topology.Role = "waiting"

// Wait says where a retry waits, and until when.
type Wait struct {
	// In is a queue's name, or the address of the replica that holds the message.
	In string `json:"in"`
	// DueAt is nil if the time is unknown.
	DueAt *time.Time `json:"due_at,omitempty"`
	// IsReported says that a replica described the message, which therefore has no body and no headers here.
	IsReported bool `json:"reported,omitempty"`

	// handle is the replica's name for the message, if its id does not identify it.
	handle string
}

// Waits sums up the retries of a [Group].
type Waits struct {
	MinAttempts int `json:"min_attempts"`
	MaxAttempts int `json:"max_attempts"`
	// NextDue and LastDue are nil if no due time is known.
	NextDue *time.Time `json:"next_due,omitempty"`
	LastDue *time.Time `json:"last_due,omitempty"`
}

// StoredRetries are the waiting retries that a broker shows.
type StoredRetries[M any] struct {
	// Queues hold the retries, shortest delay first.
	Queues []topology.ManifestHoldQueue
	// IsComplete says that a retry waits in a consumer only during an outage, whatever the topic's strategy is.
	IsComplete bool
	// Open opens one of Queues. A run with Target.Replay makes retries due now, and a run with Target.Queue moves them
	// to the dead-letter queue.
	Open func(topology.ManifestQueue) (transfer.Queue[M], error)
	// Message converts a stored message. It sets Wait only for a retry of this topic.
	Message func(topology.ManifestHoldQueue, M) Message
	// WithHeaders returns a copy of a stored message with further headers.
	WithHeaders func(M, map[string]any) M
	// CannotMove, if set, says why the retries can only be read.
	CannotMove error
	// CountHidden counts the messages of the work queues that may be retries, and that Queues lack. The count is at most
	// CountLag old, by default three seconds. It is negative if the broker has not counted yet. A transient error
	// makes the result incomplete. Any other error says that the user has no access, and becomes a note.
	CountHidden func(context.Context) (HiddenCount, error)
	CountLag    time.Duration
}

// HiddenCount is the result of [StoredRetries.CountHidden].
type HiddenCount struct {
	Messages int
	// Consumers counts the subscriptions to the work queues. It is nil if the broker does not say.
	Consumers *int
	// Subscribed is Consumers without a lag. It is nil if that is unknown, or if a retry can wait without a subscription.
	Subscribed *int
}

// Waiting returns the message as a retry that waits in a queue. due is zero if it is unknown.
func (msg *Message) Waiting(m topology.Manifest, q topology.ManifestHoldQueue, attempts int, due time.Time) Message {
	out := *msg
	if ms, ok := topology.HeaderInteger(msg.Headers[topology.HeaderNotBefore]); ok && q.Delay > 0 {
		due = time.UnixMilli(ms)
	}
	out.Wait, out.Attempts = &Wait{In: q.Name, DueAt: timeOrNil(due)}, attempts
	// A replayed message still has the cause and the queue of its earlier failure.
	out.Reason, out.Cause, out.OriginalQueue = out.LastError, "", m.WorkQueue.Name
	if shards := m.WorkQueues(); len(shards) > max(1, q.Shard) {
		out.OriginalQueue = shards[q.Shard].Name
	}
	return out
}

// retryScan is one peek or move of waiting retries.
type retryScan[M any] struct {
	FailedMessages[M]
	*replicaReports
	schemas []Schema
	// needsReplicas says that retries can wait where the broker does not show them.
	needsReplicas bool
}

// holdsAllRetries reports whether every retry is known to wait in a hold queue.
func holdsAllRetries(m topology.Manifest) bool {
	return m.Discovery == nil && (m.Retry.Strategy == topology.Republish || m.Retry.Strategy == topology.DeadLetterLoop)
}

const passReplicas = string(transfer.PassReplicas) + " for each consumer's probes, such as http://10.0.0.7:9090"

// scanRetries asks the replicas. If isConfirmed is true, a preview has already compared them with the broker's count.
func (f FailedMessages[M]) scanRetries(
	ctx context.Context, replicas Replicas, isConfirmed bool,
) (_ *retryScan[M], err error) {
	m, hasQueues := f.Manifest, len(f.Retries.Queues) > 0
	s := &retryScan[M]{FailedMessages: f, needsReplicas: !f.Retries.IsComplete && !holdsAllRetries(m)}
	s.schemas, _ = ctx.Value(schemasKey{}).([]Schema)
	switch {
	case len(m.WorkQueues()) == 0 || m.Discovery != nil && m.Discovery.WholeQueue:
		return nil, Invalidf("the named queue is not a work queue, so it has no retries: name a topic or its work queue")
	case !hasQueues && len(replicas.Addresses) == 0:
		return nil, Invalidf("only the consumers of topic %q know its waiting retries: %s", m.Topic, passReplicas)
	}
	count := f.Retries.CountHidden
	if !s.needsReplicas || isConfirmed {
		count = nil
	}
	replicas.listsAll = true
	if s.replicaReports, err = replicas.survey(ctx, m, count, f.Retries.CountLag); err != nil {
		return nil, err
	}
	s.noteMissingToken()
	for _, rep := range s.reports {
		if f.KeyIsGroup {
			rep.group = rep.RoutingKey
		}
		if len(s.byID[rep.ID]) != 1 {
			rep.keyHandle = rep.Handle
		}
	}
	if u := &s.unknown; s.consumers == 0 && s.needsReplicas && len(s.Addresses) > 0 && len(u.causes) == 0 {
		u.causes = []error{fmt.Errorf("none of the instances consumes topic %q: check their addresses", m.Topic)}
		u.IsUncounted = true
	}
	if !hasQueues && s.consumers == 0 {
		err = errors.Join(s.unknown.causes...)
	}
	return s, cmp.Or(context.Cause(ctx), err)
}

// message converts a stored message, and adds what the replicas know about it. isHeld says that a replica counts it.
func (s *retryScan[M]) message(q topology.ManifestHoldQueue, stored M) (_ *Message, isHeld bool) {
	msg := s.Retries.Message(q, stored)
	msg.schemas = s.schemas
	if msg.Wait != nil {
		// A broker that cannot move a retry also keeps it while a consumer has it.
		isHeld = s.complete(&msg) && s.Retries.CannotMove != nil
	}
	return &msg, isHeld
}

// omitted counts the retries that neither the broker nor a replica lists.
func (s *retryScan[M]) omitted() int {
	if !s.needsReplicas {
		return 0
	}
	return s.unlisted + s.withheld
}

// allNotes returns the notes of a finished scan, starting with the reasons why it may lack retries.
func (s *retryScan[M]) allNotes(r transfer.Report) []string {
	notes := s.unknown.notes()
	if n := s.unlisted; n > 0 && s.needsReplicas {
		notes = append(notes, fmt.Sprintf("not scanned: %s beyond the size of the instances' lists, "+
			"or not tried yet since a deploy.", MessageCount(n)))
	}
	if s.unknown.isSearchPartial {
		notes = append(notes, "instances report no bodies or headers, so the search covered their retries' ids and errors.")
	}
	return slices.Concat(notes, s.notes, r.Warnings)
}

// runStored runs a selection on each queue, longest delay first. A retry that fails again moves on to a queue that was
// already read.
func (s *retryScan[M]) runStored(
	ctx context.Context, to transfer.Target, o MoveOptions, isPeek bool,
) (total transfer.Report, err error) {
	hasLimit := o.Limit > 0
	var notRetries, withoutError int
	for _, source := range slices.Backward(s.Retries.Queues) {
		if hasLimit && o.Limit <= 0 {
			break
		}
		q, err := s.Retries.Open(source.ManifestQueue)
		if err != nil {
			return total, err
		}
		selection, left := s.selection(source, o, isPeek), 0
		selection.Own = func(stored M) bool {
			msg, isHeld := s.message(source, stored)
			if msg.Wait == nil {
				notRetries++
			}
			if msg.Wait == nil || isHeld {
				left++
				return false
			}
			if msg.lacksError() {
				withoutError++
			}
			return true
		}
		if o.Progress != nil {
			selection.Progress = func(r transfer.Report) { o.Progress(addReports(total, r)) }
		}
		r, err := q.Run(ctx, to, selection)
		r.Found, r.Skipped, r.Others = r.Found-left, r.Skipped-left, 0
		total, o.Limit = addReports(total, r), o.Limit-min(o.Limit, r.Moved+r.Doubtful)
		if err != nil {
			return total, fmt.Errorf("retries in queue %q: %w", source.Name, err)
		}
	}
	if notRetries > 0 {
		s.notes = append(s.notes, fmt.Sprintf("left out: %s with a delay, but without a failure in this topic.",
			MessageCount(notRetries)))
	}
	switch {
	case len(s.Addresses) > 0 && withoutError > 0 && s.withheld == 0:
		s.notes = append(s.notes, fmt.Sprintf("no instance knows the errors of %s: check that the addresses cover every "+
			"instance. An instance forgets its errors when it stops.", MessageCount(withoutError)))
	case len(s.Addresses) > 0:
	case s.needsReplicas:
		s.notes = append(s.notes, "retries that wait in a consumer are left out: "+passReplicas+".")
	default:
		s.notes = append(s.notes, "only the consumers know the retries that they postpone in an outage, and any missing "+
			"errors and due times: "+passReplicas+".")
	}
	return total, nil
}

func (s *retryScan[M]) selection(source topology.ManifestHoldQueue, o MoveOptions, isPeek bool) transfer.Selection[M] {
	selection := transfer.Selection[M]{
		Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun, Observer: o.Observer,
		Filter: func(stored M) bool {
			msg, _ := s.message(source, stored)
			return o.Filter(msg)
		},
	}
	switch {
	case isPeek:
	case s.Retries.CannotMove != nil:
		selection.Patch = func(stored M) (M, error) { return stored, s.Retries.CannotMove }
	case o.DeadLetter:
		selection.Patch = func(stored M) (M, error) {
			msg, _ := s.message(source, stored)
			return s.Retries.WithHeaders(stored, deadLetterHeaders(s.Manifest, msg)), nil
		}
	}
	return selection
}

// addReports sums up the runs on two queues. Left is unknown, because retries come and go.
func addReports(a, b transfer.Report) transfer.Report {
	return transfer.Report{
		Found: a.Found + b.Found, Moved: a.Moved + b.Moved, Skipped: a.Skipped + b.Skipped, Failed: a.Failed + b.Failed,
		Doubtful: a.Doubtful + b.Doubtful, Missed: a.Missed + b.Missed, Lost: a.Lost + b.Lost, Left: -1,
		Failures: slices.Concat(a.Failures, b.Failures), Advice: cmp.Or(a.Advice, b.Advice),
		Warnings: slices.Compact(slices.Concat(a.Warnings, b.Warnings)), BlockedBy: b.BlockedBy,
	}
}

// deadLetterHeaders are the details that a consumer would record in the dead letter.
func deadLetterHeaders(m topology.Manifest, msg *Message) map[string]any {
	h, text := m.Headers.OfDeadLetter(), string(consumer.CauseOperator)
	if msg.LastError != "" {
		text += ": " + msg.LastError
	}

	headers := map[string]any{
		topology.HeaderCause: string(consumer.CauseOperator), topology.HeaderFailedIn: m.WorkQueue.Name, h.Error: text,
		h.Attempts: int64(msg.Attempts), h.LastFailedAt: time.Now().UTC().Format(time.RFC3339),
	}
	m.WorkQueue.RecordGroup(headers, msg.Headers)
	return headers
}

func (f FailedMessages[M]) peekRetries(ctx context.Context, o PeekOptions) (out PeekResult, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s, err := f.scanRetries(ctx, o.Replicas, false)
	if err != nil {
		return out, err
	}
	collect := out.Collect(o, stop)
	take := func(msg *Message) bool {
		if !s.unknown.selects(o.Filter, msg) {
			return false
		}
		if f.ForDisplay != nil {
			msg = new(f.ForDisplay(*msg))
		}
		collect(*msg)
		return true
	}
	r, err := s.runStored(ctx, transfer.Target{AcceptLoss: o.AcceptLoss},
		MoveOptions{Filter: take, Limit: o.Limit, DryRun: true, Progress: o.Progress}, true)
	reported := s.unstored(len(f.Retries.Queues) > 0)
	out.Found, out.Scanned = r.Found+len(reported)+s.omitted()+s.unknown.Unaccounted, r.Scanned()
	for _, report := range reported {
		if o.Limit == 0 || out.Matched < o.Limit {
			out.Scanned++
			take(report.message())
		}
	}
	out.Lost, out.Unknown, out.Notes = r.Lost, s.unknown, s.allNotes(r)
	out.Missed = r.Missed + s.omitted() + out.Undecided + out.Unaccounted
	out.Scanned -= out.Undecided
	if r.Missed > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%s: %s.", out.Coverage(), r.Advice))
	}
	return out, cmp.Or(err, context.Cause(ctx))
}

func (f FailedMessages[M]) moveRetries(ctx context.Context, o MoveOptions) (MoveResult, error) {
	to := o.Target
	if o.Replay == o.DeadLetter || o.Patch != nil || o.Queue+o.Exchange+o.RoutingKey != "" {
		return NotMoved(), Invalidf("a waiting retry can only run now or be dead-lettered, without a target or a patch")
	}
	if o.DeadLetter {
		q, err := FailedQueue(f.Manifest, topology.RoleDeadLetter)
		if err != nil {
			return NotMoved(), fmt.Errorf("%w, so the messages would be discarded: add a dead-letter queue first", err)
		}
		to.Queue = q.Name
	}
	if err := transfer.ValidatePace(o.Limit, o.Rate); err != nil {
		return NotMoved(), &InvalidError{err}
	}
	s, err := f.scanRetries(ctx, o.Replicas, o.Confirmed > 0)
	if err != nil {
		return NotMoved(), err
	}
	filter := o.Filter
	o.Filter = oncePerMessage(func(msg *Message) bool { return s.unknown.selects(filter, msg) })
	// The replicas come last, because a retry that fails there may move on to a hold queue.
	r, err := s.runStored(ctx, to, o, false)
	if err == nil {
		r.Left = -1
		err = s.act(ctx, s.unstored(len(f.Retries.Queues) > 0), o, &r)
	}
	if n := o.Confirmed - r.Moved - r.Failed - r.Doubtful; n > 0 && err == nil {
		s.unknown.IsUncounted, s.unknown.causes = true, append(s.unknown.causes, fmt.Errorf("%s of the confirmed messages "+
			"ran again meanwhile, and may still fail; try again", FormatCount(n)))
	}
	out := MoveResult{Report: r, Unknown: s.unknown, Notes: s.allNotes(r)}
	unseen := s.omitted() + out.Unaccounted
	out.Left, out.Found, out.Missed = -1, r.Found+unseen, r.Missed+unseen+out.Undecided
	out.Skipped -= out.Undecided
	if err == nil && r.Missed+s.omitted() > 0 {
		out.MissedAdvice = cmp.Or(r.Advice, "some retries were not scanned, and may still wait")
	}
	return out, cmp.Or(err, context.Cause(ctx))
}

// oncePerMessage narrows a filter, so that it skips a later retry of a message that it has selected.
func oncePerMessage(filter Filter) Filter {
	attempts := map[string]int{}
	return func(msg *Message) bool {
		key := msg.contentKey()
		if n, isKnown := attempts[key]; isKnown && n < msg.Attempts && !msg.Wait.IsReported || !filter(msg) {
			return false
		}
		attempts[key] = msg.Attempts
		return true
	}
}
