package amqp

import (
	"fmt"
	"maps"
	"sync"

	"github.com/rabbitmq/amqp091-go"
)

// Subscription is what the broker delivers to one consumer. One goroutine at a
// time receives from it.
type Subscription struct {
	// Abandoned, if it is set, makes Next return nil once it is closed, without waiting for the broker.
	Abandoned <-chan struct{}

	ch       *amqp091.Channel
	tag      string
	registry *subscriptions

	// ended is the library's own Go channel for the deliveries. None gets there; it is closed when the consumer is cancelled,
	// after the last one was put, or when ch is closed.
	ended  <-chan amqp091.Delivery
	closed <-chan *amqp091.Error
	// more says that something may have been put.
	more chan struct{}

	// waiting is bounded by the prefetch alone: whoever puts also reads the broker's answers, and cannot wait for room.
	mu      sync.Mutex
	waiting []*amqp091.Delivery

	// taken[next:] come before those that wait, and last says that none come after them. They belong to who receives.
	taken []*amqp091.Delivery
	next  int
	last  bool
}

// Consume starts a consumer that settles its deliveries itself, on a channel of
// this connection, under a tag that no other consumer of the connection has. It
// is used in place of the channel's Consume and Get, which cannot read every
// message: see wire. The channel's Cancel ends it; the connection keeps its tag,
// and what was not received, until Next has returned nil or the channel is closed.
func (c *Conn) Consume(ch *amqp091.Channel, queue, tag string) (*Subscription, error) {
	return c.ConsumeWith(ch, queue, tag, nil)
}

// ConsumeWith is [Conn.Consume] with consumer arguments.
func (c *Conn) ConsumeWith(ch *amqp091.Channel, queue, tag string, args amqp091.Table) (*Subscription, error) {
	s, err := c.in.subscriptions.add(ch, tag) // first: deliveries follow the broker's answer at once
	if err != nil {
		return nil, err
	}
	if s.ended, err = ch.Consume(queue, tag, false, false, false, false, args); err != nil {
		s.end()
		return nil, err
	}
	s.closed = ch.NotifyClose(make(chan *amqp091.Error, 1))
	return s, nil
}

// Next waits for a delivery. It returns nil when the consumer was cancelled, by
// either side, and all that it was sent has been received; and as soon as the
// channel is closed, since the broker has taken the rest back. Whoever asked for
// NotifyCancel or NotifyClose before Consume has been told by then, unless we
// ended it ourselves.
func (s *Subscription) Next() *amqp091.Delivery {
	for s.next == len(s.taken) {
		if s.last {
			return nil
		}
		select {
		case <-s.more:
		case <-s.Abandoned:
			return nil
		case <-s.ended:
			s.end()
		}
		s.mu.Lock()
		s.taken, s.waiting, s.next = s.waiting, s.taken[:0], 0
		s.mu.Unlock()
	}
	select {
	case <-s.closed: //nolint:errcheck // the caller has its own NotifyClose
		s.end()
		s.taken, s.next = nil, 0
		return nil
	case <-s.Abandoned:
		return nil
	default:
	}
	d := s.taken[s.next]
	s.taken[s.next] = nil
	s.next++
	return d
}

// Chan is Next for who waits for other things too, at the price of a goroutine.
// It is called once, and closed where Next returns nil.
func (s *Subscription) Chan() <-chan *amqp091.Delivery {
	deliveries := make(chan *amqp091.Delivery)
	go func() {
		defer close(deliveries)
		for d := s.Next(); d != nil; d = s.Next() {
			select {
			case deliveries <- d:
			case <-s.closed: //nolint:errcheck // as in Next
				s.end()
				return
			}
		}
	}()
	return deliveries
}

// put adds a delivery, and never waits.
func (s *Subscription) put(d *amqp091.Delivery) {
	d.Acknowledger, d.ConsumerTag = s.ch, s.tag
	s.mu.Lock()
	s.waiting = append(s.waiting, d)
	s.mu.Unlock()
	select {
	case s.more <- struct{}{}:
	default:
	}
}

// end notes that nothing more is delivered.
func (s *Subscription) end() {
	if !s.last {
		s.last = true
		s.registry.remove(s)
	}
}

// subscriptions are those of one connection. They go by their tags alone, since
// the library does not tell the number of a channel.
type subscriptions struct {
	mu    sync.Mutex
	byTag map[string]*Subscription
}

func (r *subscriptions) add(ch *amqp091.Channel, tag string) (*Subscription, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byTag, func(_ string, s *Subscription) bool { return s.ch.IsClosed() })
	if tag == "" || r.byTag[tag] != nil {
		return nil, fmt.Errorf("the consumer tag %q is empty or in use on this connection", tag)
	}
	if r.byTag == nil {
		r.byTag = map[string]*Subscription{}
	}
	s := &Subscription{ch: ch, tag: tag, registry: r, more: make(chan struct{}, 1)}
	r.byTag[tag] = s
	return s, nil
}

func (r *subscriptions) find(tag []byte) *Subscription {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byTag[string(tag)]
}

func (r *subscriptions) remove(s *Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byTag[s.tag] == s {
		delete(r.byTag, s.tag)
	}
}
