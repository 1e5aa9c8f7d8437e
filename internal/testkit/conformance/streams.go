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

// streamScenes returns the test cases for brokers that count every delivery and have no dead-letter queue of their own.
func streamScenes() []scene {
	return []scene{
		{name: "session lost while handled", run: sessionLostDuringHandler},
		{name: "a restart dead-letters no unhandled message", configure: disableRetries, run: restart},
		{name: "deferrals spend no retries", run: deferredOften},
		{name: "deferred messages block no others", run: healthyAmongDeferred},
		{
			name: "a crash loop ends", skip: func(v variant) bool { return v.hasUncountedRequeue }, configure: disableRetries,
			run: crashLoop,
		},
	}
}

// missingStreamScenes returns the test cases in which a dead-letter stream is deleted under a running consumer.
func missingStreamScenes() []scene {
	return []scene{{name: "dead-letter stream missing", run: deadLetterStreamMissing}}
}

func deadLetterStreamMissing(w *world) {
	s := story{id: "a", outcomes: outcomeList(redeliver.Reject(errBoom))}
	c := w.consume(redeliver.Config{}, s)
	w.Remove(w.manifest.DeadLetter.Name)
	w.publish(s)
	w.untilEvent(redeliver.EventSetAsideFailed)
	w.Restore(w.manifest.DeadLetter.Name)
	w.untilEnded(s)
	w.awaitMessages(w.manifest.DeadLetter, []string{s.id})
	w.closeAndCheckEmpty(c)
	w.check(s, expect(w.v, w.manifest, redeliver.Config{}, s))
}

// textHeaderStories returns test messages for a broker whose headers are text. No header changes the retry count.
func textHeaderStories(doc topology.Manifest) []story {
	all := map[string]any{"text": "ä", "repeated": []any{"a", "b"}, topology.HeaderDeliveryCount: "2", doc.Headers.RetryCount: "2"}
	return []story{
		{id: "headers", headers: all, outcomes: outcomeList(redeliver.Retry(errBoom), redeliver.Ack())},
		{
			id: "headers, rejected", headers: all,
			outcomes: outcomeList(redeliver.Reject(fmt.Errorf("two\r\nlines: %w", errBoom))),
		},
	}
}

func deferredOften(w *world) {
	s := story{id: "a"}
	for range w.v.capabilities.DeliveryLimit + 1 {
		s.outcomes = append(s.outcomes, redeliver.DeferFor(time.Millisecond))
	}
	s.outcomes = append(s.outcomes, redeliver.Ack())
	w.runStories(redeliver.Config{}, s)
}

// healthyAmongDeferred defers more messages than were prefetched, and checks that the message behind them is still
// handled.
func healthyAmongDeferred(w *world) {
	const deferred = 300
	for i := range deferred {
		w.publish(story{id: strconv.Itoa(i)})
	}
	last := story{id: "last"}
	w.publish(last)
	c := w.Consume(redeliver.Config{OnEvent: w.recordEvent},
		redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if storyID(m) == last.id {
				return redeliver.Ack()
			}
			return redeliver.DeferFor(time.Hour)
		}))
	w.untilEnded(last)
	if err := c.Close(); err != nil {
		w.t.Error(err)
	}
	if n := w.Depth(w.manifest.WorkQueue.Name); n != deferred {
		w.t.Errorf("%d messages are left, want the %d deferred ones", n, deferred)
	}
}

// crashLoop never gives a message a final outcome. It checks that the message is dead-lettered, without reaching a
// handler, once it exceeds the delivery limit.
func crashLoop(w *world) {
	s := story{id: "a", outcomes: outcomeList(redeliver.DeferFor(time.Second)), variesBetweenRuns: true}
	w.publish(s)
	for range w.v.capabilities.DeliveryLimit - 1 {
		c := w.consume(redeliver.Config{}, s)
		w.Until(func() (bool, string) { return c.Stats().Held == 1, "the message is not delivered" })
		_ = c.Close()
	}
	c := w.consume(redeliver.Config{}, s)
	w.Until(func() (bool, string) { return c.Stats().Held == 1, "the last allowed delivery is missing" })
	w.Disconnect()
	w.untilEnded(s)
	w.awaitMessages(w.manifest.DeadLetter, []string{s.id})
	w.closeAndCheckEmpty(c)
	d := consumer.ParseDead(w.history.failedMessages[s.id], w.manifest.Headers)
	if d.Cause != string(consumer.CauseDeliveryLimit) || !strings.Contains(d.LastError, "crashes") {
		w.t.Errorf("cause %q, error %q", d.Cause, d.LastError)
	}
}
