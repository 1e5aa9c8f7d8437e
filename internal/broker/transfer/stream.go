package transfer

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Selection says which messages a run (one scan, move or purge) takes, and how fast.
type Selection[M any] struct {
	// Own selects the topic's messages in a queue that topics share, and Filter narrows that selection. A nil function
	// selects all messages.
	Own, Filter func(M) bool
	// Limit is the most messages to move, and Rate the most per second; 0 is no limit.
	Limit int
	Rate  float64
	// Discard deletes the messages without copying them. DryRun only counts them as moved.
	Discard, DryRun bool
	// Counted says that Filter selects only messages that an earlier scan counted, so none of them arrived after that
	// scan.
	Counted bool
	// Records marks the dry run that finds the messages for a purge. It ends with an error, or sets
	// [Report.MayBeLate], if it may have selected a message that arrived after it began.
	Records bool
	// IsUnfiltered says that the run belongs to a purge of all the topic's messages, whatever Filter is.
	IsUnfiltered bool
	// Progress, if set, is called a few times a second.
	Progress func(Report)
	// Patch, if set, returns the message to send to the target in place of a selected message. It must not change its
	// argument. After an error the message counts as failed, stays in the source, and does not count towards Limit.
	Patch func(M) (M, error)
	// Observer, if set, receives each message's result, so the run handles messages individually instead of in a bulk
	// request. Do not set it in a dry run.
	Observer Observer
}

// ApplyPatch applies Patch, if it is set.
func (s Selection[M]) ApplyPatch(m M) (M, error) {
	if s.Patch == nil {
		return m, nil
	}
	return s.Patch(m)
}

// Stream is a queue that can be read without changing it. Its functions take no context, because a cancelled call would
// leave the result for its messages unknown.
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
func (s Selection[M]) Run(ctx context.Context, source Stream[M], r *Report) error {
	r.Observer = s.Observer
	batchSize, limiter := source.Window, rate.NewLimiter(rate.Inf, 0)
	if s.Rate > 0 && !s.DryRun {
		batchSize = int(min(float64(batchSize), max(1, s.Rate/10)))
		limiter = rate.NewLimiter(rate.Limit(s.Rate), batchSize)
		// Empty the token bucket. Each batch takes its tokens after it was moved, so the first batch starts at once and
		// the second waits for it.
		limiter.AllowN(time.Now(), batchSize)
	}
	var lastProgressAt, nextReadAt time.Time
	for !source.Done() && !s.ReachedLimit(r, 0) {
		// Wait for the rate limit before the read, so that messages do not become stale between the read and the move.
		if sleep.For(ctx, time.Until(nextReadAt)) != nil {
			return context.Cause(ctx)
		}
		start, movedBefore := time.Now(), r.Moved
		messages, err := source.Read(batchSize)
		if err != nil {
			return err
		}
		// Select again from the rest after each move, because failed messages do not count towards the limit.
		for len(messages) > 0 && !s.ReachedLimit(r, 0) {
			var toMove []M
			toMove, messages = s.selectMessages(ctx, messages, source.ID, r)
			if len(toMove) > 0 {
				err = source.Move(toMove)
			}
			if err = cmp.Or(err, context.Cause(ctx)); err != nil {
				return err
			}
		}
		nextReadAt = start.Add(limiter.ReserveN(start, min(batchSize, r.Moved-movedBefore)).DelayFrom(start))
		if time.Since(lastProgressAt) >= ProgressInterval {
			lastProgressAt = time.Now()
			s.ReportProgress(*r)
		}
	}
	return nil
}

// ReportProgress reports progress.
func (s Selection[M]) ReportProgress(r Report) {
	if s.Progress != nil {
		s.Progress(r.Clone())
	}
}

// ReachedLimit reports whether a run has reached its limit, or would with pendingCount more messages.
func (s Selection[M]) ReachedLimit(r *Report, pendingCount int) bool {
	return s.Limit > 0 && r.Moved+r.Doubtful+pendingCount >= s.Limit
}

// selectMessages returns the messages to move, and the rest that it did not examine because the limit was reached or
// ctx ended. It counts skipped and failed messages in r.
func (s Selection[M]) selectMessages(
	ctx context.Context, messages []M, id func(M) string, r *Report,
) (toMove, rest []M) {
	for i, m := range messages {
		switch {
		case ctx.Err() != nil || s.ReachedLimit(r, len(toMove)):
			return toMove, messages[i:]
		case s.Own != nil && !s.Own(m):
			r.Skipped++
			r.Others++
		case s.Filter != nil && !s.Filter(m):
			r.Skipped++
		default:
			if patchedMsg, err := s.ApplyPatch(m); err != nil {
				r.Fail(id(m), err, false, SameText)
			} else {
				toMove = append(toMove, patchedMsg)
			}
		}
	}
	return toMove, nil
}
