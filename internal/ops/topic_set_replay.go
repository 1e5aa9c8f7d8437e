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

// SetSelection is the messages that a scan of a [TopicSet] has selected. It can be replayed once.
type SetSelection struct {
	SetReport
	set  *TopicSet
	keys *keyStore
	// plans has the queues with a selected message, and lastRound is the latest of their last rounds.
	plans     map[*setQueue]*turnPlan
	lastRound int
}

// Select counts and remembers the matching messages of every queue. A limit above 0 is shared evenly among the topics.
// The caller must close the selection, also after an error.
func (s *TopicSet) Select(ctx context.Context, f Filter, limit int, progress SetProgress) (*SetSelection, error) {
	selection := &SetSelection{set: s, keys: newKeyStore(), plans: map[*setQueue]*turnPlan{}}
	ignore := func(*Message) error { return nil }
	report, err := s.scan(ctx, setScan{filter: f, progress: progress, each: ignore, remember: selection.remember})

	assigned := report.Matched - report.Unassigned
	wanted := min(assigned, cmp.Or(limit, assigned))
	for report.Selected < wanted {
		share := max(1, (wanted-report.Selected)/len(report.Topics))
		for i := range report.Topics {
			if c := &report.Topics[i]; c.manifest != nil {
				n := min(share, c.Matched-c.Selected, wanted-report.Selected)
				c.Selected += n
				report.Selected += n
			}
		}
	}

	selection.SetReport = report
	return selection, err
}

func (s *SetSelection) remember(q *setQueue, topic *topology.Manifest, msg *Message) error {
	if s.plans[q] == nil {
		s.plans[q] = newTurnPlan()
	}
	s.plans[q].add(topic, msg)
	s.lastRound = max(s.lastRound, s.plans[q].lastRound)

	return s.keys.add(q.keyOf(topic, msg))
}

// previewedMessages is how many messages of a topic [SetSelection.NoteSideEffects] tries. One would not do, because on
// NATS each subject can have other receivers.
const previewedMessages = 1000

// NoteSideEffects adds the warnings of a short dry run to the notes, such as the other groups that would receive the
// messages. Only streams have such groups, and reading a stream uses up no delivery.
func (s *SetSelection) NoteSideEffects(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	for _, c := range s.Topics {
		if c.Selected == 0 || c.queue.Stream() == nil || ctx.Err() != nil {
			continue
		}
		topic, role, err := s.set.openForReplay(ctx, c.queue, *c.manifest)
		if err != nil {
			continue // the replay reports it
		}

		wasCounted := func(msg *Message) bool {
			isFound, err := s.keys.has(c.queue.keyOf(c.manifest, msg))
			if err != nil {
				stop(err)
			}
			return isFound
		}
		result, _ := topic.Move(ctx, role, MoveOptions{ // the replay reports a refusal
			Replay: true, DryRun: true, OtherTopics: true, Filter: wasCounted, Limit: min(c.Selected, previewedMessages),
		})
		s.note(c, result.Warnings...)
	}
	return context.Cause(ctx)
}

// Close frees the selection's temporary file.
func (s *SetSelection) Close() { s.keys.close() }

// SetReplayOptions say how a [SetSelection] is replayed.
type SetReplayOptions struct {
	// Rate is the most messages per second across all topics; 0 is no limit.
	Rate              float64
	DryRun, KeepCount bool
	Progress          SetProgress
	// Logged returns a topic that records its replay in the action log.
	Logged func(topic Topic, m topology.Manifest, queue string) Topic
}

// Replay returns the selected messages to their topics, one topic after another and each with its own guards. A topic
// that fails does not stop the others: see [TopicCount].Error.
func (s *SetSelection) Replay(ctx context.Context, o SetReplayOptions) (SetReport, error) {
	report := s.SetReport
	report.Topics = slices.Clone(report.Topics)
	report.Notes = slices.Clone(report.Notes)

	nextStart := time.Now()
	for c, size := range s.turns(report.Topics) {
		if ctx.Err() != nil || sleep.For(ctx, time.Until(nextStart)) != nil {
			return report, context.Cause(ctx)
		}

		start := time.Now()
		result, err := s.replayTurn(ctx, *c, size, o)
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
			report.note(c, fmt.Sprintf("%s had left the queue or could not be reached: %s.", MessageCount(rest), advice))
		}
	}
	return report, context.Cause(ctx)
}

// remaining counts the selected messages that have no result yet.
func (c TopicCount) remaining() int { return c.Selected - c.Moved - c.Failed - c.Unconfirmed }

// turns yields a topic and the number of its messages to replay next. A topic whose replay fails gets no further turn.
func (s *SetSelection) turns(topics []TopicCount) iter.Seq2[*TopicCount, int] {
	return func(yield func(*TopicCount, int) bool) {
		for round := range s.lastRound + 1 {
			for i := range topics {
				c := &topics[i]
				if c.Selected == 0 || c.Error != "" {
					continue
				}

				size := min(s.plans[c.queue].size(c.manifest, round), c.remaining())
				if size > 0 && !yield(c, size) {
					return
				}
			}
		}
	}
}

func (s *SetSelection) replayTurn(ctx context.Context, c TopicCount, size int, o SetReplayOptions) (MoveResult, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	topic, role, err := s.set.openForReplay(ctx, c.queue, *c.manifest)
	if err != nil {
		return NotMoved(), err
	}

	wasCounted := func(msg *Message) bool {
		isTaken, err := s.keys.take(c.queue.keyOf(c.manifest, msg))
		if err != nil {
			stop(err)
		}
		return isTaken
	}

	progress := o.Progress(c.Queue, size)
	result, err := o.Logged(topic, *c.manifest, c.Queue).Move(ctx, role, MoveOptions{
		Replay: true, KeepCount: o.KeepCount, DryRun: o.DryRun, Rate: o.Rate,
		Filter: wasCounted, Limit: size, Progress: progress,
		OtherTopics: c.manifest.Discovery != nil, // as in the replay of a whole queue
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
