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
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// initialBackoff and maxBackoff bound the pause before an attempt to connect. The pause doubles. Jitter shortens it
	// by up to half, so that consumers do not all reconnect at once. Jitter in both directions would put half of the
	// pauses exactly at the cap.
	initialBackoff = 100 * time.Millisecond
	maxBackoff     = 30 * time.Second
	// maxFailoverBackoff bounds the pause while the broker is unreachable, so that work resumes soon after a failover.
	// It does not apply with MaxReconnectAttempts, whose attempts would run out sooner.
	maxFailoverBackoff = 5 * time.Second
	// stableAfter is how long a session must last to reset the backoff.
	stableAfter = 10 * time.Second
	// closeTimeout limits the time to close a session or publisher that is no longer needed.
	closeTimeout = 5 * time.Second
)

// startSession makes s the current session and begins to receive its deliveries.
func (c *Consumer) startSession(s Session) {
	c.sessionCount++
	c.current = newSession(s, c.sessionCount, c.clock.Now())
	// Before Run there is no handler context yet, so Run derives the first session's context.
	if c.handlerCtx != nil {
		c.current.deriveHandlerContext(c.handlerCtx)
	}
	c.scheduler.setSession(c.current)
	c.health.markConnected(c.current.startedAt)
	if c.paused {
		c.log.Info("the manifest pauses the topic")
	} else if !c.isIdle {
		c.log.Info("subscribed", "session", c.current.number, "prefetch", c.cfg.Prefetch, "workers", c.cfg.Workers)
		c.emit(redeliver.Event{Kind: redeliver.EventConnected})
	}
	go c.receive(c.current)
	go c.releaseForMigrations(c.current)
}

// receive takes deliveries off a session until it ends.
func (c *Consumer) receive(s *session) {
	buffer, _ := s.Session.(Buffer)
	var burst []*task
	for {
		t := c.taskPool.get(s)
		switch err := s.Receive(&t.Delivery); {
		case err == nil:
			isPlain := c.prepare(t)
			if isPlain {
				burst = append(burst, t)
			}
			if len(burst) > 0 && (!isPlain || buffer == nil || !buffer.HasBuffered()) {
				c.scheduler.pushNew(burst)
				burst = slices.Delete(burst, 0, len(burst))
			}
			if !isPlain {
				c.admit(t)
			}
		case errors.Is(err, ErrRevoked):
			c.dropRevoked()
		case errors.Is(err, ErrDeleted):
			c.deadLetterDeleted(s)
		default:
			c.endReceiving(s, err)
			return
		}
	}
}

// dropRevoked drops the deliveries of revoked Kafka partitions that no worker has. They would use up the prefetch
// window, and block later messages with the same key.
func (c *Consumer) dropRevoked() {
	if c.lanes != nil {
		for _, t := range c.lanes.take((*task).isLost) {
			c.noteHandedBack(t, ErrRevoked)
		}
	}
	lostTasks, held := c.scheduler.remove((*task).isLost, false)
	for _, t := range lostTasks {
		c.noteHandedBack(t, ErrRevoked)
		c.nextInLane(t, Action{})
	}
	for x := range held.all {
		c.noteHandedBack(x.task, ErrRevoked)
		c.nextInLane(x.task, Action{})
	}
}

// deadLetterDeleted dead-letters the waiting retries that Kafka has deleted, because a restart would lose them.
func (c *Consumer) deadLetterDeleted(s *session) {
	if c.policy().DeadLetter == nil {
		return
	}
	isDeleted := func(t *task) bool { return t.session == s && s.retryStore.Deleted(&t.Delivery) }
	for _, x := range c.scheduler.removeRetries(isDeleted) {
		if x.next.Verb != VerbPublish {
			x.next = c.policy().finalAction(CauseRetention, x.next.Reason)
		}
		c.perform(x.task, x.next)
	}
}

