package rmqtransport

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

const (
	// flushAfter is how long an acknowledgement waits for others at most.
	flushAfter = 5 * time.Millisecond
	// flushPart sets the batch size: acks are sent at once when 1/flushPart of the window is done, so the broker
	// refills it while the rest is handled. The batch is large because each ack is a command that a quorum queue
	// commits.
	flushPart = 2
	// flushMost bounds the batch size: with a window of 1000, a quarter measured faster than half (3.10).
	flushMost = 250
)

// acks coalesces the acks of one channel. One ack with multiple=true covers the tags below the lowest unsettled
// delivery. It never goes higher, because it would ack that delivery too. Higher tags are acked individually. If the
// unsettled delivery is held, which may last minutes, the next flush acks them. Otherwise they skip one flush, because
// a running handler may return at any moment.
//
// It remembers only the unsettled deliveries.
type acks struct {
	ch acknowledger
	// push flushes the connection's write buffer. The broker sends no more messages until it gets the acks.
	push func()
	// flushed is when something was written last, in nanoseconds since 1970.
	flushed *atomic.Int64

	// sending serialises the writes to the channel, with the reads of the state that they depend on: a multiple
	// acknowledgement must not overtake the rejection of a delivery that it covers. It is taken before mu.
	sending sync.Mutex

	mu sync.Mutex
	// head and tail are the unsettled deliveries, in order.
	head, tail *consumer.Delivery
	// before is the last delivery tag of earlier consumers, and prefetch is the present consumer's prefetch. own counts
	// its unsettled deliveries, and held those of them that are held. unsettled counts those of all consumers.
	before                         uint64
	prefetch, own, held, unsettled int
	// fresh and aged are the tags to ack. The tags in aged have already skipped a flush.
	fresh, aged []uint64
	// timer flushes after flushAfter; armed is true if it is running for the pending acks.
	timer *time.Timer
	armed bool
	// closed: nothing is flushed any more. unsent counts the acknowledgements that did not get through.
	closed bool
	unsent int
	// failed is why a flush failed.
	failed error
	// single is scratch space of a flush, which holds sending.
	single []uint64
}

// acknowledger is a channel as acks uses it.
type acknowledger interface {
	Ack(tag uint64, multiple bool) error
}

var _ acknowledger = (*amqp091.Channel)(nil)

// errAcksClosed is returned for acknowledgements after close.
var errAcksClosed = errors.New("the session accepts no more acknowledgements")

// newAcks makes the coalescer of a channel.
func newAcks(ch acknowledger, push func(), prefetch int, flushed *atomic.Int64) *acks {
	a := &acks{ch: ch, push: push, prefetch: prefetch, flushed: flushed}
	a.timer = time.AfterFunc(time.Hour, func() { a.flush(true) })
	a.timer.Stop()
	return a
}

// deliver notes a delivery. They come in the order of their tags.
func (a *acks) deliver(d *consumer.Delivery) {
	a.mu.Lock()
	d.Prev = a.tail
	if a.tail == nil {
		a.head = d
	} else {
		a.tail.Next = d
	}
	a.tail = d
	a.own++
	a.unsettled++
	a.mu.Unlock()
}

// hold notes that a delivery will stay unsettled for a while.
func (a *acks) hold(d *consumer.Delivery) {
	a.mu.Lock()
	if !d.Held {
		d.Held = true
		if d.Tag > a.before {
			a.held++
		}
	}
	a.mu.Unlock()
}

// forget takes a delivery out of the unsettled ones. a.mu is held.
func (a *acks) forget(d *consumer.Delivery) {
	if d.Prev == nil {
		a.head = d.Next
	} else {
		d.Prev.Next = d.Next
	}
	if d.Next == nil {
		a.tail = d.Prev
	} else {
		d.Next.Prev = d.Prev
	}
	d.Prev, d.Next = nil, nil
	if a.unsettled--; d.Tag > a.before {
		a.own--
	}
	if d.Held {
		d.Held = false
		if d.Tag > a.before {
			a.held--
		}
	}
}

