package rmqchange

import (
	"context"
	"errors"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// A work queue is guarded if its topic refuses a delete while messages still arrive. Terraform may delete the queue's
// bindings and policies before the topic, so these resources make the same check first.

func guardKey(queue Object) string { return tfutil.ObjectKey("guard", queue.VHost, queue.Name) }

// NoteGuarded records that the state has these guarded queues.
func (rt *Runtime) NoteGuarded(queues []Object) {
	for _, queue := range queues {
		rt.NoteInState(guardKey(queue))
	}
}

// IsGuarded reports whether a queue is guarded, as far as the state is refreshed.
func (rt *Runtime) IsGuarded(queue Object) bool { return rt.IsInState(guardKey(queue)) }

// planGuardedDelete records that the plan deletes these guarded queues.
func (rt *Runtime) planGuardedDelete(queues []Object) {
	for _, queue := range queues {
		rt.guardedDeletes.Store(queue.Key(), queue)
	}
}

// GuardedDeletes returns those of the queues with these keys that are guarded, and that the plan deletes so far.
func (rt *Runtime) GuardedDeletes(keys ...string) (queues []Object) {
	for _, key := range keys {
		if queue, found := rt.guardedDeletes.Load(key); found {
			queues = append(queues, queue.(Object)) //nolint:forcetypeassert // planGuardedDelete stores no other type
		}
	}
	return queues
}

// AwaitQuiet returns a [*rmqadmin.FlowError] if messages still flow to one of these queues, which share a vhost.
func (rt *Runtime) AwaitQuiet(ctx context.Context, queues ...Object) error {
	// Another resource keeps a queue that it adopts, and may do so during the wait.
	queues = slices.DeleteFunc(slices.Clone(queues), func(queue Object) bool { return rt.WasAdopted(queue.Key()) })
	if len(queues) == 0 {
		return nil
	}

	vhost := queues[0].VHost
	var names []string
	for _, queue := range queues {
		names = append(names, queue.Name)
	}

	err := rt.Admin.AwaitQuiet(ctx, vhost, names...)
	if flow, isFlowing := errors.AsType[*rmqadmin.FlowError](err); isFlowing {
		if rt.WasAdopted(QueueObject(vhost, flow.Queue).Key()) {
			return rt.AwaitQuiet(ctx, queues...)
		}
	}
	if err != nil && rt.Admin.VHostGone(ctx, vhost) {
		return nil
	}
	return err
}
