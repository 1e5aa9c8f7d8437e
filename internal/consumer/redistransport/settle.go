package redistransport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

type verb uint8

const (
	verbAck verb = iota
	verbRetry
	// verbHandBack requeues an entry without counting a retry.
	verbHandBack
	// verbRenew renews an entry's lease, so that no other consumer claims the entry.
	verbRenew
	// verbCopy adds a copy of an entry to the dead-letter or parked queue, and acks the entry.
	verbCopy
)

// settlement is a change to a pending entry. Sending it twice does no harm, because the script checks the entry's owner
// and delivery count.
type settlement struct {
	*lease
	verb verb
	// due is when a requeued entry is redelivered.
	due  time.Time
	copy *pendingCopy
}

func (x settlement) isCopy() bool    { return x.verb == verbCopy }
func (x settlement) isRequeue() bool { return x.verb == verbRetry || x.verb == verbHandBack }

// action encodes the settlement for settle.lua. A requeue is a delay in milliseconds, after "+" if the delivery counts
// as a retry and after "=" if it does not.
func (x settlement) action() any {
	switch x.verb {
	case verbAck:
		return "ack"
	case verbRenew:
		return "renew"
	}
	var delay int64
	if remaining := time.Until(x.due); remaining > 0 {
		// Add 2 ms so that the entry is never early: both this delay and the server's clock are rounded down.
		delay = remaining.Milliseconds() + 2
	}
	if x.verb == verbHandBack {
		return "=" + strconv.FormatInt(delay, 10)
	}
	return "+" + strconv.FormatInt(delay, 10)
}

// Settle implements consumer.Session. It queues the settlement for the next turn (iteration) of the session's loop.
func (s *session) Settle(d *consumer.Delivery, engineVerb consumer.Verb, after time.Duration) error {
	x := settlement{lease: d.Entry.(*lease), verb: verbAck}
	if engineVerb != consumer.VerbAck {
		x.verb, x.due = verbRetry, time.Now().Add(after)
	}
	if engineVerb == consumer.VerbHandBack {
		x.verb = verbHandBack
	}
	s.leases.Lock()
	if s.Lost(d) {
		s.leases.Unlock()
		return cmp.Or(context.Cause(s.lifetime), redeliver.ErrLeaseLost)
	}
	s.forget(x.lease)
	if x.Data.isMoved || x.Data.isDeleted {
		signal(s.wake)
	} else {
		s.enqueue(x)
	}
	isLost := x.Data.isDeleted && !x.Data.isMoved && x.isRequeue()
	s.leases.Unlock()
	if isLost {
		s.b.reportDeleted(x.Key)
	}
	return nil
}

// enqueue adds a settlement to the next turn. s.leases is locked.
func (s *session) enqueue(x settlement) {
	s.queue = append(s.queue, x)
	if len(s.queue) == 1 {
		s.flushAt = time.Now().Add(linger)
	}
	if len(s.queue) == 1 || s.shouldFlush() {
		signal(s.wake)
	}
}

// settleArgs returns the arguments of settle.lua. It also reorders the batch to match the indexes in the script's
// reply: acks of first deliveries come first. maxPending is the most pending entries that the owner can have, or 0 if
// that is unknown.
func (b *Broker) settleArgs(owner string, maxPending int, batch []settlement) []any {
	byID := func(x, y settlement) int { return redisapi.CompareIDs(x.Key, y.Key) }
	args := append(make([]any, 0, 7+len(batch)), b.queue.Redis.Group, owner, b.deleteMode(),
		slices.MinFunc(batch, byID).Key, slices.MaxFunc(batch, byID).Key)
	simpleAcks := 0
	for i, x := range batch {
		if x.verb == verbAck && x.Data.count == 1 {
			batch[simpleAcks], batch[i] = x, batch[simpleAcks]
			simpleAcks++
		}
	}
	args = append(args, maxPending, simpleAcks)
	for i, x := range batch {
		args = append(args, &x.Key) // unlike a string, a pointer needs no allocation
		if i >= simpleAcks {
			args = append(args, x.Data.count, x.action())
		}
	}
	return args
}

