package rmqtransport

import (
	"context"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// AwaitMigration implements consumer.MigrationWatcher. A migration, which replaces the queue, signals that it needs the
// unacked messages back by adding and removing consumers. AwaitMigration polls the queue's consumer count for that
// pattern. A migration diverts new messages first, so a session that receives deliveries does not poll.
func (s *session) AwaitMigration(ctx context.Context, hasWaiting func() bool) bool {
	for s.watchesMigration && !s.stopped.Load() {
		last := s.lastDelivery()
		if sleep.For(ctx, rmqtopology.PulsePoll) != nil {
			break
		}
		if s.lastDelivery().After(last) || !hasWaiting() {
			s.migrationDetector = rmqtopology.PulseDetector{}
		} else if s.migrationDetector.Observe(s.countConsumers()) {
			return true
		}
	}
	return false
}

// countConsumers returns the queue's consumer count, or 0. It uses the consuming channel, because opening another could
// exceed a channel limit and close the connection.
func (s *session) countConsumers() int {
	s.consumerMu.Lock()
	defer s.consumerMu.Unlock()
	if s.stopped.Load() || s.currentPhase() != phaseIdle {
		return 0
	}
	// Abandon the session if the broker does not answer, because Stop and a resize wait for consumerMu.
	defer time.AfterFunc(subscribeTimeout, s.abandon).Stop()
	queue, _ := s.active.Load().ch.QueueDeclarePassive(s.queue, true, false, false, false, nil) // Receive reports errors
	return queue.Consumers
}
