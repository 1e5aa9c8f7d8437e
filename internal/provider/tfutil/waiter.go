package tfutil

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// quietPeriod is the time without requests after which the other resources count as planned.
	quietPeriod = 2 * time.Second
	// yieldPeriod is the time without requests after which all waiting resources but one return. They may occupy all of
	// Terraform's workers.
	yieldPeriod = quietPeriod / 4
	pollPeriod  = 20 * time.Millisecond
)

// Waiter is the one place in which a plan waits for other resources. Terraform plans unrelated resources in any order,
// and tells a provider neither which ones will follow nor when the plan ends.
//
// A waiting resource occupies one of Terraform's workers, and holds back the resources that depend on it. So only one
// resource of each type waits. The others leave their questions with it, and return.
//
// The zero value is ready to use. All brokers of a provider share one.
type Waiter struct {
	mu sync.Mutex
	// requests counts Terraform's requests in progress. waiting counts those of them that wait here.
	requests, waiting int
	lastBusyAt        time.Time
	turns             []*turn

	verdict verdict
}

// turn is one resource's wait.
type turn struct {
	*request
	// open has the questions that the resource has yet to settle, its own and others'.
	open []*Question
}

// request is one of Terraform's requests about a resource.
type request struct {
	resourceType string
	// config orders the resources of a type, so that the same one waits in each run.
	config []byte
	// hasWaitedLast is true once the request has seen the other resources planned.
	hasWaitedLast bool
}

type requestKey struct{}

func requestOf(ctx context.Context) *request {
	r, _ := ctx.Value(requestKey{}).(*request)
	return cmp.Or(r, &request{})
}

// Request notes a request about a resource, until the caller calls done. Only a plan needs the encoded configuration.
func (w *Waiter) Request(ctx context.Context, resourceType string, config []byte) (_ context.Context, done func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests++
	w.lastBusyAt = time.Now()

	return context.WithValue(ctx, requestKey{}, &request{resourceType: resourceType, config: config}), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.requests--
	}
}

// wait waits for an open question, and for those that other resources leave meanwhile. It returns the questions that
// the caller must report. They lack its own if another resource waits for that.
func (w *Waiter) wait(ctx context.Context, own *Question) (settled []*Question) {
	r := requestOf(ctx)
	if r.hasWaitedLast {
		return []*Question{own}
	}

	t := w.takeTurn(r, own)
	if t == nil {
		return nil
	}
	defer w.beginWait()()

	for {
		// One open question is enough reason to wait, so the others are not asked yet.
		q := w.firstOpen(t)
		if q == nil {
			return settled
		}
		if !q.IsOpen(ctx) {
			w.dropFirst(t)
			settled = append(settled, q)
			continue
		}

		idle := w.idleTime()
		if idle > quietPeriod || sleep.For(ctx, pollPeriod) != nil {
			r.hasWaitedLast = true
			return append(settled, w.endTurn(t)...)
		}
		if w.yield(t, idle > yieldPeriod) {
			return settled
		}
	}
}

// waitAlone waits for a condition without help, and reports whether it has come true. It gives up once no
// request has been in progress for maxIdle.
func (w *Waiter) waitAlone(ctx context.Context, maxIdle time.Duration, condition func() bool) bool {
	defer w.beginWait()()

	for !condition() {
		if w.idleTime() > maxIdle || sleep.For(ctx, pollPeriod) != nil {
			return false
		}
	}
	return true
}

// takeTurn returns nil if it has left the question with a waiting resource of the same type.
func (w *Waiter) takeTurn(r *request, q *Question) *turn {
	w.mu.Lock()
	defer w.mu.Unlock()

	t := &turn{request: r, open: []*Question{q}}
	if w.handOver(t, false) {
		return nil
	}

	w.turns = append(w.turns, t)
	return t
}

func (w *Waiter) beginWait() (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting++
	w.lastBusyAt = time.Now()

	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.waiting--
	}
}

// idleTime returns how long no request has been in progress, except those that wait.
func (w *Waiter) idleTime() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.requests > w.waiting {
		w.lastBusyAt = time.Now()
	}
	return time.Since(w.lastBusyAt)
}

// firstOpen ends the turn if it has no question left, so that no resource leaves one too late.
func (w *Waiter) firstOpen(t *turn) *Question {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(t.open) == 0 {
		w.remove(t)
		return nil
	}
	return t.open[0]
}

func (w *Waiter) dropFirst(t *turn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t.open = t.open[1:]
}

// endTurn returns the questions that are left.
func (w *Waiter) endTurn(t *turn) []*Question {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.remove(t)
	return t.open
}

// yield ends a turn if another one takes its questions, and reports whether it has.
func (w *Waiter) yield(t *turn, toAnyType bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.handOver(t, toAnyType) {
		return false
	}
	w.remove(t)
	return true
}

// handOver leaves a turn's questions with one that should rather wait, and reports whether there is one. The type that
// sorts last should. That is a topic or a policy rather than a dead-letter queue, on which more resources depend.
func (w *Waiter) handOver(t *turn, toAnyType bool) bool {
	for _, other := range w.turns {
		order := cmp.Or(cmp.Compare(t.resourceType, other.resourceType), bytes.Compare(other.config, t.config))
		if order < 0 && (toAnyType || other.resourceType == t.resourceType) || order == 0 && other != t {
			other.open = append(other.open, t.open...)
			return true
		}
	}
	return false
}

func (w *Waiter) remove(t *turn) {
	w.turns = slices.DeleteFunc(w.turns, func(other *turn) bool { return other == t })
}
