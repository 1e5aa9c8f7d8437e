package rmqtransport

import (
	"cmp"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

const (
	// flushAfter is how long an acknowledgement waits for others at most.
	flushAfter = 5 * time.Millisecond
	// flushDivisor sets the batch size: acks are sent at once when 1/flushDivisor of the prefetch window is done, so
	// the broker refills it while the rest is handled. The batch is large because each ack is a command that a quorum
	// queue commits.
	flushDivisor = 2
	// maxAckBatch bounds the batch size: with a window of 1000, batches of 250 were faster than batches of 500 on
	// RabbitMQ 3.10.
	maxAckBatch = 250
)

// tally has the counts that all channels of a session share.
type tally struct {
	mu sync.Mutex
	// Changing the prefetch replaces the AMQP consumer. boundaryTag is the last delivery tag of the earlier consumers,
	// and earlierCount counts their unsettled deliveries. prefetch is the present consumer's prefetch. currentCount
	// counts its unsettled deliveries, and heldCount counts how many of them are held.
	boundaryTag, lastTag                            uint64
	earlierCount, prefetch, currentCount, heldCount int
	lastDeliveredAt, lastSettledAt                  time.Time
	// cancelled has the earlier consumers with unsettled deliveries, oldest first.
	cancelled []cancelledConsumer
	// acksInARow counts the acks since a delivery was last held, or the consumer was replaced.
	acksInARow int
	// unsent counts the acks that were accepted but did not reach the broker.
	unsent int
}

// ackBatcher coalesces the acks of one channel. One ack with multiple=true covers the tags below the lowest unsettled
// delivery. It never goes higher, because it would ack that delivery too. Higher tags are acked individually. If the
// unsettled delivery is held for a retry delay, which may last minutes, the next flush acks them. Otherwise they skip
// one flush, because a running handler may return at any moment.
//
// It remembers only the unsettled deliveries.
type ackBatcher struct {
	ch acknowledger
	// flushConn flushes the connection's write buffer. The broker sends no more messages until it gets the acks.
	flushConn func()

	// sendMu serialises the writes to the channel, with the reads of the state that they depend on: a multiple
	// acknowledgement must not overtake the rejection of a delivery that it covers. It is taken before mu.
	sendMu sync.Mutex

	// The tally's lock also guards the fields below.
	*tally
	// head and tail are the channel's unsettled deliveries, in order, and unsettled counts them.
	head, tail *consumer.Delivery
	unsettled  int
	// shedCount counts the unsettled deliveries that have left the list. None of them has a tag below lowestShedTag.
	shedCount     int
	lowestShedTag uint64
	// freshTags and agedTags are the tags to ack. The tags in agedTags have already skipped a flush.
	freshTags, agedTags []uint64
	// timer flushes after flushAfter; isTimerSet is true if it is running for the pending acks.
	timer      *time.Timer
	isTimerSet bool
	// closed is true once nothing is flushed any more.
	closed bool
	// flushErr is why a flush failed.
	flushErr error
	// singleTags is scratch space of a flush, which holds sendMu.
	singleTags []uint64
}

// acknowledger is the part of a channel that ackBatcher uses.
type acknowledger interface {
	Ack(tag uint64, multiple bool) error
}

// errAcksClosed is returned for acknowledgements after close.
var errAcksClosed = errors.New("the session accepts no more acknowledgements")

// newAcks makes the coalescer of a channel.
func newAcks(ch acknowledger, flushConn func(), t *tally) *ackBatcher {
	a := &ackBatcher{ch: ch, flushConn: flushConn, tally: t}
	a.timer = time.AfterFunc(time.Hour, func() { a.flush(true) })
	a.timer.Stop()
	return a
}

// deliver notes a delivery. They come in the order of their tags. a.mu is held.
func (a *ackBatcher) deliver(d *consumer.Delivery) {
	d.Prev = a.tail
	if a.tail == nil {
		a.head = d
	} else {
		a.tail.Next = d
	}
	a.tail, a.lastTag, a.lastDeliveredAt = d, d.Tag, d.Received
	a.currentCount++
	a.unsettled++
}

func (a *ackBatcher) hasUnsettled() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unsettled > 0
}

// markHeld notes that a delivery will stay unsettled for a while.
func (a *ackBatcher) markHeld(d *consumer.Delivery) {
	a.mu.Lock()
	if !d.Held {
		d.Held = true
		a.acksInARow = 0
		if d.Tag > a.boundaryTag {
			a.heldCount++
		}
	}
	a.mu.Unlock()
}

// shed takes a held delivery out of the list. It stays unsettled.
func (a *ackBatcher) shed(d *consumer.Delivery) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unlink(d)

	if a.shedCount == 0 || d.Tag < a.lowestShedTag {
		a.lowestShedTag = d.Tag
	}
	a.shedCount++
}

// unlink takes a delivery out of the list. a.mu is held.
func (a *ackBatcher) unlink(d *consumer.Delivery) {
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
}

// forget takes a delivery out of the unsettled ones. a.mu is held.
func (a *ackBatcher) forget(d *consumer.Delivery) {
	if d.IsShed {
		a.shedCount--
	} else {
		a.unlink(d)
	}

	a.unsettled--
	if d.Tag <= a.boundaryTag {
		a.earlierCount--
		a.settleCancelled(d.Tag)
	} else if a.currentCount--; d.Held || d.IsShed {
		a.heldCount--
	}
	d.Held = false
}

