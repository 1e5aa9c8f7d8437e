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
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Consumers get no new message while the old queue waits for its unacked ones. This file keeps that pause short.

const (
	// firstPatience is how long consumers may settle no message before a rollback. It covers a quorum queue's tick.
	firstPatience = 8 * time.Second
	// Between two attempts, consumers get at least minRest, and up to maxRest to catch up.
	minRest, maxRest = 10 * time.Second, 2 * time.Minute
	// A run makes short attempts for 1/attemptsPart of its time. The queue may never be free of waiting messages, so
	// the last attempt uses the remaining time.
	attemptsPart = 4
)

// stalledError ends an attempt. diverted counts the messages that it has held back.
type stalledError struct {
	depth    rmqadmin.Depth
	diverted int64
}

func (e *stalledError) Error() string { return e.depth.String() + ", and its consumers settle none" }

// recreateInAttempts repeats a recreate that was rolled back to let consumers continue.
func (m *run) recreateInAttempts(ctx context.Context) error {
	deadline, limited := ctx.Deadline()
	lastAttempt := time.Now().Add(time.Until(deadline) / attemptsPart)
	for m.patience = firstPatience; ; {
		if limited && time.Now().After(lastAttempt) {
			m.patience = time.Until(deadline)
		}
		err := m.recreate(ctx)
		undone, rolledBack := errors.AsType[*UndoneError](err)
		stall, stalled := errors.AsType[*stalledError](err)
		if !rolledBack || !stalled {
			return err
		}
		m.step = StepRest
		m.progress(Progress{Waiting: stall.Error()})
		if err := m.rest(ctx, stall); err != nil {
			undone.Err = fmt.Errorf("%w: %w", stall, err)
			return undone
		}
	}
}

// rest lets consumers handle the messages that an attempt has held back. If they finish hardly any, their handlers are
// slow, and the next attempt waits longer for them.
func (m *run) rest(ctx context.Context, stall *stalledError) error {
	for end := time.Now().Add(maxRest); time.Now().Before(end); {
		if err := sleep.For(ctx, minRest); err != nil {
			return err
		}
		depth, err := m.Client.LastCount(ctx, m.VHost, m.Queue.Name)
		slow := depth.Total >= stall.depth.Total+stall.diverted-stall.diverted/10
		if slow {
			m.patience *= 2
		}
		if slow || depth.Ready == 0 {
			return err
		}
	}
	return nil
}

// stallDetector tells consumers that work off their prefetched messages from those that only wait.
type stallDetector struct {
	// total is the queue's last count, and followed the number of messages that were moved by then.
	total, followed int64
	since           time.Time
}

// observe returns for how long no message was settled. A requeue does not count: retries that end one after
// another would prolong the pause.
func (s *stallDetector) observe(total, followed int64, now time.Time) time.Duration {
	if s.since.IsZero() || total > s.total || s.total-total > followed-s.followed {
		s.since = now
	}
	if total != s.total {
		s.total, s.followed = total, followed
	}
	return now.Sub(s.since)
}

// checkWait reports the unacked messages. It returns an error if the diverted messages should not wait for them.
func (d *drain) checkWait(ctx context.Context) error {
	depth, err := d.Client.LastCount(ctx, d.VHost, d.queue)
	if err != nil {
		return err
	}
	d.hasUnacked.Store(depth.Unacknowledged > 0)
	if depth.Unacknowledged > 0 {
		d.waitFor(depth)
	}
	requeued := d.followed.Load()
	stalled := d.stall.observe(depth.Total, requeued, time.Now()) >= d.patience
	if d.From != "" || depth.Total == 0 { // a successor's consumers already get the new messages
		return nil
	}
	temp, err := d.Client.ExactDepths(ctx, d.VHost, []string{d.names.Queue.Name})
	if err != nil || temp[0].Ready == 0 {
		return err
	}
	diverted := temp[0].Ready
	used := demand{diverted, diverted * d.averageSize(ctx, temp[0].Queue), time.Since(d.begun)}
	if why, err := d.tempHazard(ctx, used); why != "" || err != nil {
		return cmp.Or(err, fmt.Errorf("%s, and %s. Apply again when its consumers have settled them", depth, why))
	}
	if !stalled || diverted <= requeued {
		return nil
	}
	live, err := d.Client.Queue(ctx, d.VHost, d.queue)
	delayedByBroker := depth.Total > depth.Ready+depth.Unacknowledged
	if err == nil && (delayedByBroker || d.pulseEnded.Load() || !ConsumersRelease(live)) {
		err = &stalledError{depth, diverted}
	}
	return err
}

// ConsumersRelease reports whether every consumer of a queue is known to requeue its waiting messages for a migration.
func ConsumersRelease(live rmqadmin.LiveQueue) bool {
	keeps := func(c rmqadmin.Consumer) bool { return !c.Releases }
	return live.Subscribed != nil && !slices.ContainsFunc(live.Subscribed, keeps)
}

// pulse asks a queue's consumers to requeue their waiting messages, until ctx ends: see [rmqtopology.PulseDetector].
// Its own consumers have the lowest priority, so [drain.follow] gets the messages.
func (d *drain) pulse(ctx context.Context) {
	defer d.pulseEnded.Store(true)
	conn, err := d.broker.Dial(ctx, " (migration of "+d.queue+", signal)")
	if err != nil {
		return
	}
	closeConn := sync.OnceFunc(func() { _ = conn.Close(context.WithoutCancel(ctx)) })
	defer closeConn()
	context.AfterFunc(ctx, closeConn)
	args := amqp091.Table{rmqtopology.ArgConsumerPriority: int32(math.MinInt32), rmqtopology.ArgReleases: true}
	for step := 0; err == nil && sleep.For(ctx, rmqtopology.PulseStep) == nil; step++ {
		if !d.hasUnacked.Load() {
			continue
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
