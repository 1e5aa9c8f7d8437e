package rmqtransfer

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// ErrFull ends a run whose target has no room for another message. The others stay.
var ErrFull = errors.New("the target queue is full")

// countEvery is how long a count of the target is believed: others publish to it too.
const countEvery = 200 * time.Millisecond

// capacity is what a run may still publish to a queue that drops messages when it is full, and confirms what pushes them out.
type capacity struct {
	messages int64
	counted  time.Time
	bytes    int64 // published so far
	full     bool
}

// hasRoom reports whether another copy may be published. Half of the room that is there is used at most before the target
// is counted again: the rest is for what others publish meanwhile.
func (m *mover) hasRoom() (bool, error) {
	r := &m.capacity
	switch {
	case r.full, m.growth != nil && m.flying > 0:
		return false, nil
	case m.o.Target == "", r.messages > 0 && time.Since(r.counted) < countEvery:
		return true, nil
	case r.messages <= 0 && m.flying > 0: // the target is counted when they are there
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
	r.full, r.messages, r.counted = free <= 0, max(0, free-int64(m.flying)+1)/2, time.Now()
	return r.messages > 0, nil
}

// take takes the room for a copy, if there is enough: the first one of a run may take twice as much, so that a message which is
// larger than the others gets there too.
func (r *capacity) take(msg amqp091.Publishing, most int64) bool {
	size := amqp.Size(msg)
	if most > 0 && (r.bytes > 0 && r.bytes+size > most || size > 2*most) {
		r.full = true
		return false
	}
	r.bytes += size
	r.messages--
	return true
}
