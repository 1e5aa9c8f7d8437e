package transfer

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// Selection says which messages a run takes, and how fast.
type Selection[M any] struct {
	// Own selects the topic's messages, and Filter selects among those. Nil selects all.
	Own, Filter func(M) bool
	// Limit is the most messages to move, and Rate the most per second; 0 is no limit.
	Limit int
	Rate  float64
	// Discard deletes the messages without copying them. DryRun only counts them as moved.
	Discard, DryRun bool
	// Counted says that Filter selects only messages that an earlier scan counted, so no late arrival is among them.
	Counted bool
	// Progress, if set, is called a few times a second.
	Progress func(Report)
	// Patch, if set, returns the message to copy in place of a selected one, which it must not change. After an error
	// the message fails and stays, and does not count towards Limit.
	Patch func(M) (M, error)
	// Observer, if set, makes the run handle each message itself. Do not set it in a dry run.
	Observer Observer
}

// Edited applies Patch, if it is set.
func (s Selection[M]) Edited(m M) (M, error) {
	if s.Patch == nil {
		return m, nil
	}
	return s.Patch(m)
}

// Stream is a queue that can be read without changing it. Its functions take no context, because a run must know what
// became of each message.
type Stream[M any] struct {
	// Window is the most messages that are read at once.
	Window int
	// Done reports whether all messages were read, and Read returns up to n of the next ones.
	Done func() bool
	Read func(n int) ([]M, error)
	// Move moves messages and counts each in the report. Its error ends the run.
	Move func([]M) error
	// ID returns a message's id.
	ID func(M) string
}

// Run moves the selected messages. If ctx ends, it finishes the messages in flight.
func (s Selection[M]) Run(ctx context.Context, from Stream[M], r *Report) error {
	r.Observer = s.Observer
	batch, pace := from.Window, rate.NewLimiter(rate.Inf, 0)
	if s.Rate > 0 && !s.DryRun {
		batch = int(min(float64(batch), max(1, s.Rate/10)))
		pace = rate.NewLimiter(rate.Limit(s.Rate), batch)
		pace.AllowN(time.Now(), batch) // the first batch does not wait, so it is charged afterwards
	}
	var told, due time.Time
	for !from.Done() && !s.full(r, 0) {
		if sleep.For(ctx, time.Until(due)) != nil { // before the read, so that no stale message is moved
			return context.Cause(ctx)
		}
		begun, before := time.Now(), r.Moved
		messages, err := from.Read(batch)
		if err != nil {
			return err
		}
		for len(messages) > 0 && !s.full(r, 0) { // a failure frees a place under the limit
			var chosen []M
			if chosen, messages = s.choose(ctx, messages, from.ID, r); len(chosen) > 0 {
				err = from.Move(chosen)
			}
			if err = cmp.Or(err, context.Cause(ctx)); err != nil {
				return err
			}
		}
		due = begun.Add(pace.ReserveN(begun, min(batch, r.Moved-before)).DelayFrom(begun))
		if time.Since(told) >= ProgressEvery {
			told = time.Now()
			s.Tell(*r)
		}
	}
	return nil
}

// Tell reports progress.
func (s Selection[M]) Tell(r Report) {
	if s.Progress != nil {
		s.Progress(r.Clone())
	}
}

func (s Selection[M]) full(r *Report, chosen int) bool {
	return s.Limit > 0 && r.Moved+r.Doubtful+chosen >= s.Limit
}

// choose returns the messages to move and those that it did not reach. It counts the others.
func (s Selection[M]) choose(ctx context.Context, messages []M, id func(M) string, r *Report) (chosen, rest []M) {
	for i, m := range messages {
		switch {
		case ctx.Err() != nil || s.full(r, len(chosen)):
			return chosen, messages[i:]
		case s.Own != nil && !s.Own(m):
			r.Skipped++
			r.Others++
		case s.Filter != nil && !s.Filter(m):
			r.Skipped++
		default:
			if edited, err := s.Edited(m); err != nil {
				r.Fail(id(m), err, false, func(a, b error) bool { return a.Error() == b.Error() })
			} else {
				chosen = append(chosen, edited)
			}
		}
	}
	return chosen, nil
}
