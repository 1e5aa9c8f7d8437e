package redelivertest

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	defaultPatience = 10 * time.Second
	// mostSteps bounds the steps of Finish: messages that come back for ever are a mistake.
	mostSteps = 10_000
)

// Now returns the broker's time. Only [Broker.Advance] and [Broker.Finish] move it.
func (b *Broker) Now() time.Time { return b.memory.Now() }

// Wait waits until the broker is idle: no message can be delivered, no handler is running, and nothing is unconfirmed.
// The remaining messages need time to pass, or a consumer. The test fails after ten seconds, which means that a handler
// is blocked.
func (b *Broker) Wait() {
	b.t.Helper()
	b.wait()
}

func (s *shared) wait() {
	s.t.Helper()
	if !s.memory.Wait(s.patience) {
		s.t.Fatalf("the broker is not idle after %s: a handler may be blocked%s", s.patience, s.running())
	}
}

func (s *shared) running() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var text strings.Builder
	for _, c := range s.consumers {
		if n := c.run.Stats().Running; n > 0 {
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
	begun := b.Now()
	for range mostSteps {
		b.Wait()
		waiting := b.waiting()
		if waiting == 0 {
			return b.Now().Sub(begun)
		}
		at, any := b.memory.Next()
		if !any {
			b.t.Fatalf("%d messages are waiting, and advancing the clock cannot release them", waiting)
		}
		b.memory.Step(at)
	}
	b.t.Fatalf("messages still wait after %s: one may be deferred forever", b.Now().Sub(begun))
	return 0
}

// waiting counts the messages of all topics that wait.
func (s *shared) waiting() int {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, doc := range s.topics {
		n += len(s.held(doc))
		for _, target := range []*topology.ManifestTarget{doc.DeadLetter, doc.Parked} {
			if target != nil {
				away, _ := s.memory.Away(target.Name) // none where it was removed
				n += len(away)
			}
		}
	}
	return n
}
