package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// applyChange builds the new queues and routes, and adds a step to the journal for each old one. After it, the new
// state is valid, and [Runtime.finishSteps] runs the steps. After an error the old state is valid, and either
// configuration can be applied.
func (rt *changeRuntime) applyChange(ctx context.Context, c change, request createRequest) error {
	admin, err := rt.Admin()
	if err != nil {
		return err
	}
	j, err := rt.journal(ctx, c.vhost)
	if err != nil {
		return err
	}
	lock := rt.routesLock(c.vhost)
	lock.RLock()
	defer lock.RUnlock()
	if err := c.resume(ctx, admin.FreshView(), j); err != nil {
		return err
	}
	if err := rt.deleteHalfDeclared(ctx, j, c); err != nil {
		return err
	}
	moves := c.moves(j)
	for _, s := range moves {
		if err := checkStep(ctx, migrationOf(ctx, admin, c.vhost, s), s); err != nil {
			return fmt.Errorf("queue %q was not moved to %q: %w%s", s.From, s.To, err, acceptedBy(err))
		}
	}
	for _, s := range c.updates() { // another user may have made the plan
		if err := migration.CheckPermissions(ctx, migrationOf(ctx, admin, c.vhost, s)); err != nil {
			return fmt.Errorf("queue %q was not changed: %w", s.From, err)
		}
	}
	if err := rt.createMissing(ctx, j, c, request); err != nil {
		return err
	}
	waiting, err := rt.updateQueues(ctx, j, c, request.diags)
	if err != nil {
		return err
	}
	names := queueNames(c.after.Queues)
	pending := j.Steps(func(s journal.Step) bool { return slices.Contains(names, s.To) })
	inherited, err := journal.Inherited(ctx, admin.FreshView(), c.vhost, slices.Concat(moves, pending))
	if err != nil {
		return err
	}
	routes := rmqtopology.Objects{Exchanges: c.after.Exchanges, Bindings: without(c.after.Bindings, inherited)}
	if err := rt.repairRoutes(ctx, c.vhost, routes); err != nil {
		return err
	}
	j.Add(slices.Concat(waiting, moves, c.refreshed(pending))...)
	release(j, c.released(), c.oldExchanges(), false)
	return rt.deleteExchanges(ctx, c.vhost, c.oldExchanges())
}

// finishChange runs the steps that a change has added or unblocked.
func (rt *changeRuntime) finishChange(ctx context.Context, c change, diags *diag.Diagnostics) error {
	return rt.finishUpdate(ctx, c.vhost, journal.NewQueue, queueNames(c.before.Queues), c.names(), diags)
}

// createResource creates a resource's objects, and runs the steps that waited for them. It calls setState if the
// resource exists afterwards. left lists the queues that a failed create could not remove.
func (rt *changeRuntime) createResource(ctx context.Context, request createRequest, uses []string, setState func(left []string)) error {
	if j, err := rt.journal(ctx, request.vhost); err == nil && request.adopt {
		j.Keep(request.objects)
	}
	left, err := rt.create(ctx, request)
	if err == nil || len(left) > 0 {
		setState(left)
	}
	if err == nil {
		rt.finishOrWarn(ctx, request.vhost, slices.Concat(uses, namesOf(request.objects)), request.diags)
	}
	return err
}

// finishOrWarn is [Runtime.finishSteps] with a warning in place of an error, which would taint a new resource.
func (rt *changeRuntime) finishOrWarn(ctx context.Context, vhost string, names []string, diags *diag.Diagnostics) {
	if err := rt.finishSteps(ctx, vhost, names, diags); err != nil {
		diags.AddWarning("A pending change was not finished", tfutil.Sentence(err)+" Apply again to finish it.")
	}
}

