package migration

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const fanout = "fanout"

// declareSwitch declares the switch: the fanout exchange that takes over the queue's bindings during a migration.
func (m *run) declareSwitch(ctx context.Context, oldArgs topology.Arguments) error {
	return m.Client.CreateExchange(ctx, m.VHost, rmqadmin.LiveExchange{
		Name: m.names.Switch, Type: fanout, Durable: true, Arguments: m.names.SwitchArguments(oldArgs, m.successor()),
	})
}

// declareBranch declares the branch: the switch's alternate exchange, which gets the messages while no queue is bound
// to the switch.
func (m *run) declareBranch(ctx context.Context) error {
	return m.Client.CreateExchange(ctx, m.VHost, rmqadmin.LiveExchange{Name: m.names.Branch, Type: fanout, Durable: true})
}

// bind binds a queue to the switch or the branch. It is idempotent, like unbind.
func (m *run) bind(ctx context.Context, exchange, queue string) error {
	return m.Client.Bind(ctx, m.VHost, binding(exchange, queue))
}

func (m *run) unbind(ctx context.Context, exchange, queue string) error {
	return m.Client.Unbind(ctx, m.VHost, binding(exchange, queue))
}

func binding(exchange, queue string) rmqtopology.Binding {
	return rmqtopology.Binding{Source: exchange, Destination: queue, DestinationType: rmqtopology.BindingToQueue}
}

// directBindings returns a queue's bindings, except those to the switch and the branch.
func (m *run) directBindings(ctx context.Context, queue string) ([]rmqtopology.Binding, error) {
	all, err := m.Client.QueueBindings(ctx, m.VHost, queue)
	return slices.DeleteFunc(all, func(b rmqtopology.Binding) bool {
		return b.Source == m.names.Switch || b.Source == m.names.Branch
	}), err
}

// divert binds a queue to the switch, and moves the queue's other bindings to the switch. The queue still gets the same
// messages.
func (m *run) divert(ctx context.Context, queue string) error {
	for {
		bindings, err := m.directBindings(ctx, queue)
		if err != nil || len(bindings) == 0 {
			return err
		}
		// Bind the queue to the switch even if an earlier call of detach has unbound it. Otherwise, while a binding is
		// moved, a message could reach both the queue and the branch.
		if err := m.bind(ctx, m.names.Switch, queue); err != nil {
			return err
		}
		if err := m.rebind(ctx, bindings, m.names.Switch, rmqtopology.BindingToExchange); err != nil {
			return err
		}
	}
}

// detach sends a queue's new messages to the branch.
func (m *run) detach(ctx context.Context, queue string) error {
	if err := m.divert(ctx, queue); err != nil {
		return err
	}
	return m.unbind(ctx, m.names.Switch, queue)
}

// concurrentRebinds is how many bindings are moved at a time.
const concurrentRebinds = 8

// rebind gives bindings another destination. An error stops it, but cancels no request, because the result of a
// cancelled request is unknown.
func (m *run) rebind(ctx context.Context, bindings []rmqtopology.Binding, to, kind string) error {
	group, untilError := errgroup.WithContext(context.WithoutCancel(ctx))
	group.SetLimit(concurrentRebinds)
	for _, b := range bindings {
		if untilError.Err() == nil {
			group.Go(func() error { return m.rebindOne(ctx, b, to, kind) })
		}
	}
	return group.Wait()
}

// rebindOne creates the new binding before it removes the old one.
func (m *run) rebindOne(ctx context.Context, b rmqtopology.Binding, to, kind string) error {
	newBinding := b
	newBinding.Destination, newBinding.DestinationType = to, kind
	err := m.Client.Bind(ctx, m.VHost, newBinding)
	if rmqadmin.IsMissingExchange(err) {
		if _, lookupErr := m.Client.Exchange(ctx, m.VHost, b.Source); errors.Is(lookupErr, rmqadmin.ErrNotFound) {
			return nil // the binding was deleted with its exchange
		}
	}
	if err != nil {
		return err
	}
	return m.Client.UnbindExisting(ctx, m.VHost, b)
}

// reverseRoutes prepares to move messages back from the temporary queue, which holds them while the queue is recreated.
// It binds the temporary queue to the switch, and the queue to the branch. The caller can then redirect all new
// messages at once, by unbinding the temporary queue.
func (m *run) reverseRoutes(ctx context.Context, s state) error {
	temp := m.names.TempQueue.Name
	if !s.isMovingBack() {
		if err := m.declareBranch(ctx); err != nil { // a killed run may not have declared it
			return err
		}
		if err := m.bind(ctx, m.names.Branch, temp); err != nil {
			return err
		}
		if err := m.detach(ctx, m.Queue.Name); err != nil {
			return err
		}
		if err := m.bind(ctx, m.names.Switch, temp); err != nil {
			return err
		}
	} else if s.switchToQueue { // another client added this binding, which duplicates messages
		if err := m.unbind(ctx, m.names.Switch, m.Queue.Name); err != nil {
			return err
		}
	}
	if err := m.unbind(ctx, m.names.Branch, temp); err != nil {
		return err
	}
	return m.bind(ctx, m.names.Branch, m.Queue.Name)
}

// divertLateBindings diverts bindings that are added while messages move back, such as by a consumer that resubscribes.
// They would duplicate messages, because the switch routes to the temporary queue.
func (m *run) divertLateBindings(ctx context.Context) error {
	bindings, err := m.directBindings(ctx, m.Queue.Name)
	if err != nil || len(bindings) == 0 {
		return err
	}
	if err := m.unbind(ctx, m.names.Switch, m.names.TempQueue.Name); err != nil {
		return err
	}
	if err := m.rebind(ctx, bindings, m.names.Switch, rmqtopology.BindingToExchange); err != nil {
		return err
	}
	return m.bind(ctx, m.names.Switch, m.names.TempQueue.Name)
}

// restoreLateBindings recreates, at the switch, the bindings that were deleted with the old queue.
func (m *run) restoreLateBindings(ctx context.Context) error {
	for _, b := range m.lateBindings {
		b.Destination, b.DestinationType = m.names.Switch, rmqtopology.BindingToExchange
		if err := m.Client.Bind(ctx, m.VHost, b); err != nil && !rmqadmin.IsMissingExchange(err) {
			return err
		}
	}
	m.lateBindings = nil
	return nil
}

// restore moves the bindings from the switch to the queue, and deletes the spill, the branch and the switch.
func (m *run) restore(ctx context.Context) error { return m.restoreTo(ctx, m.Queue.Name) }

func (m *run) restoreTo(ctx context.Context, queue string) error {
	m.enterStep(StepRestore)
	for {
		_, inbound, err := m.Client.ExchangeBindings(ctx, m.VHost, m.names.Switch)
		if err != nil {
			return err
		}
		if len(inbound) == 0 {
			break
		}
		if err := m.rebind(ctx, inbound, queue, rmqtopology.BindingToQueue); err != nil {
			return err
		}
	}
	// An aborted rename has no queue for the spilled messages. The next run returns them.
	if queue == m.Queue.Name {
		if err := m.deleteSpill(ctx); err != nil {
			return err
		}
	}
	if err := m.emptyCatchQueues(ctx, queue); err != nil {
		return err
	}
	if err := m.Client.DeleteExchange(ctx, m.VHost, m.names.Branch); err != nil {
		return err
	}
	return m.Client.DeleteExchange(ctx, m.VHost, m.names.Switch) // last, because it tells later runs to resume
}