// endReceiving records why a session stopped delivering, and closes s.receiveDone.
func (c *Consumer) endReceiving(s *session, err error) {
	// Only a plain io.EOF is a clean stop. A LostError can wrap io.EOF too, if the connection was closed.
	if _, lost := errors.AsType[*LostError](err); lost || !errors.Is(err, io.EOF) {
		hangs := c.scheduler.hungCalls(s)
		s.end()
		s.lossErr = err
		if d, ok := s.Session.(Diagnoser); ok {
			s.lossErr = d.Diagnose(err)
		}
		if s.isRenewed.Load() {
			s.lossErr = &LostError{Reason: LostRenewed}
		}
		if lost, ok := errors.AsType[*LostError](s.lossErr); ok && lost.Reason == LostConsumerTimeout {
			c.scheduler.recordHangs(hangs)
		}
	}
	close(s.receiveDone)
}

// errHung is the failure reason of a message whose handler ran into the consumer timeout.
var errHung = errors.New("its handler ran into the broker's consumer timeout")

// prepare completes a new delivery. It reports whether the message has no history and waits for no other, as most do.
func (c *Consumer) prepare(t *task) (isPlain bool) {
	c.counters.delivered.Add(1)
	c.completeMessage(&t.Message)
	t.setRetries(c.policy().RetryCount(&t.Delivery))
	if c.cfg.KeyLimit.Key != nil {
		t.limitKey = c.limitKeyOf(t)
	}
	hasDueHeader := c.policy().republishes() && t.Message.Headers[topology.HeaderNotBefore] != nil
	return !t.Message.Redelivered && t.retries() == 0 && c.lanes == nil && !hasDueHeader && !t.IsForOthers
}

// admit passes a delivery that is not plain to the workers, unless it has to wait or has failed already.
func (c *Consumer) admit(t *task) {
	if t.IsForOthers {
		c.skip(t)
		return
	}

	saved, isIsolated := c.scheduler.recall(t)
	t.setRetries(max(t.retries(), min(saved.retries, c.policy().MaxRetries)))
	c.recallFailure(t)
	if c.finishDeadLetter(t) {
		return
	}
	if a, ok := c.policy().CrashLoop(t.Count + 1); ok {
		c.perform(t, a)
		return
	}
	if saved.hangTimeout > 0 && saved.retries > c.policy().MaxRetries && c.lanes == nil {
		c.decide(t, redeliver.Retry(errHung))
		return
	}
	waitLeft := later(saved.due, t.Due).Sub(c.clock.Now())
	if t.Message.Redelivered && c.policy().reliesOnBroker() {
		waitLeft = max(waitLeft, c.checkRedelivery(t))
	}
	if isIsolated && !c.policy().countsHandovers() {
		c.log.Warn("the message may have crashed a consumer, so it is isolated", messageAttrs(t, "deliveries", t.Count+1)...)
	}
	if waitLeft > c.policy().MaxUnacked && c.policy().limitsRequeues(t.session.Session) {
		// Shorten the wait so that it ends before the consumer timeout. Another requeue would count toward the queue's
		// delivery limit without a handler call.
		waitLeft = c.policy().MaxUnacked / 4 * 3
	}
	if waitLeft > 0 {
		t.Due = c.clock.Now().Add(waitLeft)
	} else if remaining := c.policy().RemainingDelay(&t.Message, c.clock.Now()); remaining > 0 {
		c.begin(t, c.policy().Hop(c.facts(t), remaining), noLimit)
		return
	}
	if c.lanes != nil {
		key, err := callKey(c.lanes.key, &t.Message)
		if err != nil {
			c.log.Error("cannot determine the key of a sequenced message: it is dead-lettered", messageAttrs(t, "error", err)...)
			c.begin(t, c.policy().finalAction(CauseRejected, fmt.Errorf("%w: %w", errNoKey, err)), noLimit)
			return
		}
		c.watchOrder(t, key)
		if !c.lanes.enter(t, key, c.policy()) {
			// The window grows for the task, which waits behind an earlier message with its key.
			if isFull := c.scheduler.updateWindow(); isFull {
				c.noteFull()
			}
			return
		}
		if isIsolated && c.policy().countsHandovers() {
			c.log.Warn("handovers or lost connections keep raising the message's delivery count, so it runs alone; "+
				"check why it does not finish", messageAttrs(t, "deliveries", t.Count+1, "key", key)...)
		}
	}
	c.enqueue(t)
}

