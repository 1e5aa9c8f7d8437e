package natstransfer

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// ErrFull says that the target stream of a move could store another message only by deleting a message that is still
// needed.
var ErrFull = errors.New("it is full, and would delete its oldest messages; run again when it has capacity")

// targetState is the state of the target stream before or after a batch of messages is published to it.
type targetState struct {
	natsapi.Stream
	// consumers are read only if the target is a topic's work queue and [Target.AcceptLoss] is set.
	consumers []natsapi.Consumer
}

func (r *Route) readState() (l targetState, err error) {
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
func (l targetState) knowsConsumers() bool {
	return len(l.consumers) > 0 && len(l.consumers) == l.State.Consumers
}

// ackFloor is the sequence up to which every known consumer has acked its messages.
func (l targetState) ackFloor() uint64 {
	ackFloor := l.State.LastSeq
	for _, c := range l.consumers {
		if c.Backlog() > 0 {
			ackFloor = min(ackFloor, c.Position()-1)
		}
	}
	return ackFloor
}

// deliveryCounts counts the deliveries to the known consumers, and their unacked messages.
func (l targetState) deliveryCounts() (all uint64, unacked int) {
	for _, c := range l.consumers {
		all, unacked = all+c.Delivered.Consumer, unacked+c.NumAckPending
	}
	return all, unacked
}

// wouldEvict reports whether the stream would delete old messages to store the total load.
func (r *Route) wouldEvict(total Load) bool {
	exceeds := func(setting string, n uint64) bool {
		limit := natstopology.LimitOf(r.settings, setting)
		return limit > 0 && n > uint64(limit)
	}
	return r.settings[natstopology.Discard] != natstopology.DiscardNew &&
		(exceeds(natstopology.MaxMessages, total.Messages) || exceeds(natstopology.MaxBytes, total.Bytes))
}

// keepsAcked reports whether the stream stores a message after its ack.
func (r *Route) keepsAcked() bool {
	return !r.hasInterestRetention() && r.settings[natstopology.Retention] != natstopology.RetentionWorkQueue
}

// countFitting returns how many of the leading messages in copies the stream can store without evicting a message that
// is still needed.
//
// Normally every stored message counts as needed. With AcceptLoss, a stream that keeps acked messages may evict the
// messages that its consumers have acked. If no consumer was read, as for a stream that belongs to no topic, it may
// evict the messages that it had before the move began.
func (r *Route) countFitting(state targetState, copies []*nats.Msg) int {
	retainedLoad := Load{state.State.Msgs, state.State.Bytes}
	if r.AcceptLoss && r.keepsAcked() && retainedLoad.Messages > 0 {
		ackFloor := r.initialLastSeq
		if len(state.consumers) > 0 {
			ackFloor = state.ackFloor()
		}
		retainedLoad.Messages = min(retainedLoad.Messages, state.State.LastSeq-min(ackFloor, state.State.LastSeq))
		retainedLoad.Bytes = state.State.Bytes / state.State.Msgs * retainedLoad.Messages
	}
	for i, m := range copies {
		retainedLoad.Messages++
		retainedLoad.Bytes += uint64(max(0, m.Size())) + storeOverhead
		if r.wouldEvict(retainedLoad) {
			return i
		}
	}
	return len(copies)
}

// storeOverhead bounds the bytes that a stream adds to each message.
const storeOverhead = 40

// recordRemovals counts the messages that left the stream while it stored a batch. It adds them to evictedCount if no
// consumer needed them, or else to lostCount. It sets countErr instead if acks may have removed them.
func (r *Route) recordRemovals(before targetState, storedCount int) {
	after, err := r.readState()
	if err != nil {
		r.countErr = err
		return
	}
	switch removedCount := Count(before.Stream) + storedCount - Count(after.Stream); {
	case removedCount <= 0:
	case r.keepsAcked() && before.knowsConsumers() && r.settings[natstopology.MaxPerSubject] == "":
		r.evictedCount += removedCount
	case r.keepsAcked(), after.State.Consumers == 0, isIdle(before, after):
		r.lostCount += removedCount
	default:
		r.countErr = errors.New("its consumers remove messages too")
	}
}

// isIdle reports whether no consumer can have acked a message in between.
func isIdle(before, after targetState) bool {
	deliveriesBefore, unacked := before.deliveryCounts()
	deliveriesAfter, _ := after.deliveryCounts()
	return before.knowsConsumers() && after.knowsConsumers() && unacked == 0 && deliveriesBefore == deliveriesAfter
}

// Losses counts and describes the messages that the target has dropped so far under AcceptLoss.
func (r *Route) Losses() (lost int, warnings []string) {
	if r.lostCount > 0 {
		warnings = append(warnings, fmt.Sprintf("stream %q dropped messages: %d lost.", r.Stream, r.lostCount))
	}
	if r.evictedCount > 0 {
		warnings = append(warnings, fmt.Sprintf("stream %q is full, and deleted %d of the messages that no consumer "+
			"still needed.", r.Stream, r.evictedCount))
	}
	if r.countErr != nil {
		warnings = append(warnings, fmt.Sprintf("stream %q may have dropped messages, which cannot be counted: %v.",
			r.Stream, r.countErr))
	}
	return r.lostCount, warnings
}
