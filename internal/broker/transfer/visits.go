package transfer

import (
	"context"
	"sync"
)

// visits are the runs on several queues that a command has at once. They share the memory of one run, and become fewer
// if the broker limits connections.
type visits struct {
	mu      sync.Mutex
	changed sync.Cond
	// active counts the visits in progress, and limit is the most that may be.
	active, limit int
}

// Visit is the work on one queue. A nil Visit is the only one of its command.
type Visit struct {
	all *visits
	// isAlone is true if no other visit can run beside this one.
	isAlone bool
}

type visitKey struct{}

// VisitEach calls visit for the indexes below n in their order, up to limit at once, and waits for the calls. It starts
// no further call once ctx is done.
func VisitEach(ctx context.Context, n, limit int, visit func(ctx context.Context, index int)) {
	all := &visits{limit: limit}
	all.changed.L = &all.mu

	var running sync.WaitGroup
	defer running.Wait()
	for i := range n {
		v := &Visit{all: all}
		v.begin()
		if ctx.Err() != nil {
			v.end()
			return
		}

		running.Go(func() {
			defer v.end()
			visit(context.WithValue(ctx, visitKey{}, v), i)
		})
	}
}

// VisitOf returns the visit that a context belongs to, or nil.
func VisitOf(ctx context.Context) *Visit {
	v, _ := ctx.Value(visitKey{}).(*Visit)
	return v
}

func (v *Visit) begin() {
	all := v.all
	all.mu.Lock()
	defer all.mu.Unlock()

	for all.active >= all.limit {
		all.changed.Wait()
	}
	all.active++
	v.isAlone = all.limit == 1
}

func (v *Visit) end() {
	all := v.all
	all.mu.Lock()
	defer all.mu.Unlock()

	all.active--
	all.changed.Broadcast()
}

// IsAlone reports whether no other visit can run beside this one.
func (v *Visit) IsAlone() bool { return v == nil || v.isAlone }

// Share returns the visit's part of what one run may use. It changes as other visits begin and end.
func (v *Visit) Share(total int) int {
	if v == nil {
		return total
	}

	v.all.mu.Lock()
	defer v.all.mu.Unlock()
	return max(1, total/v.all.active)
}

// Yield halves the number of visits at once, and waits for this visit's next turn.
func (v *Visit) Yield() {
	all := v.all
	all.mu.Lock()
	all.limit = max(1, min(all.limit, all.active)/2)
	all.mu.Unlock()

	v.end()
	v.begin()
}
