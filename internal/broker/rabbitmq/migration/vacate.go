package migration

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A replacement is a recreate in two calls. The first routes new messages to the temporary queue, and its caller
// deletes the queue. The second follows the caller's declaration, and is a [Run] with ResumeOnly.

// Divert routes a queue's new messages to its temporary queue. It moves no message, and does nothing if the queue is
// missing. The queue must have no unfinished migration.
func Divert(ctx context.Context, o Options) error {
	m := newRun(o, liveReader{o.Client})
	live, err := m.findQueue(ctx, m.Queue.Name)
	if live == nil {
		return err
	}

	temp, err := m.findQueue(ctx, m.names.TempQueue.Name)
	if err != nil {
		return err
	}
	if temp != nil && !rmqtopology.IsTempQueue(temp.Arguments) {
		return fmt.Errorf("queue %q already exists, and the replacement needs that name: delete the queue", temp.Name)
	}

	if err := m.connect(ctx); err != nil {
		return err
	}
	if err := m.declareSwitch(ctx, argumentsOf(*live)); err != nil {
		return err
	}
	if err := m.openBranch(ctx, temp != nil); err != nil {
		return err
	}
	return m.detach(ctx, m.Queue.Name)
}

// IsVacated reports whether a queue is missing, while a switch keeps its bindings and new messages.
func IsVacated(ctx context.Context, o Options) (bool, error) {
	s, err := newRun(o, liveReader{o.Client}).readState(ctx)
	return s.hasBegun && s.successor == "" && s.queue == nil, err
}
