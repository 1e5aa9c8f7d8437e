package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// maxSelected is the most messages that a [SetSelection] keeps. Each takes about 100 bytes.
	maxSelected = 5_000_000
	// spareMatches is how many matches of a topic are kept even under a lower limit. A second scan of an unordered queue
	// then finds enough of them early.
	spareMatches = 10_000
)

var errTooManyMatches = fmt.Errorf("more than %s messages match, so nothing was replayed: "+
	"set a limit, add a filter, or replay one topic at a time", FormatCount(maxSelected))

// SetSelection is the messages that a scan of a [TopicSet] has selected. It can be replayed once.
type SetSelection struct {
	SetReport
	set *TopicSet
	// plans has the queues with a selected message.
	plans map[*setQueue]*replayPlan
}

// Select counts and remembers the matching messages of every queue. A limit above 0 is shared evenly among the topics.
func (s *TopicSet) Select(ctx context.Context, f Filter, limit int, progress SetProgress) (*SetSelection, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	plans := map[*setQueue]*replayPlan{}
	shares := sharesByOrigin{}
	kept := 0
	remember := func(q *setQueue, topic *topology.Manifest, msg *Message) (isCopy bool) {
		if shares.isSelectedElsewhere(q, topic, msg) {
			return true
		}

		if plans[q] == nil {
			plans[q] = newReplayPlan()
		}
		plans[q].advance(topic, msg)
		if limit > 0 && plans[q].sizeOf(topic) >= max(limit, spareMatches) {
			return false
		}

		plans[q].add(topic, msg)
		if plans[q].sizeOf(topic) == 1 {
			at := originKey{q.place, topic.WorkQueue.Name}
			shares[at] = append(shares[at], queueShare{q, plans[q].shares[topic].keys})
		}
		if kept++; kept > s.maxSelected {
			stop(errTooManyMatches)
		}
		return false
	}

	ignore := func(*Message) error { return nil }
	report, err := s.scan(ctx, &setScan{
		filter: f, progress: progress, each: ignore, remember: remember, replaysAll: f == nil && limit == 0,
	})
	report.share(limit)
	return &SetSelection{SetReport: report, set: s, plans: plans}, err
}

// sharesByOrigin has the selected messages by the work queue that they return to.
type sharesByOrigin map[originKey][]queueShare

type originKey struct {
	place     Place
	workQueue string
}

// queueShare is the selected messages of one topic in one queue.
type queueShare struct {
	queue *setQueue
	keys  KeyCounts
}

// isSelectedElsewhere reports whether another queue's plan has the same dead letter. A dead-letter exchange of RabbitMQ
// can route one message to several queues.
func (s sharesByOrigin) isSelectedElsewhere(q *setQueue, topic *topology.Manifest, msg *Message) bool {
	hasMessage := func(other queueShare) bool { return other.queue != q && other.keys[msg.Key()] > 0 }
	return len(msg.Deaths) > 0 && slices.ContainsFunc(s[originKey{q.place, topic.WorkQueue.Name}], hasMessage)
}

// share sets the number of selected messages of each topic.
func (r *SetReport) share(limit int) {
	replayable := r.Matched - r.Unreplayable()
	wanted := min(replayable, cmp.Or(limit, replayable))
	for r.Selected < wanted {
		share := max(1, (wanted-r.Selected)/len(r.Topics))
		for i := range r.Topics {
			if c := &r.Topics[i]; c.manifest != nil {
				n := min(share, c.Matched-c.Expired-c.Copies-c.Selected, wanted-r.Selected)
				c.Selected += n
				r.Selected += n
			}
		}
	}
}

// previewedMessages is how many messages of a topic [SetSelection.NoteSideEffects] tries. One would not do, because on
// NATS each subject can have other receivers.
const previewedMessages = 1000

