package consumer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// backoffFirst and backoffMax bound the pause before an attempt to connect. The pause doubles. Jitter shortens it
	// by up to half, so that consumers do not all reconnect at once. Jitter in both directions would put half of the
	// pauses exactly at the cap.
	backoffFirst = 100 * time.Millisecond
	backoffMax   = 30 * time.Second
	// openBackoffMax bounds the pause while Open waits for the broker.
	openBackoffMax = 2 * time.Second
	// stableAfter is how long a session must last to reset the backoff.
	stableAfter = 10 * time.Second
	// closeTimeout limits the time to close a session or publisher that is no longer needed.
	closeTimeout = 5 * time.Second
)

// start makes s the current session and begins to receive its deliveries.
func (c *Consumer) start(s Session) {
	c.sessions++
	c.current = newSession(s, c.sessions, c.clock.Now())
	if c.handlerCtx != nil { // else Run does it
		c.current.handleUnder(c.handlerCtx)
	}
	c.scheduler.follow(c.current)
	c.health.connect(c.current.since)
	if c.paused {
		c.log.Info("the manifest pauses the topic")
	} else {
		c.log.Info("subscribed", "session", c.current.number, "prefetch", c.cfg.Prefetch, "workers", c.cfg.Workers)
		c.emit(redeliver.Event{Kind: redeliver.EventConnected})
	}
	go c.receive(c.current)
	go c.releaseForMigrations(c.current)
}

// receive takes deliveries off a session until it ends.
func (c *Consumer) receive(s *session) {
	for {
		t := c.free.get(s)
		switch err := s.Receive(&t.Delivery); {
		case err == nil:
			c.admit(t)
		case errors.Is(err, ErrRevoked):
			c.dropRevoked()
		default:
			c.received(s, err)
			return
		}
	}
}

// dropRevoked drops the lost deliveries that no worker has. They would use up the window, and block their keys.
func (c *Consumer) dropRevoked() {
	if c.lanes != nil {
		for _, t := range c.lanes.take((*task).lost) {
			c.noteHandedBack(t, ErrRevoked)
		}
	}
	var lost []*task
	c.scheduler.change(func(time.Time) {
		lost = c.scheduler.take((*task).lost)
		for _, x := range c.scheduler.held.take((*task).lost) {
			lost = append(lost, x.task)
		}
	})
	for _, t := range lost {
		c.noteHandedBack(t, ErrRevoked)
		c.nextInLane(t, Action{})
	}
}

// received records why a session stopped delivering, and closes s.received.
func (c *Consumer) received(s *session, err error) {
	if _, lost := errors.AsType[*LostError](err); lost || !errors.Is(err, io.EOF) { // a closed connection causes io.EOF too
		var hangs []hang
		c.scheduler.change(func(now time.Time) { hangs = c.scheduler.hangs(s, now) })
		s.end()
		s.lost = err
		if d, ok := s.Session.(Diagnoser); ok {
			s.lost = d.Diagnose(err)
		}
		if s.renewed.Load() {
			s.lost = &LostError{Reason: LostRenewed}
		}
		if lost, ok := errors.AsType[*LostError](s.lost); ok && lost.Reason == LostConsumerTimeout {
			for _, h := range hangs {
				c.scheduler.change(func(time.Time) { c.scheduler.blame(h) })
			}
		}
	}
	close(s.received)
}

// errHung is why a message fails whose handler ran into the consumer timeout.
var errHung = errors.New("its handler ran into the broker's consumer timeout")

