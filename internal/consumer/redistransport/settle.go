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
	verbHandBack
	verbRenew
	verbCopy
)

// settlement is a change to a pending entry. Sending it twice does no harm, because the script checks owner and count.
type settlement struct {
	*lease
	verb verb
	// due is when a retry or a hand-back returns.
	due  time.Time
	copy *pendingCopy
}

func (x settlement) isCopy() bool { return x.verb == verbCopy }
func (x settlement) waits() bool  { return x.verb == verbRetry || x.verb == verbHandBack }

// action is the settlement as settle.lua takes it.
func (x settlement) action() any {
	switch x.verb {
	case verbAck:
		return "ack"
	case verbRenew:
		return "renew"
	}
	var delay int64
	if left := time.Until(x.due); left > 0 {
		delay = left.Milliseconds() + 2 // this and the server's clock are rounded down
	}
	if x.verb == verbHandBack {
		return "=" + strconv.FormatInt(delay, 10)
	}
	return "+" + strconv.FormatInt(delay, 10)
}

// Settle implements consumer.Session. It queues the settlement for the next turn.
func (s *session) Settle(d *consumer.Delivery, how consumer.Verb, after time.Duration) error {
	x := settlement{verb: verbAck}
	if how != consumer.VerbAck {
		x.verb, x.due = verbRetry, time.Now().Add(after)
	}
	if how == consumer.VerbHandBack {
		x.verb = verbHandBack
	}
	s.leases.Lock()
	if x.lease = s.leaseOf(d); x.lease == nil {
		s.leases.Unlock()
		return cmp.Or(context.Cause(s.alive), redeliver.ErrLeaseLost)
	}
	s.forget(x.lease)
	if x.Own.moved || x.Own.deleted {
		signal(s.wake)
	} else {
		s.enqueue(x)
	}
	vanished := x.Own.deleted && !x.Own.moved && x.waits()
	s.leases.Unlock()
	if vanished {
		s.b.reportDeleted(x.Key)
	}
	return nil
}

// enqueue adds a settlement to the next turn. s.leases is locked.
func (s *session) enqueue(x settlement) {
	if s.queue = append(s.queue, x); len(s.queue) == 1 {
		s.flushAt = time.Now().Add(linger)
	}
	if len(s.queue) == 1 || s.ripe() {
		signal(s.wake)
	}
}

// settleArgs also sorts the batch into the order of the script's indexes. owns is [turn].owns.
func (b *Broker) settleArgs(owner string, owns int, batch []settlement) []any {
	byID := func(x, y settlement) int { return redisapi.CompareIDs(x.Key, y.Key) }
	args := append(make([]any, 0, 7+3*len(batch)), b.queue.Redis.Group, owner, b.deletes(), slices.MinFunc(batch, byID).Key, slices.MaxFunc(batch, byID).Key)
	usual := 0
	for i, x := range batch {
		if x.verb == verbAck && x.Own.count == 1 {
			batch[usual], batch[i] = x, batch[usual]
			usual++
		}
	}
	args = append(args, owns, usual)
	for i, x := range batch {
		if args = append(args, x.Key); i >= usual {
			args = append(args, x.Own.count, x.action())
		}
	}
	return args
}

// finishSettle takes the reply to a batch. After an error, the batch is queued again.
func (s *session) finishSettle(ctx context.Context, batch []settlement, reply *redis.Cmd) error {
	if redis.HasErrorPrefix(reply.Err(), "NOSCRIPT") {
		reply = settleScript.Eval(ctx, s.b.conn, s.b.keys(), s.b.settleArgs(s.owner, 0, batch)...)
	}
	failed, err := reply.Int64Slice()
	s.b.reportDeleted(deletedWhileWaiting(batch, failed)...)
	s.leases.Lock()
	defer s.leases.Unlock()
	if err != nil {
		s.queue = append(batch, s.queue...)
		return fmt.Errorf("settling entries: %w", err)
	}
	for _, x := range batch {
		if x.waits() && x.due.Before(s.claimAt) {
			s.claimAt = x.due
		}
	}
	for _, index := range failed {
		switch x := batch[max(index, -index)-1]; {
		case index < 0:
			x.Own.deleted = true
		case x.Own.moved, x.Own.deleted:
		case x.verb == verbRenew:
			s.lose(x.lease)
		case s.outage.Load() == nil: // otherwise an attempt whose reply was lost may have settled it
			s.b.leasesLost.Add(1)
		}
	}
	return nil
}

// deletedWhileWaiting lists the entries that were to return, and that settle.lua found deleted.
func deletedWhileWaiting(batch []settlement, failed []int64) (ids []string) {
	for _, index := range failed {
		if index < 0 && batch[-index-1].waits() {
			ids = append(ids, batch[-index-1].Key)
		}
	}
	return ids
}

// remains are what an ended session still owes the server.
type remains struct {
	owner string
	queue []settlement
}

func (r *remains) acks() (n int64) {
	for _, x := range r.queue {
		if x.verb == verbAck {
			n++
		}
	}
	return n
}

// remains empties a session whose loop has returned. An entry spends a retry if its handler has run.
func (s *session) remains() *remains {
	s.leases.Lock()
	defer s.leases.Unlock()
	r := &remains{owner: s.owner}
	for _, x := range s.queue {
		if x.isCopy() {
			go x.copy.done(redeliver.ErrLeaseLost)
		} else if x.verb != verbRenew {
			r.queue = append(r.queue, x)
		}
	}
	for l := range s.leases.All() {
		if l.Interrupt(); l.Started() {
			r.queue = append(r.queue, settlement{lease: l, verb: verbRetry})
		}
		s.forget(l)
	}
	s.queue = nil
	return r
}

// release sends a session's last settlements. It then hands back whatever else its consumer owns, such as entries whose
// reply was lost.
func (b *Broker) release(ctx context.Context, r *remains) error {
	for len(r.queue) > 0 {
		batch := r.queue[:min(len(r.queue), maxBatch)]
		failed, err := settleScript.Run(ctx, b.conn, b.keys(), b.settleArgs(r.owner, 0, batch)...).Int64Slice()
		if err != nil {
			return err
		}
		b.reportDeleted(deletedWhileWaiting(batch, failed)...)
		r.queue = r.queue[len(batch):]
	}
	for {
		reply, err := releaseScript.Run(ctx, b.conn, b.keys(), b.queue.Redis.Group, r.owner, maxBatch).Slice()
		b.reportDeleted(texts(at[[]any](reply, 1))...)
		if at[int64](reply, 0) < maxBatch {
			return err
		}
	}
}

func (b *Broker) releaseOrphans(ctx context.Context) (err error) {
	b.mu.Lock()
	orphans := b.orphans
	b.orphans = nil
	b.mu.Unlock()
	for _, r := range orphans {
		if err == nil {
			err = b.release(ctx, r)
		}
		if err != nil {
			b.orphan(r)
		}
	}
	return err
}

// orphan leaves remains to the next sweep.
func (b *Broker) orphan(r *remains) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.orphans = append(b.orphans, r)
}
