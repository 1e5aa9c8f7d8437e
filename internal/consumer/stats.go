package consumer

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// counters are the source of [redeliver.Stats].
type counters struct {
	delivered, handled, skipped                               atomic.Uint64
	acked, retried, deferred, deadLettered, parked, discarded atomic.Uint64
	exhausted, tooOld                                         atomic.Uint64
	undecodable, oversized, panicked, timedOut                atomic.Uint64
	republished, hopped, holdQueueMissing, setAsideFailed     atomic.Uint64
	heldFull, handedBack, dropped, sessionsLost, reconnects   atomic.Uint64
}

// Stats reads the counters.
func (c *Consumer) Stats() redeliver.Stats {
	n, m, load := &c.counters, c.monitorReport(), c.scheduler.load()
	return redeliver.Stats{
		Delivered: n.delivered.Load(), Handled: n.handled.Load(), Skipped: n.skipped.Load(),
		Acked: n.acked.Load(), Retried: n.retried.Load(), Deferred: n.deferred.Load(),
		DeadLettered: n.deadLettered.Load(), Parked: n.parked.Load(), Discarded: n.discarded.Load(),
		Exhausted: n.exhausted.Load(), TooOld: n.tooOld.Load(),
		Undecodable: n.undecodable.Load(), Oversized: n.oversized.Load(), Panicked: n.panicked.Load(), TimedOut: n.timedOut.Load(),
		Republished: n.republished.Load(), Hopped: n.hopped.Load(), HoldQueueMissing: n.holdQueueMissing.Load(),
		SetAsideFailed: n.setAsideFailed.Load(), SetAsideFailures: c.health.copyFailureCounts(),
		HeldFull: n.heldFull.Load(), HandedBack: n.handedBack.Load(), Dropped: n.dropped.Load(),
		SessionsLost: n.sessionsLost.Load(), Reconnects: n.reconnects.Load(),
		Held: load.held - load.blocking + load.postponed, Running: load.busy + load.blocking,
		Prefetched: load.queued - load.postponed, Waiting: c.waitingInLanes() + load.limited,
		LastDeliveries: c.scheduler.lastDeliveries(),
		InFlight:       m.InFlight, LeasesLost: m.LeasesLost, Throttled: m.Throttled, RequestsFailed: m.RequestsFailed,
	}
}

// monitorReport returns the transport's counters and problems. It is zero if the transport is not a [Monitor].
func (c *Consumer) monitorReport() MonitorReport {
	if monitor, ok := c.transport.(Monitor); ok {
		return monitor.Monitor()
	}
	return MonitorReport{}
}

// waitingInLanes is how many messages wait behind an earlier message with the same ordering key.
func (c *Consumer) waitingInLanes() int {
	if c.lanes == nil {
		return 0
	}
	return c.lanes.waiting()
}

// emit calls OnEvent, if it is set. The message in the event is a copy.
func (c *Consumer) emit(e redeliver.Event) {
	if c.cfg.OnEvent == nil {
		return
	}
	e.Time, e.Topic = c.clock.Now(), c.manifest.Topic
	defer func() {
		if value := recover(); value != nil {
			c.log.Error("OnEvent panicked; the consumer continues", "event", string(e.Kind), "panic", value, "stack", string(debug.Stack()))
		}
	}()
	c.cfg.OnEvent(e)
}

func (c *Consumer) emitFor(t *task, e redeliver.Event) {
	if c.cfg.OnEvent == nil {
		return
	}
	e.Message = t.handlerMessage()
	c.emit(e)
}

// messageAttrs returns the attributes of a log line about a message. Each of its ids finds the message's dead letter.
func messageAttrs(t *task, more ...any) []any {
	if t.Message.ID == "" && t.Receipt != "" {
		more = append(more, "receipt", t.Receipt)
	}
	if published := publishedID(t); published != "" {
		more = append(more, "published_id", keptText(published))
	}
	return append([]any{"message_id", loggedID(t), "retry_count", t.retries()}, more...)
}

// loggedID returns the message's id, or else the id that its dead letter would get.
func loggedID(t *task) string {
	if t.Message.ID == "" && t.Receipt != "" {
		if namer, ok := t.session.Session.(CopyNamer); ok {
			return namer.CopyID(t.Receipt)
		}
	}
	return t.Message.ID
}