// deleteHalfDeclared deletes the new queues whose declaration a kill has cut off, and removes them from c.have. It refuses
// to resume a change with any other queue that has no leader.
func (rt *changeRuntime) deleteHalfDeclared(ctx context.Context, j *journal.Journal, c change) error {
	admin := rt.RabbitMQ.Client
	known := queueNames(c.before.Queues) // publishers use these names, so such a queue may have messages
	for _, s := range j.Steps(func(s journal.Step) bool {
		return s.Declaring && c.have[s.To] != nil && !slices.Contains(known, s.To)
	}) {
		deleted, err := admin.DeleteHalfDeclared(ctx, c.vhost, s.To)
		if err != nil {
			return err
		}
		if deleted {
			delete(c.have, s.To)
		}
	}
	if !c.unfinished {
		return nil
	}
	for name := range c.have {
		migrating, err := rmqadmin.IsMigrating(ctx, admin, c.vhost, name)
		if err == nil && !migrating { // a migration checks its own queues
			err = admin.RequireLeaders(ctx, c.vhost, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// createMissing creates the exchanges and the queues that the resource does not have yet, without their bindings. It
// records the queues first, so that the next apply takes them over if this one is interrupted.
func (rt *changeRuntime) createMissing(ctx context.Context, j *journal.Journal, c change, request createRequest) error {
	request.objects = rmqtopology.Objects{Exchanges: c.after.Exchanges, Queues: c.missing()}
	absent := creation{createRequest: request, rt: rt, admin: rt.RabbitMQ.Client}
	if err := absent.findMissing(ctx); err != nil {
		return err
	}
	known := queueNames(c.before.Queues)
	var steps []journal.Step
	for _, name := range slices.Concat(queueNames(request.objects.Queues), slices.Collect(maps.Keys(c.have))) {
		declaring := slices.ContainsFunc(absent.missing, func(q rmqtopology.Queue) bool {
			return q.Name == name && q.Type == rmqtopology.Quorum
		})
		if declaring || !slices.Contains(known, name) { // also a queue that only a step which Keep cancels links to the resource
			step := journal.Step{Kind: journal.NewQueue, From: known[0], To: name, Exchanges: c.newExchanges()}
			steps = append(steps, step)
			step.Declaring = declaring
			j.Add(step)
		}
	}
	if exchanges := c.newExchanges(); len(steps) == 0 && len(exchanges) > 0 { // so that a revert deletes them
		j.Add(journal.Step{Kind: journal.NewQueue, From: known[0], To: known[0], Exchanges: exchanges})
	}
	j.Keep(c.after)
	if err := j.Save(ctx); err != nil {
		return err
	}
	left, err := rt.create(ctx, request)
	if err == nil {
		j.Add(steps...)
		return j.Save(ctx)
	}
	j.Cancel(func(s journal.Step) bool {
		return s.Kind == journal.NewQueue && slices.Contains(queueNames(request.objects.Queues), s.To) && !slices.Contains(left, s.To)
	})
	return errors.Join(err, save(ctx, j))
}

// updateQueues gives the existing queues their new arguments and policies. It returns the steps that have to wait.
func (rt *changeRuntime) updateQueues(ctx context.Context, j *journal.Journal, c change, diags *diag.Diagnostics) (waiting []journal.Step, err error) {
	admin := rt.RabbitMQ.Client
	view := admin.FreshView()
	for _, q := range c.after.Queues {
		if c.have[q.Name] == nil {
			continue
		}
		step := journal.QueueStep(q.Name, q, c.options)
		recreate := len(c.differences(q)) > 0
		if q.Role == topology.RoleHold && (recreate || q.Policy != nil) {
			wait, err := j.Wait(ctx, view, step)
			if err != nil {
				return nil, err
			}
			if !wait.Ready() {
				waiting = append(waiting, step)
				continue
			}
		}
		if !recreate && c.unfinished {
			if recreate, err = rmqadmin.IsMigrating(ctx, admin, c.vhost, q.Name); err != nil {
				return nil, err
			}
		}
		if recreate {
			err = rt.lockAndRecreate(ctx, c.vhost, step, diags)
		} else {
			err = rt.repairPolicies(ctx, c.vhost, c.options.MergePolicy, c.options.AllowOverflow, []rmqtopology.Queue{q})
		}
		if err != nil {
			return nil, err
		}
	}
	return waiting, nil
}

// lockAndRecreate recreates a queue while no other resource changes it or the hold queues that it pins.
func (rt *changeRuntime) lockAndRecreate(ctx context.Context, vhost string, s journal.Step, diags *diag.Diagnostics) error {
	sources, err := rt.RabbitMQ.Client.DeadLetteringByName(ctx, vhost, s.From)
	if err != nil {
		return err
	}
	queues := []string{s.From}
	for _, source := range sources {
		queues = append(queues, source.Queue)
	}
	defer rt.Locks.Lock(queueKeys(vhost, queues)...)()
	return rt.recreate(ctx, vhost, s, diags)
}

// release adds the steps that remove bindings, and the copies that renames have made of them.
func release(j *journal.Journal, bindings []rmqtopology.Binding, exchanges []string, transient bool) {
	var steps []journal.Step
	for _, b := range bindings {
		for _, each := range j.Copies(b) {
			steps = append(steps, journal.Step{Kind: journal.Unbind, Binding: &each, Exchanges: exchanges, Transient: transient})
		}
	}
	j.Add(steps...)
}

// deleteExchanges deletes those of a convention's exchanges that nothing uses.
func (rt *changeRuntime) deleteExchanges(ctx context.Context, vhost string, names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, rt.deleteExchange(ctx, rt.RabbitMQ.Client, vhost, rmqtopology.Exchange{Name: name}))
	}
	return err
}
