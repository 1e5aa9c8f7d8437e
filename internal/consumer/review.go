package consumer

import (
	"errors"
	"slices"
	"time"
)

// A fixed window grows widenBy times, once failing keys have filled it for blockedAfter.
const widenBy, blockedAfter = 8, 10 * time.Second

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
			q.ageBuffer(now)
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

// widerWindow returns a wider prefetch if waiting messages fill the session's fixed one, and otherwise 0. q.mu is held.
func (q *scheduler) widerWindow() int {
	if !q.widens || q.paused || q.session.dead.Load() || q.held.len()+q.overtaken.len() == 0 {
		return 0
	}
	n, bytes := q.waiting()
	prefetch := q.session.prefetch
	if wide := min(widenBy*prefetch, mostWaiting(n, bytes)); n > prefetch-q.workers && wide >= 2*prefetch {
		return wide
	}
	return 0
}

// widen returns the session if it should now be renewed with a wider window. A queue's single active consumer cannot
// change its prefetch in another way. q.mu is held.
func (q *scheduler) widen(now time.Time) *session {
	wide := q.widerWindow()
	if q.widening = wide > 0 && q.mayWiden(now); !q.widening || q.idle < q.workers {
		return nil
	}
	q.wide = wide
	return q.session
}

// mayWiden reports whether a renewal is worth its cost. It waits for the running handlers, spends a delivery of each
// message, and would reset the keys that have failed under fail_all.
func (q *scheduler) mayWiden(now time.Time) bool {
	waiting := slices.Concat(q.held.tasks(), q.overtaken.tasks())
	isOld := func(t *task) bool { return t.Message.Redelivered || now.Sub(t.Received) >= blockedAfter }
	isSpent := func(t *task) bool { return t.Count > q.policy.NativeLimit/2 }
	isSlow := func(t *task) bool { return t != nil && now.Sub(t.started) >= blockedAfter }
	isBlocked := slices.ContainsFunc(waiting, isOld) || len(waiting) > q.session.prefetch/4 // many keys fail in turn
	return isBlocked && !slices.ContainsFunc(waiting, isSpent) &&
		!slices.ContainsFunc(q.running, isSlow) && q.lanes.failedKeys() == 0
}
