package nats

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// maxUnconfirmed is how many settlements may await their confirmation before the pulling pauses.
	maxUnconfirmed = 1024
	// resendAfter is how long a settlement awaits its confirmation before it is sent again.
	resendAfter = 2 * time.Second
)

var ack, nak = []byte("+ACK"), []byte("-NAK")

// settlement is an ack or a nak that the server has not confirmed.
type settlement struct {
	subject string
	ack     bool
	// due is when a nak's message is to return. After expires, another consumer may have the message.
	sent, due, expires time.Time
}

func (x settlement) body(now time.Time) []byte {
	switch delay := x.due.Sub(now); {
	case x.ack:
		return ack
	case delay > 0:
		return fmt.Appendf(nil, `%s {"delay":%d}`, nak, delay)
	default:
		return nak
	}
}

// Settle implements consumer.Session. It sends at once and does not wait for the confirmation.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.alive.Err() != nil {
		return context.Cause(s.alive)
	}
	l := s.valid(d.Tag)
	if l == nil {
		return redeliver.ErrLeaseLost
	}
	s.settle(l, verb, after)
	s.pull()
	return nil
}

// settle ends a lease with an ack or a nak. It never terminates a message, which would delete it. s.mu is held.
func (s *session) settle(l *lease, verb consumer.Verb, after time.Duration) {
	s.forget(l)
	now := time.Now()
	s.submit(l.tag, settlement{subject: l.msg.Reply, ack: verb == consumer.VerbAck, due: now.Add(after), expires: l.renewed.Add(s.ackWait())}, now)
}

func (s *session) submit(tag uint64, x settlement, now time.Time) {
	x.sent = now
	s.unconfirmed[tag] = x
	s.send(x.subject, s.inbox+kindSettle+strconv.FormatUint(tag, 10), x.body(now))
}

// resend repeats the settlements that were lost, as in a leader change. A nak that is due is not repeated: its message may
// have been delivered again. s.mu is held.
func (s *session) resend(now time.Time) {
	for tag, x := range s.unconfirmed {
		switch {
		case now.Sub(x.sent) < resendAfter:
		case now.After(x.expires):
			s.b.failed.Add(1)
			s.giveUp(tag)
		case x.ack || x.due.Sub(now) > resendAfter:
			s.submit(tag, x, now)
		}
	}
}

func (s *session) giveUp(tag uint64) {
	if s.unconfirmed[tag].ack {
		s.unsent.Add(1)
	}
	delete(s.unconfirmed, tag)
}

// onConfirmation takes the server's answer to a settlement or a heartbeat.
func (s *session) onConfirmation(m *nats.Msg) {
	if m.Header.Get(natstopology.HeaderStatus) != "" { // the consumer has no leader
		return
	}
	kind := strings.TrimPrefix(m.Subject, s.inbox)
	tag, _ := strconv.ParseUint(kind[min(len(kind), len(kindSettle)):], 10, 64)
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.HasPrefix(kind, kindSettle) {
		delete(s.unconfirmed, tag)
		s.pull()
		if s.stopped && len(s.unconfirmed) == 0 {
			s.changed.Broadcast()
		}
	} else if l := s.leases[tag]; l != nil && !l.asked.IsZero() {
		l.renewed, l.asked = l.asked, time.Time{}
	}
}

// abandon leaves the naks that an ended session owes to the next one. It leaves no acks: in a stream that was recreated
// or has lost its tail, they would remove other messages. s.mu is held.
func (s *session) abandon() {
	var orphans []settlement
	for _, l := range s.leases {
		s.forget(l)
		l.interrupt(redeliver.ErrLeaseLost)
		orphans = append(orphans, settlement{subject: l.msg.Reply, expires: l.renewed.Add(s.ackWait())})
	}
	for tag, x := range s.unconfirmed {
		if !x.ack && time.Until(x.due) > resendAfter {
			orphans = append(orphans, x)
		}
		s.giveUp(tag)
	}
	if orphans != nil {
		s.b.orphans.Store(&orphans)
	}
}

// releaseOrphans sends the naks of the last session, so that its messages need not wait for ack_wait. s.mu is held.
func (s *session) releaseOrphans() {
	orphans := s.b.orphans.Swap(nil)
	if orphans == nil {
		return
	}
	for _, x := range *orphans {
		if now := time.Now(); now.Before(x.expires) {
			s.tags++
			s.submit(s.tags, x, now)
		}
	}
}

// Unsent implements consumer.Batcher.
func (s *session) Unsent() int { return int(s.unsent.Load()) }
