package rabbitmq

import (
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
)

const (
	// fillWait is how long acks are held back so that the broker fills the window, and fillPause how often that is checked.
	fillWait  = 50 * time.Millisecond
	fillPause = 500 * time.Microsecond
	// fillAgainAfter is how long acks are not held back again if the broker had too few messages for that.
	fillAgainAfter = time.Second
	// crowded is how many messages are held on a channel before the next consumer gets a new one.
	crowded = 64
)

// width is a request for a wider window: with fewer than least free slots, the next consumer gets prefetch.
type width struct{ least, prefetch int }

// Widen implements consumer.Widener. A consumer keeps its prefetch, so a new one replaces it. The new one gets a new
// channel if many messages are held on the old one: RabbitMQ searches a channel's unacked messages for every ack. The old
// consumer is cancelled. Otherwise a lost connection would deliver one channel's messages to the next, and count each time.
//
// A quorum queue requeues, and counts, what is on its way to a cancelled consumer. So a consumer is replaced only while
// its window is full and nothing can be on its way. Until then the window is wide enough.
func (b *Broker) Widen(of consumer.Session, least, prefetch int) {
	s := of.(*session)
	if s.active.Load().acks.places() < least {
		s.wanted.Store(&width{least, prefetch})
		s.widen(time.Now().UnixNano() >= s.fillAgain.Load())
	}
}

// widen starts to replace the consumer, if that is wanted and its window is full. With fill, it holds back acks to fill
// the window.
func (s *session) widen(fill bool) {
	want := s.wanted.Load()
	if want == nil || s.widening.Load() || s.stopped.Load() || s.over.Load() {
		return
	}
	switch acks := s.active.Load().acks; {
	case acks.places() >= want.least:
		s.wanted.CompareAndSwap(want, nil)
	case (fill || acks.full()) && !s.widening.Swap(true):
		c := s.active.Load()
		c.acks.sending.Lock() // before the caller can settle anything
		go s.replace(c, want)
	}
}

// replace cancels the consumer and starts the next one, if the window fills in time. It releases acks.sending. Receive
// ends the widening when it gets to the next consumer.
func (s *session) replace(c *channel, want *width) {
	for begun := time.Now(); !c.acks.full() && time.Since(begun) < fillWait; {
		time.Sleep(fillPause)
	}
	if !c.acks.full() {
		c.acks.sending.Unlock()
		s.fillAgain.Store(time.Now().Add(fillAgainAfter).UnixNano())
		s.widening.Store(false)
		s.widen(false) // it may have filled just now
		return
	}
	s.consuming.Lock()
	defer s.consuming.Unlock()
	if s.stopped.Load() {
		c.acks.sending.Unlock()
		return
	}
	defer time.AfterFunc(subscribeTimeout, s.conn.Abandon).Stop() // a queue without a leader never answers
	s.wanted.CompareAndSwap(want, nil)
	// On the loss of a channel, a quorum queue takes back the deliveries of its consumers in the order of their tags.
	tag := fmt.Sprintf("%s%05d", consumerTag, s.successors.Add(1))
	next := successor{prefetch: want.prefetch, err: s.cancel()}
	c.acks.sending.Unlock()
	if next.err == nil {
		next.channel, next.err = s.channelAfter(c, want.prefetch)
	}
	if next.err == nil {
		next.deliveries, next.err = s.consume(next.channel, tag, want.prefetch)
	}
	s.next <- next
}

// successor is a consumer that follows on another one, or why there is none.
type successor struct {
	channel    *channel
	deliveries *amqp.Subscription
	prefetch   int
	err        error
}

// channelAfter returns the channel for the next consumer. If the broker allows no more, all stay on one, which is slower.
func (s *session) channelAfter(c *channel, prefetch int) (*channel, error) {
	if c.acks.crowd() < crowded || s.broker.oneChannel.Load() {
		return c, nil
	}
	next, err := s.openChannel(prefetch)
	switch {
	case errors.Is(err, amqp091.ErrChannelMax):
		return c, nil
	case amqp.ReplyCode(err) == amqp091.NotAllowed:
		s.broker.oneChannel.Store(true)
	}
	return next, err
}

// crowd is how many deliveries of the channel are held, and empty whether all are settled.
func (a *acks) crowd() (held int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for d := a.head; d != nil; d = d.Next {
		if d.Held {
			held++
		}
	}
	return held
}

func (a *acks) empty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.head == nil
}

// full reports whether the broker may send the present consumer no more.
func (a *acks) full() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := 0
	for d := a.tail; d != nil && d.Tag > a.before; d = d.Prev {
		n++
	}
	for _, tags := range [][]uint64{a.fresh, a.aged} {
		for _, tag := range tags {
			if tag > a.before {
				n++
			}
		}
	}
	return n >= a.prefetch
}

// follow notes that the deliveries after a tag are those of a new consumer.
func (a *acks) follow(before uint64, prefetch int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.before, a.prefetch, a.held = before, prefetch, 0
}

// places is how many deliveries of the present consumer can be on their way or be handled, beside those that are held.
func (a *acks) places() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.prefetch - a.held
}
