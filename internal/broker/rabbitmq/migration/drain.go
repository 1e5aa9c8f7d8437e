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
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// followPatience is how long the broker may take to cancel the consumer of a deleted queue.
	followPatience = 15 * time.Second
	// followPrefetch has capacity for the messages that consumers requeue at once. Messages beyond it would be
	// redelivered to those consumers.
	followPrefetch = 1 << 14
)

// drain empties and deletes one queue.
type drain struct {
	*run
	queue string
	// detach stops new messages. It is called before each attempt to delete.
	detach func() error
	// checked is when watch last read from the broker.
	checked time.Time
	// held describes the messages that keep the queue from being deleted.
	held string
	// stopFollowing is nil until follow is called. followed counts the messages that follow has moved.
	stopFollowing func(deleted bool)
	followed      atomic.Int64
	// followErr is why follow has failed. pulseEnded is true once consumers are no longer asked to requeue.
	followErr  atomic.Pointer[error]
	pulseEnded atomic.Bool
	// hasUnacked is true if the last count had unacked messages.
	hasUnacked atomic.Bool
	stall      stallDetector
}

// drainAndDelete moves a queue's remaining messages, waits for unacked ones, and deletes the queue.
func (m *run) drainAndDelete(ctx context.Context, queue string, detach func() error) error {
	d := &drain{run: m, queue: queue, detach: detach}
	err := d.untilDeleted(ctx)
	if d.stopFollowing != nil {
		d.stopFollowing(err == nil)
	}
	if err == nil && d.hasClients() {
		m.report.ByName = int(m.byName.Load())
	}
	if err == nil {
		m.progress(Progress{}) // a quick step may not have reported yet
	} else if ctx.Err() != nil && d.held != "" {
		err = fmt.Errorf("%s, and its consumers must settle their unacknowledged messages: %w", d.held, ctx.Err())
	}
	return err
}

func (d *drain) untilDeleted(ctx context.Context) error {
	if err := d.begin(ctx); err != nil {
		return err
	}
	for {
		err := d.tryDelete(ctx)
		notEmpty, waits := errors.AsType[*rmqadmin.NotEmptyError](err)
		if !waits {
			return err
		}
		depth := notEmpty.Depths[0]
		if d.broker == nil && (d.queue != d.old() || d.Queue.Role != topology.RoleHold) { // a hold queue drains itself
			return fmt.Errorf("%s, and %w", depth, ErrNoAMQP)
		}
		if depth.Unacknowledged > 0 || d.held != "" {
			d.follow(ctx)
		}
		d.waitFor(depth)
		err = sleep.For(ctx, movePause)
		if err == nil && depth.Queue != d.queue {
			err = d.deleteReturning(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// hasClients reports whether the drain must consider the queue's consumers and publishers.
func (d *drain) hasClients() bool { return d.queue == d.old() && d.broker != nil && !d.Discard }

// begin detaches and empties the old queue. Whatever reaches it afterwards was requeued, or sent by name.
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
	inBacklog := d.byName.Swap(0) > 0
	if consumers > 0 {
		d.follow(ctx)
	}
	for end := time.Now().Add(d.watchTime(ctx, inBacklog, consumers > 0)); err == nil && time.Now().Before(end); {
		if err = d.watch(ctx); err == nil {
			err = sleep.For(ctx, min(movePause, time.Until(end)))
		}
	}
	return err
}

func (d *drain) detachAndMove(ctx context.Context) error {
	if err := d.detach(); err != nil {
		return err
	}
	_, err := d.move(ctx, d.queue, nil)
	return err
}

func (d *drain) tryDelete(ctx context.Context) error {
	request := rmqadmin.SafeDelete{
		VHost: d.VHost, Queues: []string{d.queue}, AlsoEmpty: d.Returning,
		DeleteNonEmpty: d.Discard && (d.queue == d.old() || d.broker == nil),
	}
	if d.hasClients() {
		request.Watch = func() error { return d.watch(ctx) }
	}
	if err := d.detachAndMove(ctx); err != nil {
		return err
	}
	if err := d.watch(ctx); err != nil {
		return err
	}
	result, err := d.Client.SafeDelete(ctx, request)
	if d.queue == d.old() {
		d.late = append(d.late, result.Bindings...)
	}
	return err
}

// watch returns the reason to give up, if there is one.
func (d *drain) watch(ctx context.Context) error {
	if !d.hasClients() {
		return nil
	}
	if time.Since(d.checked) >= movePause {
		d.checked = time.Now()
		if err := d.checkWait(ctx); err != nil {
			return err
		}
	}
	if err := d.followErr.Load(); err != nil { // consumers would take the messages that arrive by name
		return fmt.Errorf("watching queue %q for new messages: %w", d.queue, *err)
	}
	return d.checkByName()
}

func (d *drain) waitFor(depth rmqadmin.Depth) {
	d.held = depth.String()
	d.progress(Progress{Left: int(depth.Total), Waiting: d.held})
}

// follow moves the old queue's messages as soon as they are ready, and asks consumers to requeue those that wait.
// Otherwise a consumer that retries in place would get its message back until its last retry.
func (d *drain) follow(ctx context.Context) {
	if d.stopFollowing != nil || !d.hasClients() {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	o := d.transfer(d.queue)
	o.Follow, o.Prefetch = true, followPrefetch
	edit := o.Edit
	o.Edit = func(original *amqp091.Delivery, moved *amqp091.Publishing) {
		d.followed.Add(1)
		edit(original, moved)
	}
	if d.queue != d.Queue.Name && d.waitsFor(d.capacity) {
		o.Target, o.Capacity = d.Queue.Name, d.capacity.Messages
	}
	var report transfer.Report
	var running sync.WaitGroup
	running.Go(func() { d.pulse(ctx) })
	running.Go(func() {
		defer cancel()
		var err error
		report, err = rmqtransfer.Move(ctx, o)
		hasExclusiveConsumer := amqp.ReplyCode(err) == amqp091.AccessRefused
		if err != nil && !hasExclusiveConsumer && !errors.Is(err, rmqtransfer.ErrFull) {
			d.followErr.Store(&err)
		}
	})
	d.stopFollowing = func(deleted bool) {
		var patience time.Duration
		if deleted { // the move has the only copy of its messages, so let it run until the broker cancels it
			patience = followPatience
		}
		defer time.AfterFunc(patience, cancel).Stop()
		running.Wait()
		d.count(report)
	}
}
