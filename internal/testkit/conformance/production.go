package conformance

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// productionScenes returns the test cases for common production failures, with the default configuration.
func productionScenes() []scene {
	return []scene{
		{name: "failing messages keep nobody back", skip: cannotAccumulateRetries, run: healthyAmongFailing},
		{name: "an outage spends few retries", configure: lengthenDelays, run: outage},
		{name: "a stray ack ends no outage", skip: needsRetries, configure: allowOneRetry, run: strayAck},
		{
			name: "a restart dead-letters no unhandled message",
			skip: func(v variant) bool { return v.deadLetterVia == "" }, configure: disableRetries, run: restart,
		},
		{name: "rejects slow nothing", skip: needsRetries, configure: disableRetries, run: rejectsInARow},
	}
}

// cannotAccumulateRetries reports whether retries cannot pile up in the consumer. With the broker_delayed strategy, no
// more messages wait in the consumer than it has workers. On a sequenced or FIFO topic, it cannot prefetch more
// messages without reordering them.
func cannotAccumulateRetries(v variant) bool {
	spec := v.spec()
	return spec.Sequenced || v.fifo || spec.Retry.Strategy == topology.BrokerDelayed
}

// healthyAmongFailing checks that healthy messages are handled while more retries wait than the initial prefetch window
// holds.
func healthyAmongFailing(w *world) {
	const failing, healthy = 150, 30
	c := w.Consume(redeliver.Config{OnEvent: w.recordEvent},
		redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if strings.Contains(string(m.Body), "bad") {
				return redeliver.RetryAfter(10*time.Minute, errBoom)
			}
			return redeliver.Ack()
		}))
	start := w.Now()
	for i := range failing {
		w.publish(story{id: fmt.Sprintf("bad %d", i)})
		if i%(failing/healthy) == 0 {
			w.publish(story{id: fmt.Sprintf("good %d", i)})
		}
	}
	w.Until(func() (bool, string) {
		s := c.Stats()
		return s.Acked == healthy && s.Retried == failing, fmt.Sprintf("%d are acked and %d wait", s.Acked, s.Retried)
	})
	if elapsed := w.Now().Sub(start); elapsed > 5*time.Minute {
		w.t.Errorf("healthy messages were handled after %s", elapsed)
	}
	if err := c.Close(); err != nil {
		w.t.Error(err)
	}
}

func disableRetries(s *rmqtopology.Spec) { s.Retry.MaxRetries, s.Retry.Delays = 0, nil }

// needsRetries reports whether a variant is more than the plain topic, which is valid without retries.
func needsRetries(v variant) bool {
	strategy := v.spec().Retry.Strategy
	return v.convention != "" || cannotAccumulateRetries(v) || strategy != "" && strategy != topology.InPlace
}

// rejectsInARow checks that rejected messages start no outage, which would postpone all messages of a topic without
// retries.
func rejectsInARow(w *world) {
	const invalid = 300
	w.Publish(slices.Repeat([]redeliver.Message{{Body: []byte("bad")}}, invalid)...)
	w.publish(story{id: "good"})

	start := w.Now()
	c := w.Consume(redeliver.Config{},
		redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if strings.Contains(string(m.Body), "bad") {
				return redeliver.Reject(errBoom)
			}
			return redeliver.Ack()
		}))

	w.Until(func() (bool, string) {
		if reasons := fmt.Sprint(c.Health().Reasons); strings.Contains(reasons, "slowed down") {
			w.t.Fatal(reasons)
		}
		s := c.Stats()
		return s.Acked == 1 && s.Handled > invalid, fmt.Sprintf("%+v", s)
	})

	elapsed := w.Now().Sub(start)
	w.t.Logf("all were handled in %s", elapsed)
	if w.Exact() && elapsed > 0 {
		w.t.Errorf("the healthy message was handled after %s", elapsed)
	}
}

func allowOneRetry(s *rmqtopology.Spec) {
	s.Retry.MaxRetries = 1
	s.Retry.Delays = []time.Duration{time.Second}
}

