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
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// session implements consumer.Session. All of it is guarded by the broker's lock.
type session struct {
	client   *Client
	queue    *queue
	prefetch int
	// inTransit counts the settlements whose places are not free yet: see [Broker.SetRoundTrip].
	inTransit int
	// changed signals a new message in the inbox, or the end of the session.
	changed sync.Cond
	// hasTurn is true if Receive may return, on a broker that takes turns.
	hasTurn bool

	// inbox has the tags of deliveries that Receive has not returned yet. Each counts as activity, which is unfinished
	// work that [Broker.Wait] waits for. Tag 0 makes Receive return consumer.ErrRevoked.
	inbox []uint64
	// isAdmitting is true after Receive has returned a delivery, until Receive is called again. That time counts as
	// activity.
	isAdmitting bool
	lastTag     uint64
	unsettled   map[uint64]*message
	// bytes is the size of the unsettled messages' bodies.
	bytes int
	// stopped is true if the session gets no more deliveries. endErr is why the session ended, or nil. A lost session
	// counts as activity until Close.
	stopped bool
	endErr  error
	closed  bool
	// lifetime ends when endErr is set.
	lifetime    context.Context //nolint:containedctx // it is the session's lifetime
	endLifetime context.CancelFunc
	sharedCtx   context.Context //nolint:containedctx // the handlers of a [kafkaSession] share it
}

// leasingSession implements consumer.Leaser. As on SQS, NATS and Redis, a handler's context ends with its call.
type leasingSession struct{ *session }

// Lost implements consumer.Leaser. The model loses a delivery only with its session.
func (s leasingSession) Lost(*consumer.Delivery) bool { return s.lifetime.Err() != nil }

// Lease implements consumer.Leaser.
func (s leasingSession) Lease(ctx context.Context, _ *consumer.Delivery) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(s.lifetime, func() { cancel(redeliver.ErrLeaseLost) })
	return ctx, func() { stop(); cancel(nil) }
}

func newSession(c *Client, q *queue, prefetch int) *session {
	s := &session{client: c, queue: q, prefetch: prefetch, unsettled: make(map[uint64]*message)}
	s.lifetime, s.endLifetime = context.WithCancel(context.Background())
	s.changed.L = &c.broker.mu
	return s
}

// ifAvailable returns s if it has capacity for another message, or else nil.
func (s *session) ifAvailable() *session {
	if s.stopped || s.freeCapacity() <= 0 {
		return nil
	}
	return s
}

// deliver sends a message.
func (s *session) deliver(m *message) {
	s.client.activity.add(1)
	s.lastTag++
	s.unsettled[s.lastTag] = m
	s.bytes, m.deliveredAt = s.bytes+len(m.Body), s.client.broker.clock.Now()
	s.inbox = append(s.inbox, s.lastTag)
	s.notify()
}

// revoke takes a delivery back.
func (s *session) revoke(tag uint64) {
	s.bytes -= len(s.unsettled[tag].Body)
	delete(s.unsettled, tag)
	oldLen := len(s.inbox)
	s.inbox = slices.DeleteFunc(s.inbox, func(other uint64) bool { return other == tag })
	if !s.stopped && !slices.Contains(s.inbox, 0) {
		s.inbox = slices.Insert(s.inbox, 0, 0)
	}
	s.client.activity.add(len(s.inbox) - oldLen)
	s.notify()
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	s.lock()
	defer s.unlock()
	if s.isAdmitting {
		s.isAdmitting = false
		s.client.activity.add(-1)
	}
	for {
		s.awaitTurn()
		switch {
		case len(s.inbox) > 0:
			tag := s.inbox[0]
			s.inbox = s.inbox[1:]
			s.isAdmitting = true // the delivery counts as activity until the next Receive
			if tag == 0 {
				return consumer.ErrRevoked
			}
			m := s.unsettled[tag]
			*d = s.queue.deliveryOf(m)
			d.Tag, d.Received = tag, s.client.broker.clock.Now()
			return nil
		case s.endErr != nil:
			return s.endErr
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
	if s.endErr != nil {
		return s.endErr
	}
	m, ok := s.unsettled[d.Tag]
	if !ok {
		// A real broker also closes the channel if a delivery tag is unknown.
		s.end(&consumer.LostError{Reason: consumer.LostChannel, Err: fmt.Errorf("unknown delivery tag %d", d.Tag)})
		return s.endErr
	}
	delete(s.unsettled, d.Tag)
	s.bytes -= len(m.Body)
	s.delayRefill()
	s.queue.settle(s, m, verb, after)
	s.queue.dispatch() // the session has capacity again
	return nil
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.lock()
	defer s.unlock()
	s.prefetch = w.Capacity + w.Held
	s.queue.dispatch()
}

// freeCapacity returns how many more messages the session takes.
func (s *session) freeCapacity() int { return s.prefetch - len(s.unsettled) - s.inTransit }

// Stop implements consumer.Session.
func (s *session) Stop(context.Context) error {
	s.lock()
	defer s.unlock()
	s.stopped = true
	s.notify()
	s.queue.dispatch() // another consumer may be the active one now
	return nil
}

// errClosed is the value of session.endErr after Close.
var errClosed = errors.New("the session is closed")

// Close implements consumer.Session.
func (s *session) Close(context.Context) error {
	s.lock()
	defer s.unlock()
	if _, isSQS := s.queue.model.(*sqs); isSQS {
		for _, m := range s.lose(errClosed) {
			s.queue.insert(m)
		}
	}
	s.end(errClosed)
	if !s.closed {
		s.closed = true
		s.client.activity.add(-1)
	}
	return nil
}

// end ends the session, and requeues its unsettled messages.
func (s *session) end(reason error) {
	for _, m := range s.lose(reason) {
		s.queue.lose(m)
	}
	s.queue.dispatch()
}

// lose ends the session, and returns its unsettled messages in delivery order.
func (s *session) lose(reason error) []*message {
	if s.endErr != nil {
		return nil
	}
	// The lost session counts as one activity until Close, and the discarded inbox no longer counts.
	s.client.activity.add(1 - len(s.inbox))
	s.endErr, s.inbox = reason, nil
	s.endLifetime()
	s.queue.sessions = slices.DeleteFunc(s.queue.sessions, func(x *session) bool { return x == s })
	messages := make([]*message, 0, len(s.unsettled))
	for _, tag := range slices.Sorted(maps.Keys(s.unsettled)) {
		messages = append(messages, s.unsettled[tag])
	}
	s.unsettled = nil
	s.notify()
	return messages
}

func (s *session) lock()   { s.client.broker.mu.Lock() }
func (s *session) unlock() { s.client.broker.mu.Unlock() }
