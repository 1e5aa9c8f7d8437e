package conformance

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// faultScenes returns the test cases in which a queue is missing or the consumer loses its session (its connection to
// the broker). They apply to brokers that have connections, and on which the consumer publishes to queues.
func faultScenes() []scene {
	return []scene{
		{name: "hold queue missing", skip: func(v variant) bool { return !v.hasHoldQueues() }, run: holdQueueMissing},
		{name: "dead-letter queue missing", run: deadLetterQueueMissing},
		{
			name: "parked queue missing", skip: func(v variant) bool { return !v.convention.HasParkedQueue() },
			configure: func(s *rmqtopology.Spec) {
				s.ParkedQueue, s.Park = s.ParkedQueueName(), topology.ParkPublish
			},
			run: parkedQueueMissing,
		},
		{name: "session lost while held", skip: func(v variant) bool {
			return v.strategy != topology.InPlace && v.strategy != topology.Hybrid
		}, configure: func(s *rmqtopology.Spec) {
			// Use long delays, so that the message is still waiting when the session is lost.
			s.Retry.Delays = []time.Duration{50 * time.Second, time.Minute}
			if len(s.HoldDelays) > 0 {
				s.HoldDelays, s.Retry.HoldFrom = s.Retry.Delays, 55*time.Second
			}
		}, run: sessionLostDuringWait},
		{name: "session lost while handled", run: sessionLostDuringHandler},
	}
}

// holdQueueMissing deletes the hold queue of the second retry, and checks that the message waits in the consumer
// instead.
func holdQueueMissing(w *world) {
	s := story{id: "a", outcomes: outcomeList(redeliver.Retry(errBoom), redeliver.Retry(errBoom), redeliver.Ack())}
	holdQueue := w.manifest.HoldQueues[1].Name
	w.Remove(holdQueue)
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	want := expect(w.v, w.manifest, redeliver.Config{}, s)
	want.stats.HoldQueueMissing = 1
	want.stats.Republished--
	if !w.v.brokerCountsRetries() {
		want.stats.Delivered--
	}
	w.untilEnded(s)
	w.closeAndCheckEmpty(c)
	got := c.Stats()
	w.check(s, want)
	w.checkStats(got, want.stats)
}

// checkAtLeast checks the lower bound of a timing-dependent counter. It then sets the counter to that bound, so that
// the stats can be compared exactly.
func (w *world) checkAtLeast(name string, got *uint64, minimum uint64) {
	w.t.Helper()
	if *got < minimum {
		w.t.Errorf("%s: %d, want at least %d", name, *got, minimum)
	}
	*got = minimum
}

// deadLetterQueueMissing dead-letters a message while its dead-letter queue is missing. If the work queue dead-letters
// at least once, the message is rejected and the broker keeps it. Otherwise it waits until the queue exists.
func deadLetterQueueMissing(w *world) {
	s := story{id: "a", outcomes: outcomeList(redeliver.Reject(errBoom))}
	w.Remove(w.manifest.DeadLetter.Name)
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	want := expect(w.v, w.manifest, redeliver.Config{}, s)
	_, hasDeadLetterExchange := w.manifest.WorkQueue.Arguments[rmqtopology.ArgDeadLetterExchange]
	isAtLeastOnce := w.manifest.WorkQueue.Arguments[rmqtopology.ArgDeadLetterStrategy] == "at-least-once"
	publishesCopy := w.manifest.Final == topology.FinalPublish || rmqtopology.RejectTarget(w.manifest) != nil
	waitsForQueue := publishesCopy && (!hasDeadLetterExchange || !isAtLeastOnce)
	if waitsForQueue {
		w.untilEvent(redeliver.EventSetAsideFailed)
		w.Restore(w.manifest.DeadLetter.Name)
	}
	w.untilEnded(s)
	w.check(s, want)
	if err := c.Close(); err != nil {
		w.t.Error(err)
	}
	got := c.Stats()
	if publishesCopy {
		want.stats.SetAsideFailed = 1
		want.stats.SetAsideFailures = map[string]uint64{w.manifest.DeadLetter.Name: 1}
		w.checkSetAsideFailures(&got, w.manifest.DeadLetter.Name)
	}
	w.checkStats(got, want.stats)
	switch {
	case waitsForQueue:
		w.awaitMessages(w.manifest.DeadLetter, []string{"a"})
	case isAtLeastOnce && w.Exact():
		// Check the arrival only on the simulated clock, because a real broker retries the dead-lettering only after
		// three minutes.
		w.Restore(w.manifest.DeadLetter.Name)
		w.awaitMessages(w.manifest.DeadLetter, []string{"a"})
	}
}

