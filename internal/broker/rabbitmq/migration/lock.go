package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// lockTimeout is how long a run (one process's migration of a queue) waits for the lock. If the holder's process is
	// dead, the broker closes its connection by then.
	lockTimeout       = 4 * heartbeat
	lockRetryInterval = 500 * time.Millisecond
	nodeCheckInterval = 2 * time.Second
)

// LockedError says that another run works on the queue.
type LockedError struct {
	Queue, Lock string
	// Holder is the host and process, and From the connection. Each is "" if it is unknown.
	Holder, From string
}

func (e *LockedError) Error() string {
	holderText := ""
	if e.Holder != "" {
		holderText = " (on " + e.Holder
		if e.From != "" {
			holderText += ", from " + e.From
		}
		holderText += ")"
	}
	return fmt.Sprintf("another run%s is migrating queue %q: it has held the lock queue %q for at least %s. "+
		"Concurrent migrations would duplicate messages. Wait for it to end and apply again, "+
		"and use a backend with state locking to prevent this", holderText, e.Queue, e.Lock, lockTimeout)
}

// LockLostError says that a run has stopped because another one may have begun.
type LockLostError struct {
	Err error
}

func (e *LockLostError) Error() string {
	return fmt.Sprintf("the migration's lock queue was lost: %v. The run has stopped. Apply again to resume", e.Err)
}

// Unwrap returns the cause.
func (e *LockLostError) Unwrap() error { return e.Err }

// lock declares a queue that is exclusive to a new connection. The returned context ends with a [LockLostError] if the
// lock is lost, or if the client leaves the management endpoint that it used when the run connected.
func (m *run) lock(ctx context.Context, endpoint int) (_ context.Context, release func(), err error) {
	conn, err := m.broker.Dial(ctx, " (migration of "+m.oldName()+")")
	if err != nil {
		return nil, nil, err
	}
	lockCtx, cancel := context.WithCancelCause(ctx)
	release = func() {
		cancel(nil)
		_ = conn.Close(context.WithoutCancel(ctx))
	}
	lose := func(reason error) { cancel(&LockLostError{Err: reason}) }
	go func() {
		// A node that is cut off keeps its connections open, but the majority no longer respects its lock.
		for sleep.For(lockCtx, nodeCheckInterval) == nil {
			if m.Client.HasLeft(lockCtx, endpoint) && lockCtx.Err() == nil {
				lose(errors.New("its node does not answer, or is cut off from the others"))
				conn.Abandon()
			}
		}
	}()
	if err := m.holdLock(lockCtx, conn, lose); err != nil {
		if ctx.Err() == nil && lockCtx.Err() != nil || conn.IsClosed() {
			err = &LockLostError{Err: err}
		}
		release()
		return nil, nil, err
	}
	return lockCtx, release, nil
}

// holdLock takes the lock, and calls lose when it is gone.
func (m *run) holdLock(ctx context.Context, conn *amqp.Conn, lose func(reason error)) error {
	name, err := m.awaitLock(ctx, conn)
	if err != nil {
		return err
	}
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	closes := ch.NotifyClose(make(chan *amqp091.Error, 1))
	// The run consumes from the lock queue, because the broker cancels the consumer if the queue is deleted.
	deliveries, err := conn.Consume(ch, name, "lock")
	if err != nil {
		return fmt.Errorf("consuming from lock queue %q: %w", name, amqp.FormatReply(err))
	}
	go func() {
		for d := range deliveries.Chan() { // discard whatever another client publishes here
			_ = d.Ack(false) // a failure ends the deliveries
		}
		reason := errors.New("it was deleted")
		select {
		case reply := <-closes:
			if reply != nil {
				reason = amqp.FormatReply(reply)
			}
		default:
		}
		lose(reason)
	}()
	return nil
}

// awaitLock retries while another run holds the lock, because that run's process may be dead.
func (m *run) awaitLock(ctx context.Context, conn *amqp.Conn) (name string, err error) {
	for deadline := time.Now().Add(lockTimeout); ; {
		name, err := m.tryLock(ctx, conn)
		lockedErr, isLocked := errors.AsType[*LockedError](err)
		if !isLocked || time.Now().After(deadline) {
			return name, err
		}
		m.step = StepLock
		m.reportProgress(Progress{Waiting: lockedErr.Error()})
		if err := sleep.For(ctx, lockRetryInterval); err != nil {
			return "", fmt.Errorf("%w: %w", lockedErr, err)
		}
	}
}

// tryLock declares the first lock queue that no absent node has left behind. It then checks that no run holds any of
// the others, so of two runs that declare different queues, at least one sees the other.
func (m *run) tryLock(ctx context.Context, conn *amqp.Conn) (string, error) {
	names := slices.Concat([]string{m.names.Lock}, m.names.SpareLocks[:])
	for i, name := range names {
		// Ask first, because the broker takes a minute to refuse the declaration of an abandoned queue.
		if isAbandoned, err := m.checkLock(ctx, name); err != nil {
			return "", err
		} else if !isAbandoned {
			return name, m.declareLock(ctx, conn, name, slices.Concat(names[:i], names[i+1:]))
		}
	}
	return "", fmt.Errorf("the lock queues %s belong to nodes that are away: start one of these nodes, and apply again",
		topology.QuotedList(names))
}

// declareLock declares a lock queue, and gives it up if another run holds one of the others.
func (m *run) declareLock(ctx context.Context, conn *amqp.Conn, name string, others []string) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	_, err = ch.QueueDeclare(name, false, true, true, false, amqp091.Table(m.names.LockArguments(holder())))
	switch {
	case amqp.ReplyCode(err) == amqp091.ResourceLocked:
		return &LockedError{Queue: m.oldName(), Lock: name}
	case err != nil:
		return fmt.Errorf("declaring lock queue %q: %w", name, amqp.FormatReply(err))
	}
	for _, other := range others {
		if _, err := m.checkLock(ctx, other); err != nil {
			_, deleteErr := ch.QueueDelete(name, false, false, false)
			return cmp.Or(deleteErr, err)
		}
	}
	return nil
}

// checkLock returns a [*LockedError] if a run holds a lock queue. The result isAbandoned is true if the queue has
// outlived its node. The broker then cannot count its messages.
func (m *run) checkLock(ctx context.Context, name string) (isAbandoned bool, err error) {
	live, err := m.findQueue(ctx, name)
	if live == nil {
		return false, err
	}
	depths, err := m.Client.Depths(ctx, m.VHost, []string{name})
	switch {
	case err != nil || !depths[0].Exists:
		return false, err
	case !depths[0].Known:
		return true, nil
	}
	return false, &LockedError{
		Queue: m.oldName(), Lock: name, Holder: rmqtopology.Holder(live.Arguments), From: live.Owner,
	}
}

// holder identifies this process to other runs.
func holder() string {
	host, err := os.Hostname()
	if err != nil {
		host = "a host without a name"
	}
	return fmt.Sprintf("%s, process %d", host, os.Getpid())
}
