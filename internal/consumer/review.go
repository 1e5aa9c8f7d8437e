package consumer

import (
	"errors"
	"slices"
	"time"
)

// blockedAfter is how long failing keys may fill a fixed window before it is widened.
const blockedAfter = 10 * time.Second

var errSurplus = errors.New("every worker is busy, so another consumer may take the message")

// scheduleReview sets the timer of the next review, if one is needed. q.mu is held.
func (q *scheduler) scheduleReview() {
	if q.reviewing || q.onReview == nil || !q.started || q.stopping {
		return
	}
	if q.reviewing = q.adapts && q.buffer != (buffer{}) || q.surplus() > 0 || q.widerWindow() > 0; q.reviewing {
		q.clock.AfterFunc(bufferTime/2, q.onReview)
	}
}

// review fits the window to what has happened lately, and requeues the messages beyond it.
func (c *Consumer) review() {
	q := c.scheduler
	q.firing.Lock()
	defer q.firing.Unlock()
	var surplus []*task
	var blocked *session
	q.change(func(now time.Time) {
		if q.reviewing = false; !q.stopping {
			q.review(now)
			surplus, blocked = q.takeSurplus(now), q.widen(now)
		}
	})
	for _, t := range surplus {
		c.requeue(t, errSurplus, 0)
	}
	if blocked != nil {
		c.renew(blocked, "failing keys block a sequenced topic: all messages are requeued in order, to raise the prefetch")
	}
}

// widerWindow returns a wider prefetch if waiting messages fill the session's fixed one, and otherwise 0. A new session
// would forget the failed keys. q.mu is held.
func (q *scheduler) widerWindow() int {
	if !q.widens || q.busy > 0 || q.paused || q.session.dead.Load() {
		return 0
	}
	n, bytes := q.waiting()
	if wide := mostWaiting(n, bytes); n >= q.session.prefetch && wide >= 2*n && q.lanes.failedKeys() == 0 {
		return wide
	}
	return 0
}

// widen returns the session if it should be renewed with a wider window. A queue's single active consumer cannot change
// its prefetch in another way. The broker counts that, so it spends at most half of the delivery limit. q.mu is held.
func (q *scheduler) widen(now time.Time) *session {
	wide, isDue := q.widerWindow(), false
	if wide == 0 {
		return nil
	}
	for _, x := range slices.Concat(q.held.heap, q.overtaken.heap) {
		if x.Count > q.policy.NativeLimit/2 {
			return nil
		}
		isDue = isDue || x.Message.Redelivered || now.Sub(x.Received) >= blockedAfter
	}
	if !isDue {
		return nil
	}
	for _, x := range q.held.heap {
		r := q.history.of(x.key())
		r.retries, r.due = x.next.RetryCount, x.due.Add(x.next.Rest)
	}
	q.wide = wide
	return q.session
}
