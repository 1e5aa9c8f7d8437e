package ops

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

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
	report, err := s.scan(ctx, &setScan{filter: f, progress: progress, each: ignore, remember: remember})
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
func (s *SetSelection) NoteSideEffects(ctx context.Context, allGroups bool) error {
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
			Replay: true, DryRun: true, OtherTopics: true, AllGroups: allGroups,
			Filter: wasCounted, Limit: min(c.Selected, previewedMessages),
		})
		s.note(c, result.Warnings...)
	}
	return context.Cause(ctx)
}

// SetReplayOptions say how a [SetSelection] is replayed.
type SetReplayOptions struct {
	// Rate is the most messages per second across all topics; 0 is no limit.
	Rate                         float64
	DryRun, KeepCount, AllGroups bool
	Progress                     SetProgress
	// Logged returns a topic that records its replay in the action log.
	Logged func(topic Topic, m topology.Manifest, queue string) Topic
}

// Replay returns the selected messages to their topics, one topic after another and each with its own guards. A topic
// that fails does not stop the others: see [TopicCount].Error.
func (s *SetSelection) Replay(ctx context.Context, o SetReplayOptions) (SetReport, error) {
	report := s.clone()
	for _, q := range s.set.queues {
		if s.plans[q] != nil {
			s.prepareQueue(ctx, q, &report, o.DryRun)
		}
	}

	nextStart := time.Now()
	for c, t := range s.turns(report.Topics) {
		if ctx.Err() != nil || sleep.For(ctx, time.Until(nextStart)) != nil {
			return report, context.Cause(ctx)
		}

		start := time.Now()
		result, err := s.replayTurn(ctx, *c, t, o)
		report.addReplay(c, result, err)

		// A topic sends its first messages at once, so many small topics would otherwise exceed the rate.
		if o.Rate > 0 && !o.DryRun {
			seconds := float64(result.Moved+result.Doubtful) / o.Rate
			nextStart = start.Add(time.Duration(seconds * float64(time.Second)))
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
	return report, context.Cause(ctx)
}

// remaining counts the selected messages that have no result yet.
func (c TopicCount) remaining() int { return c.Selected - c.Moved - c.Failed - c.Unconfirmed }

// turns yields each queue's turns with the counts of their topics. A topic whose replay fails gets no further turn.
func (s *SetSelection) turns(topics []TopicCount) iter.Seq2[*TopicCount, turn] {
	return func(yield func(*TopicCount, turn) bool) {
		for _, q := range s.set.queues {
			if s.plans[q] == nil {
				continue
			}
			for t := range s.plans[q].turns() {
				c := &topics[slices.IndexFunc(topics, func(c TopicCount) bool { return c.queue == q && c.manifest == t.topic })]
				t.size = min(t.size, c.remaining())
				if t.size > 0 && c.Error == "" && !yield(c, t) {
					return
				}
			}
		}
	}
}

func (s *SetSelection) replayTurn(ctx context.Context, c TopicCount, t turn, o SetReplayOptions) (MoveResult, error) {
	topic, role, err := s.set.openForReplay(ctx, c.queue, *t.topic)
	if err != nil {
		return NotMoved(), err
	}

	progress := o.Progress(c.Queue, t.size)
	result, err := o.Logged(topic, *t.topic, c.Queue).Move(ctx, role, MoveOptions{
		Replay: true, KeepCount: o.KeepCount, AllGroups: o.AllGroups, DryRun: o.DryRun, Rate: o.Rate,
		Filter: t.keys.Take, Limit: t.size, Confirmed: t.size, Progress: progress,
		OtherTopics: t.topic.Discovery != nil, // as in the replay of a whole queue
	})
	progress(result.Report)
	return result, err
}

func (r *SetReport) addReplay(c *TopicCount, result MoveResult, err error) {
	c.Moved += result.Moved
	c.Failed += result.Failed
	c.Unconfirmed += result.Doubtful
	c.missedAdvice = result.MissedAdvice

	r.Moved += result.Moved
	r.Failed += result.Failed
	r.Unconfirmed += result.Doubtful
	r.Lost += result.Lost

	r.note(*c, result.Notes...)
	for _, f := range result.Failures {
		r.note(*c, fmt.Sprintf("%s, such as %q: %v", MessageCount(f.Count), f.MessageID, f.Err))
	}

	if err != nil {
		c.Error = err.Error()
	}
}
