package redistransport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// linger is how long a settlement waits for others while the workers have enough to do.
	linger = 2 * time.Millisecond
	// sweepEvery is the longest time between two sweeps. A sweep renews and reclaims leases, trims, and checks health.
	sweepEvery = time.Second
	// trimBatch is about how many entries one script deletes.
	trimBatch = 20_000
)

// schedule says when a session has something to do.
type schedule struct {
	flushAt, claimAt, sweepAt time.Time
	// restUntil is when a resting session sweeps again. clockAhead is the server's clock minus this machine's.
	restUntil  time.Time
	clockAhead time.Duration
	// cleanedTo is the id up to which trim.lua has deleted the acked entries behind an old pending one, or "".
	cleanedTo string
	// unread: the group may have new entries. expired: it may have expired leases.
	unread, expired bool
	// claimed: the last fetch was a claim. Reads and claims take turns, so that neither starves the other.
	claimed bool
	// loaded: the server has the script that settles. Without it, a turn would read before it has settled.
	loaded  bool
	overlap overlap
}

// turn is what the loop does next.
type turn struct {
	settle []settlement
	// owns is how many pending entries the consumer has at most before the turn, or 0 if a lost reply may have had more.
	owns int
	// want is how many entries to fetch, by a claim or a read.
	want                     int
	claim, read, sweep, peek bool
	overlaps                 bool
	// failure is that of an overlapping turn. The loop takes it in place of a turn.
	failure error
}

func (t turn) fetches() int {
	if t.claim || t.read {
		return t.want
	}
	return 0
}

// run takes turns until the session ends.
func (s *session) run() {
	defer close(s.ended)
	var overlapping sync.WaitGroup
	defer overlapping.Wait()
	hung := time.AfterFunc(s.b.lease(), func() {
		err := fmt.Errorf("the server did not answer within the lease of %s", s.b.lease())
		if why := s.outage.Load(); why != nil {
			err = fmt.Errorf("%w: %w", err, *why)
		}
		s.kill(lost(err))
	})
	defer hung.Stop()
	timer := time.NewTimer(0)
	for s.alive.Err() == nil {
		begun := time.Now()
		t, pause := s.plan(begun)
		if pause > 0 {
			timer.Reset(pause)
			select {
			case <-timer.C:
			case <-s.wake:
			case <-s.alive.Done():
			}
		} else if t.failure != nil {
			s.fail(t.failure)
		} else if t.overlaps {
			overlapping.Go(func() { s.takeOverlapping(t) })
		} else if err := s.take(s.alive, t); err != nil {
			s.fail(err)
		} else if t.sweep || t.peek {
			hung.Reset(s.leaseLeft())
			s.yieldToReads(time.Since(begun))
		}
	}
}

// yieldToReads puts off the next sweep by the time that the last one took. Slow sweeps would otherwise take every turn.
func (s *session) yieldToReads(took time.Duration) {
	s.leases.Lock()
	defer s.leases.Unlock()
	if at := time.Now().Add(min(took, s.b.lease()/6)); at.After(s.sweepAt) {
		s.sweepAt = at
	}
}

// plan returns the next turn, or else how long to pause.
func (s *session) plan(now time.Time) (t turn, pause time.Duration) {
	s.leases.Lock()
	defer s.leases.Unlock()
	if t.overlaps = s.mayOverlap(now); s.overlap.turns > 1 || s.overlap.turns > 0 && !t.overlaps {
		return t, sweepEvery // the end of a turn wakes the loop
	}
	if t.failure, s.overlap.failure = s.overlap.failure, nil; t.failure != nil {
		return t, 0
	}
	due := !now.Before(s.sweepAt)
	if t.peek = due && now.Before(s.restUntil); t.peek {
		s.sweepAt = now.Add(min(peekEvery, s.b.lease()/4))
	} else if t.sweep = due; t.sweep {
		s.startSweep(now)
	} else if len(s.queue) > 0 && now.Before(s.flushAt) && !s.ripe() {
		return t, s.flushAt.Sub(now)
	}
	if s.outage.Load() == nil {
		t.want, t.owns = s.capacity(), s.leases.Len()+len(s.queue)
	}
	n := min(len(s.queue), maxBatch)
	if t.overlaps {
		n = s.halve(&t)
	}
	t.claim = t.sweep || t.want > 0 && !now.Before(s.claimAt) && (!s.claimed || !s.unread)
	t.read = !t.claim && t.want > 0 && s.unread
	if len(s.queue) == 0 && !t.claim && !t.read && !t.peek {
		if pause = s.sweepAt.Sub(now); t.want > 0 {
			pause = min(pause, s.claimAt.Sub(now))
		}
		return t, pause
	}
	t.settle, s.queue = s.queue[:n:n], s.queue[n:]
	if s.fetching += t.fetches(); t.fetches() > 0 {
		s.claimed = t.claim
	}
	if t.overlaps {
		s.overlap.turns, s.overlap.places = s.overlap.turns+1, s.overlap.places+t.places()
	}
	return t, 0
}

