package memory

import (
	"context"
	"time"
)

// TakeTurns makes a broker of [NewRealTime] repeatable in testing/synctest, which itself runs the goroutines of one
// instant in any order. Every timer, delivery, confirm and start of an idle worker becomes an event. Events fire in the
// order of their scheduling, each after awaitIdle (synctest.Wait) has returned, until ctx is done. Call TakeTurns
// before the broker is used.
func (b *Broker) TakeTurns(ctx context.Context, awaitIdle func()) {
	c := b.clock
	c.scheduled = make(chan struct{}, 1)
	go func() {
		for ctx.Err() == nil {
			awaitIdle()
			if c.step(time.Now()) {
				continue
			}
			var due <-chan time.Time
			if at, ok := c.next(); ok {
				due = time.After(time.Until(at))
			}
			select {
			case <-due:
			case <-c.scheduled:
			case <-ctx.Done():
			}
		}
	}()
}

// AfterFunc calls f after d on the broker's clock.
func (b *Broker) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	return b.clock.AfterFunc(d, f)
}

func (c *clock) takesTurns() bool { return c.scheduled != nil }

// soon calls f in the background: in its turn, if the broker takes turns.
func (c *clock) soon(f func()) {
	if c.takesTurns() {
		c.AfterFunc(0, f)
	} else {
		go f()
	}
}

// notify lets Receive return one more delivery, or the end of the session. The broker's lock is held.
func (s *session) notify() {
	c := s.client.broker.clock
	if !c.takesTurns() {
		s.changed.Signal()
		return
	}
	c.AfterFunc(0, func() {
		s.lock()
		defer s.unlock()
		s.hasTurn = true
		s.changed.Signal()
	})
}

// awaitTurn blocks Receive until the next event of [session.notify], if the broker takes turns.
func (s *session) awaitTurn() {
	for s.client.broker.clock.takesTurns() && !s.hasTurn {
		s.changed.Wait()
	}
	s.hasTurn = false
}
