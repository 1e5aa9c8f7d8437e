package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// While a queue is recreated, new messages are diverted to a temporary queue. The old queue is deleted only after its
// unacked messages are settled, and its consumers get no new message meanwhile. This file keeps that pause short: if
// they settle nothing, the attempt is rolled back and repeated later.

const (
	// initialStallTimeout is how long consumers may settle no message before a rollback. It covers the interval at which a
	// quorum queue refreshes its counts.
	initialStallTimeout = 8 * time.Second
	// Between two attempts, consumers get at least minCatchUpTime, and up to maxCatchUpTime to catch up.
	minCatchUpTime, maxCatchUpTime = 10 * time.Second, 2 * time.Minute
	// shortAttemptsDivisor limits attempts with a short stall timeout to the first quarter of the migration's timeout.
	// Consumers may always have unacked messages, so the last attempt uses the remaining time.
	shortAttemptsDivisor = 4
)

// stalledError ends an attempt. divertedCount counts the messages that wait in the temporary queue.
type stalledError struct {
	depth         rmqadmin.Depth
	divertedCount int64
}

func (e *stalledError) Error() string { return e.depth.String() + ", and its consumers settle none" }

// recreateInAttempts repeats a recreate that was rolled back to let consumers continue.
func (m *run) recreateInAttempts(ctx context.Context) error {
	deadline, hasDeadline := ctx.Deadline()
	shortAttemptsEnd := time.Now().Add(time.Until(deadline) / shortAttemptsDivisor)
	for m.stallTimeout = initialStallTimeout; ; {
		if hasDeadline && time.Now().After(shortAttemptsEnd) {
			m.stallTimeout = time.Until(deadline)
		}
		err := m.recreate(ctx)
		undoneErr, rolledBack := errors.AsType[*UndoneError](err)
		stall, isStalled := errors.AsType[*stalledError](err)
		if rolledBack && rmqadmin.IsMemberAway(err) {
			continue // the next attempt waits for the node, and refuses if it stays away
		}
		if !rolledBack || !isStalled {
			return err
		}
		m.step = StepRest
		m.reportProgress(Progress{Waiting: stall.Error()})
		if err := m.waitForCatchUp(ctx, stall); err != nil {
			undoneErr.Err = fmt.Errorf("%w: %w", stall, err)
			return undoneErr
		}
	}
}

// waitForCatchUp lets consumers handle the messages that an attempt has held back. If they finish hardly any, their
// handlers are slow, and the next attempt waits longer for them.
func (m *run) waitForCatchUp(ctx context.Context, stall *stalledError) error {
	for end := time.Now().Add(maxCatchUpTime); time.Now().Before(end); {
		if err := sleep.For(ctx, minCatchUpTime); err != nil {
			return err
		}
		depth, err := m.Client.LatestDepth(ctx, m.VHost, m.Queue.Name)
		// The consumers are slow if the backlog has shrunk by at most a tenth of the diverted messages.
		isSlow := depth.Total >= stall.depth.Total+stall.divertedCount-stall.divertedCount/10
		if isSlow {
			m.stallTimeout *= 2
		}
		if isSlow || depth.Ready == 0 {
			return err
		}
	}
	return nil
}

// stallDetector distinguishes consumers that process their prefetched messages from consumers that only keep them
// unacked.
type stallDetector struct {
	// The field total is the queue's last depth, and forwardedCount the number of messages that were moved by then.
	total, forwardedCount int64
	lastProgressAt        time.Time
}

// observe records the queue's depth, and returns for how long consumers have made no progress. The time restarts if the
// depth grows, or falls by more than the number of forwarded messages. A requeue is thus not progress: retries that end
// one after another would prolong the pause.
func (s *stallDetector) observe(total, forwardedCount int64, now time.Time) time.Duration {
	if s.lastProgressAt.IsZero() || total > s.total || s.total-total > forwardedCount-s.forwardedCount {
		s.lastProgressAt = now
	}
	if total != s.total {
		s.total, s.forwardedCount = total, forwardedCount
	}
	return now.Sub(s.lastProgressAt)
}

