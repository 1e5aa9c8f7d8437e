package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// PlanChange describes the steps of a change, and adds an error if apply would refuse a step. A step either recreates a
// queue, or is a move: it transfers a queue's bindings and messages to another queue. PlanChange reports whether a
// queue is deleted.
func (rt *Runtime) PlanChange(ctx context.Context, c *rmqplan.Change, diags *diag.Diagnostics) (deletes bool) {
	if rt.Applying.Load() {
		return false
	}
	c.Surroundings = rt.Surroundings(ctx, c.VHost)
	j, err := rt.Journal(ctx, c.VHost)

	// Saved bindings and an old queue that is kept have their own warnings.
	hasBackups := len(j.Backups(rmqplan.ExchangeNames(c.Before.Exchanges)...)) > 0
	if !hasBackups && len(rt.keptQueues(ctx, c.VHost, rmqplan.QueueNames(c.Before.Queues))) == 0 {
		AddFindings(diags, c.CheckInterrupted()...)
	}
	AddFindings(diags, c.ExplainKeptNames(allSteps(j))...)
	if err == nil {
		err = resume(ctx, c, rt.Admin.View(), j)
	}
	if err == nil {
		rt.discardIfImmovable(ctx, c, diags)
	}
	moves := c.MoveSteps(allSteps(j))
	if err == nil {
		moves, err = rt.moveSteps(ctx, j, *c)
	}
	steps := slices.Concat(c.UpdateSteps(), moves)
	for _, s := range steps {
		rt.Claims.RemovesOrRecreatesAny.Store(true)
		rt.Claims.Add(tfutil.ObjectKey("queue", c.VHost, s.To), Recreates)
	}
	removedBindings := c.RemovedBindings()
	rt.PlanUnbinds(c.VHost, removedBindings, RenamesFrom)
	switch {
	case err != nil && len(steps) > 0:
		rt.WarnUnchecked(diags, err)
	case err == nil:
		rt.planExchangeRepairs(ctx, *c, diags)
		rt.checkSteps(ctx, j, *c, steps, diags)
		AddFindings(diags, c.CheckRevertedMoves(allSteps(j))...)
		if len(steps)+len(removedBindings) > 0 {
			rt.WarnOfFinishedRenames(ctx, c.VHost, c.AffectedNames(), c.After.Bindings, diags)
		}
		rt.WarnOfNeededBindings(ctx, j, c.VHost, slices.DeleteFunc(removedBindings, c.IsConventionBinding), diags)
	}

	for _, s := range steps {
		if diags.HasError() && c.KeepsBacklog {
			AddFindings(diags, c.ExplainRefused(s)...)
		} else {
			AddFindings(diags, c.Explain(s, rt.consumersOf(ctx, c.VHost, s))...)
		}
	}
	return len(steps) > 0
}

// checkSteps refuses the first step that could lose messages.
func (rt *Runtime) checkSteps(
	ctx context.Context, j *journal.Journal, c rmqplan.Change, steps []rmqplan.Step, diags *diag.Diagnostics,
) {
	if rt.refuseAwayMember(diags, func(client *rmqadmin.Client) error {
		return awaitMembers(ctx, client, c.VHost, steps)
	}) {
		return
	}
	deletedQueues := each.Map(steps, func(s rmqplan.Step) string { return s.From })
	// Look for a backlog only if this Terraform run has refreshed a resource. Otherwise Terraform may be planning again
	// inside an apply, which must not fail on a backlog that has built up since the first plan.
	if c.NeedsEmptyQueues() && rt.MayQueryBroker(true) {
		rt.RefuseLoss(ctx, diags,
			rmqplan.Loss{VHost: c.VHost, Queues: deletedQueues, Action: rmqplan.ActionRecreate, Accepted: c.Options.Discard})
	} else if !c.Options.Discard {
		rt.refuseUncountableQueues(ctx, c.VHost, deletedQueues, diags)
	}
	client := rt.Admin
	for _, s := range steps {
		if diags.HasError() {
			return
		}
		rt.Report(diags, s.Check(c.VHost, rt.gatherStepFacts(ctx, c, s, deletedQueues, diags))...)
		// Skip this check if Terraform may be planning again inside an apply, because that plan has not seen the
		// resources that are applied later.
		if s.MayStrand() && rt.MayQueryBroker(true) {
			rt.refuseStrandedMessages(ctx, j, c.VHost, s, diags)
		}
		if bindings, err := journal.PendingBindings(ctx, client.View(), c.VHost, []rmqplan.Step{s}); err == nil &&
			len(bindings) > 0 {
			rt.RoutingOf(c.VHost).Plan(routes.VHost{Bindings: rmqplan.SubtractBindings(bindings, c.RemovedBindings())})
		}
	}
}

