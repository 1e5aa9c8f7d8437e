package rmqtransfer

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// ErrFull ends a run (one move of messages) whose target queue is full. The remaining messages stay in the source.
var ErrFull = errors.New("the target queue is full")

// countInterval is how long a reading of the target's depth stays valid. Other clients publish to the target too.
const countInterval = 200 * time.Millisecond

// capacity tracks how much a run may still publish to a queue with a length limit. When full, such a queue drops old
// messages and still confirms new messages.
type capacity struct {
	messageBudget  int64
	countedAt      time.Time
	publishedBytes int64 // published so far
	isFull         bool
}

// hasCapacity reports whether another copy of a source message may be published to the target. A run uses at most half
// of the free capacity before it reads the target's depth again. The other half is left for other publishers.
func (m *mover) hasCapacity() (bool, error) {
	r := &m.capacity
	switch {
	case r.isFull, m.watch != nil && m.inFlight > 0:
		return false, nil
	case m.opts.Target == "", r.messageBudget > 0 && time.Since(r.countedAt) < countInterval:
		return true, nil
	case r.messageBudget <= 0 && m.inFlight > 0:
		// The budget is used up. Read the target's depth again only after the copies in flight have arrived.
		return false, nil
	}
	target, err := m.source.findQueue(m.opts.Target)
	if err != nil {
		return false, fmt.Errorf("checking queue %q: %w", m.opts.Target, err)
	}
	freeSlots := min(m.opts.Capacity, math.MaxInt32) - int64(target.Messages)
	if m.opts.DryRun {
		freeSlots -= int64(m.report.Moved)
	}
	r.isFull, r.messageBudget, r.countedAt = freeSlots <= 0, max(0, freeSlots-int64(m.inFlight)+1)/2, time.Now()
	return r.messageBudget > 0, nil
}

// reserve reserves capacity for a copy, and reports whether it fits. The first copy of a run may have twice the byte
// limit, so that an unusually large message can be moved too.
func (r *capacity) reserve(msg amqp091.Publishing, maxBytes int64) bool {
	size := amqp.Size(msg)
	if maxBytes > 0 && (r.publishedBytes > 0 && r.publishedBytes+size > maxBytes || size > 2*maxBytes) {
		r.isFull = true
		return false
	}
	r.publishedBytes += size
	r.messageBudget--
	return true
}
