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
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// few is how many messages may be left when the switch changes. New messages can overtake only those.
	few = 100
	// moveTries is how often in a row a move may fail without progress, with movePause in between.
	moveTries = 5
	movePause = time.Second
)

// watch is called before a move and a few times a second during it. It may be nil.
type watch func(context.Context) error

// moveMost moves messages while new ones arrive, until few are left or the queue stops shrinking.
func (m *run) moveMost(ctx context.Context, queue string, watch watch) error {
	for before := -1; !m.Hurry; {
		if watch != nil {
			if err := watch(ctx); err != nil {
				return err
			}
		}
		r, err := m.move(ctx, queue, watch)
		if err != nil || r.Left <= 0 {
			return err
		}
		if r.Left <= few || before >= 0 && r.Left > before/2 {
			// After the switch, the remaining messages compete with publishers for capacity.
			if free, err := m.freeMessages(ctx, queue); err != nil || free == 0 || r.Left <= free {
				return err
			}
		}
		before = r.Left
	}
	return nil
}

// move moves the messages that are ready in a queue, as the target's capacity allows.
func (m *run) move(ctx context.Context, queue string, watch watch) (transfer.Report, error) {
	if m.broker == nil || m.Discard && queue == m.old() {
		return transfer.Report{}, nil
	}
	r, full, err := m.moveBatch(ctx, queue, watch)
	moved := time.Now()
	for left := r.Found - r.Moved; err == nil && full && left > 0; left -= r.Moved {
		if r.Moved > 0 {
			moved = time.Now()
		} else if err := m.waitForCapacity(ctx, int64(left), moved); err != nil { // the next message is too large
			return r, err
		}
		r, full, err = m.moveBatch(ctx, queue, watch)
	}
	return r, err
}

// moveBatch moves ready messages through the branch until the target is full. It retries after transient errors.
func (m *run) moveBatch(ctx context.Context, queue string, watch watch) (_ transfer.Report, full bool, err error) {
	for tries := 1; ; tries++ {
		o := m.transfer(queue)
		free, err := m.freeMessages(ctx, queue)
		if err == nil {
			o.Bytes, err = m.freeBytes(ctx, queue)
		}
		if err == nil {
			err = m.verifyRoutes(ctx, queue)
		}
		if err != nil {
			return transfer.Report{}, false, err
		}
		if free > 0 {
			o.Target, o.Capacity = m.Queue.Name, m.capacity.Messages
		}
		moving, stop := context.WithCancelCause(ctx)
		var changed *BindingsChangedError
		o.Progress = func(r transfer.Report) {
			if watch != nil {
				_ = watch(ctx) // the next call before a move reports a lasting error
			}
			if err := m.verifyBranch(moving, queue); errors.As(err, &changed) {
				stop(err)
			}
			m.progress(Progress{Moved: r.Moved, Left: max(0, r.Found-r.Moved)})
		}
		r, err := rmqtransfer.Move(moving, o)
		stop(nil)
		if full = errors.Is(err, rmqtransfer.ErrFull); full {
			err = nil
		}
		m.count(r)
		if err == nil && len(r.Failures) > 0 {
			err = r.Failures[0].Err
		}
		switch {
		case changed != nil:
			return r, false, fmt.Errorf("moving messages of queue %q: %w", queue, changed)
		case err == nil:
			return r, full, nil
		case ctx.Err() != nil, errors.Is(err, amqp.ErrForbidden), errors.Is(err, amqp.ErrNoExchange):
			return r, false, fmt.Errorf("moving messages of queue %q: %w", queue, err)
		case r.Moved > 0:
			tries = 0
		case tries >= moveTries:
			return r, false, fmt.Errorf("moving messages of queue %q: after %d tries: %w", queue, tries, err)
		}
		m.progress(Progress{Left: max(0, r.Left), Waiting: err.Error()})
		if sleep.For(ctx, movePause) != nil {
			return r, false, fmt.Errorf("moving messages of queue %q: %w", queue, err)
		}
	}
}

// transfer returns the options that move a queue's messages through the branch.
func (m *run) transfer(queue string) rmqtransfer.Options {
	return rmqtransfer.Options{
		Dial: m.broker.Dial, Source: queue, Exchange: m.names.Branch,
		Edit: func(original *amqp091.Delivery, moved *amqp091.Publishing) {
			if sentByName(original) {
				m.byName.Add(1)
			}
			m.preserve(original, moved)
		},
		Route: func(d *amqp091.Delivery) string { return d.RoutingKey },
	}
}

func (m *run) count(r transfer.Report) {
	*m.counter() += r.Moved
	m.report.Unconfirmed += r.Doubtful
}

// preserve makes a copy match its original, including its dead-letter history and its TTL. CC headers route it nowhere
// else, because the branch is a fanout. Only the broker can set the delivery count, and a publisher can set only its
// own user id.
func (m *run) preserve(original *amqp091.Delivery, moved *amqp091.Publishing) {
	headers := maps.Clone(original.Headers)
	if headers == nil {
		headers = amqp091.Table{}
	}
	delete(headers, topology.HeaderDeliveryCount)
	delete(headers, topology.HeaderAcquiredCount)
	if original.UserId != "" {
		headers[topology.HeaderOriginalUserID] = original.UserId
	}
	if _, ok := (topology.Headers{}).RecordedRoute(headers); !ok && m.Queue.Role == topology.RoleWork {
		topology.Route{Exchange: original.Exchange, RoutingKey: original.RoutingKey}.Record(headers)
	}
	moved.Headers, moved.Expiration = headers, original.Expiration
}
