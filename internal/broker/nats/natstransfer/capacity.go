package natstransfer

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// ErrFull says that a stream would delete a message that is still needed to store a copy.
var ErrFull = errors.New("it is full, and would delete its oldest messages; run again when it has capacity")

// level is the state of a target before or after a batch.
type level struct {
	natsapi.Stream
	// consumers are read only for a topic with AcceptLoss.
	consumers []natsapi.Consumer
}

func (r *Route) level() (l level, err error) {
	ctx := context.Background() // a batch is never interrupted
	if l.Stream, err = r.conn.Stream(ctx, r.Stream); err != nil || !r.AcceptLoss || r.Consumer == "" {
		return l, err
	}
	for name := range r.filters {
		if c, err := r.conn.Consumer(ctx, r.Stream, name); err == nil {
			l.consumers = append(l.consumers, c)
		}
	}
	return l, nil
}

// knowsConsumers reports whether the stream has consumers, and all of them were read.
func (l level) knowsConsumers() bool {
	return len(l.consumers) > 0 && len(l.consumers) == l.State.Consumers
}

// acked is the sequence up to which every known consumer has acked its messages.
func (l level) acked() uint64 {
	acked := l.State.LastSeq
	for _, c := range l.consumers {
		if c.Backlog() > 0 {
			acked = min(acked, c.Position()-1)
		}
	}
	return acked
}

// delivered counts the deliveries to the known consumers, and those of them that are unacked.
func (l level) delivered() (all uint64, unacked int) {
	for _, c := range l.consumers {
		all, unacked = all+c.Delivered.Consumer, unacked+c.NumAckPending
	}
	return all, unacked
}

// exceeds reports whether the stream would delete old messages to store that much.
func (r *Route) exceeds(total Load) bool {
	over := func(setting string, n uint64) bool {
		limit := natstopology.LimitOf(r.settings, setting)
		return limit > 0 && n > uint64(limit)
	}
	return r.settings[natstopology.Discard] != natstopology.DiscardNew &&
		(over(natstopology.MaxMessages, total.Messages) || over(natstopology.MaxBytes, total.Bytes))
}

// keepsAcked reports whether the stream stores a message after its ack.
func (r *Route) keepsAcked() bool {
	return !r.interest() && r.settings[natstopology.Retention] != natstopology.RetentionWorkQueue
}

// fitting is how many of the copies the stream can store. With AcceptLoss, a stream that keeps acked messages may delete
// those that its consumers have acked. If it is no topic's, it may delete those that are older than the run.
func (r *Route) fitting(now level, copies []*nats.Msg) int {
	needed := Load{now.State.Msgs, now.State.Bytes}
	if r.AcceptLoss && r.keepsAcked() && needed.Messages > 0 {
		acked := r.lastAtStart
		if len(now.consumers) > 0 {
			acked = now.acked()
		}
		needed.Messages = min(needed.Messages, now.State.LastSeq-min(acked, now.State.LastSeq))
		needed.Bytes = now.State.Bytes / now.State.Msgs * needed.Messages
	}
	for i, m := range copies {
		needed.Messages++
		if needed.Bytes += uint64(max(0, m.Size())) + storeOverhead; r.exceeds(needed) {
			return i
		}
	}
	return len(copies)
}

// storeOverhead bounds the bytes that a stream adds to each message.
const storeOverhead = 40

// countRemoved counts the messages that left the stream while it stored a batch.
func (r *Route) countRemoved(before level, stored int) {
	after, err := r.level()
	if err != nil {
		r.uncounted = err
		return
	}
	switch gone := Count(before.Stream) + stored - Count(after.Stream); {
	case gone <= 0:
	case r.keepsAcked() && before.knowsConsumers() && r.settings[natstopology.MaxPerSubject] == "":
		r.evicted += gone
	case r.keepsAcked(), after.State.Consumers == 0, isIdle(before, after):
		r.lost += gone
	default:
		r.uncounted = errors.New("its consumers remove messages too")
	}
}

// isIdle reports whether no consumer can have acked a message in between.
func isIdle(before, after level) bool {
	first, unacked := before.delivered()
	last, _ := after.delivered()
	return before.knowsConsumers() && after.knowsConsumers() && unacked == 0 && first == last
}

// Losses counts and describes what an accepted loss has cost so far.
func (r *Route) Losses() (lost int, warnings []string) {
	if r.lost > 0 {
		warnings = append(warnings, fmt.Sprintf("stream %q dropped messages: %d lost.", r.Stream, r.lost))
	}
	if r.evicted > 0 {
		warnings = append(warnings, fmt.Sprintf("stream %q is full, and deleted %d of the messages that no consumer "+
			"still needed.", r.Stream, r.evicted))
	}
	if r.uncounted != nil {
		warnings = append(warnings, fmt.Sprintf("stream %q may have dropped messages, which cannot be counted: %v.",
			r.Stream, r.uncounted))
	}
	return r.lost, warnings
}
