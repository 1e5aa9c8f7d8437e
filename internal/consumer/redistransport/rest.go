package redistransport

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// A session without entries rests. It then peeks at its group with one command, in place of a sweep's dozen.
const (
	// peekEvery is how soon a resting session notices the retries and hand-backs of other consumers.
	peekEvery = 1250 * time.Millisecond
	// restFor is the longest time without a sweep, which shows the consumer as active.
	restFor = redistopology.ActiveWithin * 5 / 6
)

// jitter shortens a time by up to half, so that topics which opened together do not send together.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/2) }

// peek schedules a claim for the earliest waiting entry. It ends the rest if a lease may expire, or health may change.
func (s *session) peek(ctx context.Context) error {
	q := s.b.queue.Redis
	pending, err := s.b.conn.XPending(ctx, q.Stream, q.Group).Result()
	if err != nil {
		return fmt.Errorf("counting pending entries: %w", err)
	}
	leased, troubled := pending.Count, len(s.b.Monitor().Degraded) > 0
	s.leases.Lock()
	defer s.leases.Unlock()
	for name, entries := range pending.Consumers {
		if suffix, waits := strings.CutPrefix(name, redistopology.WaitingPrefix); waits {
			leased -= entries
			opens, _ := strconv.ParseInt(strings.TrimPrefix(suffix, "-"), 10, 64) // a bucket without a time is open
			if due := time.UnixMilli(opens).Add(-s.clockAhead); due.Before(s.claimAt) {
				s.claimAt = due
			}
		}
	}
	if leased > 0 || troubled {
		s.sweepNow()
	}
	return nil
}

// sweepNow makes the next turn a sweep. s.leases is locked.
func (s *session) sweepNow() { s.sweepAt, s.restUntil = time.Time{}, time.Time{} }