// serve keeps a session in service until ctx is done. It returns an error only
// when it gives up connecting.
func (c *Consumer) serve(ctx context.Context) error {
	pause := initialBackoff
	for {
		if !c.awaitSessionEnd(ctx, c.current) {
			if c.current.wakesServe.Swap(true) {
				c.activity.add(-1)
			}
			return nil
		}
		c.wakeServe(c.current)
		if c.clock.Now().Sub(c.current.startedAt) >= stableAfter {
			pause = initialBackoff
		}
		c.cleanUpSession(c.current)
		for attempt := 1; c.current == nil; attempt++ {
			if !c.sleep(ctx, time.Duration(float64(pause)*(1+c.random())/2)) {
				return nil
			}
			pause = sleep.Backoff{Initial: initialBackoff, Max: maxBackoff}.After(pause)
			s, err := c.transport.Subscribe(ctx, c.scheduler.initialPrefetch())
			switch {
			case err == nil:
				c.counters.reconnects.Add(1)
				c.startSession(s)
			case ctx.Err() != nil:
				return nil //nolint:nilerr // a shutdown while connecting is not an error
			case c.cfg.MaxReconnectAttempts > 0 && attempt >= c.cfg.MaxReconnectAttempts:
				return fmt.Errorf("gave up connecting after %d attempts: %w", attempt, err)
			default:
				if c.cfg.MaxReconnectAttempts == 0 && errors.Is(err, redeliver.ErrUnreachable) {
					pause = min(pause, maxFailoverBackoff)
				}
				c.health.markConnectFailed(attempt, err)
				c.log.Warn("connecting failed; will try again", "attempt", attempt, "next_pause", pause, "error", err)
			}
		}
		c.activity.add(-1)
	}
}

// wakeServe counts the goroutine of serve as active until it has replaced a session.
func (c *Consumer) wakeServe(s *session) {
	if !s.wakesServe.Swap(true) {
		c.activity.add(1)
	}
}

// lateChecks is how many times awaitSessionEnd checks the waiting deliveries within Policy.MaxUnacked.
const lateChecks = 16

// awaitSessionEnd waits until a session has ended. It returns false if ctx ends first. Meanwhile it requeues deliveries
// that still wait for a worker when the consumer timeout is near. The broker would otherwise requeue everything and end
// the session. It always uses the system clock.
func (c *Consumer) awaitSessionEnd(ctx context.Context, s *session) bool {
	ticker := time.NewTicker(max(time.Millisecond, c.policy().MaxUnacked/lateChecks))
	defer ticker.Stop()
	hangChecks := time.NewTicker(hangCheckInterval)
	defer hangChecks.Stop()
	renewRequested := s.renewRequested
	for {
		select {
		case <-ctx.Done():
			return false
		case <-s.receiveDone:
			return true
		case <-renewRequested:
			// A closed channel is always ready, so stop selecting on it.
			renewRequested = nil
			c.closeInBackground(s) // this makes Receive return
		case <-ticker.C:
			c.requeueLate(s)
		case <-hangChecks.C:
			c.warnOfHungCalls()
		}
	}
}

// errNotStarted is the reason for requeuing a message that no worker has started.
var errNotStarted = errors.New("the message waited for a worker until the broker's consumer timeout was near")

