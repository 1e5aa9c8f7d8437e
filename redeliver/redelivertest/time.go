package redelivertest

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	defaultIdleTimeout = 10 * time.Second
	// maxFinishSteps bounds how often Finish moves the clock, so that an endless redelivery fails the test.
	maxFinishSteps = 10_000
)

// Now returns the broker's time. Only [Broker.Advance] and [Broker.Finish] move it.
func (b *Broker) Now() time.Time { return b.memory.Now() }

// Wait waits until the broker is idle: no message can be delivered, no handler is running, and nothing is unconfirmed.
// The remaining messages need time to pass, or a consumer. The test fails after ten seconds, which means that a handler
// is blocked.
func (b *Broker) Wait() {
	b.t.Helper()
	if !b.memory.Wait(b.idleTimeout) {
		b.t.Fatalf("the broker is not idle after %s: a handler may be blocked%s", b.idleTimeout, b.describeRunningHandlers())
	}
}

func (s *sharedState) describeRunningHandlers() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var text strings.Builder
	for _, c := range s.consumers {
		if n := c.shards.Stats().Running; n > 0 {
			fmt.Fprintf(&text, "\nqueue %q: %d handlers are running", c.queue, n)
		}
	}
	return text.String()
}

// Advance moves the clock by d, one timer at a time, and waits after each until the broker is idle. For example,
// Advance(35 * time.Second) runs both retries of a failing message with delays of 5 and 30 seconds.
func (b *Broker) Advance(d time.Duration) {
	b.t.Helper()
	if d < 0 {
		b.t.Fatalf("the clock cannot be moved back (by %s)", d)
	}
	limit := b.Now().Add(d)
	b.Wait()
	for b.memory.Step(limit) {
		b.Wait()
	}
}

// Finish moves the clock until no message of any topic is waiting, and returns the elapsed time. Every message is then
// acknowledged, discarded, or unconsumed in a dead-letter or parked queue. The test fails if that state is never
// reached.
func (b *Broker) Finish() time.Duration {
	b.t.Helper()
	start := b.Now()
	for range maxFinishSteps {
		b.Wait()
		waitingCount := b.countWaiting()
		if waitingCount == 0 {
			return b.Now().Sub(start)
		}
		nextTimer, hasTimer := b.memory.Next()
		if !hasTimer {
			b.t.Fatalf("%d messages are waiting, and advancing the clock cannot release them", waitingCount)
		}
		b.memory.Step(nextTimer)
	}
	b.t.Fatalf("messages still wait after %s: one may be deferred forever", b.Now().Sub(start))
	return 0
}

// countWaiting counts the waiting messages of all topics.
func (s *sharedState) countWaiting() int {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, doc := range s.topics {
		n += len(s.heldMessages(doc))
		for _, target := range []*topology.ManifestTarget{doc.DeadLetter, doc.Parked} {
			if target != nil {
				messages, _ := s.memory.InFlight(target.Name) // empty if the queue was removed
				n += len(messages)
			}
		}
	}
	return n
}
