package applysearch

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// The longest time that a consumer may pause, as measured by [ledger.now]. maxPauseExploring applies to the random
// scenarios of "make explore". Runs with fixed seeds and saved cases share the machine with other tests, so their limit
// is looser: it only has to stay well below [RetryDelay].
const (
	maxPauseExploring = 22 * time.Second
	maxPauseFixed     = time.Minute
)

// now reads a clock that advances with each message of the live load, the background traffic during an apply. The clock
// slows down with the machine and the broker, and stands still while the test delays a broker's response to the
// provider.
func (l *ledger) now() time.Duration { return time.Duration(l.ticks.Load()) * publishInterval }

// stalledRoute returns the name of a route (a path from a publisher to one queue) whose consumer has stalled, or "". A
// consumer has stalled if a message was confirmed by cutoff, and neither it nor a later message has been handled.
// Messages that wait for a retry do not count. Only routes that keep their consumer in newRoutes, the routes after the
// edit, are considered.
func (l *ledger) stalledRoute(cutoff time.Duration, newRoutes []Route) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	waitingRoutes := map[string]Route{}
	for _, e := range l.entries {
		if len(e.foundIn) > 0 {
			delete(waitingRoutes, e.route.Name)
		} else if e.route.Consumer != "" && e.err == nil && e.sentAt <= cutoff && !WaitsForRetry(e.id) {
			waitingRoutes[e.route.Name] = e.route
		}
	}
	for old := range maps.Values(waitingRoutes) {
		if slices.ContainsFunc(newRoutes, func(r Route) bool { return r.Name == old.Name && r.Consumer == old.Consumer }) {
			return old.Name
		}
	}
	return ""
}

// checkPause reports a consumer that has paused for too long, which breaks promise A6 in doc.go. It then ends the load,
// and with it the waiting retries, so that an apply does not wait for them.
func (s *stepRun) checkPause(when phase, newRoutes []Route) {
	if route := s.ledger.stalledRoute(s.ledger.now()-s.maxPause, newRoutes); route != "" {
		s.addViolation("A6", "healthy messages waited over "+s.maxPause.String()+" "+string(when), route)
		_ = s.stopLoad() // checkMessages checks this error.
	}
}

// awaitConsumers waits until the consumers of a live load have caught up.
func (s *stepRun) awaitConsumers(ctx context.Context, when phase, newRoutes []Route) {
	for now := s.ledger.now(); s.hasLiveLoad.Load() && s.ledger.stalledRoute(now, newRoutes) != ""; {
		s.checkPause(when, newRoutes)
		if sleep.For(ctx, publishInterval) != nil {
			return
		}
	}
}

// watchConsumers checks the consumers of a live load until the apply is done.
func (s *stepRun) watchConsumers(ctx context.Context, done <-chan struct{}) {
	for newRoutes := s.routes; s.hasLiveLoad.Load() && !s.wasKilled; {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
		}
		if s.ledger.stalledRoute(s.ledger.now()-s.maxPause, newRoutes) == "" {
			continue
		}
		if planned, err := s.workspace.readPlan(ctx, s.edited, editPlanFile); err == nil {
			newRoutes = s.broker.Routes(planned)
		}
		s.checkPause(duringApply, newRoutes)
	}
}