// checkSetAsideFailures is checkAtLeast for the failures to dead-letter or park messages in a queue.
func (w *world) checkSetAsideFailures(got *redeliver.Stats, queue string) {
	w.t.Helper()
	if got.SetAsideFailures[queue] != got.SetAsideFailed {
		w.t.Errorf("failures by queue %v, want %d in %q", got.SetAsideFailures, got.SetAsideFailed, queue)
	}
	w.checkAtLeast("failures to set a message aside", &got.SetAsideFailed, 1)
	got.SetAsideFailures = map[string]uint64{queue: got.SetAsideFailed}
}

// parkedQueueMissing parks a message while the parked queue is missing. If the strategy republishes, the message is
// dead-lettered. Otherwise it waits until the queue exists.
func parkedQueueMissing(w *world) {
	s := story{id: "a", outcomes: outcomeList(redeliver.Park(errBoom))}
	w.Remove(w.manifest.Parked.Name)
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	want := expect(w.v, w.manifest, redeliver.Config{}, s)
	if w.v.hasHoldQueues() {
		want.state = stateDeadLettered
		want.stats.Parked, want.stats.DeadLettered = 0, 1
	} else {
		w.untilEvent(redeliver.EventSetAsideFailed)
		w.Restore(w.manifest.Parked.Name)
	}
	w.untilEnded(s)
	w.check(s, want)
	if want.state == stateDeadLettered {
		w.awaitMessages(w.manifest.DeadLetter, []string{"a"})
	} else {
		w.awaitMessages(w.manifest.Parked, []string{"a"})
	}
	w.closeAndCheckEmpty(c)
	got := c.Stats()
	want.stats.SetAsideFailed, want.stats.SetAsideFailures = 1, map[string]uint64{w.manifest.Parked.Name: 1}
	w.checkSetAsideFailures(&got, w.manifest.Parked.Name)
	w.checkStats(got, want.stats)
}

// sessionLostDuringWait checks that a message that waits in the consumer keeps waiting if the session is lost.
func sessionLostDuringWait(w *world) {
	s := story{id: "a", outcomes: outcomeList(redeliver.Retry(errBoom), redeliver.Ack())}
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	w.untilEvent(redeliver.EventRetried)

	w.Disconnect()
	w.Until(func() (bool, string) {
		stats := c.Stats()
		return stats.Delivered == 2 && stats.Held == 1, fmt.Sprintf("the message does not wait again: %+v", stats)
	})
	if err := c.Close(); err != nil {
		w.t.Errorf("the consumer did not stop cleanly: %v", err)
	}
	w.checkStats(c.Stats(), redeliver.Stats{
		Delivered: 2, Handled: 1, Retried: 1, HandedBack: 1, Dropped: 1, SessionsLost: 1, Reconnects: 1,
	})

	// Only a restart ends the wait.
	next := w.consume(redeliver.Config{}, s)
	w.untilEnded(s)
	w.closeAndCheckEmpty(next)
}

// sessionLostDuringHandler checks that a handler's outcome is dropped if its session was lost, and that the message is
// redelivered with all its retries.
func sessionLostDuringHandler(w *world) {
	handlerStarted, resume := make(chan struct{}), make(chan struct{})
	c := w.Consume(redeliver.Config{OnEvent: w.recordEvent},
		redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if w.recordCall(m) == 0 {
				close(handlerStarted)
				<-resume
			}
			return redeliver.Ack()
		}))
	s := story{id: "a"}
	w.publish(s)
	select {
	case <-handlerStarted:
	case <-time.After(eventTimeout):
		w.t.Fatal("the handler was not called")
	}
	w.Disconnect()
	w.awaitEvent(redeliver.EventDisconnected)
	close(resume)
	w.untilEnded(s)
	w.closeAndCheckEmpty(c)

	w.mu.Lock()
	calls := w.history.calls["a"]
	w.mu.Unlock()
	got := fmt.Sprint(calls[0].msg.RetryCount, calls[1].msg.RetryCount)
	if got != "0 0" || len(calls) != 2 {
		w.t.Errorf("handled %d times, with the retry counts %s, want 0 0", len(calls), got)
	}
	w.checkStats(c.Stats(), redeliver.Stats{
		Delivered: 2, Handled: 2, Acked: 1, Dropped: 1, SessionsLost: 1, Reconnects: 1,
	})
}
