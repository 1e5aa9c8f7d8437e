package amqp

import (
	"fmt"
	"maps"
	"sync"

	"github.com/rabbitmq/amqp091-go"
)

// Subscription has the deliveries to one consumer. One goroutine at a time receives from it.
type Subscription struct {
	// Abandoned, if it is set, makes Next return nil once it is closed, without waiting for the broker.
	Abandoned <-chan struct{}

	ch       *amqp091.Channel
	tag      string
	registry *subscriptions

	// ended is amqp091-go's delivery channel, which gets no deliveries because wire intercepts them. It is closed when
	// the consumer is cancelled, after the last put, or when ch is closed.
	ended  <-chan amqp091.Delivery
	closed <-chan *amqp091.Error
	// more signals that waiting may have new deliveries.
	more chan struct{}

	// waiting is bounded only by the prefetch. put must not block, because its goroutine also reads the broker's
	// replies.
	mu      sync.Mutex
	waiting []*amqp091.Delivery

	// Next returns taken[next:] before the deliveries in waiting. last is true if no deliveries follow taken. Only the
	// receiving goroutine uses these fields.
	taken []*amqp091.Delivery
	next  int
	last  bool
}

// Consume starts a consumer with manual acks, on a channel of this connection, under a tag that no other consumer of
// the connection has. It is used in place of the channel's Consume and Get, which cannot read every message: see wire.
// The channel's Cancel ends it; the connection keeps its tag, and its unread deliveries, until Next has returned nil or
// the channel is closed.
func (c *Conn) Consume(ch *amqp091.Channel, queue, tag string) (*Subscription, error) {
	return c.ConsumeWith(ch, queue, tag, nil)
}

// ConsumeWith is [Conn.Consume] with consumer arguments.
func (c *Conn) ConsumeWith(ch *amqp091.Channel, queue, tag string, args amqp091.Table) (*Subscription, error) {
	s, err := c.in.subscriptions.add(ch, tag) // register first: deliveries follow consume-ok at once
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

// Next waits for a delivery. It returns nil when the consumer was cancelled, by either side, and all its deliveries
// have been read. It also returns nil as soon as the channel is closed, because the broker has requeued the rest.
// NotifyCancel and NotifyClose listeners registered before Consume have been notified by then, unless this client ended
// the consumer.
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

// Chan returns the deliveries of Next as a channel for use in a select, at the cost of a goroutine. Call it only once.
// The channel is closed when Next returns nil.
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

// subscriptions indexes one connection's subscriptions. The key is the consumer tag alone, because amqp091-go does not
// expose channel numbers.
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
