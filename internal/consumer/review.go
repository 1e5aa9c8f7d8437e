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
	q.reviewing = q.adapts && q.buffer != (buffer{}) || q.surplus() > 0
	if q.reviewing {
		q.clock.AfterFunc(bufferTime/2, q.onReview)
	}
}

// review adapts the window to the recent handler calls, and requeues the messages that exceed it.
func (c *Consumer) review() {
	q := c.scheduler
	q.firing.Lock()
	defer q.firing.Unlock()
	var surplus []*task
	q.change(func(now time.Time) {
		q.reviewing = false
		if !q.stopping {
			q.ageBuffer(now)
			surplus = q.takeSurplus(now)
		}
	})
	for _, t := range surplus {
		c.requeue(t, errSurplus, 0)
	}
}
