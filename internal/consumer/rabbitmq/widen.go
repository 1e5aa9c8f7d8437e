package rabbitmq

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
)

const (
	// fillWait is how long acks are held back so that the broker fills the window, and fillPause how often that is checked.
	fillWait  = 50 * time.Millisecond
	fillPause = 500 * time.Microsecond
	// fillAgainAfter is how long acks are not held back again if the broker had too few messages for that.
	fillAgainAfter = time.Second
)

// width is a request for a wider window: with fewer than least free slots, the next consumer gets prefetch.
type width struct{ least, prefetch int }

// Widen implements consumer.Widener. A consumer keeps its prefetch, so a new one replaces it on the same channel, where
// the deliveries of both can be settled. (Further channels would be simpler. But when a connection is lost, the broker
// gives the deliveries of one channel to the next, and counts each.)
//
// A quorum queue requeues, and counts, what is on its way to a cancelled consumer. So a consumer is replaced only while
// its window is full and nothing can be on its way. Until then the window is wide enough.
func (b *Broker) Widen(of consumer.Session, least, prefetch int) {
	s := of.(*session)
	if s.acks.places() < least {
		s.wanted.Store(&width{least, prefetch})
		s.widen(time.Now().UnixNano() >= s.fillAgain.Load())
	}
}

// widen starts to replace the consumer, if that is wanted and its window is full. With fill, it holds back acks to fill
// the window.
func (s *session) widen(fill bool) {
	want := s.wanted.Load()
	switch {
	case want == nil || s.widening.Load() || s.stopped.Load() || s.over.Load():
	case s.acks.places() >= want.least:
		s.wanted.CompareAndSwap(want, nil)
	case (fill || s.acks.full()) && !s.widening.Swap(true):
		s.acks.sending.Lock() // before the caller can settle anything
		go s.replace(want.prefetch)
	}
}

// replace cancels the consumer and starts the next one, if the window fills in time. It releases acks.sending. Receive
// ends the widening when it gets to the next consumer.
func (s *session) replace(prefetch int) {
	for begun := time.Now(); !s.acks.full() && time.Since(begun) < fillWait; {
		time.Sleep(fillPause)
	}
	if !s.acks.full() {
		s.acks.sending.Unlock()
		s.fillAgain.Store(time.Now().Add(fillAgainAfter).UnixNano())
		s.widening.Store(false)
		s.widen(false) // it may have filled just now
		return
	}
	s.consuming.Lock()
	defer s.consuming.Unlock()
	if s.stopped.Load() {
		s.acks.sending.Unlock()
		return
	}
	s.successors.Add(1)
	err := s.ch.Cancel(s.tag, false)
	s.acks.sending.Unlock()
	next := successor{prefetch: prefetch}
	if err == nil {
		next.deliveries, err = s.consume(prefetch)
	}
	if err != nil {
		_ = s.ch.Close() // which Receive learns
	}
	s.next <- next
}

// successor is a consumer that follows on another one.
type successor struct {
	deliveries *amqp.Subscription // nil if there is none
	prefetch   int
}

// consume starts the next consumer.
func (s *session) consume(prefetch int) (*amqp.Subscription, error) {
	if err := s.ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	// On the loss of a channel, a quorum queue takes back the deliveries of its consumers in the order of their tags.
	s.tag = fmt.Sprintf("%s%05d", consumerTag, s.successors.Load())
	return s.conn.Consume(s.ch, s.queue, s.tag)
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