// ack queues a delivery's ack. It returns an error if this ack cannot be sent or an earlier ack failed. In both cases
// the channel is closed.
func (a *acks) ack(d *consumer.Delivery) error {
	a.mu.Lock()
	if a.closed || a.failed != nil {
		defer a.mu.Unlock()
		if a.failed != nil {
			return a.failed
		}
		return errAcksClosed
	}
	a.forget(d)
	a.fresh = append(a.fresh, d.Tag)
	full := a.wait()
	if !full && !a.armed {
		a.armed = true
		a.timer.Reset(flushAfter)
	}
	a.mu.Unlock()
	if full {
		a.flush(false)
	}
	return nil
}

// wait reports whether enough acks are pending for a flush. Held deliveries do not count toward the window. a.mu is
// held.
func (a *acks) wait() bool {
	return len(a.fresh)+len(a.aged) >= max(1, min(flushMost, (a.prefetch-a.held)/flushPart))
}

// settle calls send to write a settlement that is not coalesced, and then forgets the delivery.
func (a *acks) settle(d *consumer.Delivery, send func() error) error {
	a.sending.Lock()
	defer a.sending.Unlock()
	if err := send(); err != nil {
		return err
	}
	a.mu.Lock()
	a.forget(d)
	a.mu.Unlock()
	return nil
}

// flush sends the acks that are ready. late is true if the acks have waited their full time for an earlier unsettled
// delivery.
func (a *acks) flush(late bool) {
	a.sending.Lock()
	defer a.sending.Unlock()
	a.mu.Lock()
	if late {
		a.armed = false
	}
	if a.closed || a.failed != nil {
		a.mu.Unlock()
		return
	}
	top, covered := a.below()
	single := a.above(late || a.wait())
	if len(a.fresh)+len(a.aged) == 0 {
		a.armed = false // the next ack restarts the timer, so under load the timer cuts no batch short
	} else if !a.armed {
		a.armed = true
		a.timer.Reset(flushAfter)
	}
	a.mu.Unlock()
	if covered == 0 && len(single) == 0 {
		return
	}
	a.flushed.Store(time.Now().UnixNano())
	var err error
	left := covered + len(single)
	if covered > 0 {
		if err = a.ch.Ack(top, true); err == nil {
			left -= covered
		}
	}
	for _, tag := range single {
		if err == nil {
			if err = a.ch.Ack(tag, false); err == nil {
				left--
			}
		}
	}
	a.push()
	if err != nil {
		a.mu.Lock()
		a.failed = err
		a.unsent += left
		a.mu.Unlock()
	}
}

// below removes the pending acks below the lowest unsettled delivery. It returns their highest tag, which covers them
// all, and their number. a.mu is held.
func (a *acks) below() (top uint64, covered int) {
	lowest := uint64(math.MaxUint64)
	if a.head != nil {
		lowest = a.head.Tag
	}
	take := func(tags []uint64) []uint64 {
		kept := tags[:0]
		for _, tag := range tags {
			if tag < lowest {
				top = max(top, tag)
				covered++
			} else {
				kept = append(kept, tag)
			}
		}
		return kept
	}
	a.fresh, a.aged = take(a.fresh), take(a.aged)
	return top, covered
}

// above removes and returns the acks to send individually. If the lowest unsettled delivery is held, it returns all
// pending acks. Otherwise, if age is true, it returns the aged acks and moves the fresh acks to aged. a.mu is held.
func (a *acks) above(age bool) []uint64 {
	a.single = a.single[:0]
	switch {
	case a.head != nil && a.head.Held:
		a.single = append(append(a.single, a.aged...), a.fresh...)
		a.aged, a.fresh = a.aged[:0], a.fresh[:0]
	case age:
		a.single = append(a.single, a.aged...)
		a.aged, a.fresh = append(a.aged[:0], a.fresh...), a.fresh[:0]
	}
	return a.single
}

// close ends the coalescing, after a last flush of everything if flush is true. It returns how many acknowledgements
// did not get through.
func (a *acks) close(flush bool) (unsent int) {
	if flush {
		a.flush(true) // the first flush ages the fresh acks, and the second sends them
		a.flush(true)
	}
	a.timer.Stop()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.closed = true
		a.unsent += len(a.fresh) + len(a.aged)
	}
	return a.unsent
}
