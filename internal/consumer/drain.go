package consumer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// 1/closeReserveDivisor of the drain timeout, and at most maxCloseReserve, is reserved for closing the connections.
const (
	closeReserveDivisor = 10 // a tenth
	maxCloseReserve     = time.Second
)

// finishDivisor limits the handling of prefetched messages to the first 1/finishDivisor of the drain timeout. They are
// handled only if a requeue would count as a retry. Those of a [boost] may take until the handlers are cancelled.
const finishDivisor = 4

// drain shuts down within Config.DrainTimeout, whatever handlers do. The order matters: a message that is requeued
// before the subscription is cancelled comes back at once.
//
//  1. Workers start no more messages, unless a requeue would cost the message a retry.
//  2. The subscription is cancelled, and the deliveries in transit are received. Open long polls run to their end.
//  3. Messages that wait, for a delay or a worker, are requeued.
//  4. Handlers and confirms finish. A message that would now wait is requeued.
//  5. The error names the unfinished messages, and the connections are closed.
//
// For an operator's pause, step 3 waits until all instances have taken step 2. The timeout then begins only after step
// 4, or when [pauseDrain.awaitCalls] gives up.
func (c *Consumer) drain() error {
	startedAt, requeuedBefore := time.Now(), c.counters.handedBack.Load()
	timeout := c.cfg.DrainTimeout
	reserve := min(timeout/closeReserveDivisor, maxCloseReserve)
	cancelAfter := timeout * 3 / 4
	stopCtx, cancelStop := context.WithDeadline(context.Background(), startedAt.Add(timeout-reserve))
	defer cancelStop()

	q, pause := c.scheduler, c.pauseDrain.Load()
	if pause == nil {
		c.announceShutdown()
	}
	q.beginShutdown(timeout/finishDivisor, cancelAfter)
	if pause != nil {
		q.setPaused(true)
	}

	c.batches.Flush()

	finished := make(chan struct{})
	go c.finishTasks(stopCtx, pause, finished)
	if pause != nil {
		if !pause.awaitCalls(finished, c.policy().Partitioned) {
			c.announceShutdown()
		}
		startedAt = time.Now()
	}

	deadline := startedAt.Add(timeout)
	ctx, cancel := context.WithDeadline(context.Background(), deadline.Add(-reserve))
	defer cancel()
	closeCtx, cancelClose := context.WithDeadline(context.Background(), deadline)
	defer cancelClose()
	cancelAt := startedAt.Add(cancelAfter)
	cancelTimer := time.AfterFunc(time.Until(cancelAt), func() { c.cancelHandlers(redeliver.ErrDraining) })
	defer cancelTimer.Stop()
	await(ctx, finished) // work that still hangs at the deadline ends when the session is closed

	stranded := append(c.unconfirmedCopies.list(), q.stranded()...)
	if s := c.current; s != nil && ctx.Err() != nil && !s.hasEnded.Load() && !c.policy().Sequenced {
		queued, waiting := q.remove(s.owns, false)
		for x := range waiting.all {
			queued = append(queued, x.task)
		}
		for _, t := range queued {
			stranded = append(stranded, strandedOf(t, "connection", startedAt))
		}
	}
	slices.SortFunc(stranded, func(a, b redeliver.Stranded) int { return cmp.Compare(a.DeliveryTag, b.DeliveryTag) })
	uncommitted := 0
	if s := c.current; s != nil {
		s.end() // later outcomes are dropped
		if err := s.Close(closeCtx); err != nil {
			c.log.Debug("closing the session", "error", err)
		}
		if n := c.noteUnsent(s); s.retryStore != nil {
			uncommitted = n
		}
	}
	if c.publisher != nil {
		if err := c.publisher.Close(closeCtx); err != nil {
			c.log.Debug("closing the publisher", "error", err)
		}
	}
	sessionsClosed := make(chan struct{})
	go func() {
		defer close(sessionsClosed)
		c.closingSessions.Wait()
	}()
	await(closeCtx, sessionsClosed)
	c.cancelHandlers(redeliver.ErrDraining)
	if len(stranded)+uncommitted > 0 {
		err := &redeliver.DrainError{Topic: c.manifest.Topic, Timeout: timeout, Stranded: stranded, Uncommitted: uncommitted}
		c.log.Error("shut down with unfinished messages", "stranded", len(stranded), "error", err)
		return err
	}

	requeued := c.counters.handedBack.Load() - requeuedBefore
	if c.draining.Load() {
		c.log.Info("shut down", "took", time.Since(startedAt), "handed_back", requeued)
	} else if !c.isIdle {
		c.log.Info("unsubscribed for the pause; no call is running", "handed_back", requeued)
	}
	return nil
}

func (c *Consumer) announceShutdown() {
	stats := c.Stats()
	c.log.Info("shutting down", "timeout", c.cfg.DrainTimeout, "running", stats.Running, "held", stats.Held)
	c.health.setPhase(phaseDraining)
	c.draining.Store(true)
}

// finishTasks takes steps 2 to 4 of a drain, and then closes finished. stopCtx limits step 2, and pause may be nil.
func (c *Consumer) finishTasks(stopCtx context.Context, pause *pauseDrain, finished chan<- struct{}) {
	// Cancel the subscription. A sequenced topic instead stays subscribed until its session is closed, because another
	// consumer would get later messages of a key while this consumer still handles earlier ones. With StopKeepsOrder,
	// the broker withholds those later messages, so cancelling is safe.
	s := c.current
	if s != nil && (!c.policy().Sequenced || c.policy().StopKeepsOrder) && s.Stop(stopCtx) == nil {
		await(stopCtx, s.receiveDone)
	}
	c.hasStoppedReceiving.Store(true)
	pause.awaitRelease()

	c.scheduler.close()
	if pause == nil && stopCtx.Err() != nil {
		return // the connection hangs
	}
	if s != nil {
		c.requeueAll(s, redeliver.ErrDraining, true)
	}

	c.workers.Wait()
	c.pendingCopies.Wait()
	if s != nil {
		// Requeue the tasks that were kept for the workers but never started, or that became ready meanwhile.
		c.requeueAll(s, redeliver.ErrDraining, false)
	}
	close(finished)
}

// requeueAll requeues a session's waiting tasks. keepsFinishing is that of [scheduler.remove].
func (c *Consumer) requeueAll(s *session, reason error, keepsFinishing bool) {
	queued, waiting := c.scheduler.remove(s.owns, keepsFinishing)
	for _, t := range queued {
		c.requeue(t, reason, 0)
	}
	for x := range waiting.all {
		c.requeue(x.task, reason, x.next.waitLeft(x.due.Sub(c.clock.Now())))
	}
}

func await(ctx context.Context, done <-chan struct{}) {
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func strandedOf(t *task, state string, since time.Time) redeliver.Stranded {
	return redeliver.Stranded{MessageID: t.Message.ID, DeliveryTag: t.Tag, RetryCount: t.retries(), State: state, Since: since}
}

// strandedSet keeps snapshots of tasks for the drain error, while their messages are being republished and await a
// confirm. The shutdown must not read the tasks themselves, because other goroutines are using them.
type strandedSet struct {
	mu  sync.Mutex
	set map[*task]redeliver.Stranded
}

func (s *strandedSet) add(t *task, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.set == nil {
		s.set = make(map[*task]redeliver.Stranded)
	}
	s.set[t] = strandedOf(t, "confirm", now)
}

func (s *strandedSet) remove(t *task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.set, t)
}

func (s *strandedSet) list() []redeliver.Stranded {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.set))
}