// strayAck checks that the ack of an ignored event costs only a few of the last attempts that wait in an outage.
func strayAck(w *world) {
	const messages, maxCost, steadyAcks = 150, 3, 64
	var hasAcked, isUp atomic.Bool
	var cost atomic.Int64
	c := w.Consume(redeliver.Config{},
		redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if strings.Contains(string(m.Body), "ignored") || isUp.Load() {
				hasAcked.Store(true)
				return redeliver.Ack()
			}
			if m.LastAttempt && hasAcked.Load() {
				cost.Add(1)
			}
			return redeliver.Retry(errBoom)
		}))
	until := func(isDone func(redeliver.Stats) bool) {
		w.Until(func() (bool, string) { return isDone(c.Stats()), fmt.Sprintf("%+v", c.Stats()) })
	}

	for i := range messages {
		w.publish(story{id: strconv.Itoa(i)})
	}
	until(func(s redeliver.Stats) bool { return s.Retried == messages })

	w.publish(story{id: "ignored"})
	until(func(redeliver.Stats) bool {
		return cost.Load() > 0 && strings.Contains(fmt.Sprint(c.Health().Reasons), "slowed down")
	})

	isUp.Store(true)
	w.Publish(slices.Repeat([]redeliver.Message{{Body: []byte("new")}}, steadyAcks)...)
	until(func(s redeliver.Stats) bool { return s.Acked+s.DeadLettered == messages+1+steadyAcks })
	w.closeAndCheckEmpty(c)

	w.t.Logf("the stray ack cost %d of %d last attempts", cost.Load(), messages)
	if cost.Load() > maxCost {
		w.t.Errorf("the stray ack cost %d last attempts, want at most %d", cost.Load(), maxCost)
	}
}

// restart stops a consumer that has prefetched messages, on a topic without retries. It checks that the next consumer
// handles them all, although their redelivery exceeds the retry limit.
func restart(w *world) {
	const messages = 40
	for i := range messages {
		w.publish(story{id: strconv.Itoa(i)})
	}
	var startedCalls atomic.Int64
	allWorkersBusy, release := make(chan struct{}), make(chan struct{})
	first := w.Consume(redeliver.Config{Workers: 4, OnEvent: w.recordEvent},
		redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			if startedCalls.Add(1) == 4 {
				close(allWorkersBusy)
			}
			<-release
			return redeliver.Ack()
		}))
	select {
	case <-allWorkersBusy:
	case <-time.After(eventTimeout):
		w.t.Fatal("the handlers were not called")
	}
	time.AfterFunc(100*time.Millisecond, func() { close(release) })
	if err := first.Close(); err != nil {
		w.t.Error(err)
	}
	c := w.Consume(redeliver.Config{OnEvent: w.recordEvent},
		redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }))
	w.Until(func() (bool, string) {
		n, dead := w.countEvents(redeliver.EventAcked), w.Depth(w.manifest.DeadLetter.Name)
		return n+dead >= messages, fmt.Sprintf("%d are acked and %d dead-lettered", n, dead)
	})
	if n := w.countEvents(redeliver.EventAcked); n != messages {
		w.t.Errorf("%d messages are acked, want all %d", n, messages)
	}
	w.closeAndCheckEmpty(c)
}

// lengthenDelays makes delays so long that a retry does not come back while other messages are handled for the first
// time.
func lengthenDelays(s *rmqtopology.Spec) {
	const factor = 20
	delays := make([]time.Duration, len(s.Retry.Delays))
	for i, delay := range s.Retry.Delays {
		delays[i] = factor * delay
	}
	s.Retry.Delays = delays
	if len(s.HoldDelays) > 0 {
		s.HoldDelays = delays
	}
	s.Retry.HoldFrom *= factor
	s.Retry.DelayMin *= factor
	s.Retry.DelayMax *= factor
}

// outage makes the handler's dependency fail for a while. Few messages may be retried meanwhile, and all must be
// handled afterwards.
func outage(w *world) {
	const messages, maxCalls = 200, 220
	for i := range messages {
		w.publish(story{id: strconv.Itoa(i)})
	}
	var isDependencyUp atomic.Bool
	c := w.Consume(redeliver.Config{OnEvent: w.recordEvent},
		redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			if isDependencyUp.Load() {
				return redeliver.Ack()
			}
			return redeliver.Retry(errBoom)
		}))
	start := w.Now()
	w.Until(func() (bool, string) { return w.Now().Sub(start) > 3*time.Second, "the outage lasts" })
	if n := c.Stats().Handled; n > maxCalls {
		w.t.Errorf("handlers were called %d times in the outage, want %d at most", n, maxCalls)
	}
	isDependencyUp.Store(true)
	w.Until(func() (bool, string) {
		s := c.Stats()
		return s.Acked+s.DeadLettered+s.Discarded == messages, fmt.Sprintf("%d are acked", s.Acked)
	})
	if s := c.Stats(); s.Acked != messages {
		w.t.Errorf("%d messages are acked, want all %d: %+v", s.Acked, messages, s)
	}
	w.closeAndCheckEmpty(c)
}
