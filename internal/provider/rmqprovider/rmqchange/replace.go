package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Terraform replaces a resource in two calls. The delete vacates each queue: it leaves the broker as a migration does
// that has just deleted its queue, so bindings and new messages stay. The create finishes that migration, in the same
// apply or a later one.

// canVacate reports whether a delete can keep its queues' routes.
func (rt *Runtime) canVacate(ctx context.Context, req DeleteRequest) bool {
	if !req.IsReplaced || req.DeleteNonEmpty || rt.Admin.VHostGone(ctx, req.VHost) {
		return false
	}

	return !slices.ContainsFunc(req.Objects.Queues, func(q rmqtopology.Queue) bool {
		// With create_before_destroy, the new resource has the queue already.
		isAdopted := rt.WasAdopted(QueueObject(req.VHost, q.Name).Key())
		return isAdopted || migration.CheckPermissions(ctx, rt.resumeOptions(ctx, req.VHost, q)) != nil
	})
}

// vacate deletes a resource's empty queues, and keeps their routes. After an error, the queues are as they were.
func (rt *Runtime) vacate(ctx context.Context, req DeleteRequest, diags *diag.Diagnostics) error {
	if err := rt.finishMigrations(ctx, req.SafeDelete, diags); err != nil {
		return err
	}
	if err := rt.Admin.RequireNoDeadLetterSources(ctx, req.SafeDelete); err != nil {
		return err
	}
	if err := rt.Admin.AwaitMembers(ctx, req.VHost, req.Queues...); err != nil {
		return err
	}

	// A migration can reorder the messages that arrive meanwhile.
	if req.IsOrdered {
		if err := rt.Admin.AwaitQuiet(ctx, req.VHost, req.Queues...); err != nil {
			return err
		}
	}

	err := forEachParallel(req.Objects.Queues, func(_ int, q rmqtopology.Queue) error {
		defer rt.Locks.Lock(QueueObject(req.VHost, q.Name).Key())()
		return migration.Divert(ctx, rt.resumeOptions(ctx, req.VHost, q))
	})
	if err == nil {
		req.OwnBindings = nil
		err = rt.remove(ctx, req.SafeDelete, nil)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
		defer cancel()
		return errors.Join(err, rt.finishMigrations(ctx, req.SafeDelete, &diag.Diagnostics{}))
	}

	rt.Deletions.noteVacated(req.VHost, req.Objects)
	return nil
}

// resumeOptions describe the migration that finishes an interrupted one.
func (rt *Runtime) resumeOptions(ctx context.Context, vhost string, q rmqtopology.Queue) migration.Options {
	return migration.Options{
		Client: rt.Admin, VHost: vhost, Queue: q, ResumeOnly: true, Progress: LogProgress(ctx, q.Name),
	}
}

// findVacated returns the queues of a create whose routes a delete has kept.
func (rt *Runtime) findVacated(ctx context.Context, req CreateRequest) (queues []rmqtopology.Queue, err error) {
	for _, q := range req.Objects.Queues {
		// The create reports a vhost that cannot be read.
		if isMigrating, _ := rmqadmin.IsMigrating(ctx, rt.Admin.View(), req.VHost, q.Name); !isMigrating {
			continue
		}

		isVacated, err := migration.IsVacated(ctx, rt.resumeOptions(ctx, req.VHost, q))
		if err != nil {
			return nil, err
		}
		if isVacated {
			queues = append(queues, q)
		}
	}
	return queues, nil
}

// throughSwitches gives the bindings of vacated queues to their switches. A direct binding would duplicate messages.
func throughSwitches(bindings []rmqtopology.Binding, vacated []rmqtopology.Queue) []rmqtopology.Binding {
	bindings = slices.Clone(bindings)
	for i, b := range bindings {
		if b.DestinationType != rmqtopology.BindingToExchange && slices.Contains(rmqplan.QueueNames(vacated), b.Destination) {
			bindings[i] = bindingToSwitch(b)
		}
	}
	return bindings
}

// refill returns the bindings and messages to vacated queues that were just created. It only warns of a failure,
// because an error would taint the resource, and the next apply finishes the migration.
func (rt *Runtime) refill(ctx context.Context, req CreateRequest, vacated []rmqtopology.Queue) {
	err := forEachParallel(vacated, func(_ int, q rmqtopology.Queue) error {
		defer rt.Locks.Lock(QueueObject(req.VHost, q.Name).Key())()

		o := rt.resumeOptions(ctx, req.VHost, q)
		_, err := rt.runMigration(ctx, o, rmqplan.Options{})
		if err == nil || !shouldCleanUpNow(err) {
			return err
		}

		// No consumer gets the new messages yet, so try again, even after Ctrl-C.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
		defer cancel()
		o.SwitchFirst = true
		_, err = rt.runMigration(ctx, o, rmqplan.Options{})
		return err
	})

	if err == nil {
		err = rt.dropOldRoutes(ctx, req)
	}
	if err != nil {
		req.Diags.AddWarning(fmt.Sprintf("The replacement of %q is not finished", vacated[0].Name),
			fmt.Sprintf("%s New messages may wait in queue %q. Apply again to finish it.",
				topology.Sentence(err), vacated[0].Migrating().TempQueue.Name))
	}
}

// dropOldRoutes removes the bindings and exchanges that only the replaced resource had.
func (rt *Runtime) dropOldRoutes(ctx context.Context, req CreateRequest) error {
	old, isKnown := rt.Deletions.takeVacated(req.VHost, req.Objects.Queues[0].Name)
	if !isKnown {
		return nil // an earlier apply has deleted it
	}

	j, err := rt.Journal(ctx, req.VHost)
	if err != nil {
		return err
	}

	c := rmqplan.Change{VHost: req.VHost, Before: old, After: req.Objects}
	AddUnbindSteps(j, c.RemovedBindings(), req.Objects.Bindings, c.OldExchanges(), false)
	return rt.deleteExchanges(ctx, req.VHost, c.OldExchanges())
}

// IsUsedOnlyByVacated reports whether an exchange is used, but only by queues that this apply is replacing.
func (rt *Runtime) IsUsedOnlyByVacated(ctx context.Context, vhost, exchange string) (bool, error) {
	temporary := rt.Deletions.temporaryNames(vhost)
	if len(temporary) == 0 {
		return false, nil
	}

	users, err := rt.Admin.FreshView().ExchangeUsers(ctx, vhost, exchange)
	isOther := func(user rmqadmin.ExchangeUser) bool {
		if user.Binding != nil {
			return !slices.Contains(temporary, user.Binding.Destination)
		}
		return !slices.Contains(temporary, user.Queue)
	}
	return len(users) > 0 && !slices.ContainsFunc(users, isOther), err
}
