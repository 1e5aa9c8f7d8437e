package migration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// streamCountLag covers two of the intervals at which a stream refreshes its message count.
	streamCountLag = 11 * time.Second
	// streamTimeout is how long a stream may deliver nothing, although it counts more messages than were copied.
	streamTimeout = 30 * time.Second
)

func (m *run) isOldStream(queue string) bool {
	return queue == m.oldName() && m.old.Type == rmqtopology.Stream
}

// copyAndDeleteStream is the drain of a stream. Reading does not empty a stream, so it is detached, copied once, and
// deleted with its messages.
func (d *drain) copyAndDeleteStream(ctx context.Context) error {
	if d.broker == nil {
		return ErrNoAMQP
	}
	if err := d.detach(); err != nil {
		return err
	}
	if err := d.verifyRoutes(ctx, d.queue); err != nil {
		return err
	}

	if err := d.copyStream(ctx); err != nil {
		return fmt.Errorf("copying the messages of stream %q: %w", d.queue, err)
	}
	d.sentByNameCount.Store(0) // those were the backlog

	request := rmqadmin.SafeDelete{VHost: d.VHost, Queues: []string{d.queue}, DeleteNonEmpty: true}
	result, err := d.Client.SafeDelete(ctx, request)
	d.lateBindings = append(d.lateBindings, result.Bindings...)
	return err
}

// errStreamEnd ends the copying of a stream that has no more messages.
var errStreamEnd = errors.New("the stream has no more messages")

// copyStream returns nil if every message of the stream has a confirmed copy.
func (d *drain) copyStream(ctx context.Context) error {
	o := d.followOptions()
	o.Reading = rmqtransfer.FromStart
	o.Progress = func(r transfer.Report) { d.reportProgress(Progress{Moved: r.Moved, Left: max(0, r.Found-r.Moved)}) }

	copying, stop := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { stop(d.awaitStreamEnd(copying)) })
	report, err := rmqtransfer.Move(copying, o)
	stop(nil)
	watcher.Wait()
	d.addToReport(report)

	if !errors.Is(err, errStreamEnd) {
		return err
	}
	if readCount := d.forwardedCount.Load(); int64(report.Moved) < readCount {
		return fmt.Errorf("the broker confirmed only %d of %d copies", report.Moved, readCount)
	}
	return nil
}

// awaitStreamEnd returns [errStreamEnd] once the stream is silent, and has delivered as many messages as it counts.
func (d *drain) awaitStreamEnd(ctx context.Context) error {
	if err := sleep.For(ctx, streamCountLag); err != nil {
		return err
	}
	backlog, err := d.countReady(ctx, d.queue)
	if err != nil {
		return err
	}

	for lastReadAt := time.Now(); time.Since(lastReadAt) < streamTimeout; {
		previousCount := d.forwardedCount.Load()
		if err := sleep.For(ctx, movePause); err != nil {
			return err
		}

		switch readCount := d.forwardedCount.Load(); {
		case readCount > backlog && d.guardsByName():
			return lateByNameError(d.queue, readCount-backlog)
		case readCount > previousCount:
			lastReadAt = time.Now()
		case readCount >= backlog:
			return errStreamEnd
		}
	}
	return fmt.Errorf("it counts %d messages, but has delivered %d", backlog, d.forwardedCount.Load())
}
