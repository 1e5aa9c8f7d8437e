package migration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// maxLeftAtSwitch is how many messages may be left to move when new messages are switched to the target queue. New
	// messages can overtake only that remainder.
	maxLeftAtSwitch = 100
	// moveTries is how often in a row a move may fail without progress, with movePause in between.
	moveTries = 5
	movePause = time.Second
)

// watchFunc is called before a move and a few times a second during it. It may be nil.
type watchFunc func(context.Context) error

// moveMost moves messages while new ones arrive, until few are left or the queue stops shrinking.
func (m *run) moveMost(ctx context.Context, queue string, watch watchFunc) error {
	for previousLeft := -1; !m.SwitchFirst; {
		if watch != nil {
			if err := watch(ctx); err != nil {
				return err
			}
		}
		r, err := m.move(ctx, queue, watch)
		if err != nil || r.Left <= 0 {
			return err
		}
		if r.Left <= maxLeftAtSwitch || previousLeft >= 0 && r.Left > previousLeft/2 {
			// Stop only if the remaining messages fit into the target. After the switch, they compete with publishers
			// for its capacity.
			if freeSlots, err := m.awaitMessageCapacity(ctx, queue); err != nil || freeSlots == 0 || r.Left <= freeSlots {
				return err
			}
		}
		previousLeft = r.Left
	}
	return nil
}

// move moves the messages that are ready in a queue, as the target's capacity allows.
func (m *run) move(ctx context.Context, queue string, watch watchFunc) (transfer.Report, error) {
	if m.broker == nil || m.Discard && queue == m.oldName() || m.isOldStream(queue) {
		return transfer.Report{}, nil
	}
	r, isFull, err := m.moveBatch(ctx, queue, watch)
	lastMoveAt := time.Now()
	for remaining := r.Found - r.Moved; err == nil && isFull && remaining > 0; remaining -= r.Moved {
		if r.Moved > 0 {
			lastMoveAt = time.Now()
		} else if err := m.waitForCapacity(ctx, queue, int64(remaining), lastMoveAt); err != nil {
			// The target did not free enough capacity for the next message in time.
			return r, err
		}
		r, isFull, err = m.moveBatch(ctx, queue, watch)
	}
	return r, err
}

// moveBatch moves ready messages through the branch (the fanout exchange that routes to the target) until the target is
// full. It retries after transient errors.
func (m *run) moveBatch(
	ctx context.Context, queue string, watch watchFunc,
) (_ transfer.Report, isFull bool, err error) {
	for tries := 1; ; tries++ {
		o := m.transferOptions(queue)
		if queue == m.oldName() && m.old.AutoDelete {
			o.Reading = rmqtransfer.Poll
		}
		freeSlots, err := m.awaitMessageCapacity(ctx, queue)
		if err == nil {
			o.Bytes, err = m.awaitByteCapacity(ctx, queue)
		}
		if err == nil {
			err = m.verifyRoutes(ctx, queue)
		}
		if err != nil {
			return transfer.Report{}, false, err
		}
		if freeSlots > 0 {
			o.Target, o.Capacity = m.Queue.Name, m.capacity.Messages
		}
		moveCtx, stop := context.WithCancelCause(ctx)
		var changedErr *BindingsChangedError
		o.Progress = func(r transfer.Report) {
			if watch != nil {
				_ = watch(ctx) // the next call before a move reports a lasting error
			}
			if err := m.verifyBranch(moveCtx, queue); errors.As(err, &changedErr) {
				stop(err)
			}
			m.reportProgress(Progress{Moved: r.Moved, Left: max(0, r.Found-r.Moved)})
		}
		r, err := rmqtransfer.Move(moveCtx, o)
		stop(nil)
		isFull = errors.Is(err, rmqtransfer.ErrFull)
		if isFull {
			err = nil
		}
		m.addToReport(r)
		if err == nil && len(r.Failures) > 0 {
			err = r.Failures[0].Err
		}
		switch {
		case changedErr != nil:
			return r, false, fmt.Errorf("moving messages of queue %q: %w", queue, changedErr)
		case err == nil:
			return r, isFull, nil
		case ctx.Err() != nil, errors.Is(err, amqp.ErrForbidden), errors.Is(err, amqp.ErrNoExchange):
			return r, false, fmt.Errorf("moving messages of queue %q: %w", queue, err)
		case r.Moved > 0:
			tries = 0
		case tries >= moveTries:
			return r, false, fmt.Errorf("moving messages of queue %q: after %d tries: %w", queue, tries, err)
		}
		m.reportProgress(Progress{Left: max(0, r.Left), Waiting: err.Error()})
		if sleep.For(ctx, movePause) != nil {
			return r, false, fmt.Errorf("moving messages of queue %q: %w", queue, err)
		}
	}
}

// transferOptions returns the options that move a queue's messages through the branch.
func (m *run) transferOptions(queue string) rmqtransfer.Options {
	return rmqtransfer.Options{
		Dial: m.broker.Dial, Source: queue, Exchange: m.names.Branch,
		OnAlarm: func(reason string) {
			if m.Progress != nil {
				m.Progress(Progress{Step: StepAlarm, Waiting: reason})
			}
		},
		Edit: func(original *amqp091.Delivery, publishing *amqp091.Publishing) {
			if queue == m.names.Spill {
				original = m.beforeSpill(original)
			}
			if isSentByName(original) {
				m.sentByNameCount.Add(1)
			}
			if rmqtopology.IsFromAMQP10(original.Type, original.Headers) {
				m.movedAMQP10.Store(true)
			}
			m.preserveMetadata(original, publishing)
		},
		Route: func(d *amqp091.Delivery) string {
			if queue == m.names.Spill {
				return m.beforeSpill(d).RoutingKey
			}
			return d.RoutingKey
		},
	}
}

func (m *run) addToReport(r transfer.Report) {
	*m.movedCounter() += r.Moved
	m.report.Unconfirmed += r.Doubtful
}

// preserveMetadata makes a republished message match its original, including its dead-letter history and its TTL. CC
// headers route it nowhere else, because the branch is a fanout.
func (m *run) preserveMetadata(original *amqp091.Delivery, publishing *amqp091.Publishing) {
	headers := movedHeaders(original)
	if m.old.Type == rmqtopology.Stream {
		delete(headers, rmqtopology.ArgStreamOffset)
	}
	if _, ok := (topology.Headers{}).RecordedRoute(headers); !ok && m.Queue.Role == topology.RoleWork {
		topology.Route{Exchange: original.Exchange, RoutingKey: original.RoutingKey}.Record(headers)
	}
	publishing.Headers, publishing.Expiration = headers, original.Expiration
}

// movedHeaders returns the headers of a message's copy. The delivery count is dropped, because only the broker can set
// it. The user id becomes a header, because a publisher can set only its own id.
func movedHeaders(original *amqp091.Delivery) amqp091.Table {
	headers := amqp091.Table{}
	maps.Copy(headers, original.Headers)
	delete(headers, topology.HeaderDeliveryCount)
	delete(headers, topology.HeaderAcquiredCount)

	if original.UserId != "" {
		headers[topology.HeaderOriginalUserID] = original.UserId
	}
	return headers
}
