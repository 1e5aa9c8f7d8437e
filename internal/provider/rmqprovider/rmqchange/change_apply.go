package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ApplyChange builds the new queues and routes, and adds a step for each old queue and route to the journal, the list
// of pending steps that is stored on the broker. After it, the new state is valid, and [Runtime.FinishSteps] runs the
// steps. After an error the old state is valid, and either configuration can be applied.
func (rt *Runtime) ApplyChange(ctx context.Context, c rmqplan.Change, request CreateRequest) error {
	admin, err := rt.ClientForWrite()
	if err != nil {
		return err
	}
	j, err := rt.Journal(ctx, c.VHost)
	if err != nil {
		return err
	}
	if err := rt.RepairExchanges(ctx, c); err != nil {
		return err
	}
	if err := resume(ctx, &c, admin.FreshView(), j); err != nil {
		return err
	}
	if err := rt.checkResets(ctx, c, request.Diags); err != nil {
		return err
	}
	if err := rt.deleteHalfDeclared(ctx, j, c); err != nil {
		return err
	}
	rt.Write(request.Diags, rt.Gatherer().discardIfImmovable(ctx, &c).Check())
	moves, err := rt.moveSteps(ctx, j, c)
	if err != nil {
		return err
	}
	if err := awaitMembers(ctx, admin, c.VHost, slices.Concat(c.UpdateSteps(), moves)); err != nil {
		return err
	}
	for _, s := range moves {
		if err := checkStep(ctx, migrationOf(ctx, admin, c.VHost, s), s); err != nil {
			return fmt.Errorf("queue %q was not moved to %q: %w", s.From, s.To, withOverrideHint(err))
		}
	}
	// Check the permissions again, because the plan may have been made by another RabbitMQ user.
	for _, s := range c.UpdateSteps() {
		if err := migration.CheckPermissions(ctx, migrationOf(ctx, admin, c.VHost, s)); err != nil {
			return fmt.Errorf("queue %q was not changed: %w", s.From, err)
		}
	}
	if err := rt.createMissing(ctx, j, c, request); err != nil {
		return err
	}
	blockedSteps, err := rt.updateQueues(ctx, j, c, request.Diags)
	if err != nil {
		return err
	}

	defer rt.ShareRoutes(c.VHost)()
	names := rmqplan.QueueNames(c.After.Queues)
	pendingSteps := j.Steps(func(s rmqplan.Step) bool { return slices.Contains(names, s.To) })
	inheritedBindings, err := journal.PendingBindings(ctx, admin.FreshView(), c.VHost, slices.Concat(moves, pendingSteps))
	if err != nil {
		return err
	}
	wanted := j.WithCopies(c.After.Bindings)
	routes := rmqtopology.Objects{
		Exchanges: c.After.Exchanges, Bindings: rmqplan.SubtractBindings(wanted, inheritedBindings),
	}
	if err := rt.RepairRoutes(ctx, c.VHost, routes); err != nil {
		return err
	}
	j.Add(slices.Concat(blockedSteps, moves, c.RefreshMoves(pendingSteps))...)
	AddUnbindSteps(j, c.RemovedBindings(), wanted, c.OldExchanges(), false)
	if err := rt.removeStrayBindings(ctx, j, c); err != nil {
		return err
	}
	return rt.deleteExchanges(ctx, c.VHost, c.OldExchanges())
}

// FinishChange runs the steps that a change has added or unblocked.
func (rt *Runtime) FinishChange(ctx context.Context, c rmqplan.Change, diags *diag.Diagnostics) error {
	return rt.FinishUpdate(ctx, c.VHost, rmqplan.NewQueue, rmqplan.QueueNames(c.Before.Queues), c.AffectedNames(), diags)
}

