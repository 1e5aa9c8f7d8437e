package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// redirect moves the bindings and messages of From to its successor, and deletes From unless KeepOld is set.
func (m *run) redirect(ctx context.Context) error {
	s, err := m.readState(ctx)
	if err != nil {
		return err
	}
	m.report.Resumed = s.begun
	old, err := m.findQueue(ctx, m.From)
	switch {
	case err != nil:
		return err
	case s.queue == nil:
		return m.abandon(ctx, s)
	case old == nil && s.begun:
		return m.restore(ctx)
	case old == nil:
		return nil
	}
	if idle, err := m.nothingToRedirect(ctx, s); idle || err != nil {
		return err
	}
	if err := m.Client.RequireLeaders(ctx, m.VHost, m.Queue.Name); err != nil {
		return err
	}
	successor := rmqtopology.Queue{Name: s.queue.Name, Type: s.queue.Type, Arguments: s.queue.Arguments}
	if err := m.readCapacity(ctx, successor); err != nil {
		return err
	}
	m.enter(StepForward)
	if !s.begun {
		if err := m.declareSwitch(ctx, argumentsOf(*old)); err != nil {
			return err
		}
	}
	err = m.forward(ctx)
	if _, keepsOld := errors.AsType[*ByNameError](err); err != nil && !keepsOld {
		return err
	}
	return cmp.Or(m.restore(ctx), err)
}

// nothingToRedirect reports whether a queue that stays has neither bindings nor ready messages.
func (m *run) nothingToRedirect(ctx context.Context, s state) (bool, error) {
	if s.begun || !m.KeepOld {
		return false, nil
	}
	bindings, err := m.directBindings(ctx, m.From)
	if err != nil || len(bindings) > 0 || m.broker == nil {
		return len(bindings) == 0, err
	}
	ready, err := m.ready(ctx, m.From)
	return ready == 0, err
}

// forward switches the routes to the successor, and moves the messages.
func (m *run) forward(ctx context.Context) error {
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
		_, err := m.move(ctx, m.From, nil)
		return err
	}
	err := m.drainAndDelete(ctx, m.From, func() error {
		if err := m.detach(ctx, m.From); err != nil || m.Drain == nil {
			return err
		}
		return m.Drain(ctx, false)
	})
	return errors.Join(err, m.rebindLate(ctx))
}

// deleteReturning deletes the hold queues that keep From from being deleted, as soon as From is empty. Until then its
// consumers may publish retries to them.
func (m *run) deleteReturning(ctx context.Context) error {
	_, err := m.Client.SafeDelete(ctx, rmqadmin.SafeDelete{VHost: m.VHost, AlsoEmpty: []string{m.From}})
	var notEmpty *rmqadmin.NotEmptyError
	switch {
	case errors.As(err, &notEmpty):
		return nil
	case err != nil || m.Drain == nil:
		return err
	default:
		return m.Drain(ctx, true)
	}
}

// abandon gives From its bindings back, because its successor is gone.
func (m *run) abandon(ctx context.Context, s state) error {
	if s.begun {
		if err := m.restoreTo(ctx, m.From); err != nil {
			return err
		}
	}
	if m.Keep {
		return nil
	}
	return fmt.Errorf("its successor %q was deleted outside Terraform; the next apply recreates it", m.Queue.Name)
}
