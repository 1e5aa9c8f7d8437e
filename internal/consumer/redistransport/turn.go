package redistransport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
)

const (
	// linger is how long a settlement waits for others while the workers have enough to do.
	linger = 2 * time.Millisecond
	// sweepInterval is the longest time between two sweeps. A sweep renews the session's leases (its ownership of
	// pending entries), claims entries whose leases have expired, trims the stream, and checks health.
	sweepInterval = time.Second
	// trimBatch is about how many entries one script deletes.
	trimBatch = 20_000
)

// schedule says when a session has something to do.
type schedule struct {
	flushAt, claimAt, sweepAt, countAt time.Time
	// restUntil is when a resting session, which has no entries, sweeps again. clockAhead is the server's clock minus
	// this machine's.
	restUntil  time.Time
	clockAhead time.Duration
	// cleanedTo is the id up to which trim.lua has deleted the acked entries behind an old pending entry, or "".
	cleanedTo string
	// mayHaveUnread is true if the group may have new entries. mayHaveExpired is true if it may have expired leases.
	mayHaveUnread, mayHaveExpired bool
	// lastWasClaim is true if the last fetch was a claim. Reads and claims alternate, so that neither starves the
	// other.
	lastWasClaim bool
	// isScriptLoaded is true if the server has cached settle.lua. Until then a turn sends the script's source: an
	// EVALSHA would fail, and the read in the same pipeline would run before the settlements.
	isScriptLoaded bool
	overlap        overlap
}

// turn is one iteration of the session's loop. It settles a batch, and may fetch entries and do periodic work.
type turn struct {
	settlements []settlement
	// maxPending is how many pending entries the consumer has at most before the turn. It is 0 if that is unknown,
	// because a lost reply may have delivered more entries.
	maxPending int
	// fetchLimit is how many entries to fetch, by a claim or a read.
	fetchLimit int
	// These select the work. A claim fetches due retries and entries with expired leases, and a read fetches new
	// entries. A peek is one XPENDING, which replaces the sweep while the session rests.
	claim, read, sweep, peek bool
	// countsMissed is true if the read also counts the entries that were deleted before it. A session's first read
	// does, and then one in each [sweepInterval].
	countsMissed bool
	// overlaps is true if the turn may run concurrently with another turn.
	overlaps bool
	// failure is the error of an earlier, concurrent turn. The loop handles it instead of running this turn.
	failure error
}

func (t turn) fetchCount() int {
	if t.claim || t.read {
		return t.fetchLimit
	}
	return 0
}

// run executes turns until the session ends.
func (s *session) run() {
	defer close(s.loopDone)
	var overlapping sync.WaitGroup
	defer overlapping.Wait()
	turns := make(chan turn, maxOverlap)
	defer close(turns)
	for range maxOverlap {
		overlapping.Go(func() { s.runOverlapping(turns) })
	}
	watchdog := time.AfterFunc(s.b.leaseDuration(), func() {
		err := fmt.Errorf("the server did not answer within the lease of %s", s.b.leaseDuration())
		if reason := s.outage.Load(); reason != nil {
			err = fmt.Errorf("%w: %w", err, *reason)
		}
		s.endLifetime(lostError(err))
	})
	defer watchdog.Stop()
	timer := time.NewTimer(0)
	for s.lifetime.Err() == nil {
		startedAt := time.Now()
		t, pause := s.plan(startedAt)
		if pause > 0 {
			timer.Reset(pause)
			select {
			case <-timer.C:
			case <-s.wake:
			case <-s.lifetime.Done():
			}
		} else if t.failure != nil {
			s.fail(t.failure)
		} else if t.overlaps {
			turns <- t
		} else if err := s.runTurn(s.lifetime, t); err != nil {
			s.fail(err)
		} else if t.sweep || t.peek {
			watchdog.Reset(s.leaseLeft())
			s.yieldToReads(time.Since(startedAt))
		}
	}
}

// yieldToReads puts off the next sweep by the time that the last one took. Slow sweeps would otherwise take every turn.
func (s *session) yieldToReads(duration time.Duration) {
	s.leases.Lock()
	defer s.leases.Unlock()
	if at := time.Now().Add(min(duration, s.b.leaseDuration()/6)); at.After(s.sweepAt) {
		s.sweepAt = at
	}
}

