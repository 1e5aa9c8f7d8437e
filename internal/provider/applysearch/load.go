package applysearch

import (
	"context"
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

// startLoad returns a function that ends the load, and returns the consumer's error. It may be called again.
func (s *stepRun) startLoad(ctx context.Context, load Load) (stop func() error) {
	if load == Full {
		for range storedPerRoute {
			s.ledger.send(ctx, s.routes...)
		}
	}
	if load != Live || len(s.routes) == 0 {
		return func() error { return nil }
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
			}
		}
	})
	s.live.Store(true)
	return func() error {
		s.live.Store(false)
		cancel()
		group.Wait()
		return err
	}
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