// NoteSideEffects adds the warnings of a short dry run to the notes, such as the other groups that would receive the
// messages. Only streams have such groups, and reading a stream uses up no delivery.
func (s *SetSelection) NoteSideEffects(ctx context.Context, to transfer.Target) error {
	to.Replay = true
	to.OtherTopics = true

	for _, c := range s.Topics {
		if c.Selected == 0 || c.queue.Stream() == nil || ctx.Err() != nil {
			continue
		}
		topic, role, err := s.set.openForReplay(ctx, c.queue, *c.manifest)
		if err != nil {
			continue // the replay reports it
		}

		keys := s.plans[c.queue].shares[c.manifest].keys
		wasCounted := func(msg *Message) bool { return keys[msg.Key()] > 0 }
		result, _ := topic.Move(ctx, role, MoveOptions{ // the replay reports a refusal
			Target: to, DryRun: true, Filter: wasCounted, Limit: min(c.Selected, previewedMessages),
		})
		s.note(c, result.Warnings...)
	}
	return context.Cause(ctx)
}

// SetReplayOptions say how a [SetSelection] is replayed.
type SetReplayOptions struct {
	// Move is the options of each topic's replay, apart from its selection and its progress. Its Rate holds across all
	// topics.
	Move     MoveOptions
	Progress SetProgress
	// Logged returns a topic that records its replay in the action log.
	Logged func(topic Topic, m topology.Manifest, queue string) Topic
}

// setReplay is the replay of a [SetSelection].
type setReplay struct {
	*SetSelection
	o      SetReplayOptions
	report SetReport
	// mu makes the calls of the options' functions, and those of the set's Opener, run one at a time.
	mu sync.Mutex
	// nextStart is the earliest start of the next turn under a rate.
	nextStart time.Time
}

// turnResult is the result of a turn, and the counts of its topic.
type turnResult struct {
	count *TopicCount
	MoveResult
}

// Replay returns the selected messages to their topics, each with its own guards. A topic that fails does not stop the
// others: see [TopicCount].Error.
func (s *SetSelection) Replay(ctx context.Context, o SetReplayOptions) (SetReport, error) {
	r := &setReplay{SetSelection: s, o: o, report: s.clone()}
	report := &r.report

	queues := slices.DeleteFunc(slices.Clone(s.set.queues), func(q *setQueue) bool { return s.plans[q] == nil })
	for _, q := range queues {
		s.prepareQueue(ctx, q, report, o.Move.DryRun)
	}

	for batch := range batchesOf(queues, r.mayJoin) {
		for _, result := range r.replayTogether(ctx, batch) {
			report.addTotals(*result.count, result.MoveResult)
		}
		if ctx.Err() != nil {
			return *report, context.Cause(ctx)
		}
	}

	for _, c := range report.Topics {
		if rest := c.remaining(); rest > 0 && c.Error == "" {
			advice := cmp.Or(c.missedAdvice, "scan again to see what remains")
			report.noteCount(c, rest, func(sum int) string {
				return fmt.Sprintf("%s had left the queue or could not be reached: %s.", MessageCount(sum), advice)
			})
		}
	}
	return *report, context.Cause(ctx)
}

// remaining counts the selected messages that have no result yet.
func (c TopicCount) remaining() int { return c.Selected - c.Moved - c.Failed - c.Unconfirmed }

// mayJoin reports whether a queue can be replayed beside others. Two replays to one topic would each take its free
// capacity for their own.
func (r *setReplay) mayJoin(batch []*setQueue, next *setQueue) bool {
	isTargetOfNext := func(m *topology.Manifest) bool {
		hasSameQueue := func(other *topology.Manifest) bool { return other.WorkQueue.Name == m.WorkQueue.Name }
		return slices.ContainsFunc(r.plans[next].topics, hasSameQueue)
	}
	sharesTarget := func(q *setQueue) bool { return slices.ContainsFunc(r.plans[q].topics, isTargetOfNext) }

	return r.o.Move.Rate == 0 && !slices.ContainsFunc(batch, sharesTarget)
}