// ripe says that the queued settlements should wait for no others. s.leases is locked.
func (s *session) ripe() bool {
	return s.leases.Active() < s.b.workers || len(s.queue) >= min(maxBatch, (s.leases.Places()-s.b.workers)/2)
}

// startSweep queues the renewals, or begins a rest. s.leases is locked.
func (s *session) startSweep(now time.Time) {
	s.sweepAt, s.flushAt, s.expired = now.Add(min(sweepEvery, s.b.lease()/6)), now, true
	s.renew(now)
	if s.leases.Len() == 0 {
		s.restUntil = now.Add(jitter(restFor))
	}
}

// take carries out a turn. Settlements come first, so a session never owns more entries than its window allows.
func (s *session) take(ctx context.Context, t turn) error {
	var (
		asked   = time.Now()
		pipe    = s.b.conn.Pipeline()
		plain   = t.settle
		settled *redis.Cmd
		read    *redis.Cmd
		entries []entry
	)
	defer func() {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.admit(entries, asked)
		if s.fetching -= t.fetches(); t.overlaps {
			s.overlap.places -= t.places()
		}
		s.leases.Changed.Broadcast()
	}()
	if slices.ContainsFunc(plain, settlement.isCopy) {
		plain = slices.DeleteFunc(slices.Clone(plain), settlement.isCopy)
	}
	if len(plain) > 0 {
		eval := settleScript.EvalSha
		if !s.loaded {
			eval, s.loaded = settleScript.Eval, true
		}
		settled = eval(ctx, pipe, s.b.keys(), s.b.settleArgs(s.owner, t.owns, plain)...)
	}
	finishCopies := s.sendCopies(ctx, pipe, t.settle)
	if t.read {
		read = s.sendRead(ctx, pipe, t.want)
	}
	_, _ = pipe.Exec(ctx) // each command has its own error
	err := finishCopies()
	if settled != nil {
		err = cmp.Or(s.finishSettle(ctx, plain, settled), err)
	}
	if err == nil && t.read {
		entries, err = s.finishRead(read, t.want)
	}
	if err == nil && t.sweep {
		err = s.sweep(ctx)
	}
	if err == nil && t.claim {
		entries, err = s.claim(ctx, t.want)
	}
	if err == nil && t.peek {
		err = s.peek(ctx)
	}
	if err == nil && s.outage.Load() != nil { // the claim has shown that the server is a master
		err = s.resume(ctx)
	}
	return err
}

// sweep does the periodic work that needs no place in the window.
func (s *session) sweep(ctx context.Context) error {
	err := cmp.Or(s.b.releaseOrphans(ctx), s.b.checkExpiry(ctx))
	if err != nil || !s.b.trims() {
		return err
	}
	q := s.b.queue.Redis
	reply, err := trimScript.Run(ctx, s.b.conn, s.b.keys(), q.Group, s.owner,
		time.Duration(q.KeepAcked).Milliseconds(), trimBatch, s.cleanedTo, fetchBytes).Slice()
	s.cleanedTo = at[string](reply, 1)
	s.b.pinned.Store(s.cleanedTo != "")
	if at[string](reply, 0) == "more" {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.sweepAt, s.restUntil = time.Now().Add(linger), time.Time{}
	}
	return err
}