// CreateResource creates a resource's objects, and runs the steps that waited for them. It calls setState if the
// resource exists afterwards. leftoverQueues lists the queues that a failed create could not remove.
func (rt *Runtime) CreateResource(
	ctx context.Context, request CreateRequest, referencedQueues []string, setState func(leftoverQueues []string),
) error {
	if _, err := rt.ClientForWrite(); err != nil {
		return err
	}
	if j, err := rt.Journal(ctx, request.VHost); err == nil {
		if request.Adopt {
			j.Keep(request.Objects)
		}
		request.Objects.Bindings = j.WithCopies(request.Objects.Bindings)
	}

	vacated, err := rt.findVacated(ctx, request)
	if err != nil {
		return err
	}
	diverted := request
	diverted.Objects.Bindings = throughSwitches(request.Objects.Bindings, vacated)

	leftoverQueues, err := rt.create(ctx, diverted)
	if err == nil || len(leftoverQueues) > 0 {
		setState(leftoverQueues)
	}
	if err == nil && len(vacated) > 0 {
		rt.refill(ctx, request, vacated)
	}
	if err == nil {
		rt.FinishOrWarn(ctx, request.VHost, slices.Concat(referencedQueues, rmqplan.NamesOf(request.Objects)), request.Diags)
	}
	return err
}

// FinishOrWarn is [Runtime.FinishSteps] with a warning in place of an error, which would taint a new resource.
func (rt *Runtime) FinishOrWarn(ctx context.Context, vhost string, names []string, diags *diag.Diagnostics) {
	if err := rt.FinishSteps(ctx, vhost, names, diags); err != nil {
		diags.AddWarning("A pending change was not finished", topology.Sentence(err)+" Apply again to finish it.")
	}
}

