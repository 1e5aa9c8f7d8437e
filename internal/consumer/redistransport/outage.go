package redistransport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// retryEvery is the pause after a failed request.
const retryEvery = 250 * time.Millisecond

// fail takes the error of a turn, and has the next turn test the server. It ends the session if the failure is
// permanent, or if no lease and no settlement is left to save.
func (s *session) fail(err error) {
	s.leases.Lock()
	idle := s.leases.Len() == 0 && len(s.queue) == 0
	s.sweepNow()
	s.loaded, s.unread = false, true
	s.leases.Unlock()
	if idle || isPermanent(err) || s.alive.Err() != nil {
		s.kill(lost(err))
		return
	}
	if s.outage.Swap(&err) == nil {
		s.b.log.Warn("no connection; handlers continue while their leases last", "error", err)
	}
	s.b.conn.Refresh(s.alive)
	_ = sleep.For(s.alive, retryEvery) // the loop checks alive
}

// resume ends an outage by comparing the session with what its consumer owns. It ends the leases of entries that
// another consumer has claimed or the server has lost, and hands back entries whose delivery never arrived.
func (s *session) resume(ctx context.Context) error {
	q := s.b.queue.Redis
	pending, err := s.b.conn.XPendingExt(ctx, &redis.XPendingExtArgs{
		Stream: q.Stream, Group: q.Group, Consumer: s.owner, Start: "-", End: "+", Count: math.MaxInt32,
	}).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		return fmt.Errorf("listing pending entries: %w", err)
	}
	owned := make(map[string]int64, len(pending))
	for _, p := range pending {
		owned[p.ID] = p.RetryCount
	}
	s.b.requestsFailed.Add(1)
	s.b.log.Info("reconnected")
	s.leases.Lock()
	defer s.leases.Unlock()
	for l := range s.leases.All() {
		if owned[l.Key] == l.Own.count {
			delete(owned, l.Key)
		} else if l.Own.pending() {
			s.lose(l)
		}
	}
	for _, x := range s.queue {
		delete(owned, x.Key)
	}
	for id, count := range owned {
		s.enqueue(settlement{lease: &lease{Key: id, Own: entry{id: id, count: count}}, verb: verbHandBack})
	}
	s.outage.Store(nil)
	return nil
}