// gatherStepFacts checks a step's migration. The parameter queues lists the queues of all steps of the change.
func (rt *Runtime) gatherStepFacts(
	ctx context.Context, c rmqplan.Change, s rmqplan.Step, queues []string, diags *diag.Diagnostics,
) (f rmqplan.StepFacts) {
	client := rt.Admin
	vhost := c.VHost
	f.ReadOnly = rt.PlansReadOnly(ctx, vhost, s.From, diags)
	o := migrationOf(ctx, client, vhost, s)
	o.PlannedSources, o.ReadOnly = rt.RoutingOf(vhost).plannedSources(s.From), f.ReadOnly
	if err := rt.checkPlannedStep(ctx, o, s); err != nil {
		f.Err, f.IsRefusal = withOverrideHint(err), migration.IsRefusal(err)
		if migration.NeedsIdle(err) {
			f.Advice = policyAdvice(ctx, client.View(), vhost, s, queues)
		}
		return f
	}
	f.WrongRoute = migration.WrongRoute(ctx, o)
	if s.GuardsByName() && s.Kind == rmqplan.Update && !rmqplan.IsUnusedName(s.From, c.Acknowledged) {
		published, _ := client.PublishedByName(ctx, vhost) // apply watches the queue for such messages anyway
		f.PublishedByName = published.Lately
	}
	if f.PublishedByName > 0 {
		f.Advice = policyAdvice(ctx, client.View(), vhost, s, []string{s.From})
	}
	f.HasAMQP10Clients = !s.Options.Discard && client.View().HasAMQP10Clients(ctx, vhost)
	return f
}

// refuseStrandedMessages gathers the facts for [rmqplan.CheckStranded].
func (rt *Runtime) refuseStrandedMessages(
	ctx context.Context, j *journal.Journal, vhost string, s rmqplan.Step, diags *diag.Diagnostics,
) {
	sources, err := rt.Admin.View().DeadLetteringByName(ctx, vhost, s.From)
	rt.WarnUnchecked(diags, err)
	facts := make([]rmqplan.Source, len(sources))
	for i, source := range sources {
		// Treat a migration's temporary queue as the original queue, because apply finishes that migration first.
		name := rmqplan.MigratedFrom(source.Queue)
		facts[i] = rmqplan.Source{Name: name, Destroyed: rt.Claims.DestroysQueue(vhost, name)}
		if q, isPlanned := rt.RoutingOf(vhost).Queue(name); isPlanned {
			facts[i].Planned = &q
		}
	}
	AddFindings(diags, rmqplan.CheckStranded(vhost, s, facts, allSteps(j))...)
}

// checkPlannedStep is [checkStep] with the dead-letter route that the resources planned so far will restore.
func (rt *Runtime) checkPlannedStep(ctx context.Context, o migration.Options, s rmqplan.Step) error {
	err := checkStep(ctx, o, s)
	if !errors.Is(err, migration.ErrNoRoute) {
		return err
	}

	rt.FollowRoutes(ctx, o.VHost, &diag.Diagnostics{}, func(m *routes.Map, settings routes.SettingsOf) {
		route, _ := routes.RouteOf(settings(s.To))
		o.RouteIsPlanned = !m.DeadLetters(s.To, route).IsEmpty()
	})
	if !o.RouteIsPlanned {
		return err
	}
	return checkStep(ctx, o, s)
}

// checkStep returns the reason why a step would be refused.
func checkStep(ctx context.Context, o migration.Options, s rmqplan.Step) error {
	live, found, err := o.Client.View().FindQueue(ctx, o.VHost, s.From)
	if err != nil || !found {
		return err
	}
	if s.Kind == rmqplan.Move && !o.ReadOnly {
		if err := checkRenamePermissions(ctx, o.Client, o.VHost, s); err != nil {
			return err
		}
	}
	return migration.Check(ctx, o, live)
}

// checkRecordPermissions refuses a step that the provider's user could not record in the journal, the list of pending
// changes that is stored on the broker.
func checkRecordPermissions(ctx context.Context, client *rmqadmin.Client, vhost string, s rmqplan.Step) error {
	if err := client.CheckPermissions(ctx, vhost, journal.RecordName(s)); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on names that start with %q and "+
			"end in %q: %w", s.From, topology.MigratingSuffix, err)
	}
	return nil
}

// checkRenamePermissions refuses a move or a rename that the provider's user could not record, or whose target it could
// not use.
func checkRenamePermissions(ctx context.Context, client *rmqadmin.Client, vhost string, s rmqplan.Step) error {
	if err := client.CheckPermissions(ctx, vhost, s.To); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on %q: %w", s.To, err)
	}
	return checkRecordPermissions(ctx, client, vhost, s)
}

