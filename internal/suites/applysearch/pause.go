package applysearch

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// The longest pause of a consumer, on the ledger's clock. Fixed seeds and cases share the machine with other tests, so
// their limit only has to stay well below [RetryDelay].
const (
	exploredPause = 22 * time.Second
	fixedPause    = time.Minute
)

// now reads a clock that advances with each message of a live load. It slows down with the machine and the broker, and
// stands still while the search holds back a response to the provider.
func (l *ledger) now() time.Duration { return time.Duration(l.ticks.Load()) * publishInterval }

// stalled returns a route whose consumer has handled neither a healthy message that was confirmed by this time, nor a
// later one; "" if there is none. It considers the routes that have the same consumer in next.
func (l *ledger) stalled(by time.Duration, next []Route) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	waiting := map[string]Route{}
	for _, e := range l.entries {
		if len(e.places) > 0 {
			delete(waiting, e.route.Name)
		} else if e.route.Consumer != "" && e.err == nil && e.sent <= by && !Waits(e.id) {
			waiting[e.route.Name] = e.route
		}
	}
	for old := range maps.Values(waiting) {
		if slices.ContainsFunc(next, func(r Route) bool { return r.Name == old.Name && r.Consumer == old.Consumer }) {
			return old.Name
		}
	}
	return ""
}

// checkPause reports a consumer that has paused for too long. It then ends the load, and with it the waiting retries,
// so that an apply does not wait for them.
func (s *stepRun) checkPause(when phase, next []Route) {
	if route := s.ledger.stalled(s.ledger.now()-s.maxPause, next); route != "" {
		s.violate("A6", "healthy messages waited over "+s.maxPause.String()+" "+string(when), route)
		_ = s.stopLoad() // The verdict on the messages checks this error.
	}
}

// awaitConsumers waits until the consumers of a live load have caught up.
func (s *stepRun) awaitConsumers(ctx context.Context, when phase, next []Route) {
	for now := s.ledger.now(); s.live.Load() && s.ledger.stalled(now, next) != ""; {
		if s.checkPause(when, next); sleep.For(ctx, publishInterval) != nil {
			return
		}
	}
}

// watchConsumers checks the consumers of a live load until the apply is done.
func (s *stepRun) watchConsumers(ctx context.Context, done <-chan struct{}) {
	for next := s.routes; s.live.Load() && !s.killed; {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
		}
		if s.ledger.stalled(s.ledger.now()-s.maxPause, next) == "" {
			continue
		}
		if planned, err := s.workspace.planned(ctx, s.edited, editPlan); err == nil {
			next = s.broker.Routes(planned)
		}
		s.checkPause(duringApply, next)
	}
}
