package migration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// cancelTimeout is how long the broker may take to cancel the consumer of a deleted queue.
	cancelTimeout = 15 * time.Second
	// forwardPrefetch is large enough for the messages that consumers requeue at once. Messages beyond it would be
	// redelivered to those consumers. The forwarding still copies only [rmqtransfer.DefaultPrefetch] at a time.
	forwardPrefetch = 1 << 14
)

// drain empties and deletes one queue.
type drain struct {
	*run
	queue string
	// The function detach stops the routing of new messages to the queue. It is called before each attempt to delete.
	detach func() error
	// lastCheckAt is when checkAbort last read from the broker.
	lastCheckAt time.Time
	// backlogText describes the messages that keep the queue from being deleted.
	backlogText string
	// stopForwarding is nil until startForwarding is called. forwardedCount counts the messages forwarded since then.
	stopForwarding func(isDeleted bool)
	forwardedCount atomic.Int64
	// isForwarding is true until the forwarding ends.
	isForwarding atomic.Bool
	// forwardErr is the error that ended the forwarding. hasSignalEnded is true once consumers are no longer asked to
	// requeue.
	forwardErr     atomic.Pointer[error]
	hasSignalEnded atomic.Bool
	// hasUnacked is true if the queue's last reported depth included unacked messages.
	hasUnacked atomic.Bool
	stall      stallDetector
	// keepsExpired is true once the queue is known to have a dead-letter route. Only signalRequeue uses it.
	keepsExpired bool
	// nextReleaseAt is when waiting dead letters count as stuck. It is zero while none wait.
	nextReleaseAt time.Time
}

// drainAndDelete moves a queue's remaining messages, waits for unacked ones, and deletes the queue.
func (m *run) drainAndDelete(ctx context.Context, queue string, detach func() error) error {
	d := &drain{run: m, queue: queue, detach: detach}
	if m.isOldStream(queue) && !m.Discard {
		return d.copyAndDeleteStream(ctx)
	}

	err := d.retryUntilDeleted(ctx)
	if d.stopForwarding != nil {
		d.stopForwarding(err == nil)
	}
	if err == nil && d.hasClients() {
		m.report.ByName = int(m.sentByNameCount.Load())
	}
	if err == nil {
		m.reportProgress(Progress{}) // a quick step may not have reported yet
	} else if ctx.Err() != nil && d.catchQueue != "" && !d.nextReleaseAt.IsZero() {
		err = fmt.Errorf("%s, and RabbitMQ routes those only every three minutes: %w", d.backlogText, ctx.Err())
	} else if ctx.Err() != nil && d.backlogText != "" {
		err = fmt.Errorf("%s, and its consumers must settle their unacknowledged messages: %w", d.backlogText, ctx.Err())
	} else if ctx.Err() != nil {
		err = fmt.Errorf("waiting until queue %q is empty: %w", queue, err)
	}
	return err
}

// drainAndKeep moves the messages that a detached queue's consumers requeue, until they have none. It ends early if a
// message arrives by name, because the queue may then never be empty.
func (m *run) drainAndKeep(ctx context.Context, queue string) error {
	if consumers, err := m.Client.ConsumerCount(ctx, m.VHost, queue); consumers == 0 {
		return err
	}

	d := &drain{run: m, queue: queue, detach: func() error { return nil }}
	err := d.retryUntilDeleted(ctx)
	if d.stopForwarding != nil {
		d.stopForwarding(false)
	}

	if errors.As(err, new(*ByNameError)) {
		return nil
	}
	return err
}

