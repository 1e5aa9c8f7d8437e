package natstransport

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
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
	// resent: more than one answer may come.
	ack, resent bool
	// sent is zero until a connection has taken it. due is when a nak's message is to return.
	// After expires, another consumer may have the message.
	sent, due, expires time.Time
}

// repeatable reports whether a settlement may be sent now. A nak that is due is not repeated: its message may have been
// delivered again.
func (x settlement) repeatable(now time.Time) bool {
	return x.ack || x.sent.IsZero() || x.due.Sub(now) > resendAfter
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
	s.leases.Lock()
	defer s.leases.Unlock()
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

// settle ends a lease with an ack or a nak. It never terminates a message, which would delete it. s.leases is locked.
func (s *session) settle(l *lease, verb consumer.Verb, after time.Duration) {
	s.forget(l)
	now := time.Now()
	x := settlement{
		subject: l.Own.msg.Reply, ack: verb == consumer.VerbAck, due: now.Add(after), expires: l.Renewed.Add(s.ackWait()),
	}
	if x.ack {
		s.submitAck(x, now)
	} else {
		s.submit(s.replySubject(), x, now)
	}
}

// replySubject returns a subject that awaits no answer. It reuses subjects, because the server caches their routes.
func (s *session) replySubject() (subject string) {
	if last := len(s.spare) - 1; last >= 0 {
		subject, s.spare = s.spare[last], s.spare[:last]
		return subject
	}
	s.subjects++
	return s.inbox + kindSettle + strconv.Itoa(s.subjects)
}

func (s *session) submit(reply string, x settlement, now time.Time) {
	if s.send(x.subject, reply, x.body(now)) {
		x.sent = now
	}
	s.unconfirmed[reply] = x
}

// resend repeats the settlements that were lost, as in a leader change. s.leases is locked.
func (s *session) resend(now time.Time) {
	for reply, x := range s.unconfirmed {
		switch {
		case now.Sub(x.sent) < resendAfter:
		case now.After(x.expires):
			s.b.failed.Add(1)
			s.giveUp(reply)
		case x.repeatable(now):
			x.resent = true
			s.submit(reply, x, now)
		}
	}
}

// resubmit moves the unconfirmed settlements to a new connection. s.leases is locked.
func (s *session) resubmit(now time.Time) {
	s.spare, s.group = nil, confirmGroup{}
	for reply, x := range maps.Clone(s.unconfirmed) {
		if now.After(x.expires) || !x.repeatable(now) {
			s.giveUp(reply)
			continue
		}
		delete(s.unconfirmed, reply)
		s.submit(s.replySubject(), x, now)
	}
}

func (s *session) giveUp(reply string) {
	if s.unconfirmed[reply].ack {
		s.unsent.Add(1)
	}
	delete(s.unconfirmed, reply)
}

// onConfirmation takes the server's answer to a settlement or a heartbeat.
func (s *session) onConfirmation(m *nats.Msg) {
	if m.Header.Get(natstopology.HeaderStatus) != "" { // the consumer has no leader
		return
	}
	s.leases.Lock()
	defer s.leases.Unlock()
	if _, awaited := s.unconfirmed[m.Subject]; awaited {
		s.confirm(m.Subject)
		s.pull()
		if s.stopped && len(s.unconfirmed) == 0 {
			s.leases.Changed.Broadcast()
		}
	} else if number, ok := strings.CutPrefix(m.Subject, s.inbox+kindHeartbeat); ok {
		tag, _ := strconv.ParseUint(number, 10, 64)
		if l := s.leases.ByTag(tag); l != nil && !l.Own.asked.IsZero() {
			l.Renewed, l.Own.asked = l.Own.asked, time.Time{}
		}
	}
}

// abandon leaves the naks that an ended session owes to the next one. It leaves no acks: in a stream that was recreated
// or has lost its tail, they would remove other messages. s.leases is locked.
func (s *session) abandon() {
	var orphans []settlement
	for l := range s.leases.All() {
		s.forget(l)
		l.Interrupt()
		orphans = append(orphans, settlement{subject: l.Own.msg.Reply, expires: l.Renewed.Add(s.ackWait())})
	}
	for reply, x := range s.unconfirmed {
		if !x.ack && x.repeatable(time.Now()) {
			orphans = append(orphans, x)
		}
		s.giveUp(reply)
	}
	if orphans != nil {
		s.b.orphans.Store(&orphans)
	}
}

// releaseOrphans sends the naks of the last session, so that its messages need not wait for ack_wait. s.leases is locked.
func (s *session) releaseOrphans() {
	orphans := s.b.orphans.Swap(nil)
	if orphans == nil {
		return
	}
	for _, x := range *orphans {
		if now := time.Now(); now.Before(x.expires) {
			s.submit(s.replySubject(), x, now)
		}
	}
}

// Unsent implements consumer.Batcher.
func (s *session) Unsent() int { return int(s.unsent.Load()) }