// admit passes a new delivery to the workers, unless it has to wait or has failed already.
func (c *Consumer) admit(t *task) {
	c.counters.delivered.Add(1)
	c.complete(&t.Message)
	t.setRetries(c.policy().RetryCount(&t.Delivery))
	mayHop := c.policy().republishes() && t.Message.Headers[topology.HeaderNotBefore] != nil
	if !t.Message.Redelivered && t.retries() == 0 && c.lanes == nil && !mayHop { // most messages
		c.scheduler.pushNew(t)
		return
	}
	var known record
	var isolated bool
	c.scheduler.change(func(time.Time) {
		known = c.scheduler.recognize(t)
		isolated = c.scheduler.suspects.isolates(t)
	})
	t.setRetries(max(t.retries(), min(known.retries, c.policy().MaxRetries)))
	if a, ok := c.policy().CrashLoop(t.Count + 1); ok {
		c.perform(t, a)
		return
	}
	if known.limit > 0 && known.retries > c.policy().MaxRetries && c.lanes == nil {
		c.decide(t, redeliver.Retry(errHung))
		return
	}
	rest := known.due.Sub(c.clock.Now())
	if t.Message.Redelivered && c.policy().trustsBroker() {
		rest = max(rest, c.checkRedelivery(t))
	}
	if isolated {
		c.log.Warn("the message may have crashed a consumer, so it is isolated", messageAttrs(t, "deliveries", t.Count+1)...)
	}
	if rest > c.policy().MaxUnacked && c.policy().limitsRequeues(t.session.Session) {
		rest = c.policy().MaxUnacked / 4 * 3 // another requeue would spend a delivery without an attempt
	}
	if rest > 0 {
		t.Due = c.clock.Now().Add(rest)
	} else if remaining := c.policy().Remaining(&t.Message, c.clock.Now()); remaining > 0 {
		c.begin(t, c.policy().Hop(c.facts(t), remaining), noLimit)
		return
	}
	if c.lanes != nil {
		key, err := c.lanes.keyOf(&t.Message)
		if err != nil {
			c.log.Error("cannot determine the key of a sequenced message: it is dead-lettered", messageAttrs(t, "error", err)...)
			c.begin(t, c.policy().final(CauseRejected, fmt.Errorf("%w: %w", errNoKey, err)), noLimit)
			return
		}
		if !c.lanes.enter(t, key) {
			c.scheduler.change(func(time.Time) {}) // grows the window for the waiting task
			return
		}
	}
	c.enqueue(t)
}

// serve keeps a session in service until ctx is done. It returns an error only
// when it gives up connecting.
func (c *Consumer) serve(ctx context.Context) error {
	pause := backoffFirst
	for {
		if !c.watch(ctx, c.current) {
			if c.current.renewed.Load() {
				c.activity.add(-1)
			}
			return nil
		}
		if !c.current.renewed.Load() { // else renew has counted the activity
			c.activity.add(1)
		}
		if c.clock.Now().Sub(c.current.since) >= stableAfter {
			pause = backoffFirst
		}
		c.lose(c.current)
		for attempt := 1; c.current == nil; attempt++ {
			if !c.sleep(ctx, time.Duration(float64(pause)*(1+c.random())/2)) {
				return nil
			}
			pause = min(2*pause, backoffMax)
			s, err := c.transport.Subscribe(ctx, c.scheduler.firstPrefetch())
			switch {
			case err == nil:
				c.counters.reconnects.Add(1)
				c.start(s)
			case ctx.Err() != nil:
				return nil //nolint:nilerr // a shutdown while connecting is not an error
			case c.cfg.MaxReconnectAttempts > 0 && attempt >= c.cfg.MaxReconnectAttempts:
				return fmt.Errorf("gave up connecting after %d attempts: %w", attempt, err)
			default:
				c.health.fail(attempt, err)
				c.log.Warn("connecting failed; will try again", "attempt", attempt, "next_pause", pause, "error", err)
			}
		}
		c.activity.add(-1)
	}
}

// watchParts is how many times watch checks the waiting deliveries within Policy.MaxUnacked.
const watchParts = 16

// watch waits until a session has ended. It returns false if ctx ends first. Meanwhile it requeues deliveries that
// still wait for a worker when the consumer timeout is near. The broker would otherwise requeue everything and end the
// session. It always uses the system clock.
func (c *Consumer) watch(ctx context.Context, s *session) bool {
	ticker := time.NewTicker(max(time.Millisecond, c.policy().MaxUnacked/watchParts))
	defer ticker.Stop()
	renewing := s.renewing
	for {
		select {
		case <-ctx.Done():
			return false
		case <-s.received:
			return true
		case <-renewing:
			renewing = nil // once
			c.retire(s)    // this makes Receive return
		case <-ticker.C:
			c.requeueLate(s)
		}
	}
}

// errNotStarted is the reason for requeuing a message that no worker has started.
var errNotStarted = errors.New("the message waited for a worker until the broker's consumer timeout was near")

