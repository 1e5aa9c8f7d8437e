// Package leases keeps the unsettled deliveries of a session that fetches messages from a broker of streams. It bounds
// their number, hands them to the engine in order, and cancels the handler of one that is lost.
package leases

import (
	"cmp"
	"context"
	"io"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Lease is an unsettled delivery. K identifies its message in the stream, and M is the transport's own part.
type Lease[K comparable, M any] struct {
	Key K
	Own M
	Tag uint64
	// Received is when the lease began, and Renewed when it last began anew.
	Received, Renewed time.Time

	held bool
	// cancel ends the context of its handler; nil if none has run.
	cancel context.CancelCauseFunc
}

// Started reports whether a handler has had the message.
func (l *Lease[K, M]) Started() bool { return l.cancel != nil }

// Interrupt tells the lease's handler that the lease is lost.
func (l *Lease[K, M]) Interrupt() {
	if l.cancel != nil {
		l.cancel(redeliver.ErrLeaseLost)
	}
}

// Table has the leases of one session. The caller holds its lock, except for [Table.Next], [Table.Lease] and [Table.Len].
type Table[K comparable, M any] struct {
	sync.Mutex
	// Changed wakes [Table.Next]. The session broadcasts after a delivery and at its end.
	Changed sync.Cond

	byTag map[uint64]*Lease[K, M]
	byKey map[K]*Lease[K, M]
	// arrived[next:] are the leases that Next has not returned yet.
	arrived []*Lease[K, M]
	next    int
	// tags is the last tag, and before the last one that does not count, because the window was widened after it.
	tags, before uint64
	// size bounds used, which counts the leases after before. held counts those of them that wait in the engine.
	size, used, held int
}

// New makes a table whose window has this size.
func New[K comparable, M any](size int) *Table[K, M] {
	t := &Table[K, M]{byTag: map[uint64]*Lease[K, M]{}, byKey: map[K]*Lease[K, M]{}, size: size}
	t.Changed.L = t
	return t
}

// Admit starts a lease. The caller first ends an older lease of the same message.
func (t *Table[K, M]) Admit(key K, own M, now time.Time) {
	t.tags++
	l := &Lease[K, M]{Key: key, Own: own, Tag: t.tags, Received: now, Renewed: now}
	t.byTag[l.Tag], t.byKey[key], t.arrived = l, l, append(t.arrived, l)
	t.used++
}

// Forget ends a lease, and frees its place in the window.
func (t *Table[K, M]) Forget(l *Lease[K, M]) {
	delete(t.byTag, l.Tag)
	delete(t.byKey, l.Key)
	if l.Tag > t.before {
		t.used--
		if l.held {
			t.held--
		}
	}
}

// ByTag returns a delivery's lease; nil if it has ended.
func (t *Table[K, M]) ByTag(tag uint64) *Lease[K, M] { return t.byTag[tag] }

// ByKey returns a message's lease; nil if it has none.
func (t *Table[K, M]) ByKey(key K) *Lease[K, M] { return t.byKey[key] }

// All yields the leases, which may be forgotten meanwhile.
func (t *Table[K, M]) All() iter.Seq[*Lease[K, M]] { return maps.Values(t.byTag) }

// Len counts the leases.
func (t *Table[K, M]) Len() int {
	t.Lock()
	defer t.Unlock()
	return len(t.byTag)
}

// Free is how many more deliveries fit into the window.
func (t *Table[K, M]) Free() int { return t.size - t.used }

// Active counts the leases in the window that a worker has or will take.
func (t *Table[K, M]) Active() int { return t.used - t.held }

// Places is the size of the window without the held messages.
func (t *Table[K, M]) Places() int { return t.size - t.held }

// Hold notes that a delivery waits in the engine.
func (t *Table[K, M]) Hold(d *consumer.Delivery) {
	if l := t.byTag[d.Tag]; l != nil && !l.held && l.Tag > t.before {
		l.held = true
		t.held++
	}
}

// Widen opens a new window of this size, unless the current one has least places. It reports whether it did.
func (t *Table[K, M]) Widen(least, size int) bool {
	if t.Places() >= least {
		return false
	}
	t.size, t.before, t.used, t.held = size, t.tags, 0, 0
	return true
}

// Next waits for the next delivery. It returns the cause if alive has ended, and io.EOF if none is left and drained says
// that none will come.
func (t *Table[K, M]) Next(alive context.Context, drained func() bool) (*Lease[K, M], error) {
	t.Lock()
	defer t.Unlock()
	for len(t.arrived) == 0 && !drained() && alive.Err() == nil {
		t.Changed.Wait()
	}
	if alive.Err() != nil || len(t.arrived) == 0 {
		return nil, cmp.Or(context.Cause(alive), io.EOF)
	}
	l := t.arrived[t.next]
	if t.arrived[t.next], t.next = nil, t.next+1; t.next > len(t.arrived)/2 {
		t.arrived, t.next = slices.Delete(t.arrived, 0, t.next), 0
	}
	return l, nil
}

// Lease is [consumer.Leaser.Lease] for a session that lasts as long as alive.
func (t *Table[K, M]) Lease(ctx, alive context.Context, d *consumer.Delivery) (leased context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	t.Lock()
	defer t.Unlock()
	if l := t.byTag[d.Tag]; l != nil && alive.Err() == nil {
		l.cancel = cancel
	} else {
		cancel(redeliver.ErrLeaseLost)
	}
	return ctx, func() { cancel(nil) }
}
