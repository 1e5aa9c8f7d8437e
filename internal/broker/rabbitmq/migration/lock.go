package migration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// lockTimeout is how long a run (one process's migration of a queue) waits for the lock. If the holder's process is
	// dead, the broker closes its connection by then.
	lockTimeout       = 4 * heartbeat
	lockRetryInterval = 500 * time.Millisecond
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
	Lock string
	Err  error
}

func (e *LockLostError) Error() string {
	return fmt.Sprintf("the migration's lock queue %q was lost: %v. The run has stopped. Apply again to resume", e.Lock, e.Err)
}

// Unwrap returns the cause.
func (e *LockLostError) Unwrap() error { return e.Err }

// lock declares a queue that is exclusive to a new connection. The returned context ends with a [LockLostError] if the
// lock is lost.
func (m *run) lock(ctx context.Context) (lockCtx context.Context, release func(), err error) {
	conn, err := m.broker.Dial(ctx, " (migration of "+m.oldName()+")")
	if err != nil {
		return nil, nil, err
	}
	closeConn := func() { _ = conn.Close(context.WithoutCancel(ctx)) }
	ch, err := m.declareLock(ctx, conn)
	if err != nil {
		closeConn()
		return nil, nil, err
	}
	closes := ch.NotifyClose(make(chan *amqp091.Error, 1))
	// The run consumes from the lock queue, because the broker cancels the consumer if the queue is deleted.
	deliveries, err := conn.Consume(ch, m.names.Lock, "lock")
	if err != nil {
		closeConn()
		return nil, nil, fmt.Errorf("consuming from lock queue %q: %w", m.names.Lock, amqp.FormatReply(err))
	}
	lockCtx, cancel := context.WithCancelCause(ctx)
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
		cancel(&LockLostError{Lock: m.names.Lock, Err: reason})
	}()
	return lockCtx, func() {
		cancel(nil)
		closeConn()
	}, nil
}

// declareLock declares the lock. If another run holds it, declareLock retries, because that run's process may be dead.
func (m *run) declareLock(ctx context.Context, conn *amqp.Conn) (*amqp091.Channel, error) {
	args := amqp091.Table{}
	for key, value := range m.names.LockArguments(holder()) {
		args[key] = value
	}
	for deadline := time.Now().Add(lockTimeout); ; {
		ch, err := conn.Channel()
		if err != nil {
			return nil, err
		}
		_, err = ch.QueueDeclare(m.names.Lock, false, true, true, false, args)
		switch {
		case err == nil:
			return ch, nil
		case amqp.ReplyCode(err) != amqp091.ResourceLocked:
			return nil, fmt.Errorf("declaring lock queue %q: %w", m.names.Lock, amqp.FormatReply(err))
		}
		lockedErr := m.newLockedError(ctx)
		if time.Now().After(deadline) {
			return nil, lockedErr
		}
		m.step = StepLock
		m.reportProgress(Progress{Waiting: lockedErr.Error()})
		if err := sleep.For(ctx, lockRetryInterval); err != nil {
			return nil, fmt.Errorf("%w: %w", lockedErr, err)
		}
	}
}

// newLockedError identifies the holder of the lock.
func (m *run) newLockedError(ctx context.Context) *LockedError {
	e := &LockedError{Queue: m.oldName(), Lock: m.names.Lock}
	if live, err := m.findQueue(ctx, m.names.Lock); err == nil && live != nil {
		e.Holder, e.From = rmqtopology.Holder(live.Arguments), live.Owner
	}
	return e
}

// holder identifies this process to other runs.
func holder() string {
	host, err := os.Hostname()
	if err != nil {
		host = "a host without a name"
	}
	return fmt.Sprintf("%s, process %d", host, os.Getpid())
}
