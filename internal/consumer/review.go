package consumer

import (
	"errors"
	"time"
)

var errSurplus = errors.New("every worker is busy, so another consumer may take the message")

// scheduleReview sets the timer of the next review, if one is needed. q.mu is held.
func (q *scheduler) scheduleReview() {
	if q.reviewing || q.onReview == nil || !q.started || q.stopping {
		return
	}
	if q.reviewing = q.adapts && q.buffer != (buffer{}) || q.surplus() > 0; q.reviewing {
		q.clock.AfterFunc(bufferTime/2, q.onReview)
	}
}

// review fits the window to what has happened lately, and requeues the messages beyond it.
func (c *Consumer) review() {
	q := c.scheduler
	q.firing.Lock()
	defer q.firing.Unlock()
	var surplus []*task
	q.change(func(now time.Time) {
		if q.reviewing = false; !q.stopping {
			q.ageBuffer(now)
			surplus = q.takeSurplus(now)
		}
	})
	for _, t := range surplus {
		c.requeue(t, errSurplus, 0)
	}
}
