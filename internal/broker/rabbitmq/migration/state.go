package migration

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// state is a migration's progress, as the broker shows it.
type state struct {
	// begun is true if the switch exists. replacing and successor are what it records.
	begun     bool
	replacing topology.Arguments
	successor string
	// queue is nil if Options.Queue does not exist. temp is true if the queue on the other side of the switch does.
	queue *rmqadmin.LiveQueue
	temp  bool
	// These are the bindings of the switch and the branch.
	switchToQueue, switchToTemp, branchToQueue, branchToTemp bool
}

// returning reports whether messages are moving back, after the replacement or a rollback.
func (s state) returning() bool { return s.switchToTemp || s.branchToQueue }

func (m *run) readSwitch(ctx context.Context) (s state, err error) {
	exchange, err := m.Client.Exchange(ctx, m.VHost, m.names.Switch)
	if errors.Is(err, rmqadmin.ErrNotFound) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.successor = rmqtopology.Successor(exchange.Arguments)
	if s.replacing, s.begun = rmqtopology.Replacing(exchange.Arguments); !s.begun {
		return s, fmt.Errorf("exchange %q already exists, and the migration needs that name: delete the exchange",
			m.names.Switch)
	}
	return s, nil
}

func (m *run) readState(ctx context.Context) (s state, err error) {
	if s, err = m.readSwitch(ctx); err != nil {
		return s, err
	}
	if s.queue, err = m.findQueue(ctx, m.Queue.Name); err != nil || !s.begun {
		return s, err
	}
	temp, err := m.findQueue(ctx, m.names.Queue.Name)
	if err != nil {
		return s, err
	}
	s.temp = temp != nil
	if s.switchToQueue, s.switchToTemp, err = m.routesTo(ctx, m.names.Switch); err == nil {
		s.branchToQueue, s.branchToTemp, err = m.routesTo(ctx, m.names.Branch)
	}
	return s, err
}

// findQueue returns nil if the queue does not exist.
func (m *run) findQueue(ctx context.Context, name string) (*rmqadmin.LiveQueue, error) {
	live, err := m.Client.Queue(ctx, m.VHost, name)
	switch {
	case errors.Is(err, rmqadmin.ErrNotFound):
		return nil, nil //nolint:nilnil // a missing queue is no error
	case err != nil:
		return nil, err
	default:
		return &live, nil
	}
}
