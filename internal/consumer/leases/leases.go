// Package leases keeps the unsettled deliveries of a session that fetches messages from NATS or Redis. It bounds
// their number, hands them to the engine in order, and cancels the handler of a delivery that is lost.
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

// Lease is an unsettled delivery. The broker reserves its message for this consumer for a limited time. A lease that is
// not renewed in time is lost, and the message can be redelivered. K identifies its message in the stream, and M is the
// transport's own data.
type Lease[K comparable, M any] struct {
	Key  K
	Data M
	Tag  uint64
	// ReceivedAt is when the lease began, and RenewedAt when it was last extended.
	ReceivedAt, RenewedAt time.Time

	// cancel ends the context of its handler; nil if none has run.
	cancel context.CancelCauseFunc
}

// HasStarted reports whether a handler has had the message.
func (l *Lease[K, M]) HasStarted() bool { return l.cancel != nil }

// Interrupt tells the lease's handler that the lease is lost.
func (l *Lease[K, M]) Interrupt() {
	if l.cancel != nil {
		l.cancel(redeliver.ErrLeaseLost)
	}
}

// Table has the leases of one session. The caller holds its lock, except for [Table.Next] and [Table.Lease].
type Table[K comparable, M any] struct {
	sync.Mutex
	// Changed wakes [Table.Next]. The session broadcasts after a delivery and at its end.
	Changed sync.Cond

	byTag map[uint64]*Lease[K, M]
	byKey map[K]*Lease[K, M]
	// arrivals[next:] are the leases that Next has not returned yet.
	arrivals []*Lease[K, M]
	next     int
	// lastTag is the tag of the newest lease.
	lastTag uint64
	window  consumer.Window
}

// New makes a table whose prefetch window has this size.
func New[K comparable, M any](size int) *Table[K, M] {
	t := &Table[K, M]{
		byTag: map[uint64]*Lease[K, M]{}, byKey: map[K]*Lease[K, M]{}, window: consumer.Window{Capacity: size},
	}
	t.Changed.L = t
	return t
}

// Admit starts a lease. The caller first ends an older lease of the same message.
func (t *Table[K, M]) Admit(key K, data M, now time.Time) {
	t.lastTag++
	l := &Lease[K, M]{Key: key, Data: data, Tag: t.lastTag, ReceivedAt: now, RenewedAt: now}
	t.byTag[l.Tag], t.byKey[key], t.arrivals = l, l, append(t.arrivals, l)
}

// Forget ends a lease, and frees its place in the window.
func (t *Table[K, M]) Forget(l *Lease[K, M]) {
	delete(t.byTag, l.Tag)
	delete(t.byKey, l.Key)
}

// ByTag returns a delivery's lease; nil if it has ended.
func (t *Table[K, M]) ByTag(tag uint64) *Lease[K, M] { return t.byTag[tag] }

// ByKey returns a message's lease; nil if it has none.
func (t *Table[K, M]) ByKey(key K) *Lease[K, M] { return t.byKey[key] }

// All yields the leases, which may be forgotten meanwhile.
func (t *Table[K, M]) All() iter.Seq[*Lease[K, M]] { return maps.Values(t.byTag) }

// Len counts the leases.
func (t *Table[K, M]) Len() int { return len(t.byTag) }

// Resize sets the window.
func (t *Table[K, M]) Resize(w consumer.Window) { t.window = w }

// FreeCapacity returns how many more deliveries fit into the window.
func (t *Table[K, M]) FreeCapacity() int { return t.window.Capacity + t.window.Held - len(t.byTag) }

// Active counts the leases that a worker has or takes next.
func (t *Table[K, M]) Active() int { return len(t.byTag) - t.window.Held }

// Capacity is the size of the window without the extra places for messages that wait, such as for a retry.
func (t *Table[K, M]) Capacity() int { return t.window.Capacity }

// Next waits for the next delivery. It returns the cause if sessionCtx has ended. It returns io.EOF if no delivery is
// left and isDrained reports that no more will come.
func (t *Table[K, M]) Next(sessionCtx context.Context, isDrained func() bool) (*Lease[K, M], error) {
	t.Lock()
	defer t.Unlock()
	for len(t.arrivals) == 0 && !isDrained() && sessionCtx.Err() == nil {
		t.Changed.Wait()
	}
	if sessionCtx.Err() != nil || len(t.arrivals) == 0 {
		return nil, cmp.Or(context.Cause(sessionCtx), io.EOF)
	}
	l := t.arrivals[t.next]
	t.arrivals[t.next], t.next = nil, t.next+1
	if t.next > len(t.arrivals)/2 {
		t.arrivals, t.next = slices.Delete(t.arrivals, 0, t.next), 0
	}
	return l, nil
}

// Lease is [consumer.Leaser.Lease] for a session that lasts as long as sessionCtx.
func (t *Table[K, M]) Lease(
	ctx, sessionCtx context.Context, d *consumer.Delivery,
) (leased context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	t.Lock()
	defer t.Unlock()
	if l := t.byTag[d.Tag]; l != nil && sessionCtx.Err() == nil {
		l.cancel = cancel
	} else {
		cancel(redeliver.ErrLeaseLost)
	}
	return ctx, func() { cancel(nil) }
}
