package ops

import (
	"cmp"
	"context"
	"fmt"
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
}

// Select counts and remembers the matching messages of every queue. A limit above 0 is shared evenly among the topics.
// The caller must close the selection, also after an error.
func (s *TopicSet) Select(ctx context.Context, f Filter, limit int, progress SetProgress) (*SetSelection, error) {
	keys := newKeyStore()
	ignore := func(*Message) error { return nil }
	report, err := s.scan(ctx, setScan{filter: f, progress: progress, each: ignore, keys: keys})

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
	return &SetSelection{SetReport: report, set: s, keys: keys}, err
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
	for i := range report.Topics {
		c := &report.Topics[i]
		if c.Selected == 0 {
			continue
		}
		if ctx.Err() != nil || sleep.For(ctx, time.Until(nextStart)) != nil {
			break
		}

		start := time.Now()
		result, err := s.replayTopic(ctx, *c, o)
		report.addReplay(c, result, err)

		// A topic sends its first messages at once, so many small topics would otherwise exceed the rate.
		if o.Rate > 0 && !o.DryRun {
			seconds := float64(result.Moved+result.Doubtful) / o.Rate
			nextStart = start.Add(time.Duration(seconds * float64(time.Second)))
		}
	}
	return report, context.Cause(ctx)
}

func (s *SetSelection) replayTopic(ctx context.Context, c TopicCount, o SetReplayOptions) (MoveResult, error) {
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

	progress := o.Progress(c.Queue, c.Selected)
	result, err := o.Logged(topic, *c.manifest, c.Queue).Move(ctx, role, MoveOptions{
		Replay: true, KeepCount: o.KeepCount, DryRun: o.DryRun, Rate: o.Rate,
		Filter: wasCounted, Limit: c.Selected, Progress: progress,
		OtherTopics: c.manifest.Discovery != nil, // as in the replay of a whole queue
	})
	progress(result.Report)
	return result, err
}

func (r *SetReport) addReplay(c *TopicCount, result MoveResult, err error) {
	c.Moved = result.Moved
	c.Failed = result.Failed
	c.Unconfirmed = result.Doubtful

	r.Moved += c.Moved
	r.Failed += c.Failed
	r.Unconfirmed += c.Unconfirmed
	r.Lost += result.Lost

	// The other topics of a shared queue get their own turn.
	isAboutOthers := func(note string) bool { return slices.Contains(OthersNote(result.Others), note) }
	r.note(*c, slices.DeleteFunc(result.Notes, isAboutOthers)...)
	for _, f := range result.Failures {
		r.note(*c, fmt.Sprintf("%s, such as %q: %v", MessageCount(f.Count), f.MessageID, f.Err))
	}

	if err != nil {
		c.Error = err.Error()
	} else if rest := c.Selected - c.Moved - c.Failed - c.Unconfirmed; rest > 0 {
		advice := cmp.Or(result.MissedAdvice, "scan again to see what remains")
		r.note(*c, fmt.Sprintf("%s had left the queue or could not be reached: %s.", MessageCount(rest), advice))
	}
}
