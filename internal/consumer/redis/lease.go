package redis

import (
	"context"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// entry is a delivered entry. count is the number of its deliveries, this one included.
type entry struct {
	id     string
	fields []string
	count  int64
}

// lease is an unsettled delivery. Another consumer claims its entry if it is not renewed in time.
type lease struct {
	entry
	tag               uint64
	size              int
	received, renewed time.Time
	held              bool
	// moved: a script has acked the entry and added its copy. deleted: another client has deleted it, so this process has the
	// only copy. Neither is pending any more.
	moved, deleted bool
	// cancel ends the context of its handler; nil if none has run.
	cancel context.CancelCauseFunc
}

func (l *lease) interrupt() {
	if l.cancel != nil {
		l.cancel(redeliver.ErrLeaseLost)
	}
}

// admit starts the leases of entries that were asked for at a time. s.mu is held.
func (s *session) admit(entries []entry, asked time.Time) {
	switch {
	case len(entries) == 0:
	case s.tags == 0: // the first fetch assumed large entries
		s.largest = 0
	default:
		s.largest /= 2
	}
	for _, e := range entries {
		if old := s.leases[e.id]; old != nil {
			s.lose(old)
		}
		s.tags++
		l := &lease{entry: e, tag: s.tags, received: asked, renewed: asked}
		for _, text := range e.fields {
			l.size += len(text)
		}
		s.leases[l.id], s.arrived = l, append(s.arrived, l)
		s.used, s.bytes, s.largest = s.used+1, s.bytes+l.size, max(s.largest, l.size)
	}
}

// leaseOf returns the lease of a delivery; nil if it is lost. s.mu is held.
func (s *session) leaseOf(d *consumer.Delivery) *lease {
	if l := s.leases[d.Receipt]; l != nil && l.tag == d.Tag && s.alive.Err() == nil {
		return l
	}
	return nil
}

// forget ends a lease and frees its place in the window. s.mu is held.
func (s *session) forget(l *lease) {
	delete(s.leases, l.id)
	s.bytes -= l.size
	if l.tag > s.before {
		s.used--
		if l.held {
			s.held--
		}
	}
}

// lose ends a lease whose entry another consumer may have. s.mu is held.
func (s *session) lose(l *lease) {
	if s.leases[l.id] == l {
		s.forget(l)
		s.b.leasesLost.Add(1)
		l.interrupt()
	}
}

// renew queues a renewal for each lease that has used a third of its time. s.mu is held.
func (s *session) renew(now time.Time) {
	for _, l := range s.leases {
		if now.Sub(l.renewed) >= s.b.lease()/3 && !l.moved && !l.deleted {
			l.renewed = now
			s.queue = append(s.queue, settlement{lease: l, verb: verbRenew})
		}
	}
}

// Lease implements consumer.Leaser.
func (s *session) Lease(ctx context.Context, d *consumer.Delivery) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.leaseOf(d); l != nil {
		l.cancel = cancel
	} else {
		cancel(redeliver.ErrLeaseLost)
	}
	return ctx, func() { cancel(nil) }
}

// Lost implements consumer.Leaser.
func (s *session) Lost(d *consumer.Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leaseOf(d) == nil
}
