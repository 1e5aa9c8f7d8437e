package natstransport

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/leases"
)

var inProgress = []byte("+WPI")

// delivery is a message with its number of deliveries, and the time when it was stored.
type delivery struct {
	msg                  *nats.Msg
	deliveries, storedAt int64
	// heartbeatSentAt is when the oldest unconfirmed heartbeat was sent, or zero.
	heartbeatSentAt time.Time
}

// lease is an unsettled delivery, keyed by its stream sequence. The server redelivers its message ack_wait after the
// last heartbeat. It counts as renewed when the last confirmed heartbeat was sent.
type lease = leases.Lease[int64, delivery]

// admit starts the lease of a delivery. s.leases is locked.
func (s *session) admit(m *nats.Msg, r receipt) {
	if old := s.leases.ByKey(r.sequence); old != nil {
		s.lose(old)
	}
	s.lastDeliveryAt = time.Now()
	s.leases.Admit(r.sequence, delivery{msg: m, deliveries: r.deliveries, storedAt: r.storedAt}, s.lastDeliveryAt)
	s.b.inFlight.Add(1)
	if r.sequence > s.newestReceipt.sequence {
		s.newestReceipt = r
	}
}

// forget ends a lease. s.leases is locked.
func (s *session) forget(l *lease) {
	s.leases.Forget(l)
	s.b.inFlight.Add(-1)
}

// lose ends a lease whose message another consumer may have. s.leases is locked.
func (s *session) lose(l *lease) {
	s.forget(l)
	s.b.leasesLost.Add(1)
	l.Interrupt()
}

// isLost reports whether a lease has ended, and ends it if its time is up. s.leases is locked.
func (s *session) isLost(l *lease) bool {
	if !l.HasEnded() && time.Since(l.RenewedAt) >= s.ackWait() {
		s.lose(l)
	}
	return l.HasEnded()
}

// renew sends a heartbeat for each lease that has used a third of its time. s.leases is locked.
func (s *session) renew(now time.Time) {
	for l := range s.leases.All() {
		if now.Sub(l.RenewedAt) < s.ackWait()/3 || s.isLost(l) {
			continue
		}
		if l.Data.heartbeatSentAt.IsZero() {
			l.Data.heartbeatSentAt = now
		}
		s.send(l.Data.msg.Reply, fmt.Sprintf("%s%s%d-%d", s.inbox, kindHeartbeat, l.Key, l.Tag), inProgress)
	}
}

// Lease implements consumer.Leaser.
func (s *session) Lease(ctx context.Context, d *consumer.Delivery) (context.Context, func()) {
	return s.leases.Lease(ctx, s.lifetime, d)
}

// Lost implements consumer.Leaser.
func (s *session) Lost(d *consumer.Delivery) bool {
	s.leases.Lock()
	defer s.leases.Unlock()
	return s.isLost(d.Entry.(*lease))
}
