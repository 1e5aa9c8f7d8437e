package rmqtransfer

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// ErrFull ends a run whose target is full. The remaining messages stay in the source.
var ErrFull = errors.New("the target queue is full")

// countEvery is how long a count of the target stays valid. Other clients publish to the target too.
const countEvery = 200 * time.Millisecond

// capacity tracks how much a run may still publish to a queue with a length limit. When full, such a queue drops old
// messages and still confirms new messages.
type capacity struct {
	messages int64
	counted  time.Time
	bytes    int64 // published so far
	full     bool
}

// hasCapacity reports whether another copy may be published. A run uses at most half of the free capacity before it
// counts the target again. The other half is left for other publishers.
func (m *mover) hasCapacity() (bool, error) {
	r := &m.capacity
	switch {
	case r.full, m.growth != nil && m.inFlight > 0:
		return false, nil
	case m.o.Target == "", r.messages > 0 && time.Since(r.counted) < countEvery:
		return true, nil
	case r.messages <= 0 && m.inFlight > 0: // count again once the copies have arrived
		return false, nil
	}
	target, err := m.source.find(m.o.Target)
	if err != nil {
		return false, fmt.Errorf("checking queue %q: %w", m.o.Target, err)
	}
	free := min(m.o.Capacity, math.MaxInt32) - int64(target.Messages)
	if m.o.DryRun {
		free -= int64(m.report.Moved)
	}
	r.full, r.messages, r.counted = free <= 0, max(0, free-int64(m.inFlight)+1)/2, time.Now()
	return r.messages > 0, nil
}

// take reserves capacity for a copy, and reports whether it fits. The first copy of a run may have twice the byte
// limit, so that an unusually large message can be moved too.
func (r *capacity) take(msg amqp091.Publishing, maxBytes int64) bool {
	size := amqp.Size(msg)
	if maxBytes > 0 && (r.bytes > 0 && r.bytes+size > maxBytes || size > 2*maxBytes) {
		r.full = true
		return false
	}
	r.bytes += size
	r.messages--
	return true
}