// requeueLate requeues the deliveries that no worker has started within the time that they may stay unacked.
func (c *Consumer) requeueLate(s *session) {
	before := c.clock.Now().Add(-c.policy().MaxUnacked)
	isLate := func(t *task) bool { return t.Received.Before(before) }
	if c.lanes != nil {
		isDue := false
		c.scheduler.read(func() { isDue = slices.ContainsFunc(c.scheduler.queued(), isLate) })
		if isDue || c.lanes.hasOlder(before) {
			c.renew(s)
		}
		return
	}
	var late []*task
	c.scheduler.change(func(now time.Time) {
		late = c.scheduler.take(isLate)
		c.scheduler.hurry(now.Add(-c.policy().MaxUnacked * 3 / 4))
	})
	if len(late) == 0 {
		return
	}
	c.log.Warn("requeued messages that waited for a worker until the broker's consumer timeout was near; "+
		"handle them faster, or lower Prefetch",
		"messages", len(late), "workers", c.cfg.Workers, "prefetch", c.cfg.Prefetch)
	for _, t := range late {
		if t.tried {
			c.remember(t, t.retries(), 0)
		}
		c.requeue(t, errNotStarted, 0)
	}
}

// renew ends a session of a sequenced topic. The broker requeues all its messages in order; a single one
// would come back behind its successors. Running handlers lose their outcome, as when a connection is lost.
func (c *Consumer) renew(s *session) {
	if s.renewed.Swap(true) {
		return
	}
	c.activity.add(1)
	c.lanes.remember()
	c.scheduler.change(func(time.Time) {
		for _, x := range c.scheduler.held.heap {
			if x.next.Target == nil {
				r := c.scheduler.history.of(x.key())
				r.retries, r.due = x.next.RetryCount, x.due.Add(x.next.Rest)
			}
		}
	})
	s.end()
	c.log.Warn("the broker's consumer timeout is near for a message of a sequenced topic: all messages are requeued "+
		"in order; lower Prefetch, shorten the delays, or raise the consumer timeout", "session", s.number)
	close(s.renewing)
}

// lose cleans up after a session that has ended. The broker redelivers its messages.
func (c *Consumer) lose(s *session) {
	s.end()
	c.current = nil
	c.counters.sessionsLost.Add(1)
	notStarted := 0
	if c.lanes != nil {
		notStarted = c.lanes.forget(s)
	}
	ready, held := c.scheduler.remove(s, nil)
	notStarted += len(ready)
	for _, t := range ready {
		c.nextInLane(t, Action{})
	}
	for _, x := range held {
		c.drop(x.task, errSessionEnded)
	}
	c.retire(s)
	c.health.lose(c.clock.Now(), s.lost)

	level, reason := slog.LevelWarn, string(LostConnection)
	var lost *LostError
	if errors.As(s.lost, &lost) {
		reason = string(lost.Reason)
		switch lost.Reason {
		case LostQueueDeleted, LostDetached, LostConsumerTimeout:
			level = slog.LevelError
		}
	}
	c.log.Log(context.Background(), level, "subscription lost; the broker redelivers its messages",
		"session", s.number, "reason", reason, "error", s.lost, "held", len(held), "not_started", notStarted)
	c.emit(redeliver.Event{Kind: redeliver.EventDisconnected, Err: s.lost})
}

// retire closes a session that has ended, in the background: the connection
// may hang, and nothing depends on it.
func (c *Consumer) retire(s *session) {
	s.retireOnce.Do(func() {
		c.retired.Go(func() {
			timeout := closeTimeout
			if c.policy().Polls() {
				timeout += c.cfg.DrainTimeout / 2 // its open polls end first
			}
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			if err := s.Close(ctx); err != nil {
				c.log.Debug("closing a lost session", "session", s.number, "error", err)
			}
			c.noteUnsent(s)
		})
	})
}

// sleep waits for d. It returns false when ctx ended first.
func (c *Consumer) sleep(ctx context.Context, d time.Duration) bool {
	over := make(chan struct{})
	stop := c.clock.AfterFunc(d, func() {
		c.activity.add(1)
		close(over)
	})
	c.activity.add(-1)
	select {
	case <-over:
		return true
	case <-ctx.Done():
		if stop() {
			c.activity.add(1)
		}
		return false
	}
}