func (d *drain) retryUntilDeleted(ctx context.Context) error {
	if err := d.begin(ctx); err != nil {
		return err
	}
	for {
		err := d.tryDelete(ctx)
		notEmpty, isNotEmpty := errors.AsType[*rmqadmin.NotEmptyError](err)
		if !isNotEmpty {
			return err
		}
		depth := notEmpty.Depths[0]
		// Without AMQP the messages cannot be moved, so fail. Keep waiting only for an old hold queue, whose messages
		// leave by expiring.
		if d.broker == nil && (d.queue != d.oldName() || d.Queue.Role != topology.RoleHold) {
			return fmt.Errorf("%s, and %w", depth, ErrNoAMQP)
		}
		if depth.Unacknowledged > 0 || d.backlogText != "" {
			d.startForwarding(ctx)
		}
		d.reportWaiting(depth)
		err = sleep.For(ctx, movePause)
		if err == nil && depth.Queue != d.queue {
			err = d.deleteReturningQueues(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// hasClients reports whether the drain must consider the queue's consumers and publishers.
func (d *drain) hasClients() bool { return d.queue == d.oldName() && d.broker != nil && !d.Discard }

// begin detaches and empties the old queue. A message that reaches it afterwards was requeued, or sent by name (through
// the default exchange).
func (d *drain) begin(ctx context.Context) error {
	if !d.hasClients() {
		return nil
	}
	consumers, err := d.Client.ConsumerCount(ctx, d.VHost, d.queue)
	if err == nil {
		err = d.detachAndMove(ctx)
	}
	if err != nil {
		return err
	}
	d.hadConsumers = consumers > 0
	inBacklog := d.sentByNameCount.Swap(0) > 0
	if consumers > 0 {
		d.startForwarding(ctx)
	}
	deadline := time.Now().Add(d.watchTime(ctx, inBacklog, consumers > 0))
	for err == nil && time.Now().Before(deadline) {
		if err = d.checkAbort(ctx); err == nil {
			err = sleep.For(ctx, min(movePause, time.Until(deadline)))
		}
	}
	return err
}

func (d *drain) detachAndMove(ctx context.Context) error {
	if err := d.detach(); err != nil {
		return err
	}

	// The forwarding takes every ready message. A second move beside it would double what a kill can duplicate.
	if d.isForwarding.Load() {
		return d.verifyRoutes(ctx, d.queue)
	}
	_, err := d.move(ctx, d.queue, nil)
	return err
}

func (d *drain) tryDelete(ctx context.Context) error {
	request := rmqadmin.SafeDelete{
		VHost: d.VHost, Queues: []string{d.queue}, AlsoEmpty: d.returningQueues(),
		DeleteNonEmpty: d.Discard && (d.queue == d.oldName() || d.broker == nil),
	}
	if d.KeepOld {
		request = rmqadmin.SafeDelete{VHost: d.VHost, AlsoEmpty: []string{d.queue}}
	}
	if d.hasClients() {
		request.Watch = func() error { return d.checkAbort(ctx) }
	}
	if err := d.detachAndMove(ctx); err != nil {
		return err
	}
	if err := d.checkAbort(ctx); err != nil {
		return err
	}
	result, err := d.Client.SafeDelete(ctx, request)
	if d.queue == d.oldName() {
		d.lateBindings = append(d.lateBindings, result.Bindings...)
	}
	return err
}

// checkAbort returns an error if the drain must be aborted.
func (d *drain) checkAbort(ctx context.Context) error {
	if !d.hasClients() {
		return nil
	}
	if time.Since(d.lastCheckAt) >= movePause {
		d.lastCheckAt = time.Now()
		if err := d.checkWait(ctx); err != nil {
			return err
		}
	}
	// Abort if forwarding has failed. Messages that arrive by name would then go to consumers and not be noticed.
	if err := d.forwardErr.Load(); err != nil {
		return fmt.Errorf("watching queue %q for new messages: %w", d.queue, *err)
	}
	return d.checkByName()
}

func (d *drain) reportWaiting(depth rmqadmin.Depth) {
	d.backlogText = depth.String()
	d.reportProgress(Progress{Left: int(depth.Total), Waiting: d.backlogText})
}

// followOptions returns the options of a move that lasts until its context ends, and counts in d.forwardedCount.
func (d *drain) followOptions() rmqtransfer.Options {
	o := d.transferOptions(d.queue)
	o.Follow = true

	edit := o.Edit
	o.Edit = func(original *amqp091.Delivery, publishing *amqp091.Publishing) {
		d.forwardedCount.Add(1)
		edit(original, publishing)
	}

	if d.queue != d.Queue.Name && d.mustWaitForCapacity(d.capacity) {
		o.Target = d.Queue.Name
		o.Capacity = d.capacity.Messages
	}
	return o
}

// startForwarding moves the old queue's messages as soon as they are ready, and asks consumers to requeue messages that
// wait for a retry. Otherwise a consumer that keeps a message unacked between retries would get its message back until
// its last retry.
func (d *drain) startForwarding(ctx context.Context) {
	if d.stopForwarding != nil || !d.hasClients() || !d.maySubscribe(d.queue) {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	o := d.followOptions()
	o.Prefetch = forwardPrefetch
	var report transfer.Report
	var wg sync.WaitGroup
	d.isForwarding.Store(true)
	wg.Go(func() { d.signalRequeue(ctx) })
	wg.Go(func() {
		defer cancel()
		defer d.isForwarding.Store(false)
		var err error
		report, err = rmqtransfer.Move(ctx, o)
		hasExclusiveConsumer := amqp.ReplyCode(err) == amqp091.AccessRefused
		if err != nil && !hasExclusiveConsumer && !errors.Is(err, rmqtransfer.ErrFull) {
			d.forwardErr.Store(&err)
		}
	})
	d.stopForwarding = func(isDeleted bool) {
		var timeout time.Duration
		if isDeleted { // prefetched messages now exist only here, so forward until the broker cancels the consumer
			timeout = cancelTimeout
		}
		defer time.AfterFunc(timeout, cancel).Stop()
		wg.Wait()
		d.addToReport(report)
	}
}
