package conformance

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// production returns scenes of common production failures, with the default configuration.
func production() []scene {
	return []scene{
		{name: "failing messages keep nobody back", skip: waitsElsewhere, act: healthyAmongFailing},
		{name: "an outage spends few retries", topic: slower, act: outage},
		{name: "a restart gives up no message that was not tried", skip: func(v variant) bool { return v.via == "" }, topic: neverRetried, act: restart},
	}
}

// waitsElsewhere reports whether retries cannot pile up in the consumer. Either it holds no more waiting messages than
// it has workers, or its prefetch window cannot grow without reordering them.
func waitsElsewhere(v variant) bool {
	spec := v.spec()
	return spec.Sequenced || v.fifo || spec.Retry.Strategy == topology.BrokerDelayed
}

// healthyAmongFailing checks that healthy messages are handled while more retries wait than the initial prefetch window
// holds.
func healthyAmongFailing(w *world) {
	const failing, healthy = 150, 30
	c := w.Consume(redeliver.Config{OnEvent: w.note}, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if strings.Contains(string(m.Body), "bad") {
			return redeliver.RetryAfter(10*time.Minute, errBoom)
		}
		return redeliver.Ack()
	}))
	begun := w.Now()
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
	if took := w.Now().Sub(begun); took > 5*time.Minute {
		w.t.Errorf("healthy messages were handled after %s", took)
	}
	if err := c.Close(); err != nil {
		w.t.Error(err)
	}
}

func neverRetried(s *rmqtopology.Spec) { s.Retry.MaxRetries, s.Retry.Delays = 0, nil }

// restart stops a consumer that holds prefetched messages, for which a redelivery would exceed the retry limit.
func restart(w *world) {
	const messages = 40
	for i := range messages {
		w.publish(story{id: strconv.Itoa(i)})
	}
	var begun atomic.Int64
	all, closing := make(chan struct{}), make(chan struct{})
	first := w.Consume(redeliver.Config{Workers: 4, OnEvent: w.note}, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		if begun.Add(1) == 4 {
			close(all)
		}
		<-closing
		return redeliver.Ack()
	}))
	select {
	case <-all:
	case <-time.After(waitForEvent):
		w.t.Fatal("the handlers were not called")
	}
	time.AfterFunc(100*time.Millisecond, func() { close(closing) })
	if err := first.Close(); err != nil {
		w.t.Error(err)
	}
	c := w.Consume(redeliver.Config{OnEvent: w.note}, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }))
	w.Until(func() (bool, string) {
		n, dead := w.count(redeliver.EventAcked), w.Depth(w.doc.DeadLetter.Name)
		return n+dead >= messages, fmt.Sprintf("%d are acked and %d dead-lettered", n, dead)
	})
	if n := w.count(redeliver.EventAcked); n != messages {
		w.t.Errorf("%d messages are acked, want all %d", n, messages)
	}
	w.closed(c)
}

// slower makes delays so long that a retry does not come back while others are handled for the first time.
func slower(s *rmqtopology.Spec) {
	const times = 20
	delays := make([]time.Duration, len(s.Retry.Delays))
	for i, delay := range s.Retry.Delays {
		delays[i] = times * delay
	}
	if s.Retry.Delays = delays; len(s.HoldDelays) > 0 {
		s.HoldDelays = delays
	}
	s.Retry.HoldFrom, s.Retry.DelayMin, s.Retry.DelayMax = times*s.Retry.HoldFrom, times*s.Retry.DelayMin, times*s.Retry.DelayMax
}

// outage makes the handler's dependency fail for a while. Few messages may be retried meanwhile, and all must be
// handled afterwards.
func outage(w *world) {
	const messages, tried = 200, 220
	for i := range messages {
		w.publish(story{id: strconv.Itoa(i)})
	}
	var up atomic.Bool
	c := w.Consume(redeliver.Config{OnEvent: w.note}, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		if up.Load() {
			return redeliver.Ack()
		}
		return redeliver.Retry(errBoom)
	}))
	begun := w.Now()
	w.Until(func() (bool, string) { return w.Now().Sub(begun) > 3*time.Second, "the outage lasts" })
	if n := c.Stats().Handled; n > tried {
		w.t.Errorf("handlers were called %d times in the outage, want %d at most", n, tried)
	}
	up.Store(true)
	w.Until(func() (bool, string) {
		s := c.Stats()
		return s.Acked+s.DeadLettered+s.Discarded == messages, fmt.Sprintf("%d are acked", s.Acked)
	})
	if s := c.Stats(); s.Acked != messages {
		w.t.Errorf("%d messages are acked, want all %d: %+v", s.Acked, messages, s)
	}
	w.closed(c)
}
