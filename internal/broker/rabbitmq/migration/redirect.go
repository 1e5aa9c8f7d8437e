package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// redirect moves the bindings and messages of the old queue, m.From, to its successor, m.Queue. It then deletes the old
// queue, unless KeepOld is set.
func (m *run) redirect(ctx context.Context) error {
	s, err := m.readState(ctx)
	if err != nil {
		return err
	}
	m.report.Resumed = m.report.Resumed || s.hasBegun
	old, err := m.findQueue(ctx, m.From)
	switch {
	case err != nil:
		return err
	case s.queue == nil:
		return m.abortRedirect(ctx, s)
	case old == nil && s.hasBegun:
		return m.restore(ctx)
	case old == nil:
		return nil
	}
	if isDone, err := m.nothingToRedirect(ctx, s); isDone || err != nil {
		return err
	}
	if err := m.Client.RequireLeaders(ctx, m.VHost, m.Queue.Name); err != nil {
		return err
	}
	successor := rmqtopology.Queue{Name: s.queue.Name, Type: s.queue.Type, Arguments: s.queue.Arguments}
	if err := m.readCapacity(ctx, successor); err != nil {
		return err
	}
	m.enterStep(StepForward)
	if !s.hasBegun {
		if err := m.declareSwitch(ctx, argumentsOf(*old)); err != nil {
			return err
		}
	}
	err = m.forward(ctx)
	if _, isUsedByName := errors.AsType[*ByNameError](err); err != nil && !isUsedByName && !rmqadmin.IsMemberAway(err) {
		return err
	}
	return cmp.Or(m.restore(ctx), err)
}

// nothingToRedirect reports whether the old queue is to be kept (KeepOld) and has neither bindings nor ready messages.
func (m *run) nothingToRedirect(ctx context.Context, s state) (bool, error) {
	if s.hasBegun || !m.KeepOld {
		return false, nil
	}
	bindings, err := m.directBindings(ctx, m.From)
	if err != nil || len(bindings) > 0 || m.broker == nil {
		return len(bindings) == 0, err
	}
	ready, err := m.countReady(ctx, m.From)
	return ready == 0, err
}

// forward switches the routes to the successor, and moves the messages.
func (m *run) forward(ctx context.Context) error {
	endReading, err := m.beginReading(ctx)
	if err != nil {
		return err
	}
	defer endReading()

	if err := m.declareBranch(ctx); err != nil {
		return err
	}
	if err := m.bind(ctx, m.names.Branch, m.Queue.Name); err != nil {
		return err
	}
	if err := m.divert(ctx, m.From); err != nil {
		return err
	}
	if err := m.moveMost(ctx, m.From, nil); err != nil {
		return err
	}
	if m.KeepOld {
		if err := m.detach(ctx, m.From); err != nil {
			return err
		}
		if _, err := m.move(ctx, m.From, nil); err != nil || !m.AwaitsConsumers {
			return err
		}
		return m.drainAndKeep(ctx, m.From)
	}
	err = m.drainAndDelete(ctx, m.From, func() error {
		if err := m.detach(ctx, m.From); err != nil {
			return err
		}
		return m.drainReturning(ctx, false)
	})
	return errors.Join(err, m.restoreLateBindings(ctx), m.deleteReleasePolicy(ctx))
}

// deleteReturningQueues deletes the hold queues (Options.Returning) that dead-letter to the old queue and so
// block its deletion. It does nothing until the old queue is empty, because its consumers may still publish retries to
// them.
func (m *run) deleteReturningQueues(ctx context.Context) error {
	_, err := m.Client.SafeDelete(ctx, rmqadmin.SafeDelete{VHost: m.VHost, AlsoEmpty: []string{m.From}})
	switch {
	case errors.As(err, new(*rmqadmin.NotEmptyError)):
		return nil
	case err != nil:
		return err
	default:
		return m.drainReturning(ctx, true)
	}
}

// drainReturning moves the messages out of the hold queues of Options.Returning, and deletes the queues if asked to.
func (m *run) drainReturning(ctx context.Context, andDelete bool) (errs error) {
	for i, o := range m.Returning {
		o.KeepOld = !andDelete
		// Keep a hold queue that another queue still dead-letters to by name, as the old work queue does with the
		// dead_letter_loop strategy.
		if andDelete {
			sources, err := m.Client.DeadLetteringByName(ctx, m.VHost, o.From)
			o.KeepOld = err != nil || len(sources) > 0
		}
		report, err := runAfter(ctx, o, m.report.Returning[i])
		m.report.Returning[i], errs = report, errors.Join(errs, err)
	}
	return errs
}

// returningQueues returns the hold queues that must be empty when the old queue is deleted.
func (m *run) returningQueues() (names []string) {
	for _, o := range m.Returning {
		names = append(names, o.From)
	}
	return names
}

// deleteOldPolicy deletes the own policy of the queue that a redirect has deleted.
func (m *run) deleteOldPolicy(ctx context.Context) error {
	policies := ownpolicy.Writer{Client: m.Client, VHost: m.VHost}
	if len(policies.Owners(ctx, m.From)) == 0 {
		return nil
	}
	return policies.Write(ctx, rmqtopology.Queue{Name: m.From})
}

// abortRedirect restores the old queue's bindings, because its successor is gone.
func (m *run) abortRedirect(ctx context.Context, s state) error {
	if s.hasBegun {
		if err := m.restoreTo(ctx, m.From); err != nil {
			return err
		}
	}
	if m.ResumeOnly {
		return nil
	}
	return fmt.Errorf("its successor %q was deleted outside Terraform; the next apply recreates it", m.Queue.Name)
}