// replayTogether returns the results in the order of the queues.
func (r *setReplay) replayTogether(ctx context.Context, queues []*setQueue) []turnResult {
	if len(queues) == 1 {
		return r.replayQueue(ctx, queues[0], r.o.Progress)
	}

	selected := 0
	for _, c := range r.report.Topics {
		if slices.Contains(queues, c.queue) {
			selected += c.Selected
		}
	}
	show := r.o.Progress(titleOf(queues), selected)

	var reports []transfer.Report
	progress := func(string, int) func(transfer.Report) {
		turn := len(reports)
		reports = append(reports, transfer.Report{})
		return func(latest transfer.Report) {
			reports[turn] = latest
			sum := sumProgress(reports)
			sum.Found = max(sum.Found, selected+sum.Skipped) // later queues have not been counted again yet
			show(sum)
		}
	}

	results := make([][]turnResult, len(queues))
	transfer.VisitEach(ctx, len(queues), min(len(queues), queues[0].atOnce()), func(ctx context.Context, i int) {
		results[i] = r.replayQueue(ctx, queues[i], progress)
	})
	return slices.Concat(results...)
}

// replayQueue runs a queue's turns. A topic whose replay fails gets no further turn.
func (r *setReplay) replayQueue(ctx context.Context, q *setQueue, progress SetProgress) (results []turnResult) {
	for t := range r.plans[q].turns() {
		c := r.report.countOf(q, t.topic)
		t.size = min(t.size, c.remaining())
		if t.size == 0 || c.Error != "" {
			continue
		}
		if ctx.Err() != nil || sleep.For(ctx, time.Until(r.nextStart)) != nil {
			break
		}

		start := time.Now()
		result, err := r.replayTurn(ctx, q, t, progress)
		if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) && result.Failed+result.Doubtful == 0 {
			err = nil // the replay as a whole reports the interruption, and the topic has not failed
		}
		c.addReplay(result, err)
		results = append(results, turnResult{c, result})

		// A topic sends its first messages at once, so many small topics would otherwise exceed the rate.
		if o := r.o.Move; o.Rate > 0 && !o.DryRun {
			seconds := float64(result.Moved+result.Doubtful) / o.Rate
			r.nextStart = start.Add(time.Duration(seconds * float64(time.Second)))
		}
	}
	return results
}

func (r *setReplay) replayTurn(ctx context.Context, q *setQueue, t turn, progress SetProgress) (MoveResult, error) {
	r.mu.Lock()
	topic, role, err := r.set.openForReplay(ctx, q, *t.topic)
	if err != nil {
		r.mu.Unlock()
		return NotMoved(), err
	}
	show := progress(q.Name, t.size)
	topic = r.o.Logged(topic, *t.topic, q.Name)
	r.mu.Unlock()

	o := r.o.Move
	o.Replay = true
	o.OtherTopics = t.topic.Discovery != nil // as in the replay of a whole queue
	o.Filter = t.keys.Take
	o.Limit = t.size
	o.Confirmed = t.size
	o.Progress = func(latest transfer.Report) {
		r.mu.Lock()
		defer r.mu.Unlock()
		show(latest)
	}

	result, err := topic.Move(ctx, role, o)
	o.Progress(result.Report)
	return result, err
}

// countOf returns the counts of a topic in a queue. It reads only the fields that a replay does not change.
func (r *SetReport) countOf(q *setQueue, topic *topology.Manifest) *TopicCount {
	for i := range r.Topics {
		if c := &r.Topics[i]; c.queue == q && c.manifest == topic {
			return c
		}
	}
	return nil
}

func (c *TopicCount) addReplay(result MoveResult, err error) {
	c.Moved += result.Moved
	c.Failed += result.Failed
	c.Unconfirmed += result.Doubtful
	c.missedAdvice = result.MissedAdvice

	if err != nil {
		c.Error = err.Error()
	}
}

// addTotals adds the result of a topic's turn.
func (r *SetReport) addTotals(c TopicCount, result MoveResult) {
	r.Moved += result.Moved
	r.Failed += result.Failed
	r.Unconfirmed += result.Doubtful
	r.Lost += result.Lost

	r.note(c, result.Notes...)
	for _, f := range result.Failures {
		r.note(c, fmt.Sprintf("%s, such as %q: %v", MessageCount(f.Count), f.MessageID, f.Err))
	}
	r.noteCount(c, result.Doubtful, func(sum int) string {
		return "unconfirmed in all: " + MessageCount(sum) + ", which may have arrived. Another replay can repeat them."
	})
}
