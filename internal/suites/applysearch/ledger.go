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

// entry is the history of one message.
type entry struct {
	id     string
	route  Route
	phase  phase
	sent   time.Duration
	err    error
	places []string
}

// ledger records the messages of one step.
type ledger struct {
	prefix  string
	sending sync.Mutex
	ticks   atomic.Int64

	mu      sync.Mutex
	phase   phase
	entries []*entry
	byID    map[string]*entry
}

func newLedger(step int) *ledger {
	return &ledger{prefix: fmt.Sprintf("s%d-", step), phase: beforeApply, byID: map[string]*entry{}}
}

func (l *ledger) enter(p phase) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phase = p
}

// send sends one message on each route.
func (l *ledger) send(ctx context.Context, routes ...Route) { l.sendAs(ctx, "", routes...) }

// sendAs is send with a suffix for the ids.
func (l *ledger) sendAs(ctx context.Context, suffix string, routes ...Route) {
	l.sending.Lock()
	defer l.sending.Unlock()
	for _, route := range routes {
		l.mu.Lock()
		e := &entry{id: fmt.Sprint(l.prefix, len(l.entries), suffix), route: route, phase: l.phase, err: ErrUnconfirmed}
		l.entries, l.byID[e.id] = append(l.entries, e), e
		l.mu.Unlock()

		ctx, cancel := context.WithTimeout(ctx, sendTimeout)
		err := route.Send(ctx, e.id)
		cancel()

		l.mu.Lock()
		e.err, e.sent = err, l.now()
		l.mu.Unlock()
	}
}

// found ignores the messages of earlier steps, which were judged there.
func (l *ledger) found(id, place string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.byID[id]; e != nil {
		e.places = append(e.places, place)
	}
}

// expectation is what a step promises about its messages.
type expectation struct {
	// next has the routes of the new configuration, by name.
	next map[string]Route
	// changed has the addresses that the step's plans change.
	changed []string
	// doubled has the places that may get duplicates, because a plan warned of it.
	doubled map[string]bool
	// duplicates is how many other messages may arrive twice.
	duplicates int
}

// excused reports whether the message may be refused or lost.
func (x expectation) excused(e *entry) bool {
	if e.phase == afterApply {
		return false
	}
	_, kept := x.next[e.route.Name]
	return !kept && e.route.EndsWithConfiguration ||
		e.phase == duringApply && slices.Contains(x.changed, e.route.ExceptWhileChanging)
}

// fault returns the promise that the message's history breaks, and how. Duplicates are judged separately.
func (x expectation) fault(e *entry) (promise, summary string) {
	next, kept := x.next[e.route.Name]
	promised := kept || e.phase == afterApply
	switch {
	case x.excused(e), errors.Is(e.err, ErrUnconfirmed):
	case e.err != nil && promised:
		return "A2", "a route refused messages " + string(e.phase)
	case e.err != nil:
	case len(e.places) == 0 && promised && e.phase != beforeApply:
		return "A2", "a route lost confirmed messages " + string(e.phase)
	case len(e.places) == 0:
		return "A3", "messages that were stored " + string(e.phase) + " are gone"
	case promised && !slices.Contains(e.places, e.route.To) && !slices.Contains(e.places, next.To):
		return "A2", "messages that were sent " + string(e.phase) + " reached the wrong queue"
	}
	return "", ""
}

// complete reports whether every message that must arrive has arrived.
func (l *ledger) complete(x expectation) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(l.entries, func(e *entry) bool {
		return e.err == nil && len(e.places) == 0 && !x.excused(e)
	})
}

// doubledPlaces returns the places that still get duplicates after the apply. A rename would change a route's name.
func (l *ledger) doubledPlaces() (places []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		if e.phase == afterApply && len(e.places) > 1 {
			places = append(places, e.places...)
		}
	}
	return places
}

// judge returns one violation for each kind of fault, with the routes that have it.
func (l *ledger) judge(x expectation) (violations []violation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	faults := map[violation][]*entry{}
	for _, e := range l.entries {
		if promise, summary := x.fault(e); promise != "" {
			v := violation{promise: promise, summary: summary}
			faults[v] = append(faults[v], e)
		}
		switch {
		case len(e.places) < 2, x.doubled[e.route.To]:
		case e.phase != afterApply && x.duplicates > 0:
			x.duplicates--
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
	byRoute, sent := map[string][]*entry{}, map[string]int{}
	for _, e := range entries {
		byRoute[e.route.Name] = append(byRoute[e.route.Name], e)
	}
	for _, e := range l.entries {
		if e.phase == entries[0].phase {
			sent[e.route.Name]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byRoute)) {
		e := byRoute[name][0]
		text += fmt.Sprintf("%s: %d of %d, such as %s for %s (found in %q, error: %v)\n",
			name, len(byRoute[name]), sent[name], e.id, e.route.To, e.places, e.err)
	}
	return text
}