// WarnOfNeededBindings warns of bindings that apply will keep, because dead letters need them.
func (rt *Runtime) WarnOfNeededBindings(
	ctx context.Context, j *journal.Journal, vhost string, bindings []rmqtopology.Binding, diags *diag.Diagnostics,
) {
	for _, b := range bindings {
		dependentQueues, err := j.QueuesNeeding(ctx, rt.Admin.View(), b)
		rt.WarnUnchecked(diags, err)
		AddFindings(diags, rmqplan.CheckNeededBinding(vhost, b, dependentQueues)...)
	}
}

// CheckAddedBindings checks the bindings that the configuration adds to a hold, dead-letter or parked queue with
// convention = "custom". The parameter exists is true if the resource is in the state.
func (rt *Runtime) CheckAddedBindings(
	ctx context.Context, c rmqplan.Change, exists, toFailureQueue bool, diags *diag.Diagnostics,
) {
	newBindings := rmqplan.SubtractBindings(c.After.Bindings, c.InheritedBindings())
	rt.CheckExchangesExist(ctx, c.VHost, newBindings, exists, diags)
	rt.WarnOfDuplicates(ctx, c.VHost, newBindings, rmqplan.QueueNames(c.Before.Queues), toFailureQueue, diags)
}

// WarnOfDuplicates warns if a new binding duplicates retries or dead letters. oldQueues lists the queues that the
// bindings' destinations replace. toFailureQueue is true if the bindings route to a dead-letter or parked queue.
func (rt *Runtime) WarnOfDuplicates(
	ctx context.Context, vhost string, newBindings []rmqtopology.Binding, oldQueues []string, toFailureQueue bool,
	diags *diag.Diagnostics,
) {
	if len(newBindings) == 0 || rt.Claims.Has(VHostKey(vhost), Creates) {
		return
	}
	isReplaced := func(queue string) bool {
		return slices.Contains(oldQueues, queue) || rt.Claims.Has(QueueObject(vhost, queue).Key(), RenamesFrom)
	}
	rt.FollowRoutes(ctx, vhost, &diag.Diagnostics{}, func(m *routes.Map, settings routes.SettingsOf) {
		for _, b := range newBindings {
			receivers := m.DuplicateReceivers(b, settings, toFailureQueue)
			AddFindings(diags, rmqplan.CheckDuplicates(vhost, b, receivers, isReplaced)...)
		}
	})
}

// CheckExchangesExist reports bindings whose exchanges neither exist nor are planned, or route by headers.
func (rt *Runtime) CheckExchangesExist(
	ctx context.Context, vhost string, newBindings []rmqtopology.Binding, isUpdate bool, diags *diag.Diagnostics,
) {
	for _, b := range newBindings {
		rt.ReportMissing(ctx, path.Root("bindings"), Object{rmqtopology.BindingToExchange, vhost, b.Source}, isUpdate, diags)
		AddFindings(diags, rmqplan.CheckInlineBinding(b, rt.exchangeType(ctx, vhost, b.Source))...)
	}
	rt.CheckNewBindings(ctx, vhost, newBindings, diags)
}

// plannedSources returns the planned queues that dead-letter to a queue by its name.
func (r *Routing) plannedSources(queue string) []rmqadmin.NameSource {
	r.mu.Lock()
	defer r.mu.Unlock()
	var sources []rmqadmin.NameSource
	for _, q := range r.Queues {
		settings := q.Settings()
		if route, hasRoute := routes.RouteOf(settings); hasRoute && route == (routes.Route{Key: queue}) &&
			q.Role == topology.RoleHold {
			sources = append(sources, rmqadmin.NameSource{
				Queue: q.Name, Expires: true, AtLeastOnce: settings[rmqtopology.ArgDeadLetterStrategy] == "at-least-once",
			})
		}
	}
	return sources
}

// consumersOf returns who consumes the queue of a step that pauses consumers.
func (rt *Runtime) consumersOf(ctx context.Context, vhost string, s rmqplan.Step) rmqplan.Consumers {
	client, err := rt.ReachableClient()
	if err != nil || !s.PausesConsumers() {
		return rmqplan.NoConsumers
	}
	count, err := client.ConsumerCount(ctx, vhost, s.From)
	if count == 0 && err == nil {
		return rmqplan.NoConsumers
	}
	consumers, _ := client.CurrentConsumers(ctx, vhost, s.From) // the checks report errors
	switch {
	case count == 0 && len(consumers) == 0:
		return rmqplan.NoConsumers
	case migration.AllConsumersRequeue(consumers):
		return rmqplan.RequeueingConsumers
	default:
		return rmqplan.OtherConsumers
	}
}
