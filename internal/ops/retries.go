package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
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
}

// Waits sums up the retries of a [Group].
type Waits struct {
	MinAttempts int `json:"min_attempts"`
	MaxAttempts int `json:"max_attempts"`
	// NextDue and LastDue are nil if no due time is known.
	NextDue *time.Time `json:"next_due,omitempty"`
	LastDue *time.Time `json:"last_due,omitempty"`
}

// with returns the sums with one more message. They stay nil for dead letters.
func (w *Waits) with(msg *Message) *Waits {
	if msg.Wait == nil {
		return w
	}
	if w == nil {
		w = &Waits{MinAttempts: msg.Attempts}
	}
	w.MinAttempts, w.MaxAttempts = min(w.MinAttempts, msg.Attempts), max(w.MaxAttempts, msg.Attempts)
	if due := msg.Wait.DueAt; due != nil {
		if w.NextDue == nil || due.Before(*w.NextDue) {
			w.NextDue = due
		}
		if w.LastDue == nil || due.After(*w.LastDue) {
			w.LastDue = due
		}
	}
	return w
}

// StoredRetries are the waiting retries that a broker shows.
type StoredRetries[M any] struct {
	// Queues hold the retries, shortest delay first.
	Queues []topology.ManifestQueue
	// IsComplete says that no retry waits in a consumer, whatever the topic's strategy is.
	IsComplete bool
	// Open opens one of Queues. A run with Target.Replay makes retries due now, and a run with Target.Queue moves them
	// to the dead-letter queue.
	Open func(topology.ManifestQueue) (transfer.Queue[M], error)
	// Message converts a stored message. It sets Wait only for a retry of this topic.
	Message func(topology.ManifestQueue, M) Message
	// WithHeaders returns a copy of a stored message with further headers. It is nil if retries cannot be moved.
	WithHeaders func(M, map[string]any) M
}

// Waiting returns the message as a retry that waits in a queue. due is zero if it is unknown.
func (msg *Message) Waiting(m topology.Manifest, queue string, attempts int, due time.Time) Message {
	out := *msg
	out.Wait, out.Attempts = &Wait{In: queue, DueAt: timeOrNil(due)}, attempts
	// A replayed message still has the cause and the queue of its earlier failure.
	out.Reason, out.Cause, out.OriginalQueue = out.LastError, "", m.WorkQueue.Name
	return out
}

// retryScan is one peek or move of waiting retries.
type retryScan[M any] struct {
	FailedMessages[M]
	*replicaReports
	schemas []Schema
	notes   []string
	// lacksErrors says that the error of some message is unknown.
	lacksErrors bool
}

const passReplicas = "pass --replica with the address of each consumer's probes, such as --replica http://10.0.0.7:8081"

func (f FailedMessages[M]) scanRetries(ctx context.Context, replicas Replicas) (*retryScan[M], error) {
	s := &retryScan[M]{FailedMessages: f}
	s.schemas, _ = ctx.Value(schemasKey{}).([]Schema)
	m, hasQueues := f.Manifest, len(f.Retries.Queues) > 0
	switch {
	case len(m.WorkQueues()) == 0 || m.Discovery != nil && m.Discovery.WholeQueue:
		return nil, Invalidf("%q is not a topic, so it has no retries: name a topic or its work queue", m.Topic)
	case len(replicas.Addresses) > 0:
	case !hasQueues:
		return nil, Invalidf("only the consumers of topic %q know its waiting retries: %s", m.Topic, passReplicas)
	case !f.Retries.IsComplete && m.Discovery != nil,
		!f.Retries.IsComplete && m.Retry.Strategy != topology.Republish && m.Retry.Strategy != topology.DeadLetterLoop:
		s.notes = append(s.notes, "retries that wait in a consumer are left out: "+passReplicas+".")
	}
	s.replicaReports = replicas.ask(ctx, m)
	if !hasQueues && len(s.unanswered) == len(replicas.Addresses) {
		return nil, cmp.Or(context.Cause(ctx), s.failure)
	}
	return s, context.Cause(ctx)
}

// message converts a stored message, and adds what the replicas know about it.
func (s *retryScan[M]) message(q topology.ManifestQueue, stored M) *Message {
	msg := s.Retries.Message(q, stored)
	msg.schemas = s.schemas
	if msg.Wait != nil {
		s.complete(&msg)
		s.lacksErrors = s.lacksErrors || msg.LastError == ""
	}
	return &msg
}