// deleteHalfDeclared deletes the new queues that a killed apply has left half declared (listed, but without a leader),
// and removes them from c.LiveArguments. It refuses to resume a change with any other queue that has no leader.
func (rt *Runtime) deleteHalfDeclared(ctx context.Context, j *journal.Journal, c rmqplan.Change) error {
	admin := rt.Admin
	// Never delete a queue that is in the state: publishers use its name, so it may have messages.
	stateQueues := rmqplan.QueueNames(c.Before.Queues)
	for _, s := range j.Steps(func(s rmqplan.Step) bool {
		return s.Declaring && c.LiveArguments[s.To] != nil && !slices.Contains(stateQueues, s.To)
	}) {
		deleted, err := admin.DeleteHalfDeclared(ctx, c.VHost, s.To)
		if err != nil {
			return err
		}
		if deleted {
			delete(c.LiveArguments, s.To)
		}
	}
	if !c.Unfinished {
		return nil
	}
	for name := range c.LiveArguments {
		isMigrating, err := rmqadmin.IsMigrating(ctx, admin, c.VHost, name)
		if err == nil && !isMigrating { // a migration checks its own queues
			err = admin.RequireLeaders(ctx, c.VHost, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// createMissing creates the exchanges and the queues that the resource does not have yet, without their bindings. It
// records the queues in the journal first, so that the next apply takes them over if this apply is interrupted.
func (rt *Runtime) createMissing(
	ctx context.Context, j *journal.Journal, c rmqplan.Change, request CreateRequest,
) error {
	request.Objects = rmqtopology.Objects{Exchanges: c.After.Exchanges, Queues: c.MissingQueues()}
	probe := creation{CreateRequest: request, rt: rt, admin: rt.Admin}
	if err := probe.findMissing(ctx); err != nil {
		return err
	}
	stateQueues := rmqplan.QueueNames(c.Before.Queues)
	var steps []rmqplan.Step
	for _, name := range slices.AppendSeq(rmqplan.QueueNames(request.Objects.Queues), maps.Keys(c.LiveArguments)) {
		isDeclaring := slices.ContainsFunc(probe.missingQueues, func(q rmqtopology.Queue) bool {
			return q.Name == name && q.Type == rmqtopology.Quorum
		})
		// Record each quorum queue that is about to be declared, and each queue that the state lacks. An earlier step
		// may be the only record that such a queue belongs to this resource, and j.Keep below can cancel that step.
		if isDeclaring || !slices.Contains(stateQueues, name) {
			step := rmqplan.Step{Kind: rmqplan.NewQueue, From: stateQueues[0], To: name, Exchanges: c.NewExchanges()}
			steps = append(steps, step)
			step.Declaring = isDeclaring
			j.Add(step)
		}
	}
	// Record new exchanges even if no queue is new, so that reverting an interrupted change deletes them.
	if exchanges := c.NewExchanges(); len(steps) == 0 && len(exchanges) > 0 {
		j.Add(rmqplan.Step{Kind: rmqplan.NewQueue, From: stateQueues[0], To: stateQueues[0], Exchanges: exchanges})
	}
	j.Keep(c.After)
	if err := j.Save(ctx); err != nil {
		return err
	}
	leftoverQueues, err := rt.create(ctx, request)
	if err == nil {
		j.Add(steps...)
		return j.Save(ctx)
	}
	j.Cancel(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.NewQueue && slices.Contains(rmqplan.QueueNames(request.Objects.Queues), s.To) &&
			!slices.Contains(leftoverQueues, s.To)
	})
	return errors.Join(err, saveJournal(ctx, j))
}

// updateQueues gives the existing queues their new arguments and policies. It returns the steps that have to wait.
func (rt *Runtime) updateQueues(
	ctx context.Context, j *journal.Journal, c rmqplan.Change, diags *diag.Diagnostics,
) (blockedSteps []rmqplan.Step, err error) {
	unlock, err := rt.lockQueues(ctx, c)
	if err != nil {
		return nil, err
	}
	defer unlock()

	admin := rt.Admin
	view, policies := admin.FreshView(), ownpolicy.Writer{Client: admin, VHost: c.VHost, Merge: c.Options.MergePolicy}
	for _, q := range c.After.Queues {
		if c.LiveArguments[q.Name] == nil {
			continue
		}
		step := rmqplan.QueueStep(q.Name, q, c.Options)
		mustRecreate := len(c.Differences(q)) > 0
		if q.Role == topology.RoleHold && (mustRecreate || q.Policy != nil) {
			wait, err := j.Wait(ctx, view, step)
			if err != nil {
				return nil, err
			}
			if !wait.Ready() {
				blockedSteps = append(blockedSteps, step)
				continue
			}
		}
		if !mustRecreate && c.Unfinished {
			if mustRecreate, err = rmqadmin.IsMigrating(ctx, admin, c.VHost, q.Name); err != nil {
				return nil, err
			}
		}
		if mustRecreate {
			err = rt.recreate(ctx, c.VHost, step, diags)
		} else {
			err = policies.Repair(ctx, q, c.Options.AllowOverflow)
		}
		if err != nil {
			return nil, err
		}
	}
	return blockedSteps, nil
}

// lockQueues locks a resource's existing queues. If a queue may be recreated, it also locks the queues that dead-letter
// to it by name.
func (rt *Runtime) lockQueues(ctx context.Context, c rmqplan.Change) (unlock func(), err error) {
	var queues []string
	var steps []rmqplan.Step
	for _, q := range c.After.Queues {
		if c.LiveArguments[q.Name] == nil {
			continue
		}
		queues = append(queues, q.Name)
		steps = append(steps, rmqplan.QueueStep(q.Name, q, c.Options))

		if len(c.Differences(q)) == 0 && !c.Unfinished {
			continue
		}
		sources, err := rt.Admin.DeadLetteringByName(ctx, c.VHost, q.Name)
		if err != nil {
			return nil, err
		}
		for _, source := range sources {
			queues = append(queues, source.Queue)
		}
	}

	unlock = rt.Locks.Lock(QueueKeys(c.VHost, queues)...)
	rt.announce(c.VHost, steps...)
	return unlock, nil
}

// AddUnbindSteps adds the steps that remove bindings. A rename may have duplicated a binding under the new
// queue or exchange name, so these duplicates are removed too, unless they are wanted. If transient is true, the steps
// are not stored on the broker.
func AddUnbindSteps(j *journal.Journal, bindings, wanted []rmqtopology.Binding, exchanges []string, transient bool) {
	var steps []rmqplan.Step
	for _, b := range bindings {
		for _, binding := range rmqplan.SubtractBindings(j.BindingCopies(b), wanted) {
			steps = append(steps, rmqplan.Step{
				Kind: rmqplan.Unbind, Binding: &binding, Exchanges: exchanges, Transient: transient,
			})
		}
	}
	j.Add(steps...)
}

// deleteExchanges deletes the named exchanges of a convention if they are unused.
func (rt *Runtime) deleteExchanges(ctx context.Context, vhost string, names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, rt.deleteExchange(ctx, rt.Admin, vhost, rmqtopology.Exchange{Name: name}))
	}
	return err
}
