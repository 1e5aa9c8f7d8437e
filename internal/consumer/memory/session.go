package memory

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

// session implements consumer.Session. All of it is guarded by the broker's lock.
type session struct {
	client   *Client
	queue    *queue
	prefetch int
	// changed signals a new message in the inbox, or the end of the session.
	changed sync.Cond

	// inbox has the tags of deliveries that Receive has not returned yet. Each counts as activity. Tag 0 reports a
	// revocation.
	inbox []uint64
	// received is true from a delivery's return by Receive until the next call. That time counts as activity.
	received  bool
	tags      uint64
	unsettled map[uint64]*message
	// bytes is the size of their bodies.
	bytes int
	// stopped is true if the session gets no more deliveries. lost is why the session ended, or nil. A lost session
	// counts as activity until Close.
	stopped bool
	lost    error
	closed  bool
	// alive ends when lost is set.
	alive context.Context //nolint:containedctx // it is the session's lifetime
	kill  context.CancelFunc
}

func newSession(c *Client, q *queue, prefetch int) *session {
	s := &session{client: c, queue: q, prefetch: prefetch, unsettled: make(map[uint64]*message)}
	s.alive, s.kill = context.WithCancel(context.Background())
	s.changed.L = &c.broker.mu
	return s
}

// ifRoom returns s if it has capacity for another message, or else nil.
func (s *session) ifRoom() *session {
	if s.stopped || s.free() <= 0 {
		return nil
	}
	return s
}

// deliver sends a message.
func (s *session) deliver(m *message) {
	s.client.share.add(1)
	s.tags++
	s.unsettled[s.tags] = m
	s.bytes, m.deliveredAt = s.bytes+len(m.Body), s.client.broker.clock.Now()
	s.inbox = append(s.inbox, s.tags)
	s.changed.Signal()
}

// revoke takes a delivery back.
func (s *session) revoke(tag uint64) {
	s.bytes -= len(s.unsettled[tag].Body)
	delete(s.unsettled, tag)
	before := len(s.inbox)
	s.inbox = slices.DeleteFunc(s.inbox, func(other uint64) bool { return other == tag })
	if !s.stopped && !slices.Contains(s.inbox, 0) {
		s.inbox = slices.Insert(s.inbox, 0, 0)
	}
	s.client.share.add(len(s.inbox) - before)
	s.changed.Signal()
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	s.lock()
	defer s.unlock()
	if s.received {
		s.received = false
		s.client.share.add(-1)
	}
	for {
		switch {
		case len(s.inbox) > 0:
			tag := s.inbox[0]
			s.inbox = s.inbox[1:]
			s.received = true // the delivery counts as activity until the next Receive
			if tag == 0 {
				return consumer.ErrRevoked
			}
			m := s.unsettled[tag]
			*d = s.queue.received(m)
			d.Tag, d.Received = tag, s.client.broker.clock.Now()
			return nil
		case s.lost != nil:
			return s.lost
		case s.stopped:
			return io.EOF
		}
		s.changed.Wait()
	}
}

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	s.lock()
	defer s.unlock()
	return s.settle(d, verb, after)
}

func (s *session) settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	if s.lost != nil {
		return s.lost
	}
	m, ok := s.unsettled[d.Tag]
	if !ok { // as a real broker does
		s.end(&consumer.LostError{Reason: consumer.LostChannel, Err: fmt.Errorf("unknown delivery tag %d", d.Tag)})
		return s.lost
	}
	delete(s.unsettled, d.Tag)
	s.bytes -= len(m.Body)
	s.queue.settle(s, m, verb, after)
	s.queue.dispatch() // there is room for another one
	return nil
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.lock()
	defer s.unlock()
	s.prefetch = w.Places + w.Held
	s.queue.dispatch()
}

// free returns how many more messages the session takes.
func (s *session) free() int { return s.prefetch - len(s.unsettled) }

// Stop implements consumer.Session.
func (s *session) Stop(context.Context) error {
	s.lock()
	defer s.unlock()
	s.stopped = true
	s.changed.Signal()
	s.queue.dispatch() // another consumer may be the active one now
	return nil
}

// errClosed is the value of session.lost after Close.
var errClosed = errors.New("the session is closed")

// Close implements consumer.Session.
func (s *session) Close(context.Context) error {
	s.lock()
	defer s.unlock()
	if _, releases := s.queue.model.(*sqs); releases {
		for _, m := range s.lose(errClosed) {
			s.queue.insert(m)
		}
	}
	s.end(errClosed)
	if !s.closed {
		s.closed = true
		s.client.share.add(-1)
	}
	return nil
}

// end ends the session, and puts back what was not settled.
func (s *session) end(why error) {
	for _, m := range s.lose(why) {
		s.queue.lose(m)
	}
	s.queue.dispatch()
}

// lose ends the session, and returns what was not settled, in the order in which
// it was delivered.
func (s *session) lose(why error) []*message {
	if s.lost != nil {
		return nil
	}
	s.client.share.add(1 - len(s.inbox))
	s.lost, s.inbox = why, nil
	s.kill()
	s.queue.sessions = slices.DeleteFunc(s.queue.sessions, func(x *session) bool { return x == s })
	back := make([]*message, 0, len(s.unsettled))
	for _, tag := range slices.Sorted(maps.Keys(s.unsettled)) {
		back = append(back, s.unsettled[tag])
	}
	s.unsettled = nil
	s.changed.Signal()
	return back
}

func (s *session) lock()   { s.client.broker.mu.Lock() }
func (s *session) unlock() { s.client.broker.mu.Unlock() }
