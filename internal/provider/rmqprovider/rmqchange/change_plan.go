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
)

// PlanChange describes the steps of a change, and adds an error if apply would refuse a step. A step either recreates a
// queue, or is a move: it transfers a queue's bindings and messages to another queue. PlanChange reports whether a
// queue is deleted.
func (rt *Runtime) PlanChange(ctx context.Context, c rmqplan.Change, diags *diag.Diagnostics) (deletes bool) {
	if rt.Applying.Load() {
		return false
	}
	AddFindings(diags, c.CheckInterrupted()...)
	j, err := rt.Journal(ctx, c.VHost)
	if err == nil {
		err = resume(ctx, &c, rt.RabbitMQ.Client.View(), j)
	}
	steps := slices.Concat(c.UpdateSteps(), c.MoveSteps(allSteps(j)))
	for _, s := range steps {
		AddFindings(diags, c.Explain(s, rt.consumersOf(ctx, c.VHost, s))...)
		rt.Claims.RemovesOrRecreatesAny.Store(true)
		rt.Claims.Add(tfutil.ObjectKey("queue", c.VHost, s.To), Recreates)
	}
	removedBindings := c.RemovedBindings()
	rt.PlanUnbinds(c.VHost, removedBindings, RenamesFrom)
	switch {
	case err != nil && len(steps) > 0:
		rt.WarnUnchecked(diags, err)
	case err == nil:
		rt.checkSteps(ctx, j, c, steps, diags)
		AddFindings(diags, c.CheckRevertedMoves(allSteps(j))...)
		rt.WarnOfNeededBindings(ctx, j, c.VHost, slices.DeleteFunc(removedBindings, c.IsConventionBinding), diags)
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
	var deletedQueues []string
	for _, s := range steps {
		deletedQueues = append(deletedQueues, s.From)
	}
	// Look for a backlog only if this Terraform run has refreshed a resource. Otherwise Terraform may be planning again
	// inside an apply, which must not fail on a backlog that has built up since the first plan.
	if (!c.KeepsBacklog && !c.Unfinished || c.Options.Discard) && rt.MayQueryBroker(true) {
		rt.RefuseLoss(ctx, diags,
			rmqplan.Loss{VHost: c.VHost, Queues: deletedQueues, Action: rmqplan.ActionRecreate, Accepted: c.Options.Discard})
	} else if !c.Options.Discard {
		rt.refuseUncountableQueues(ctx, c.VHost, deletedQueues, diags)
	}
	client := rt.RabbitMQ.Client
	for _, s := range steps {
		if diags.HasError() {
			return
		}
		o := migrationOf(ctx, client, c.VHost, s)
		o.PlannedSources = rt.RoutingOf(c.VHost).plannedSources(s.From)
		o.ReadOnly = rt.PlansReadOnly(ctx, c.VHost, s.From, diags)
		switch err := checkStep(ctx, o, s); {
		case err != nil && o.ReadOnly && !migration.IsRefusal(err):
			rt.WarnUnchecked(diags, err)
		case err == nil:
			rt.warnOfDefaultExchange(ctx, c.VHost, s, diags)
			rt.warnOfAMQP10(ctx, c.VHost, s, diags)
		default:
			detail := tfutil.Sentence(fmt.Errorf("%w%s", err, overrideHint(err)))
			if migration.NeedsIdle(err) {
				detail += rt.policyAdvice(ctx, c.VHost, s, deletedQueues)
			}
			diags.AddError(fmt.Sprintf("Queue %q cannot be migrated", s.From), detail)
		}
		// Skip this check if Terraform may be planning again inside an apply, because that plan has not seen the
		// resources that are applied later.
		if s.Kind == rmqplan.Move && s.Role == topology.RoleWork && !s.Options.Discard && rt.MayQueryBroker(true) {
			rt.refuseStrandedMessages(ctx, j, c.VHost, s, diags)
		}
		if bindings, err := journal.PendingBindings(ctx, client.View(), c.VHost, []rmqplan.Step{s}); err == nil &&
			len(bindings) > 0 {
			rt.RoutingOf(c.VHost).Plan(routes.VHost{Bindings: rmqplan.SubtractBindings(bindings, c.RemovedBindings())})
		}
	}
}

// refuseStrandedMessages gathers the facts for [rmqplan.CheckStranded].
func (rt *Runtime) refuseStrandedMessages(
	ctx context.Context, j *journal.Journal, vhost string, s rmqplan.Step, diags *diag.Diagnostics,
) {
	sources, err := rt.RabbitMQ.Client.View().DeadLetteringByName(ctx, vhost, s.From)
	if err != nil {
		rt.WarnUnchecked(diags, err)
	}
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

// overrideHint names the attribute with which the user can override a refusal, if there is one.
func overrideHint(err error) string {
	var byNameErr *migration.ByNameError
	switch {
	case errors.As(err, &byNameErr):
		return ". To accept the loss, set allow_default_exchange_loss = true"
	case errors.Is(err, migration.ErrMayOverflow):
		return ". To accept an overflow, set delete_non_empty = true"
	default:
		return ""
	}
}

// WarnOfNeededBindings warns of bindings that apply will keep, because dead letters need them.
func (rt *Runtime) WarnOfNeededBindings(
	ctx context.Context, j *journal.Journal, vhost string, bindings []rmqtopology.Binding, diags *diag.Diagnostics,
) {
	for _, b := range bindings {
		dependentQueues, err := j.QueuesNeeding(ctx, rt.RabbitMQ.Client.View(), b)
		if err != nil {
			rt.WarnUnchecked(diags, err)
		}
		if len(dependentQueues) > 0 {
			diags.AddWarning(fmt.Sprintf("Dead letters need a binding of %q", b.Destination),
				fmt.Sprintf("In vhost %q these queues dead-letter through a binding that this plan removes: %s.\n%s\n"+
					"The binding stays until they no longer need it.", vhost, rmqplan.QuoteNames(dependentQueues),
					ListBindings([]rmqtopology.Binding{b})))
		}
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
	if len(newBindings) == 0 || rt.Applying.Load() || rt.Claims.Has(VHostKey(vhost), Creates) {
		return
	}
	rt.FollowRoutes(ctx, vhost, &diag.Diagnostics{}, func(m *routes.Map, settings routes.SettingsOf) {
		for _, b := range newBindings {
			otherQueues := slices.DeleteFunc(m.DuplicateReceivers(b, settings, toFailureQueue), func(queue string) bool {
				return slices.Contains(oldQueues, queue) || rt.Claims.Has(tfutil.ObjectKey("queue", vhost, queue), RenamesFrom)
			})
			if len(otherQueues) > 0 {
				diags.AddWarning(fmt.Sprintf("Queue %q will get duplicates", b.Destination),
					fmt.Sprintf("In vhost %q exchange %q also routes the key %q to %s, so each message is delivered twice. "+
						"Use another key. To change a delay or a name, edit the existing resource instead of adding one.",
						vhost, b.Source, b.RoutingKey, rmqplan.QuoteNames(otherQueues)))
			}
		}
	})
}

// CheckExchangesExist reports bindings whose exchanges neither exist nor are planned.
func (rt *Runtime) CheckExchangesExist(
	ctx context.Context, vhost string, newBindings []rmqtopology.Binding, isUpdate bool, diags *diag.Diagnostics,
) {
	for _, b := range newBindings {
		rt.ReportMissing(ctx, path.Root("bindings"), Object{rmqtopology.BindingToExchange, vhost, b.Source}, isUpdate, diags)
	}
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
