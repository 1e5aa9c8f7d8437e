package redistransport

import (
	"context"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/leases"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// entry is a delivered entry. count is the number of its deliveries, this one included.
type entry struct {
	id     string
	fields []any // strings, as the client has parsed them
	count  int64
	// body replaces the value of the body field, and is nil without one. The engine shares it. Handlers get copies.
	body []byte
	// isMoved is true if a script has acked the entry and added its copy to the dead-letter or parked queue. isDeleted
	// is true if another client has deleted it, so this process has the only copy. In both cases the entry is no longer
	// pending.
	isMoved, isDeleted bool
}

func (e *entry) isPending() bool { return !e.isMoved && !e.isDeleted }

func (e *entry) size() int { return sizeOf(e.fields) + len(e.body) }

// takeBody moves the body out of the client's reply, so that a waiting message is in memory only once.
func (e *entry) takeBody(bodyField string) {
	for i := 0; i+1 < len(e.fields); i += 2 {
		if e.fields[i] == bodyField {
			e.body = []byte(elementAt[string](e.fields, i+1))
			e.fields[i+1] = ""
			return
		}
	}
}

// decode returns the entry's message, which shares its body.
func (e *entry) decode(bodyField string) redistopology.Message {
	m := redistopology.Decode(e.id, bodyField, e.fields)
	m.Body = e.body
	return m
}

func sizeOf[T redistopology.Field](fields []T) (bytes int) {
	for _, field := range fields {
		text, _ := any(field).(string)
		bytes += len(text)
	}
	return bytes
}

// lease is an unsettled delivery, keyed by its entry's id. Another consumer claims the entry if it is not renewed in
// time.
type lease = leases.Lease[string, entry]

// admit starts the leases of fetched entries, counting from the time of their request. s.leases is locked.
func (s *session) admit(entries []entry, requestedAt time.Time) {
	switch {
	case len(entries) == 0:
	case !s.hasMeasured:
		s.largestSize, s.hasMeasured = 0, true
	default:
		s.largestSize /= 2
	}
	for _, e := range entries {
		if old := s.leases.ByKey(e.id); old != nil {
			s.lose(old)
		}
		s.leases.Admit(e.id, e, requestedAt)
		s.restUntil = time.Time{}
		s.bytes, s.largestSize = s.bytes+e.size(), max(s.largestSize, e.size())
	}
}

// forget ends a lease. s.leases is locked.
func (s *session) forget(l *lease) {
	s.leases.Forget(l)
	s.bytes -= l.Data.size()
}

// lose ends a lease whose entry another consumer may have. s.leases is locked.
func (s *session) lose(l *lease) {
	if !l.HasEnded() {
		s.forget(l)
		s.b.leasesLost.Add(1)
		l.Interrupt()
	}
}

// renew queues a renewal for each lease that has used a third of its time. s.leases is locked.
func (s *session) renew(now time.Time) {
	for l := range s.leases.All() {
		if now.Sub(l.RenewedAt) >= s.b.leaseDuration()/3 && l.Data.isPending() {
			l.RenewedAt = now
			s.queue = append(s.queue, settlement{lease: l, verb: verbRenew})
		}
	}
}

// leaseLeft is the time until another consumer may claim the first of the session's entries.
func (s *session) leaseLeft() time.Duration {
	s.leases.Lock()
	defer s.leases.Unlock()
	oldest := time.Now()
	for l := range s.leases.All() {
		if l.Data.isPending() && l.RenewedAt.Before(oldest) {
			oldest = l.RenewedAt
		}
	}
	return s.b.leaseDuration() - time.Since(oldest)
}

// Lease implements consumer.Leaser.
func (s *session) Lease(ctx context.Context, d *consumer.Delivery) (context.Context, func()) {
	return s.leases.Lease(ctx, s.lifetime, d)
}

// Lost implements consumer.Leaser. It needs no lock.
func (s *session) Lost(d *consumer.Delivery) bool {
	return d.Entry.(*lease).HasEnded() || s.lifetime.Err() != nil
}