// lowestUnsettled returns a tag that no unsettled delivery is below, and whether a held delivery sets it. a.mu is held.
func (a *ackBatcher) lowestUnsettled() (tag uint64, isHeld bool) {
	tag = math.MaxUint64
	if a.head != nil {
		tag = a.head.Tag
		isHeld = a.head.Held
	}

	if a.shedCount > 0 && a.lowestShedTag < tag {
		return a.lowestShedTag, true
	}
	return tag, isHeld
}

// ack queues a delivery's ack. It returns an error if this ack cannot be sent or an earlier ack failed. In both cases
// the channel is closed.
func (a *ackBatcher) ack(d *consumer.Delivery) error {
	a.mu.Lock()
	if a.closed || a.flushErr != nil {
		defer a.mu.Unlock()
		return cmp.Or(a.flushErr, errAcksClosed)
	}
	a.forget(d)
	a.acksInARow++
	a.freshTags = append(a.freshTags, d.Tag)
	isFull := a.isBatchFull()
	if !isFull && !a.isTimerSet {
		a.isTimerSet = true
		a.timer.Reset(flushAfter)
	}
	a.mu.Unlock()
	if isFull {
		a.flush(false)
	}
	return nil
}

// isBatchFull reports whether enough acks are pending for a flush. Held deliveries do not count toward the window. a.mu
// is held.
func (a *ackBatcher) isBatchFull() bool {
	return len(a.freshTags)+len(a.agedTags) >= max(1, min(maxAckBatch, (a.prefetch-a.heldCount)/flushDivisor))
}

// settle calls send to write a settlement that is not coalesced, and then forgets the delivery.
func (a *ackBatcher) settle(d *consumer.Delivery, send func() error) error {
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	if err := send(); err != nil {
		return err
	}
	a.mu.Lock()
	a.forget(d)
	a.lastSettledAt = time.Now()
	a.mu.Unlock()
	return nil
}

// flush sends the acks that are ready. isTimeout is true if the acks have waited their full time for an earlier
// unsettled delivery.
func (a *ackBatcher) flush(isTimeout bool) {
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	a.mu.Lock()
	if isTimeout {
		a.isTimerSet = false
	}
	if a.closed || a.flushErr != nil {
		a.mu.Unlock()
		return
	}
	highestTag, coveredCount := a.takeCoveredAcks()
	singleTags := a.takeSingleAcks(isTimeout || a.isBatchFull())
	if len(a.freshTags)+len(a.agedTags) == 0 {
		a.isTimerSet = false // the next ack restarts the timer, so under load the timer cuts no batch short
	} else if !a.isTimerSet {
		a.isTimerSet = true
		a.timer.Reset(flushAfter)
	}
	unsentCount := coveredCount + len(singleTags)
	if unsentCount == 0 {
		a.mu.Unlock()
		return
	}
	a.lastSettledAt = time.Now()
	a.mu.Unlock()
	var err error
	if coveredCount > 0 {
		if err = a.ch.Ack(highestTag, true); err == nil {
			unsentCount -= coveredCount
		}
	}
	for _, tag := range singleTags {
		if err == nil {
			if err = a.ch.Ack(tag, false); err == nil {
				unsentCount--
			}
		}
	}
	a.flushConn()
	if err != nil {
		a.mu.Lock()
		a.flushErr = err
		a.unsent += unsentCount
		a.mu.Unlock()
	}
}

// takeCoveredAcks removes the pending acks below the lowest unsettled delivery. It returns their highest tag, which
// covers them all, and their number. a.mu is held.
func (a *ackBatcher) takeCoveredAcks() (highestTag uint64, coveredCount int) {
	lowest, _ := a.lowestUnsettled()
	take := func(tags []uint64) []uint64 {
		kept := tags[:0]
		for _, tag := range tags {
			if tag < lowest {
				highestTag = max(highestTag, tag)
				coveredCount++
			} else {
				kept = append(kept, tag)
			}
		}
		return kept
	}
	a.freshTags, a.agedTags = take(a.freshTags), take(a.agedTags)
	return highestTag, coveredCount
}

// takeSingleAcks removes and returns the acks to send individually. If the lowest unsettled delivery is held, it
// returns all pending acks. Otherwise, if shouldAge is true, it returns the aged acks and moves the fresh acks to
// agedTags. a.mu is held.
func (a *ackBatcher) takeSingleAcks(shouldAge bool) []uint64 {
	a.singleTags = a.singleTags[:0]
	switch _, isHeld := a.lowestUnsettled(); {
	case isHeld:
		a.singleTags = append(append(a.singleTags, a.agedTags...), a.freshTags...)
		a.agedTags, a.freshTags = a.agedTags[:0], a.freshTags[:0]
	case shouldAge:
		a.singleTags = append(a.singleTags, a.agedTags...)
		a.agedTags, a.freshTags = append(a.agedTags[:0], a.freshTags...), a.freshTags[:0]
	}
	return a.singleTags
}

// close ends the coalescing, after a last flush of everything if flush is true.
func (a *ackBatcher) close(flush bool) {
	if flush {
		a.flush(true) // the first flush ages the fresh acks, and the second sends them
		a.flush(true)
	}
	a.timer.Stop()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.closed = true
		a.unsent += len(a.freshTags) + len(a.agedTags)
	}
}
