package redistransport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// retryDelay is the pause after a failed request.
const retryDelay = 250 * time.Millisecond

// fail handles the error of a turn (one iteration of the session's loop), and makes the next turn test the server. It
// ends the session if the failure is permanent, or if the session has no lease (unsettled delivery) and no unsent
// settlement.
func (s *session) fail(err error) {
	s.leases.Lock()
	isIdle := s.leases.Len() == 0 && len(s.queue) == 0
	s.sweepNow()
	s.isScriptLoaded, s.mayHaveUnread = false, true
	s.leases.Unlock()
	if isIdle || isPermanent(err) || s.lifetime.Err() != nil {
		s.endLifetime(lostError(err))
		return
	}
	if s.outage.Swap(&err) == nil {
		s.b.log.Warn("no connection; handlers continue while their leases last", "error", err)
	}
	s.b.conn.Refresh(s.lifetime)
	_ = sleep.For(s.lifetime, retryDelay) // the loop checks the session's lifetime
}

// resume ends an outage by comparing the session with its consumer's pending entries. It ends the leases of entries
// that another consumer has claimed or the server has lost, and requeues entries whose delivery never arrived.
func (s *session) resume(ctx context.Context) error {
	q := s.b.queue.Redis
	pending, err := s.b.conn.XPendingExt(ctx, &redis.XPendingExtArgs{
		Stream: q.Stream, Group: q.Group, Consumer: s.owner, Start: "-", End: "+", Count: math.MaxInt32,
	}).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		return fmt.Errorf("listing pending entries: %w", err)
	}
	pendingCounts := make(map[string]int64, len(pending))
	for _, p := range pending {
		pendingCounts[p.ID] = p.RetryCount
	}
	s.b.requestsFailed.Add(1)
	s.b.log.Info("reconnected")
	s.leases.Lock()
	defer s.leases.Unlock()
	for l := range s.leases.All() {
		if pendingCounts[l.Key] == l.Data.count {
			delete(pendingCounts, l.Key)
		} else if l.Data.isPending() {
			s.lose(l)
		}
	}
	for _, x := range s.queue {
		delete(pendingCounts, x.Key)
	}
	for id, count := range pendingCounts {
		s.enqueue(settlement{lease: &lease{Key: id, Data: entry{id: id, count: count}}, verb: verbHandBack})
	}
	s.outage.Store(nil)
	return nil
}