// requeueLate requeues the deliveries that no worker has started within the time that they may stay unacked.
func (c *Consumer) requeueLate(s *session) {
	cutoff := c.clock.Now().Add(-c.policy().MaxUnacked)
	isLate := func(t *task) bool { return t.Received.Before(cutoff) }
	if c.lanes != nil {
		if c.scheduler.hasQueued(isLate) || c.lanes.hasOlder(cutoff) {
			c.renew(s)
		}
		return
	}
	c.scheduler.endLateWaits(isLate)
	lateTasks := c.scheduler.removeLate(isLate)
	waitedForKey := slices.ContainsFunc(lateTasks, func(t *task) bool { return t.turn == turnKey })
	if waitedForKey && c.policy().countsHandBack(s.Session) {
		c.log.Warn("requeued messages that waited for their keys until the broker's consumer timeout was near, which "+
			"costs each a retry; allow more workers for each key, or raise the consumer timeout", "messages", len(lateTasks))
	}
	isUnexpected := func(t *task) bool { return !t.waitedForOutage() && !t.isInherited && t.turn != turnKey }
	if slices.ContainsFunc(lateTasks, isUnexpected) {
		c.log.Warn("requeued messages that waited for a worker until the broker's consumer timeout was near; "+
			"handle them faster, or lower Prefetch",
			"messages", len(lateTasks), "workers", c.cfg.Workers, "prefetch", c.cfg.Prefetch)
	}
	for _, t := range lateTasks {
		if t.wasAttempted {
			c.scheduler.saveRetry(t, t.retries(), 0)
		}
		c.requeue(t, errNotStarted, 0)
	}
}

// renew ends a session of a sequenced topic, which handles the messages of each key in order. The broker requeues all
// its messages in order; a message that is requeued alone would come back behind its successors. Running handlers lose
// their outcome, as when a connection is lost.
func (c *Consumer) renew(s *session) {
	if s.isRenewed.Swap(true) {
		return
	}
	c.wakeServe(s)
	c.lanes.saveRetries()
	s.end()
	c.log.Warn("the broker's consumer timeout is near for a message of a sequenced topic: all messages are requeued "+
		"in order; lower Prefetch, shorten the delays, or raise the consumer timeout", "session", s.number)
	close(s.renewRequested)
}

// cleanUpSession cleans up after a session that has ended. The broker redelivers its messages.
func (c *Consumer) cleanUpSession(s *session) {
	s.end()
	c.current = nil
	c.counters.sessionsLost.Add(1)
	notStarted := 0
	if c.lanes != nil {
		notStarted = c.lanes.removeSession(s)
	}
	ready, held := c.scheduler.removeLost(s)
	notStarted += len(ready)
	for _, t := range ready {
		c.nextInLane(t, Action{})
	}
	for x := range held.all {
		c.drop(x.task, errSessionEnded)
	}
	c.closeInBackground(s)
	c.health.markDisconnected(c.clock.Now(), s.lossErr)

	level, reason := slog.LevelWarn, string(LostConnection)
	if lost, ok := errors.AsType[*LostError](s.lossErr); ok {
		reason = string(lost.Reason)
		switch lost.Reason {
		case LostQueueDeleted, LostDetached, LostConsumerTimeout:
			level = slog.LevelError
		}
	}
	c.log.Log(context.Background(), level, "subscription lost; the broker redelivers its messages",
		"session", s.number, "reason", reason, "error", s.lossErr, "held", held.len(), "not_started", notStarted)
	c.emit(redeliver.Event{Kind: redeliver.EventDisconnected, Err: s.lossErr})
}

// closeInBackground closes a session that has ended, in the background: the connection
// may hang, and nothing depends on it.
func (c *Consumer) closeInBackground(s *session) {
	s.closeOnce.Do(func() {
		c.closingSessions.Go(func() {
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
	elapsed := make(chan struct{})
	stop := c.clock.AfterFunc(d, func() {
		c.activity.add(1)
		close(elapsed)
	})
	c.activity.add(-1)
	select {
	case <-elapsed:
		return true
	case <-ctx.Done():
		stop()
		return false
	}
}
