package migration

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Messages can expire in the temporary queue, by their own TTL or a policy's, and a policy's length limit can push them
// out. If the new queue's route would not keep them, the temporary queue dead-letters to the spill, a fanout exchange.
// The spill routes to the topic's dead-letter queue. Without one it routes to a queue of its own, whose messages return
// at the end.

// ResubscribeTimeout is how long cancelled consumers may take to return. Client libraries pause for up to 5 seconds.
const ResubscribeTimeout = 10 * time.Second

// needsSpill reports whether the temporary queue cannot use the new queue's dead-letter route. A route that only a
// shared policy sets does not count, because that policy may not match the temporary queue.
func (m *run) needsSpill() bool {
	// Without AMQP, only an idle queue is migrated.
	if m.holdsFailures() || m.From != "" || m.broker == nil {
		return false
	}

	// A retry loop would bring a message back to the temporary queue, and RabbitMQ drops it in such a cycle.
	_, hasRoute := routes.RouteOf(m.Queue.Settings())
	return !hasRoute || m.HasRetryLoop
}

// holdsFailures is true for a queue of dead letters, which have no TTL of their own.
func (m *run) holdsFailures() bool {
	return m.Queue.Role == topology.RoleDeadLetter || m.Queue.Role == topology.RoleParked
}

// declareSpill declares the spill, and gives it one destination.
func (m *run) declareSpill(ctx context.Context) error {
	spill := m.names.Spill
	exchange := rmqadmin.LiveExchange{Name: spill, Type: fanout, Durable: true}
	if err := m.Client.CreateExchange(ctx, m.VHost, exchange); err != nil {
		return err
	}

	// Keep the destination that an interrupted run chose.
	if targets, err := m.destinations(ctx, spill); err != nil || len(targets) > 0 {
		return err
	}

	if m.DeadLetterQueue != "" {
		err := m.bind(ctx, spill, m.DeadLetterQueue)
		// The dead-letter queue may belong to another team, or not exist yet.
		isOutOfReach := errors.Is(err, rmqadmin.ErrUnauthorized) || errors.Is(err, rmqadmin.ErrNotFound)
		if !isOutOfReach {
			return err
		}
	}

	if err := m.Client.CreateQueue(ctx, m.VHost, m.names.SpillQueue()); err != nil {
		return err
	}
	return m.bind(ctx, spill, spill)
}

// deleteSpill returns the messages of the spill's queue, and deletes the spill. The temporary queue must be empty.
func (m *run) deleteSpill(ctx context.Context) error {
	if _, err := m.Client.Exchange(ctx, m.VHost, m.names.Spill); errors.Is(err, rmqadmin.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	if err := m.deleteReleasePolicy(ctx); err != nil {
		return err
	}
	if err := m.returnSpilled(ctx); err != nil {
		return err
	}
	return m.Client.DeleteExchange(ctx, m.VHost, m.names.Spill) // last, because later runs look for it
}

// returnSpilled moves the messages of the spill's queue, if there is one, to the migrated queue. It then deletes it.
func (m *run) returnSpilled(ctx context.Context) error {
	spill := m.names.Spill
	live, err := m.findQueue(ctx, spill)
	if live == nil {
		return err
	}

	// A classic queue is down while its node is away.
	m.report.HasLeftoverSpill = m.absentNode != "" && live.Node == m.absentNode
	if m.report.HasLeftoverSpill {
		return nil
	}

	if m.broker != nil {
		ready, err := m.countReady(ctx, spill)
		if err == nil && ready > 0 {
			err = m.moveSpilled(ctx)
		}
		if err != nil {
			return err
		}
	}

	_, err = m.Client.SafeDelete(ctx, rmqadmin.SafeDelete{VHost: m.VHost, Queues: []string{spill}})
	return err
}

func (m *run) moveSpilled(ctx context.Context) error {
	// A resumed run may have skipped the steps that read the capacity and bind the branch.
	live, err := m.Client.Queue(ctx, m.VHost, m.Queue.Name)
	if err != nil {
		return err
	}
	if err := m.readCapacity(ctx, m.oldQueue(argumentsOf(live))); err != nil {
		return err
	}
	if err := m.bind(ctx, m.names.Branch, m.Queue.Name); err != nil {
		return err
	}

	_, err = m.move(ctx, m.names.Spill, nil)
	return err
}

// beforeSpill returns a spilled message as it was before it was dead-lettered.
func (m *run) beforeSpill(spilled *amqp091.Delivery) *amqp091.Delivery {
	death := lastDeath(spilled)
	history, _ := spilled.Headers[topology.HeaderDeath].([]any)
	if len(history) == 0 {
		return spilled
	}

	d := *spilled
	d.Exchange = death.Exchange
	if len(death.RoutingKeys) > 0 {
		d.RoutingKey = death.RoutingKeys[0]
	}
	entry, _ := history[0].(amqp091.Table)
	d.Expiration = topology.HeaderText(entry[topology.DeathExpiration])

	d.Headers = maps.Clone(spilled.Headers)
	d.Headers[topology.HeaderDeath] = history[1:]
	if len(history) == 1 {
		delete(d.Headers, topology.HeaderDeath)
	}
	for _, prefix := range []string{topology.PrefixFirstDeath, topology.PrefixLastDeath} {
		if rmqtopology.DeathQueue(d.Headers, prefix) == death.Queue {
			maps.DeleteFunc(d.Headers, func(key string, _ any) bool { return strings.HasPrefix(key, prefix) })
		}
	}
	return &d
}

// awaitConsumers waits for the old queue's consumers to return, if the new queue would drop the messages that expire
// meanwhile. It gives up after [ResubscribeTimeout].
func (m *run) awaitConsumers(ctx context.Context) error {
	if !m.hadConsumers || !m.hasCreatedQueue || m.SwitchFirst || !m.needsSpill() {
		return nil
	}
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	if err != nil {
		return err
	}
	if _, hasRoute := routes.RouteOf(m.Queue.EffectiveSettings(policies, "")); hasRoute && !m.HasRetryLoop {
		return nil
	}

	for deadline := time.Now().Add(ResubscribeTimeout); time.Now().Before(deadline); {
		if consumers, err := m.Client.ConsumerCount(ctx, m.VHost, m.Queue.Name); err != nil || consumers > 0 {
			return err
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}
