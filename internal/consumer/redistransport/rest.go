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

// A session without entries rests. It then checks its group with one XPENDING (a peek). That replaces the periodic
// maintenance (a sweep), which takes a dozen commands.
const (
	// peekInterval is how soon a resting session notices the retries and requeues of other consumers.
	peekInterval = 1250 * time.Millisecond
	// maxRest is the longest time without a sweep. Sweeps keep the consumer listed as active in its group.
	maxRest = redistopology.ActiveWithin * 5 / 6
)

// jitter shortens a time by up to half, so that topics which opened together do not send together.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/2) }

// peek schedules a claim for the retry that is due first. It ends the rest if a consumer has unsettled entries, because
// they must be claimed if that consumer dies. It also ends the rest while health is degraded, so that a sweep checks it
// again.
func (s *session) peek(ctx context.Context) error {
	q := s.b.queue.Redis
	pending, err := s.b.conn.XPending(ctx, q.Stream, q.Group).Result()
	if err != nil {
		return fmt.Errorf("counting pending entries: %w", err)
	}
	leasedCount, isDegraded := pending.Count, len(s.b.Monitor().Degraded) > 0
	s.leases.Lock()
	defer s.leases.Unlock()
	// Waiting retries belong to placeholder consumers whose names end with the time from which to check them.
	for name, entries := range pending.Consumers {
		if suffix, isWaiting := strings.CutPrefix(name, redistopology.WaitingPrefix); isWaiting {
			leasedCount -= entries
			dueMillis, _ := strconv.ParseInt(strings.TrimPrefix(suffix, "-"), 10, 64) // a name without a time is due now
			if due := time.UnixMilli(dueMillis).Add(-s.clockAhead); due.Before(s.claimAt) {
				s.claimAt = due
			}
		}
	}
	if leasedCount > 0 || isDegraded {
		s.sweepNow()
	}
	return nil
}

// sweepNow makes the next turn a sweep. s.leases is locked.
func (s *session) sweepNow() { s.sweepAt, s.restUntil = time.Time{}, time.Time{} }
