package conformance

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// journals are scenes for a broker in which the consumer stores counts and due times.
func journals() []scene {
	return []scene{
		{name: "a restart gives up no untried record", topic: neverRetried, act: restart},
		{name: "deferrals spend no retries", act: deferredOften},
		{name: "deferred messages block no others", skip: variant.holds, act: healthyAmongDeferred},
		{name: "counts and waits survive restarts", act: retriedAcrossRestarts},
	}
}

// recordHeaders are messages with headers. Only a topic with hold queues reads the retry count from a header.
func recordHeaders(doc topology.Manifest) []story {
	all := textHeaders(doc)
	if len(doc.HoldQueues) > 0 {
		delete(all[0].headers, doc.Headers.RetryCount) // the stories share the map
	}
	return all
}

// retriedAcrossRestarts: each attempt is made by another consumer.
func retriedAcrossRestarts(w *world) {
	const delay = time.Second
	retry := redeliver.RetryAfter(delay, errBoom)
	s := story{id: "a", outcomes: says(retry, retry, redeliver.Ack()), hops: true}
	w.publish(s)
	for retries := 1; retries <= 2; retries++ {
		c := w.consume(redeliver.Config{}, s)
		w.Until(func() (bool, string) {
			return w.count(redeliver.EventRetried) >= retries, fmt.Sprintf("retry %d is missing", retries)
		})
		if err := c.Close(); err != nil {
			w.t.Error(err)
		}
	}
	c := w.consume(redeliver.Config{}, s)
	w.untilEnded(s)
	w.closed(c)
	calls := w.seen.calls[s.id]
	for i, call := range calls {
		if call.msg.RetryCount != i || i > 0 && call.at.Sub(calls[i-1].at) < delay {
			w.t.Errorf("call %d has the retry count %d, after %s", i, call.msg.RetryCount, call.at.Sub(calls[max(0, i-1)].at))
		}
	}
}
