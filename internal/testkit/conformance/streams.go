package conformance

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// streams are scenes for brokers that count every delivery and have no dead-letter queue of their own.
func streams() []scene {
	return []scene{
		{name: "session lost while handled", act: lostWhileHandled},
		{name: "a restart gives up no message that was not tried", topic: neverRetried, act: restart},
		{name: "deferrals spend no retries", act: deferredOften},
		{name: "deferred messages block no others", act: healthyAmongDeferred},
		{name: "a crash loop ends", skip: func(v variant) bool { return v.freeHandBack }, topic: neverRetried, act: crashLoop},
	}
}

// missingStreams are scenes in which a dead-letter stream is deleted under a running consumer.
func missingStreams() []scene {
	return []scene{{name: "dead-letter stream missing", act: deadLetterStreamMissing}}
}

func deadLetterStreamMissing(w *world) {
	s := story{id: "a", outcomes: says(redeliver.Reject(errBoom))}
	c := w.consume(redeliver.Config{}, s)
	w.Remove(w.doc.DeadLetter.Name)
	w.publish(s)
	w.until(redeliver.EventSetAsideFailed)
	w.Restore(w.doc.DeadLetter.Name)
	w.untilEnded(s)
	w.find(w.doc.DeadLetter, []string{s.id})
	w.closed(c)
	w.check(s, expect(w.v, w.doc, redeliver.Config{}, s))
}

// textHeaders are messages of a broker whose headers are text. No header changes the count.
func textHeaders(doc topology.Manifest) []story {
	all := map[string]any{"text": "ä", "repeated": []any{"a", "b"}, topology.HeaderDeliveryCount: "2", doc.Headers.RetryCount: "2"}
	return []story{
		{id: "headers", headers: all, outcomes: says(redeliver.Retry(errBoom), redeliver.Ack())},
		{id: "headers, rejected", headers: all, outcomes: says(redeliver.Reject(fmt.Errorf("two\r\nlines: %w", errBoom)))},
	}
}

func deferredOften(w *world) {
	s := story{id: "a"}
	for range w.v.can.DeliveryLimit + 1 {
		s.outcomes = append(s.outcomes, redeliver.DeferFor(time.Millisecond))
	}
	s.outcomes = append(s.outcomes, redeliver.Ack())
	w.tell(redeliver.Config{}, s)
}

// healthyAmongDeferred: more messages are deferred than were prefetched, and the message behind them is still handled.
func healthyAmongDeferred(w *world) {
	const deferred = 300
	for i := range deferred {
		w.publish(story{id: strconv.Itoa(i)})
	}
	last := story{id: "last"}
	w.publish(last)
	c := w.Consume(redeliver.Config{OnEvent: w.note}, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if storyOf(m) == last.id {
			return redeliver.Ack()
		}
		return redeliver.DeferFor(time.Hour)
	}))
	w.untilEnded(last)
	if err := c.Close(); err != nil {
		w.t.Error(err)
	}
	if n := w.Depth(w.doc.WorkQueue.Name); n != deferred {
		w.t.Errorf("%d messages are left, want the %d deferred ones", n, deferred)
	}
}

// crashLoop: the message never gets a final outcome. Past the delivery limit, no handler sees it.
func crashLoop(w *world) {
	s := story{id: "a", outcomes: says(redeliver.DeferFor(time.Second)), loose: true}
	w.publish(s)
	for range w.v.can.DeliveryLimit - 1 {
		c := w.consume(redeliver.Config{}, s)
		w.Until(func() (bool, string) { return c.Stats().Held == 1, "the message is not delivered" })
		_ = c.Close()
	}
	c := w.consume(redeliver.Config{}, s)
	w.Until(func() (bool, string) { return c.Stats().Held == 1, "the last allowed delivery is missing" })
	w.Disconnect()
	w.untilEnded(s)
	w.find(w.doc.DeadLetter, []string{s.id})
	w.closed(c)
	d := consumer.ParseDead(w.seen.setAside[s.id], w.doc.Headers)
	if d.Cause != string(consumer.CauseDeliveryLimit) || !strings.Contains(d.LastError, "crashes") {
		w.t.Errorf("cause %q, error %q", d.Cause, d.LastError)
	}
}
