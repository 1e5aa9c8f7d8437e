package conformance

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// storedProgressScenes returns the test cases for a broker, such as Kafka, in which the consumer stores retry counts
// and due times.
func storedProgressScenes() []scene {
	return []scene{
		{name: "a restart gives up no untried record", configure: disableRetries, run: restart},
		{name: "deferrals spend no retries", run: deferredOften},
		{name: "deferred messages block no others", skip: variant.hasHoldQueues, run: healthyAmongDeferred},
		{name: "counts and waits survive restarts", run: retriedAcrossRestarts},
	}
}

// recordHeaderStories returns test messages with Kafka record headers. Only a topic with hold queues reads the retry
// count from a header.
func recordHeaderStories(doc topology.Manifest) []story {
	all := textHeaderStories(doc)
	if len(doc.HoldQueues) > 0 {
		// Remove the forged retry count. One delete is enough, because all stories share the header map.
		delete(all[0].headers, doc.Headers.RetryCount)
	}
	return all
}

// retriedAcrossRestarts checks that retry counts and delays are kept if a new consumer makes each attempt.
func retriedAcrossRestarts(w *world) {
	const delay = time.Second
	retry := redeliver.RetryAfter(delay, errBoom)
	s := story{id: "a", outcomes: outcomeList(retry, retry, redeliver.Ack()), hasVariableHops: true}
	w.publish(s)
	for retries := 1; retries <= 2; retries++ {
		c := w.consume(redeliver.Config{}, s)
		w.Until(func() (bool, string) {
			return w.countEvents(redeliver.EventRetried) >= retries, fmt.Sprintf("retry %d is missing", retries)
		})
		if err := c.Close(); err != nil {
			w.t.Error(err)
		}
	}
	c := w.consume(redeliver.Config{}, s)
	w.untilEnded(s)
	w.closeAndCheckEmpty(c)
	calls := w.history.calls[s.id]
	for i, call := range calls {
		if call.msg.RetryCount != i || i > 0 && call.at.Sub(calls[i-1].at) < delay {
			w.t.Errorf("call %d has the retry count %d, after %s", i, call.msg.RetryCount, call.at.Sub(calls[max(0, i-1)].at))
		}
	}
}
