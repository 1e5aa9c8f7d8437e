package rabbitmq

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
)

const (
	// A quorum queue requeues, and counts, what is on its way to a consumer that is cancelled. So nothing is acknowledged
	// until the broker has sent all that it may, or nothing for quietAfter; quietMost bounds that.
	quietAfter = 100 * time.Millisecond
	quietMost  = 500 * time.Millisecond
	quietPause = 500 * time.Microsecond
)

// Widen implements consumer.Widener. A consumer keeps its prefetch, so another one follows on it on the same channel, where
// the deliveries of both can be settled. (Further channels would be simpler. But when a connection is lost the broker gives
// what one of them had to the next, and counts it each time.)
func (b *Broker) Widen(of consumer.Session, least, prefetch int) {
	s := of.(*session)
	if s.acks.places() >= least || s.stopped.Load() || s.over.Load() || s.widening.Swap(true) {
		return
	}
	go func() {
		defer s.widening.Store(false)
		s.consuming.Lock()
		defer s.consuming.Unlock()
		if s.stopped.Load() {
			return
		}
		s.successors.Add(1)
		next, err := s.succeed(prefetch)
		if err != nil {
			_ = s.ch.Close() // which Receive learns
		}
		s.next <- successor{next, prefetch}
	}()
}

// successor is a consumer that follows on another one.
type successor struct {
	deliveries *amqp.Subscription // nil if there is none
	prefetch   int
}

// succeed ends the present consumer and starts the next one.
func (s *session) succeed(prefetch int) (*amqp.Subscription, error) {
	err := s.acks.whileQuiet(func() error { return s.ch.Cancel(s.tag, false) })
	if err != nil {
		return nil, err
	}
	if err := s.ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	// On the loss of a channel, a quorum queue takes back the deliveries of its consumers in the order of their tags.
	s.tag = fmt.Sprintf("%s%05d", consumerTag, s.successors.Load())
	return s.conn.Consume(s.ch, s.queue, s.tag)
}

// whileQuiet calls do while nothing is settled and nothing is on its way to the present consumer.
func (a *acks) whileQuiet(do func() error) error {
	a.sending.Lock()
	defer a.sending.Unlock()
	begun, before := time.Now(), -1
	for since := begun; time.Since(begun) < quietMost && time.Since(since) < quietAfter; time.Sleep(quietPause) {
		sent, all := a.sent()
		if all {
			break
		}
		if sent != before {
			since, before = time.Now(), sent
		}
	}
	return do()
}

// sent is how many deliveries of the present consumer the broker counts as unsettled, and whether it may send no more.
func (a *acks) sent() (n int, all bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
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
	return n, n >= a.prefetch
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
