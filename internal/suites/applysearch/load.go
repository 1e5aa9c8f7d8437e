package applysearch

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// storedPerRoute is the number of messages that [Full] sends on each route.
	storedPerRoute = 5
	// publishInterval is the time between two messages of [Live].
	publishInterval = 25 * time.Millisecond
	// drainInterval is the time between two passes over the queues.
	drainInterval = 100 * time.Millisecond
	// lossTimeout is how long a message may be missing while the broker reports none on its way.
	lossTimeout = 5 * time.Second
	// drainTimeout is how long messages may be on their way.
	drainTimeout = 4 * time.Minute
)

// startLoad sets s.stopLoad. It returns once the consumers of a live load are busy, and each has a waiting retry.
func (s *stepRun) startLoad(ctx context.Context, load Load) {
	if load == Full {
		for range storedPerRoute {
			s.ledger.send(ctx, s.routes...)
		}
	}
	if load != Live || len(s.routes) == 0 {
		s.stopLoad = func() error { return nil }
		return
	}
	seen := map[string]bool{"": true}
	for _, route := range s.routes {
		if !seen[route.Consumer] {
			seen[route.Consumer] = true
			s.ledger.sendAs(ctx, waitsSuffix, route)
			s.ledger.send(ctx, route)
		}
	}
	running, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	var err error
	group.Go(func() { err = s.broker.Consume(running, s.old, s.ledger.found) })
	group.Go(func() {
		ticker := time.NewTicker(publishInterval)
		defer ticker.Stop()
		for i := 0; ; i++ {
			select {
			case <-running.Done():
				return
			case <-ticker.C:
				s.ledger.send(ctx, s.routes[i%len(s.routes)])
				s.ledger.ticks.Add(1)
			}
		}
	})
	s.live.Store(true)
	s.stopLoad = func() error {
		s.live.Store(false)
		cancel()
		group.Wait()
		return err
	}
	s.awaitConsumers(ctx, beforeApply, s.routes)
}

func (s *stepRun) stopAndDrain(ctx context.Context, deployments ...Deployment) error {
	return errors.Join(s.stopLoad(), s.drain(ctx, func() bool { return true }, deployments...))
}

// drain empties the queues into the ledger. It ends when no message is on its way, and either the ledger is complete
// or lossTimeout has passed.
func (s *stepRun) drain(ctx context.Context, complete func() bool, deployments ...Deployment) error {
	ticker := time.NewTicker(drainInterval)
	defer ticker.Stop()
	start := time.Now()
	for lastPending := start; time.Since(start) < drainTimeout; {
		pending, err := s.broker.Drain(ctx, deployments, s.ledger.found)
		switch {
		case err != nil:
			return err
		case pending:
			lastPending = time.Now()
		case complete(), time.Since(lastPending) > lossTimeout:
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
	s.violate("A2", "messages are still on their way after "+drainTimeout.String(), "")
	return nil
}
