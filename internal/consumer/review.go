package consumer

import (
	"errors"
	"time"
)

var errSurplus = errors.New("every worker is busy, so another consumer may take the message")

// scheduleReview sets the timer of the next call to [Consumer.review], if the prefetch window may have to shrink or the
// consumer has more messages than the window allows. q.mu is held.
func (q *scheduler) scheduleReview() {
	if q.isReviewScheduled || q.onReview == nil || !q.started || q.stopping {
		return
	}
	q.isReviewScheduled = q.isAdaptive && q.buffer != (prefetchBuffer{}) || q.surplus() > 0
	if q.isReviewScheduled {
		q.clock.AfterFunc(bufferTime/2, q.onReview)
	}
}

// review adapts the prefetch window to the recent handler calls, and requeues the messages that exceed it.
func (c *Consumer) review() {
	q := c.scheduler
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()
	var surplus []*task
	q.change(func(now time.Time) {
		q.isReviewScheduled = false
		if !q.stopping {
			q.decayBuffer(now)
			surplus = q.takeSurplus(now)
		}
	})
	for _, t := range surplus {
		c.requeue(t, errSurplus, 0)
	}
}
