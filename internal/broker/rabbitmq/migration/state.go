package migration

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// state is a migration's progress, as the broker shows it. The switch and the branch are the two fanout exchanges
// through which a migration reroutes messages.
type state struct {
	// hasBegun is true if the switch exists. The switch's arguments record oldArgs, the queue's old arguments, and
	// successor, its new name in a rename.
	hasBegun  bool
	oldArgs   topology.Arguments
	successor string
	// The field queue is nil if Options.Queue does not exist. hasTemp is true if the temporary queue (in a rename, the
	// old queue) exists.
	queue   *rmqadmin.LiveQueue
	hasTemp bool
	// These are the bindings of the switch and the branch.
	switchToQueue, switchToTemp, branchToQueue, branchToTemp bool
}

// isMovingBack reports whether messages are moving back, after the replacement or a rollback.
func (s state) isMovingBack() bool { return s.switchToTemp || s.branchToQueue }

func (m *run) readSwitch(ctx context.Context) (s state, err error) {
	exchange, err := m.Client.Exchange(ctx, m.VHost, m.names.Switch)
	if errors.Is(err, rmqadmin.ErrNotFound) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.successor = rmqtopology.Successor(exchange.Arguments)
	s.oldArgs, s.hasBegun = rmqtopology.OldArguments(exchange.Arguments)
	if !s.hasBegun {
		return s, fmt.Errorf("exchange %q already exists, and the migration needs that name: delete the exchange",
			m.names.Switch)
	}
	return s, nil
}

func (m *run) readState(ctx context.Context) (s state, err error) {
	if s, err = m.readSwitch(ctx); err != nil {
		return s, err
	}
	if s.queue, err = m.findQueue(ctx, m.Queue.Name); err != nil || !s.hasBegun {
		return s, err
	}
	temp, err := m.findQueue(ctx, m.names.TempQueue.Name)
	if err != nil {
		return s, err
	}
	s.hasTemp = temp != nil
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
