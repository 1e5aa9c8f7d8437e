package conformance

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// faults are scenes in which a queue is missing or a session is lost. They apply to brokers that have connections, and
// on which the consumer publishes to queues.
func faults() []scene {
	return []scene{
		{name: "hold queue missing", skip: func(v variant) bool { return !v.holds() }, act: holdQueueMissing},
		{name: "dead-letter queue missing", act: deadLetterQueueMissing},
		{name: "parked queue missing", skip: func(v variant) bool { return !v.convention.HasParkedQueue() }, topic: func(s *rmqtopology.Spec) {
			s.ParkedQueue, s.Park = s.ParkedQueueName(), topology.ParkPublish
		}, act: parkedQueueMissing},
		{name: "session lost while held", skip: func(v variant) bool {
			return v.strategy != topology.InPlace && v.strategy != topology.Hybrid
		}, topic: func(s *rmqtopology.Spec) {
			s.Retry.Delays = []time.Duration{50 * time.Second, time.Minute} // longer than a session takes to be lost
			if len(s.HoldDelays) > 0 {
				s.HoldDelays, s.Retry.HoldFrom = s.Retry.Delays, 55*time.Second
			}
		}, act: lostWhileHeld},
		{name: "session lost while handled", act: lostWhileHandled},
	}
}

// holdQueueMissing: the second retry finds its hold queue missing. That wait happens in the consumer.
func holdQueueMissing(w *world) {
	s := story{id: "a", outcomes: says(redeliver.Retry(errBoom), redeliver.Retry(errBoom), redeliver.Ack())}
	hold := w.doc.HoldQueues[1].Name
	w.Remove(hold)
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	want := expect(w.v, w.doc, redeliver.Config{}, s)
	want.stats.HoldQueueMissing = 1
	want.stats.Republished--
	if !w.v.counts() {
		want.stats.Delivered--
	}
	w.untilEnded(s)
	w.closed(c)
	got := c.Stats()
	w.check(s, want)
	w.checkStats(got, want.stats)
}

// checkAtLeast checks the lower bound of a timing-dependent counter. It then sets the counter to that bound, so that
// the stats can be compared exactly.
func (w *world) checkAtLeast(what string, got *uint64, least uint64) {
	w.t.Helper()
	if *got < least {
		w.t.Errorf("%s: %d, want at least %d", what, *got, least)
	}
	*got = least
}

// deadLetterQueueMissing dead-letters a message while its dead-letter queue is missing. If the work queue dead-letters
// at least once, the message is rejected and the broker keeps it. Otherwise it waits until the queue exists.
func deadLetterQueueMissing(w *world) {
	s := story{id: "a", outcomes: says(redeliver.Reject(errBoom))}
	w.Remove(w.doc.DeadLetter.Name)
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	want := expect(w.v, w.doc, redeliver.Config{}, s)
	_, rejects := w.doc.WorkQueue.Arguments[rmqtopology.ArgDeadLetterExchange]
	keeps := w.doc.WorkQueue.Arguments[rmqtopology.ArgDeadLetterStrategy] == "at-least-once"
	copies := w.doc.Final == topology.FinalPublish || rmqtopology.RejectTarget(w.doc) != nil
	waits := copies && (!rejects || !keeps)
	if waits {
		w.until(redeliver.EventSetAsideFailed)
		w.Restore(w.doc.DeadLetter.Name)
	}
	w.untilEnded(s)
	w.check(s, want)
	if err := c.Close(); err != nil {
		w.t.Error(err)
	}
	got := c.Stats()
	if copies {
		want.stats.SetAsideFailed = 1
		want.stats.SetAsideFailures = map[string]uint64{w.doc.DeadLetter.Name: 1}
		w.checkSetAside(&got, w.doc.DeadLetter.Name)
	}
	w.checkStats(got, want.stats)
	switch {
	case waits:
		w.find(w.doc.DeadLetter, []string{"a"})
	case keeps && w.Exact(): // a real broker looks for the queue after three minutes
		w.Restore(w.doc.DeadLetter.Name)
		w.find(w.doc.DeadLetter, []string{"a"})
	}
}

// checkSetAside is checkAtLeast for the failures to dead-letter or park messages in a queue.
func (w *world) checkSetAside(got *redeliver.Stats, queue string) {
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
	s := story{id: "a", outcomes: says(redeliver.Park(errBoom))}
	w.Remove(w.doc.Parked.Name)
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	want := expect(w.v, w.doc, redeliver.Config{}, s)
	if w.v.holds() {
		want.fate = dead
		want.stats.Parked, want.stats.DeadLettered = 0, 1
	} else {
		w.until(redeliver.EventSetAsideFailed)
		w.Restore(w.doc.Parked.Name)
	}
	w.untilEnded(s)
	w.check(s, want)
	if want.fate == dead {
		w.find(w.doc.DeadLetter, []string{"a"})
	} else {
		w.find(w.doc.Parked, []string{"a"})
	}
	w.closed(c)
	got := c.Stats()
	want.stats.SetAsideFailed, want.stats.SetAsideFailures = 1, map[string]uint64{w.doc.Parked.Name: 1}
	w.checkSetAside(&got, w.doc.Parked.Name)
	w.checkStats(got, want.stats)
}

// afterLoss returns a message's retry count after a lost session. The loss spends a retry if the broker counts
// deliveries.
func (v variant) afterLoss() int {
	if v.counts() {
		return 1
	}
	return 0
}

// lostWhileHeld: a message that waits in the consumer comes back at once.
func lostWhileHeld(w *world) {
	s := story{id: "a", outcomes: says(redeliver.Retry(errBoom), redeliver.Ack())}
	c := w.consume(redeliver.Config{}, s)
	w.publish(s)
	w.until(redeliver.EventRetried)
	w.Disconnect()
	w.untilEnded(s)
	w.checkLoss(c, redeliver.Stats{
		Delivered: 2, Handled: 2, Retried: 1, Acked: 1, Dropped: 1, SessionsLost: 1, Reconnects: 1,
	})
}

// lostWhileHandled checks that a handler's outcome is dropped if its session was lost, and that the message is
// redelivered.
func lostWhileHandled(w *world) {
	begun, goOn := make(chan struct{}), make(chan struct{})
	c := w.Consume(redeliver.Config{OnEvent: w.note}, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if w.called(m) == 0 {
			close(begun)
			<-goOn
		}
		return redeliver.Ack()
	}))
	s := story{id: "a"}
	w.publish(s)
	select {
	case <-begun:
	case <-time.After(waitForEvent):
		w.t.Fatal("the handler was not called")
	}
	w.Disconnect()
	w.await(redeliver.EventDisconnected)
	close(goOn)
	w.untilEnded(s)
	w.checkLoss(c, redeliver.Stats{Delivered: 2, Handled: 2, Acked: 1, Dropped: 1, SessionsLost: 1, Reconnects: 1})
}

func (w *world) checkLoss(c Consumer, want redeliver.Stats) {
	w.t.Helper()
	w.closed(c)
	w.mu.Lock()
	calls := w.seen.calls["a"]
	w.mu.Unlock()
	if got, want := fmt.Sprint(calls[0].msg.RetryCount, calls[1].msg.RetryCount), fmt.Sprint(0, w.v.afterLoss()); got != want || len(calls) != 2 {
		w.t.Errorf("handled %d times, with the retry counts %s, want %s", len(calls), got, want)
	}
	w.checkStats(c.Stats(), want)
}