// finishSettle takes the reply to a batch. After an error, the batch is queued again.
func (s *session) finishSettle(ctx context.Context, batch []settlement, reply *redis.Cmd) error {
	if redis.HasErrorPrefix(reply.Err(), "NOSCRIPT") {
		reply = settleScript.Eval(ctx, s.b.conn, s.b.keys(), s.b.settleArgs(s.owner, 0, batch)...)
	}
	failedIndexes, err := reply.Int64Slice()
	s.b.reportDeleted(deletedWhileWaiting(batch, failedIndexes)...)
	s.leases.Lock()
	defer s.leases.Unlock()
	if err != nil {
		s.queue = append(batch, s.queue...)
		return fmt.Errorf("settling entries: %w", err)
	}
	for _, x := range batch {
		if x.isRequeue() && x.due.Before(s.claimAt) {
			s.claimAt = x.due
		}
	}
	// The indexes start at 1. A negative index marks a deleted entry, and a positive index an entry that this consumer
	// no longer owns.
	for _, index := range failedIndexes {
		switch x := batch[max(index, -index)-1]; {
		case index < 0:
			x.Data.isDeleted = true
		case x.Data.isMoved, x.Data.isDeleted:
		case x.verb == verbRenew:
			s.lose(x.lease)
		case s.outage.Load() == nil:
			// Count a lost lease only outside an outage. In an outage, an earlier request whose reply was lost may have
			// settled the entry.
			s.b.leasesLost.Add(1)
		}
	}
	return nil
}

// deletedWhileWaiting lists the entries that were being requeued, and that settle.lua found deleted.
func deletedWhileWaiting(batch []settlement, failedIndexes []int64) (ids []string) {
	for _, index := range failedIndexes {
		if index < 0 && batch[-index-1].isRequeue() {
			ids = append(ids, batch[-index-1].Key)
		}
	}
	return ids
}

// leftoverSettlements has the settlements that an ended session has not sent yet.
type leftoverSettlements struct {
	owner string
	queue []settlement
}

func (r *leftoverSettlements) countAcks() (n int64) {
	for _, x := range r.queue {
		if x.verb == verbAck {
			n++
		}
	}
	return n
}

// takeLeftovers empties a session whose loop has returned. An entry spends a retry if its handler has run.
func (s *session) takeLeftovers() *leftoverSettlements {
	s.leases.Lock()
	defer s.leases.Unlock()
	r := &leftoverSettlements{owner: s.owner}
	for _, x := range s.queue {
		if x.isCopy() {
			go x.copy.done(redeliver.ErrLeaseLost)
		} else if x.verb != verbRenew {
			r.queue = append(r.queue, x)
		}
	}
	for l := range s.leases.All() {
		l.Interrupt()
		if l.HasStarted() {
			r.queue = append(r.queue, settlement{lease: l, verb: verbRetry})
		}
		s.forget(l)
	}
	s.queue = nil
	return r
}

// release sends a session's last settlements. It then requeues any other entries that its consumer owns, such as
// entries whose reply was lost.
func (b *Broker) release(ctx context.Context, r *leftoverSettlements) error {
	for len(r.queue) > 0 {
		batch := r.queue[:min(len(r.queue), maxBatch)]
		failedIndexes, err := settleScript.Run(ctx, b.conn, b.keys(), b.settleArgs(r.owner, 0, batch)...).Int64Slice()
		if err != nil {
			return err
		}
		b.reportDeleted(deletedWhileWaiting(batch, failedIndexes)...)
		r.queue = r.queue[len(batch):]
	}
	for {
		reply, err := releaseScript.Run(ctx, b.conn, b.keys(), b.queue.Redis.Group, r.owner, maxBatch).Slice()
		b.reportDeleted(stringsOf(elementAt[[]any](reply, 1))...)
		if elementAt[int64](reply, 0) < maxBatch {
			return err
		}
	}
}

func (b *Broker) releaseLeftovers(ctx context.Context) (err error) {
	b.mu.Lock()
	leftovers := b.unreleased
	b.unreleased = nil
	b.mu.Unlock()
	for _, r := range leftovers {
		if err == nil {
			err = b.release(ctx, r)
		}
		if err != nil {
			b.releaseLater(r)
		}
	}
	return err
}

// releaseLater saves an ended session's settlements for the next periodic sweep.
func (b *Broker) releaseLater(r *leftoverSettlements) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unreleased = append(b.unreleased, r)
}