// plan returns the next turn, or else how long to pause.
func (s *session) plan(now time.Time) (t turn, pause time.Duration) {
	s.leases.Lock()
	defer s.leases.Unlock()
	t.overlaps = s.mayOverlap(now)
	if s.overlap.turns == maxOverlap || s.overlap.turns > 0 && !t.overlaps {
		return t, sweepInterval // the end of a turn wakes the loop
	}
	t.failure, s.overlap.failure = s.overlap.failure, nil
	if t.failure != nil {
		return t, 0
	}
	isSweepDue := !now.Before(s.sweepAt)
	t.peek = isSweepDue && now.Before(s.restUntil)
	t.sweep = isSweepDue && !t.peek
	if t.peek {
		s.sweepAt = now.Add(min(peekInterval, s.b.leaseDuration()/4))
	} else if t.sweep {
		s.startSweep(now)
	} else if len(s.queue) > 0 && now.Before(s.flushAt) && !s.shouldFlush() {
		return t, s.flushAt.Sub(now)
	}
	if s.outage.Load() == nil {
		t.fetchLimit, t.maxPending = s.capacity(), s.leases.Len()+len(s.queue)
	}
	n := min(len(s.queue), maxBatch)
	if t.overlaps {
		n = s.limitToHalf(&t)
	}
	t.claim = t.sweep || t.fetchLimit > 0 && !now.Before(s.claimAt) && (!s.lastWasClaim || !s.mayHaveUnread)
	t.read = !t.claim && t.fetchLimit > 0 && s.mayHaveUnread
	if len(s.queue) == 0 && !t.claim && !t.read && !t.peek {
		pause = s.sweepAt.Sub(now)
		if t.fetchLimit > 0 {
			pause = min(pause, s.claimAt.Sub(now))
		}
		return t, pause
	}
	if t.read && s.b.isWorkQueue && !now.Before(s.countAt) {
		t.countsMissed = true
		s.countAt = now.Add(sweepInterval)
	}
	t.settlements, s.queue = s.queue[:n:n], s.queue[n:]
	s.inTransit += t.fetchCount()
	if t.fetchCount() > 0 {
		s.lastWasClaim = t.claim
	}
	if t.overlaps {
		s.overlap.turns, s.overlap.reserved = s.overlap.turns+1, s.overlap.reserved+t.maxEntries()
	}
	return t, 0
}

// shouldFlush reports whether the queued settlements should be sent without waiting for more. s.leases is locked.
func (s *session) shouldFlush() bool {
	return s.leases.Active() < s.b.workers || len(s.queue) >= min(maxBatch, (s.leases.Capacity()-s.b.workers)/2)
}

// startSweep queues the renewals, or begins a rest. s.leases is locked.
func (s *session) startSweep(now time.Time) {
	s.sweepAt, s.flushAt, s.mayHaveExpired = now.Add(min(sweepInterval, s.b.leaseDuration()/6)), now, true
	s.renew(now)
	if s.leases.Len() == 0 {
		s.restUntil = now.Add(jitter(maxRest))
	}
}

// runTurn carries out a turn. Settlements come first, so a session never owns more entries than its window allows.
func (s *session) runTurn(ctx context.Context, t turn) error {
	var (
		requestedAt = time.Now()
		pipe        = s.b.conn.Pipeline()
		nonCopies   = t.settlements
		settleCmd   *redis.Cmd
		read        *redis.Cmd
		entries     []entry
	)
	defer func() {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.admit(entries, requestedAt)
		s.inTransit -= t.fetchCount()
		if t.overlaps {
			s.overlap.reserved -= t.maxEntries()
		}
		s.leases.Changed.Broadcast()
	}()
	if slices.ContainsFunc(nonCopies, settlement.isCopy) {
		nonCopies = slices.DeleteFunc(slices.Clone(nonCopies), settlement.isCopy)
	}
	if len(nonCopies) > 0 {
		eval := settleScript.EvalSha
		if !s.isScriptLoaded {
			eval, s.isScriptLoaded = settleScript.Eval, true
		}
		settleCmd = eval(ctx, pipe, s.b.keys(), s.b.settleArgs(s.owner, t.maxPending, nonCopies)...)
	}
	finishCopies := s.sendCopies(ctx, pipe, t.settlements)
	if t.read {
		read = s.sendRead(ctx, pipe, t)
	}
	redisapi.Exec(ctx, pipe)
	err := finishCopies()
	if settleCmd != nil {
		err = cmp.Or(s.finishSettle(ctx, nonCopies, settleCmd), err)
	}
	if err == nil && t.read {
		entries, err = s.finishRead(read, t)
	}
	if err == nil && t.sweep {
		err = s.sweep(ctx)
	}
	if err == nil && t.claim {
		entries, err = s.claim(ctx, t.fetchLimit)
	}
	if err == nil && t.peek {
		err = s.peek(ctx)
	}
	if err == nil && s.outage.Load() != nil { // the claim has shown that the server is a master
		err = s.resume(ctx)
	}
	if err == nil {
		s.answeredAt.Store(new(time.Now()))
	}
	return err
}

// sweep does the periodic work that needs no capacity in the window.
func (s *session) sweep(ctx context.Context) error {
	err := cmp.Or(s.b.releaseLeftovers(ctx), s.b.checkExpiry(ctx))
	if err != nil || !s.b.trims() {
		return err
	}
	q := s.b.queue.Redis
	reply, err := trimScript.Run(ctx, s.b.conn, s.b.keys(), q.Group, s.owner,
		time.Duration(q.KeepAcked).Milliseconds(), trimBatch, s.cleanedTo, fetchBytes).Slice()
	s.cleanedTo = elementAt[string](reply, 1)
	s.b.isTrimBlocked.Store(s.cleanedTo != "")
	if elementAt[string](reply, 0) == "more" {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.sweepAt, s.restUntil = time.Now().Add(linger), time.Time{}
	}
	return err
}