// publishedID returns the publisher's id, if the message has another id.
func publishedID(t *task) string {
	if id := topology.HeaderText(t.Message.Headers[topology.HeaderMessageID]); id != t.Message.ID {
		return id
	}
	return ""
}

// noteUndecodable counts an outcome that parks a message because its body does not decode.
func (c *Consumer) noteUndecodable(o redeliver.Outcome) {
	if _, ok := errors.AsType[*redeliver.DecodeError](o.Err()); ok && o.Kind() == redeliver.OutcomePark {
		c.counters.undecodable.Add(1)
	}
}

// noteWait counts, logs and emits an event for a message that begins to wait.
func (c *Consumer) noteWait(t *task, a Action) {
	c.recordOutcome(t, &a)
	isDebug := c.log.Enabled(context.Background(), slog.LevelDebug)
	switch a.Fate {
	case FateHopped:
		c.counters.hopped.Add(1)
		if isDebug {
			c.log.Debug("message keeps waiting: its requested delay has not passed", messageAttrs(t, "delay", a.Delay)...)
		}
	case FateDeferred:
		c.counters.deferred.Add(1)
		if isDebug {
			c.log.Debug("message deferred", messageAttrs(t, "delay", a.Delay)...)
		}
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventDeferred, Delay: a.Delay})
	default:
		c.counters.retried.Add(1)
		level := slog.LevelInfo
		if errors.Is(a.Reason, redeliver.ErrSequencedDefer) {
			level = slog.LevelWarn
		}
		if c.log.Enabled(context.Background(), level) {
			c.log.Log(context.Background(), level, "message will be retried", messageAttrs(t, "delay", a.Delay, "error", a.Reason)...)
		}
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventRetried, Delay: a.Delay, Err: a.Reason})
	}
}

var errTimeoutNear = errors.New("the broker's consumer timeout was near")

// noteSettled counts, logs and emits an event for a settled message.
func (c *Consumer) noteSettled(t *task, a Action) {
	if a.IsEarly {
		c.recordReturn(t, errTimeoutNear)
		c.counters.handedBack.Add(1)
		attrs := messageAttrs(t, "held", c.clock.Now().Sub(t.Received), "verb", a.Verb.String())
		if a.Target != nil {
			c.log.Warn("message requeued: its copy could not be published before the broker's consumer timeout; see the preceding errors", append(attrs, "target", a.Target.Name)...)
		} else {
			c.log.Warn("message requeued before its delay ended: the broker's consumer timeout is near; "+
				"shorten the delay, or raise the consumer timeout", attrs...)
		}
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventHandedBack, Err: a.Reason})
		return
	}
	if a.Verb == VerbPublish {
		c.health.markHealthy(a.Target.Name)
	}
	if !a.Fate.waits() { // a wait was recorded when it began
		c.recordOutcome(t, &a)
	}
	switch a.Fate {
	case FateRetried, FateDeferred, FateHopped:
		if a.Verb == VerbPublish {
			c.counters.republished.Add(1)
		}
	case FateAcked:
		c.counters.acked.Add(1)
		if c.log.Enabled(context.Background(), slog.LevelDebug) {
			c.log.Debug("message acknowledged", messageAttrs(t)...)
		}
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventAcked})
	case FateDeadLettered:
		c.noteCause(a)
		c.counters.deadLettered.Add(1)
		t.failure.reportDeadLetter(true)
		c.log.Warn("message dead-lettered",
			messageAttrs(t, "dead_letter_queue", c.policy().DeadLetter.Name, "cause", string(a.Cause), "error", a.Reason)...)
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventDeadLettered, Err: failureError(a)})
	case FateParked:
		c.counters.parked.Add(1)
		c.log.Warn("message parked", messageAttrs(t, "parked_queue", a.Target.Name, "cause", string(a.Cause), "error", a.Reason)...)
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventParked, Err: failureError(a)})
	case FateDiscarded:
		c.noteCause(a)
		c.counters.discarded.Add(1)
		c.log.Warn("message discarded: the topic has no dead-letter queue", messageAttrs(t, "cause", string(a.Cause), "error", a.Reason)...)
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventDiscarded, Err: failureError(a)})
	}
}