// runStored runs a selection on each queue, longest delay first. A retry that fails again moves on to a queue that was
// already read.
func (s *retryScan[M]) runStored(
	ctx context.Context, to transfer.Target, o MoveOptions, isPeek bool,
) (total transfer.Report, err error) {
	hasLimit, notRetries := o.Limit > 0, 0
	for _, source := range slices.Backward(s.Retries.Queues) {
		if hasLimit && o.Limit <= 0 {
			break
		}
		q, err := s.Retries.Open(source)
		if err != nil {
			return total, err
		}
		selection, left := s.selection(source, o, isPeek), 0
		selection.Own = func(stored M) bool {
			msg := s.message(source, stored)
			if msg.Wait == nil {
				notRetries++
			}
			if msg.Wait == nil || s.isHeld(msg) {
				left++
				return false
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
	if s.lacksErrors && len(s.Addresses) == 0 {
		s.notes = append(s.notes, "only the consumers know the errors of these retries: "+passReplicas+".")
	}
	return total, nil
}

func (s *retryScan[M]) selection(source topology.ManifestQueue, o MoveOptions, isPeek bool) transfer.Selection[M] {
	selection := transfer.Selection[M]{
		Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun, Observer: o.Observer,
		Filter: func(stored M) bool { return o.Filter(s.message(source, stored)) },
	}
	switch {
	case isPeek:
	case s.Retries.WithHeaders == nil:
		selection.DryRun = true
		selection.Patch = func(stored M) (M, error) { return stored, cannotChange(s.Manifest) }
	case o.DeadLetter:
		selection.Patch = func(stored M) (M, error) {
			return s.Retries.WithHeaders(stored, deadLetterHeaders(s.Manifest, s.message(source, stored))), nil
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
		Warnings: slices.Compact(slices.Concat(a.Warnings, b.Warnings)),
	}
}

// deadLetterHeaders are the details that a consumer would record in the dead letter.
func deadLetterHeaders(m topology.Manifest, msg *Message) map[string]any {
	h, text := m.Headers.OfDeadLetter(), operatorCause
	if msg.LastError != "" {
		text += ": " + msg.LastError
	}
	return map[string]any{
		topology.HeaderCause: operatorCause, topology.HeaderFailedIn: m.WorkQueue.Name, h.Error: text,
		h.Attempts: int64(msg.Attempts), h.LastFailedAt: time.Now().UTC().Format(time.RFC3339),
	}
}

func (f FailedMessages[M]) peekRetries(ctx context.Context, o PeekOptions) (out PeekResult, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s, err := f.scanRetries(ctx, o.Replicas)
	if err != nil {
		return out, err
	}
	collect := out.Collect(o, stop)
	take := func(msg *Message) bool {
		if o.Filter != nil && !o.Filter(msg) {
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
	out.Found, out.Scanned, out.Missed = r.Found+len(reported)+s.omitted, r.Scanned(), r.Missed+s.omitted
	for _, report := range reported {
		if o.Limit == 0 || out.Matched < o.Limit {
			out.Scanned++
			take(&report.Message)
		}
	}
	out.Lost, out.Unanswered, out.Notes = r.Lost, s.unanswered, slices.Concat(s.gaps, s.notes, r.Warnings)
	if r.Missed > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%s: %s.", out.Coverage(), r.Advice))
	}
	return out, cmp.Or(err, context.Cause(ctx))
}

func (f FailedMessages[M]) moveRetries(ctx context.Context, o MoveOptions) (MoveResult, error) {
	to := transfer.Target{Replay: o.Replay, AcceptLoss: o.AcceptLoss}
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
	s, err := f.scanRetries(ctx, o.Replicas)
	if err != nil {
		return NotMoved(), err
	}
	o.Filter = oncePerMessage(o.Filter)
	if f.Retries.WithHeaders == nil {
		to = transfer.Target{}
	}
	// The replicas come last, because a retry that fails there may move on to a hold queue.
	r, err := s.runStored(ctx, to, o, false)
	if err == nil {
		r.Left = -1
		err = s.act(ctx, s.unstored(len(f.Retries.Queues) > 0), o, &r)
	}
	out := MoveResult{Report: r, Unanswered: s.unanswered, Notes: slices.Concat(s.gaps, s.notes, r.Warnings)}
	out.Left, out.Found, out.Report.Missed = -1, r.Found+s.omitted, r.Missed+s.omitted
	if err == nil && (len(s.gaps) > 0 || r.Missed > 0) {
		out.MissedAdvice = cmp.Or(r.Advice, "some retries may be left; run the command again")
	}
	return out, cmp.Or(err, context.Cause(ctx))
}

// oncePerMessage narrows a filter, so that it skips a later retry of a message that it has selected.
func oncePerMessage(filter Filter) Filter {
	attempts := map[string]int{}
	return func(msg *Message) bool {
		key := msg.contentKey()
		if n, isKnown := attempts[key]; isKnown && n < msg.Attempts && !msg.Wait.IsReported ||
			filter != nil && !filter(msg) {
			return false
		}
		attempts[key] = msg.Attempts
		return true
	}
}

func cannotChange(m topology.Manifest) error {
	return errors.New("the broker keeps this retry of topic " + m.Topic + " until it is due, and cannot end the wait early")
}
