package applysearch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// storedPerRoute is the number of messages that the [Full] load stores before the plan on each route (a path from a
	// publisher to one queue).
	storedPerRoute = 5
	// publishInterval is the time between two messages of the [Live] load, which publishes throughout an apply.
	publishInterval = 25 * time.Millisecond
	// trickleTicks is the number of those intervals between two messages of the [Trickle] load. It sends
	// trickleMessages before the apply, so that a broker's statistics show them.
	trickleTicks, trickleMessages = 40, 11
	// drainInterval is the time between two passes over the queues.
	drainInterval = 100 * time.Millisecond
	// lossTimeout is how long drain waits for a missing message once the broker has no pending messages, such as
	// waiting retries.
	lossTimeout = 5 * time.Second
	// drainTimeout is how long drain waits in total for pending messages to arrive.
	drainTimeout = 4 * time.Minute
)

// startLoad starts the message traffic for one step (a Terraform edit under test), and sets s.stopLoad. For [Live], it
// returns once the consumers are busy and each has a message that waits for a retry.
func (s *stepRun) startLoad(ctx context.Context, load Load) {
	if load == Full {
		for range storedPerRoute {
			s.ledger.send(ctx, s.routes...)
		}
	}
	if load != Live && load != Trickle || len(s.routes) == 0 {
		s.stopLoad = func() error { return nil }
		return
	}
	var toConsumers []Route
	seenConsumers := map[string]bool{"": true}
	for _, route := range s.routes {
		if !seenConsumers[route.Consumer] {
			seenConsumers[route.Consumer] = true
			toConsumers = append(toConsumers, route)
		}
	}
	for _, route := range toConsumers {
		if load == Live {
			s.ledger.sendWithSuffix(ctx, waitsSuffix, route)
		}
		s.ledger.send(ctx, route)
	}
	hasTrickled := make(chan struct{})
	loadCtx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	var err error
	group.Go(func() { err = s.broker.Consume(loadCtx, s.old, s.ledger.recordFound) })
	group.Go(func() {
		ticker := time.NewTicker(publishInterval)
		defer ticker.Stop()
		for i := 0; ; i++ {
			select {
			case <-loadCtx.Done():
				return
			case <-ticker.C:
				switch {
				case load == Live:
					s.ledger.send(ctx, s.routes[i%len(s.routes)])
				case i%trickleTicks == 0:
					s.ledger.send(ctx, toConsumers...)
				case i == trickleMessages*trickleTicks+1:
					close(hasTrickled)
				}
				s.ledger.ticks.Add(1)
			}
		}
	})
	s.hasLiveLoad.Store(true)
	s.stopLoad = func() error {
		s.hasLiveLoad.Store(false)
		cancel()
		group.Wait()
		return err
	}
	s.awaitConsumers(ctx, beforeApply, s.routes)

	if load == Trickle {
		select {
		case <-hasTrickled:
		case <-ctx.Done():
		}
	}
}

// sendIntoGap sends the messages of the clients that run just when the provider has deleted a queue.
func (s *stepRun) sendIntoGap(ctx context.Context) {
	if watcher, ok := s.broker.(DeleteWatcher); !ok || !watcher.HasDeletedQueue() {
		return
	}

	s.ledger.send(ctx, s.silentRoutes...)
	for _, route := range s.routes {
		if route.IsPublisher && slices.Contains(s.addressesFor(Replace), route.To) {
			s.ledger.send(ctx, route)
		}
	}
}

// stopAndDrain waits for every sent message. An empty queue is not enough: the broker requeues a cancelled consumer's
// last delivery a moment later.
func (s *stepRun) stopAndDrain(ctx context.Context, deployments ...Deployment) error {
	isComplete := func() bool { return s.ledger.isComplete(s.expect(s.old)) }
	return errors.Join(s.stopLoad(), s.drain(ctx, isComplete, deployments...))
}

// drain empties the queues and records their messages as found in s.ledger, the list of sent messages. It ends when no
// message is on its way, and either isComplete returns true or lossTimeout has passed.
func (s *stepRun) drain(ctx context.Context, isComplete func() bool, deployments ...Deployment) error {
	ticker := time.NewTicker(drainInterval)
	defer ticker.Stop()
	start := time.Now()
	for lastPending := start; time.Since(start) < drainTimeout; {
		pending, err := s.broker.Drain(ctx, deployments, s.ledger.recordFound)
		switch {
		case err != nil:
			return err
		case pending:
			lastPending = time.Now()
		case isComplete(), time.Since(lastPending) > lossTimeout:
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
	s.addViolation("A2", "messages are still on their way after "+drainTimeout.String(), "")
	return nil
}
