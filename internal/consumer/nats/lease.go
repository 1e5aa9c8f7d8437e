package nats

import (
	"context"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var inProgress = []byte("+WPI")

// lease is an unsettled delivery. The server redelivers its message ack_wait after the last heartbeat.
type lease struct {
	receipt
	msg  *nats.Msg
	tag  uint64
	held bool
	// renewed is when the last confirmed heartbeat was sent, or the message received. asked is when the oldest unconfirmed
	// one was sent, or zero.
	received, renewed, asked time.Time
	// cancel ends the context of its handler; nil if none has run.
	cancel context.CancelCauseFunc
}

func (l *lease) interrupt(why error) {
	if l.cancel != nil {
		l.cancel(why)
	}
}

// admit starts the lease of a delivery. s.mu is held.
func (s *session) admit(m *nats.Msg, r receipt) {
	if old := s.bySequence[r.sequence]; old != nil {
		s.lose(old)
	}
	s.tags++
	now := time.Now()
	l := &lease{receipt: r, msg: m, tag: s.tags, received: now, renewed: now}
	s.leases[l.tag], s.bySequence[l.sequence] = l, l
	s.used++
	s.b.inFlight.Add(1)
	s.arrived = append(s.arrived, l)
}

// forget ends a lease and frees its place in the window. s.mu is held.
func (s *session) forget(l *lease) {
	delete(s.leases, l.tag)
	delete(s.bySequence, l.sequence)
	s.b.inFlight.Add(-1)
	if l.tag > s.before {
		s.used--
		if l.held {
			s.held--
		}
	}
}

// lose ends a lease whose message another consumer may have. s.mu is held.
func (s *session) lose(l *lease) {
	s.forget(l)
	s.b.lost.Add(1)
	l.interrupt(redeliver.ErrLeaseLost)
}

// valid returns the lease of a tag; nil if it is lost. s.mu is held.
func (s *session) valid(tag uint64) *lease {
	l := s.leases[tag]
	if l != nil && time.Since(l.renewed) >= s.ackWait() {
		s.lose(l)
		return nil
	}
	return l
}

// renew sends a heartbeat for each lease that has used a third of its time. s.mu is held.
func (s *session) renew(now time.Time) {
	for tag, l := range s.leases {
		if now.Sub(l.renewed) < s.ackWait()/3 || s.valid(tag) == nil {
			continue
		}
		if l.asked.IsZero() {
			l.asked = now
		}
		s.send(l.msg.Reply, s.inbox+kindHeartbeat+strconv.FormatUint(tag, 10), inProgress)
	}
}

// Lease implements consumer.Leaser.
func (s *session) Lease(ctx context.Context, d *consumer.Delivery) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.leases[d.Tag]; l != nil {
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
	return s.valid(d.Tag) == nil
}
