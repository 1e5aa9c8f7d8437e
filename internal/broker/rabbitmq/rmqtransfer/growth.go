package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// These errors end a run that watches its target for drops.
var (
	errDrops = errors.New("did not keep every message: a policy may give it a length limit or TTL, or a client polls it")
	errStuck = errors.New("may drop messages at a TTL or length limit, and its consumers are gone or too slow")
)

const (
	// countLag is how long a count may be out of date. A stream updates its count every 5 seconds.
	countLag = 6 * time.Second
	// streamProof is how many late counts in a row show that the target is a stream.
	streamProof = 3
	// consumerWait is how long a run waits for the target's consumers to take a message.
	consumerWait = 3 * time.Minute
)

// growthPrefetch keeps messages from reaching the source's consumer timeout while they wait for a slow target.
const growthPrefetch = 32

// growth watches a target that may drop messages: its policies are unknown, or it has a short TTL. Such a queue
// confirms a copy even if it drops a message for it. So the run publishes one copy at a time.
//
// Without consumers, the queue must grow with each copy. With consumers, a count cannot show a drop, so the run waits
// for them.
type growth struct {
	queue string
	// messages is the queue's highest observed count, so its length limit is no lower.
	messages int
	consumed bool
	// late is how many of the latest copies appeared in the queue's count only after a delay. Another client's messages
	// may have raised the count instead, and hidden drops.
	late int
	// oldest are the unacked originals of the copies that the queue would drop first, unless priorities are mixed.
	oldest []*amqp091.Delivery
	mixed  bool
	// ttl is the queue's message TTL, or 0 if it is unknown. With a TTL, consumers have removed at least taken messages
	// since the time begun.
	ttl   time.Duration
	taken int
	begun time.Time
}

func (g *growth) stopped(reason error) error { return fmt.Errorf("queue %q %w", g.queue, reason) }

// accepts reports whether a queue with consumers would keep another copy. before is its previous count.
func (g *growth) accepts(before, now int) bool {
	if g.ttl == 0 {
		g.messages = max(g.messages, now)
		return now < max(1, g.messages)
	}
	if now >= before {
		return now == 0
	}
	g.taken += before - now
	return time.Since(g.begun).Seconds()*float64(now)/float64(g.taken) < g.ttl.Seconds()/2 // estimated wait
}

// awaitCapacity waits until the consumers of a watched target have freed capacity for a copy.
func (m *mover) awaitCapacity(ctx context.Context) error {
	g := m.growth
	if g == nil || !g.consumed {
		return nil
	}
	maxWait := consumerWait
	if g.ttl > 0 {
		maxWait = min(maxWait, g.ttl/2)
	}
	for begun, before := time.Now(), 0; ; {
		now, err := m.source.find(g.queue)
		switch waited := time.Since(begun); {
		case err != nil:
			return fmt.Errorf("checking queue %q: %w", g.queue, err)
		case waited > maxWait, now.Consumers == 0:
			return errStuck
		case g.accepts(before, now.Messages):
			m.ackOldest()
			return nil
		case sleep.For(ctx, min(countEvery, time.Millisecond+waited/4)) != nil:
			return interrupted(ctx)
		}
		before = now.Messages
	}
}

// awaitLastCopy waits until the consumers of a target with a TTL have shown that they will take the last copy.
func (m *mover) awaitLastCopy(ctx context.Context) error {
	if m.growth == nil || m.growth.ttl == 0 {
		return nil
	}
	if err := m.settleDownTo(ctx, 0); err != nil || len(m.growth.oldest) == 0 {
		return err
	}
	return m.awaitCapacity(ctx)
}

// settleGrowing settles a message whose copy was confirmed, and ends the run if the target dropped a message for it.
func (m *mover) settleGrowing(d *amqp091.Delivery) error {
	g := m.growth
	g.mixed = g.mixed || len(g.oldest) > 0 && g.oldest[0].Priority != d.Priority
	if g.ttl > 0 || !g.consumed && len(g.oldest) == g.messages && len(g.oldest) < min(m.o.Prefetch, DefaultPrefetch) {
		g.oldest = append(g.oldest, d)
		m.source.hold(d.DeliveryTag)
	} else {
		m.ack(moved(d))
	}
	if g.consumed {
		return nil
	}
	allHeld := len(g.oldest) > g.messages
	dropped := m.countDropped()
	if dropped == 0 {
		return nil
	}
	g.late = 0
	if g.mixed { // any of them may be gone
		m.keepOldest(len(g.oldest), errDrops, true)
		if !allHeld {
			m.warn("up to %s lost: %v.", messages(dropped, "was", "were"), g.stopped(errDrops))
		}
		return errDrops
	}
	if lost := dropped - len(g.oldest); lost > 0 {
		m.report.Lost += lost
		m.warn("%s lost: %v.", messages(lost, "was", "were"), g.stopped(errDrops))
	}
	m.keepOldest(min(dropped, len(g.oldest)), errDrops, false)
	return errDrops
}

// countDropped returns how many messages the target has dropped.
func (m *mover) countDropped() int {
	g := m.growth
	now, err := m.source.find(g.queue)
	if err != nil || now.Consumers > 0 {
		g.consumed = true // the next count decides, and ends the run if it fails too
		return g.late
	}
	if now.Messages > g.messages {
		if g.messages == 0 && now.Messages > 1 { // another client's message may be the oldest
			m.ackOldest()
		}
		g.messages = now.Messages
		return g.late
	}
	dropped := g.late + g.messages + 1 - now.Messages
	for deadline := time.Now().Add(countLag); now.Messages <= g.messages; {
		time.Sleep(countEvery)
		now, err = m.source.find(g.queue)
		if err != nil || now.Consumers > 0 || time.Now().After(deadline) {
			return dropped
		}
	}
	g.messages = now.Messages
	g.late++
	if g.late == streamProof {
		m.ackOldest()
		m.growth = nil
	}
	return 0
}

// endWatch settles the originals that are still held. A copy may yet expire, and a late count may have hidden a drop.
func (m *mover) endWatch() {
	switch g := m.growth; {
	case g == nil:
	case g.ttl > 0:
		m.keepOldest(len(g.oldest), errStuck, true)
	default:
		m.keepOldest(min(g.late, len(g.oldest)), errDrops, true)
	}
	m.ackOldest()
}

// keepOldest leaves n originals in the source, because their copies were dropped. unconfirmed means that the drop is
// only possible.
func (m *mover) keepOldest(n int, reason error, unconfirmed bool) {
	g := m.growth
	kept := g.oldest[:n]
	g.oldest = g.oldest[n:]
	m.source.release(kept)
	for _, d := range kept {
		m.report.Fail(d.MessageId, g.stopped(reason), unconfirmed, sameReason)
		m.keep(d)
	}
}

// ackOldest acks the originals that were held in case of a drop.
func (m *mover) ackOldest() {
	if m.growth == nil {
		return
	}
	m.source.release(m.growth.oldest)
	for _, d := range m.growth.oldest {
		m.ack(moved(d))
	}
	m.growth.oldest = nil
}