func (c *Consumer) noteCause(a Action) {
	switch a.Cause {
	case CauseExhausted, CauseDeliveryLimit:
		c.counters.exhausted.Add(1)
	case CauseTooOld, CauseRetention:
		c.counters.tooOld.Add(1)
	}
}

// noteHandedBack counts a message that was requeued unfinished.
func (c *Consumer) noteHandedBack(t *task, reason error) {
	if t.IsWornOut {
		c.log.Error("requeued a dead letter that a policy's delivery limit may drop", messageAttrs(t, "reason", reason)...)
	}

	c.recordReturn(t, reason)
	c.counters.handedBack.Add(1)
	c.emitFor(t, redeliver.Event{Kind: redeliver.EventHandedBack, Err: reason})
}

// noteUnpublished counts, logs and emits an event for a message whose copy could not be published to a hold,
// dead-letter or parked queue.
func (c *Consumer) noteUnpublished(t *task, a, next Action, err error) {
	if errors.Is(err, ErrNoRejectCopy) || errors.Is(err, ErrMayNotPark) { // the message continues without this copy
		return
	}
	attrs := messageAttrs(t, "target", a.Target.Name, "delay", next.Hold, "error", err, "reason", a.Reason)
	concernsQueue := errors.Is(err, ErrNoQueue) || errors.Is(err, redeliver.ErrRefused) // it is missing or full
	isRepeat := concernsQueue && c.health.repeatsBrokenRoute(a.Target.Name, err, c.clock.Now())
	if a.Fate.waits() && errors.Is(err, ErrNoQueue) {
		c.counters.holdQueueMissing.Add(1)
		c.health.markMissing(a.Target.Name, c.clock.Now())
		if !isRepeat {
			c.log.Warn("a hold queue is missing or not bound: the message waits in the consumer; "+missingHoldFix, attrs...)
		}
		c.emitFor(t, redeliver.Event{Kind: redeliver.EventHoldQueueMissing, Delay: next.Hold, Target: a.Target.Name, Err: err})
		return
	}
	c.counters.setAsideFailed.Add(1)
	c.health.countCopyFailure(a.Target.Name, c.clock.Now(), err)
	if next.Verb == VerbDeadLetter {
		c.log.Error("a message could not be dead-lettered or parked by publishing, so it is rejected; "+
			"if its dead-letter queue is missing, the queue's arguments decide whether the broker keeps or drops it", attrs...)
	} else if !isRepeat {
		c.log.Error("a message's copy could not be published: the consumer will try again", attrs...)
	}
	c.emitFor(t, redeliver.Event{Kind: redeliver.EventSetAsideFailed, Delay: next.Hold, Target: a.Target.Name, Err: err})
}

// noteUnsent counts and logs the batched acks that were still unsent when their session ended. It returns their
// number.
func (c *Consumer) noteUnsent(s *session) int {
	batcher, ok := s.Session.(AckBatcher)
	if !ok {
		return 0
	}
	n := batcher.Unsent()
	if n > 0 {
		c.counters.dropped.Add(uint64(n)) //nolint:gosec // a number of messages
		c.log.Info("acknowledgements did not reach the broker before the session ended; their messages will be redelivered", "session", s.number, "messages", n)
	}
	return n
}

// drop forgets a message that the broker will redeliver. The parameter reason is the transport's error. ErrLeaseLost,
// which means that the broker took back this delivery, is reported as such. Any other error is replaced by
// errSessionEnded, because its details are useless once the session has ended.
func (c *Consumer) drop(t *task, reason error) {
	c.counters.dropped.Add(1)
	t.failure.reportDeadLetter(false)
	c.cancelDeparture(t)
	c.noteDeparture(t, Action{}) // it returns at once
	if errors.Is(reason, redeliver.ErrLeaseLost) {
		reason = redeliver.ErrLeaseLost
		c.log.Warn("outcome dropped: the message's lease was lost, and it will be redelivered", messageAttrs(t)...)
	} else {
		reason = errSessionEnded
		if c.log.Enabled(context.Background(), slog.LevelDebug) {
			c.log.Debug("outcome dropped: the session of its delivery has ended", messageAttrs(t)...)
		}
	}
	c.recordReturn(t, reason)
	c.emitFor(t, redeliver.Event{Kind: redeliver.EventDropped, Err: reason})
	c.nextInLane(t, Action{})
}
