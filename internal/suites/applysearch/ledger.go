package applysearch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// phase is when a message was sent.
type phase string

const (
	beforeApply phase = "before the apply"
	duringApply phase = "during the apply"
	afterApply  phase = "after the apply"
)

const sendTimeout = 20 * time.Second

// entry is the history of one message. foundIn has one place for each time it was received. A place identifies a queue,
// usually by the address of its resource.
type entry struct {
	id      string
	route   Route
	phase   phase
	sentAt  time.Duration // on the clock of [ledger.now]
	err     error
	foundIn []string
}

// ledger records the messages of one step.
type ledger struct {
	prefix string
	sendMu sync.Mutex
	// ticks counts the messages that the background load has sent. It drives [ledger.now].
	ticks atomic.Int64
	// failovers counts the starts and the ends of failovers, during which a cluster may refuse messages.
	failovers atomic.Int64

	mu      sync.Mutex
	phase   phase
	entries []*entry
	byID    map[string]*entry
}

func newLedger(step int) *ledger {
	return &ledger{prefix: fmt.Sprintf("s%d-", step), phase: beforeApply, byID: map[string]*entry{}}
}

func (l *ledger) setPhase(p phase) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phase = p
}

// send sends one message on each route.
func (l *ledger) send(ctx context.Context, routes ...Route) { l.sendWithSuffix(ctx, "", routes...) }

// sendWithSuffix is send with a suffix for the ids.
func (l *ledger) sendWithSuffix(ctx context.Context, suffix string, routes ...Route) {
	l.sendMu.Lock()
	defer l.sendMu.Unlock()
	for _, route := range routes {
		l.mu.Lock()
		e := &entry{id: fmt.Sprint(l.prefix, len(l.entries), suffix), route: route, phase: l.phase, err: ErrUnconfirmed}
		l.entries, l.byID[e.id] = append(l.entries, e), e
		l.mu.Unlock()

		ctx, cancel := context.WithTimeout(ctx, sendTimeout)
		failovers := l.failovers.Load()
		err := route.Send(ctx, e.id)
		cancel()
		if err != nil && (l.isFailingOver() || l.failovers.Load() != failovers) {
			err = errors.Join(ErrUnconfirmed, err)
		}

		l.mu.Lock()
		e.err, e.sentAt = err, l.now()
		l.mu.Unlock()
	}
}

func (l *ledger) isFailingOver() bool { return l.failovers.Load()%2 == 1 }

// recordFound records that a message was received. It ignores the messages of earlier steps, which are already checked.
func (l *ledger) recordFound(id, place string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.byID[id]; e != nil {
		e.foundIn = append(e.foundIn, place)
	}
}

// expectation has the facts that decide which losses and duplicates a step allows.
type expectation struct {
	// newRoutes has the routes of the new configuration, by name.
	newRoutes map[string]Route
	// changedAddresses has the addresses that the step's plans change.
	changedAddresses []string
	// duplicatePlaces has the places that may get duplicates, because a plan warned of it.
	duplicatePlaces map[string]bool
	// allowedDuplicates is how many other messages may arrive twice.
	allowedDuplicates int
	// isLossAccepted excuses every message, because the edit opts out of the promises.
	isLossAccepted bool
}

// isExcused reports whether the message may be refused or lost.
func (want expectation) isExcused(e *entry) bool {
	if want.isLossAccepted {
		return true
	}
	if e.phase == afterApply {
		return false
	}
	_, isRouteKept := want.newRoutes[e.route.Name]
	return !isRouteKept && e.route.EndsWithConfiguration ||
		e.phase == duringApply && slices.Contains(want.changedAddresses, e.route.ExceptWhileChanging)
}

// fault returns the promise that the message's history breaks, and how: A2 (routes keep delivering) or A3 (stored
// messages are kept). Duplicates are checked separately.
func (want expectation) fault(e *entry) (promise, summary string) {
	newRoute, isRouteKept := want.newRoutes[e.route.Name]
	mustDeliver := isRouteKept || e.phase == afterApply
	switch {
	case want.isExcused(e), errors.Is(e.err, ErrUnconfirmed):
	case e.err != nil && mustDeliver:
		return "A2", "a route refused messages " + string(e.phase)
	case e.err != nil:
	case len(e.foundIn) == 0 && mustDeliver && e.phase != beforeApply:
		return "A2", "a route lost confirmed messages " + string(e.phase)
	case len(e.foundIn) == 0:
		return "A3", "messages that were stored " + string(e.phase) + " are gone"
	case mustDeliver && !slices.Contains(e.foundIn, e.route.To) && !slices.Contains(e.foundIn, newRoute.To):
		return "A2", "messages that were sent " + string(e.phase) + " reached the wrong queue"
	}
	return "", ""
}

// isComplete reports whether every message that must arrive has arrived.
func (l *ledger) isComplete(want expectation) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(l.entries, want.isMissing)
}

func (want expectation) isMissing(e *entry) bool {
	return e.err == nil && len(e.foundIn) == 0 && !want.isExcused(e)
}

// describeLost describes the confirmed messages that have not arrived, whether they are excused or not.
func (l *ledger) describeLost() string {
	l.mu.Lock()
	defer l.mu.Unlock()

	lost := slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool { return e.err != nil || len(e.foundIn) > 0 })
	if len(lost) == 0 {
		return ""
	}
	return l.describe(lost)
}

// describeMissing describes the missing messages of the earliest phase that has any.
func (l *ledger) describeMissing(want expectation) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.entries[slices.IndexFunc(l.entries, want.isMissing)]
	return l.describe(slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool {
		return !want.isMissing(e) || e.phase != first.phase
	}))
}

// placesWithDuplicates returns the places that still get duplicates after the apply. It does not return routes, because
// a later rename would change their names.
func (l *ledger) placesWithDuplicates() (places []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		if e.phase == afterApply && len(e.foundIn) > 1 {
			places = append(places, e.foundIn...)
		}
	}
	return places
}

// findViolations returns one violation for each kind of fault, with the routes that have it.
func (l *ledger) findViolations(want expectation) (violations []violation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	faults := map[violation][]*entry{}
	for _, e := range l.entries {
		if promise, summary := want.fault(e); promise != "" {
			v := violation{promise: promise, summary: summary}
			faults[v] = append(faults[v], e)
		}
		switch {
		case len(e.foundIn) < 2, want.duplicatePlaces[e.route.To]:
		case e.phase != afterApply && want.allowedDuplicates > 0:
			want.allowedDuplicates--
		default:
			v := violation{promise: "A3", summary: "messages that were sent " + string(e.phase) + " arrived twice"}
			faults[v] = append(faults[v], e)
		}
	}
	for v, entries := range faults {
		v.detail = l.describe(entries)
		violations = append(violations, v)
	}
	slices.SortFunc(violations, byKind)
	return violations
}

func (l *ledger) describe(entries []*entry) (text string) {
	byRoute, sentCounts := map[string][]*entry{}, map[string]int{}
	for _, e := range entries {
		byRoute[e.route.Name] = append(byRoute[e.route.Name], e)
	}
	for _, e := range l.entries {
		if e.phase == entries[0].phase {
			sentCounts[e.route.Name]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byRoute)) {
		e := byRoute[name][0]
		text += fmt.Sprintf("%s: %d of %d, such as %s for %s (found in %q, error: %v)\n",
			name, len(byRoute[name]), sentCounts[name], e.id, e.route.To, e.foundIn, e.err)
	}
	return text
}