// checkWait decides whether to keep waiting for the old queue's unacked messages, and reports them as progress. It
// returns an error if the consumers have stalled, or if the temporary queue nears a policy's limit.
func (d *drain) checkWait(ctx context.Context) error {
	depth, err := d.Client.LatestDepth(ctx, d.VHost, d.queue)
	if err != nil {
		return err
	}
	d.hasUnacked.Store(depth.Unacknowledged > 0)
	if depth.Unacknowledged > 0 {
		d.reportWaiting(depth)
	}
	if err := d.releaseStuck(ctx, depth); err != nil {
		return err
	}

	// The consumers have not stalled while the forwarding is behind them.
	if depth.Ready > 0 && d.isForwarding.Load() {
		d.stall = stallDetector{}
	}
	requeuedCount := d.forwardedCount.Load()
	isStalled := d.stall.observe(depth.Total, requeuedCount, time.Now()) >= d.stallTimeout
	// Keep waiting if the queue is empty, or in a rename, in which new messages already reach the new queue and its
	// consumers.
	if d.From != "" || depth.Total == 0 {
		return nil
	}
	tempDepths, err := d.Client.ExactDepths(ctx, d.VHost, []string{d.names.TempQueue.Name})
	if err != nil || tempDepths[0].Ready == 0 {
		return err
	}
	divertedCount := tempDepths[0].Ready
	currentDemand := demand{
		divertedCount, divertedCount * d.averageSize(ctx, tempDepths[0].Queue), time.Since(d.attemptStart),
	}
	if reason, err := d.tempQueueRisk(ctx, currentDemand); reason != "" || err != nil {
		return cmp.Or(err, fmt.Errorf("%s, and %s. Apply again when its consumers have settled them", depth, reason))
	}
	if !isStalled || divertedCount <= requeuedCount {
		return nil
	}
	live, err := d.Client.Queue(ctx, d.VHost, d.queue)
	delayedByBroker := depth.Waiting() > 0
	if err == nil && (delayedByBroker || d.hasSignalEnded.Load() || !AllConsumersRequeue(live.ConsumerDetails)) {
		err = &stalledError{depth, divertedCount}
	}
	return err
}

// AllConsumersRequeue reports whether every consumer of a queue is known to requeue, during a migration, the messages
// that it keeps unacked until their retry. A nil list stands for unknown consumers.
func AllConsumersRequeue(consumers []rmqadmin.Consumer) bool {
	keepsMessages := func(c rmqadmin.Consumer) bool { return !c.RequeuesForMigration }
	return consumers != nil && !slices.ContainsFunc(consumers, keepsMessages)
}

// idleConsumerArguments are for a consumer that gets a message only if no other consumer can take it.
func idleConsumerArguments() amqp091.Table {
	return amqp091.Table{rmqtopology.ArgConsumerPriority: int32(math.MinInt32), rmqtopology.ArgReleases: true}
}

// signalRequeue asks a queue's consumers to requeue their waiting messages, until ctx ends. The signal is a consumer
// count that rises and falls: see [rmqtopology.PulseDetector]. The consumers that it adds for this have the lowest
// priority, so [drain.startForwarding] gets the messages.
func (d *drain) signalRequeue(ctx context.Context) {
	defer d.hasSignalEnded.Store(true)
	conn, err := d.broker.Dial(ctx, " (migration of "+d.queue+", signal)")
	if err != nil {
		return
	}
	closeConn := sync.OnceFunc(func() { _ = conn.Close(context.WithoutCancel(ctx)) })
	defer closeConn()
	context.AfterFunc(ctx, closeConn)
	args := idleConsumerArguments()
	for step := 0; err == nil && sleep.For(ctx, rmqtopology.PulseStep) == nil; step++ {
		if !d.hasUnacked.Load() {
			continue
		}
		if !d.mayAskToRequeue(ctx, conn) {
			return
		}
		var ch *amqp091.Channel
		if ch, err = conn.Channel(); err != nil {
			return
		}
		err = ch.Qos(1, 0, false)
		for i := 0; i < rmqtopology.PulseConsumers && err == nil; i++ {
			_, err = conn.ConsumeWith(ch, d.queue, fmt.Sprintf("migration-%d-%d", step, i), args)
		}
		err = cmp.Or(err, sleep.For(ctx, rmqtopology.PulseStep), ch.Close())
	}
}
