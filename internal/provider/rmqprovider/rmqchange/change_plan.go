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
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// PlanChange describes the steps of a change, and refuses what apply would refuse. It reports whether a queue is
// deleted.
func (rt *Runtime) PlanChange(ctx context.Context, c Change, diags *diag.Diagnostics) (deletes bool) {
	if rt.Applying.Load() {
		return false
	}
	if c.Unfinished {
		diags.AddWarning(fmt.Sprintf("An interrupted change of %q will be finished", c.After.Queues[0].Name),
			fmt.Sprintf("An earlier apply did not finish in vhost %q. No message was lost. Apply finishes or reverts its "+
				"steps, and then makes any remaining change. It fails if another run is still at work.", c.VHost))
	}
	j, err := rt.Journal(ctx, c.VHost)
	if err == nil {
		err = c.resume(ctx, rt.RabbitMQ.Client.View(), j)
	}
	steps := slices.Concat(c.updates(), c.moves(j))
	for _, s := range steps {
		c.describe(s, rt.describePause(ctx, c.VHost, s), diags)
		rt.Claims.LeavesAny.Store(true)
		rt.Claims.Add(tfutil.ObjectKey("queue", c.VHost, s.To), Recreates)
	}
	released := c.released()
	rt.PlanUnbinds(c.VHost, released, Leaves)
	switch {
	case err != nil && len(steps) > 0:
		rt.WarnUnchecked(diags, err)
	case err == nil:
		rt.checkSteps(ctx, j, c, steps, diags)
		c.warnOfReturns(j, diags)
		rt.WarnOfNeeded(ctx, j, c.VHost, slices.DeleteFunc(released, c.isComputed), diags)
	}
	return len(steps) > 0
}

// warnOfReturns warns if a reverted move returns bindings to the old queue while the new queue also stays. Both queues
// are bound for a moment, which duplicates messages.
func (c Change) warnOfReturns(j *journal.Journal, diags *diag.Diagnostics) {
	names := QueueNames(c.After.Queues)
	for _, s := range j.Steps(func(s journal.Step) bool {
		return s.Kind == journal.Move && slices.Contains(names, s.From) && slices.Contains(names, s.To)
	}) {
		diags.AddWarning(fmt.Sprintf("Queue %q may get duplicates", s.From),
			fmt.Sprintf("In vhost %q an earlier apply began to move it to queue %q. Apply binds it again before it unbinds "+
				"that queue, so messages that are sent in between arrive twice.", c.VHost, s.To))
	}
}

// isComputed reports whether a binding is one that the old convention computed.
func (c Change) isComputed(b rmqtopology.Binding) bool {
	return slices.Contains(ExchangeNames(c.Before.Exchanges), b.Source)
}

// describe adds a warning that explains a step.
func (c Change) describe(s journal.Step, pause string, diags *diag.Diagnostics) {
	if len(c.Have[s.From]) == 0 {
		return // an interrupted migration has deleted it
	}
	q := s.Queue()
	messages := "Its stored messages are moved, which resets their delivery counts."
	switch {
	case s.Options.Discard:
		messages = "delete_non_empty is true, so its stored messages are deleted."
	case s.Role == topology.RoleHold:
		messages = "Its stored messages are moved, and wait the new queue's full delay."
	case !c.KeepsBacklog:
		messages = fmt.Sprintf("It must have no backlog, unless on_argument_change is %q.", OnChangeMigrate)
	}
	if s.Kind == journal.Move {
		diags.AddWarning(fmt.Sprintf("Queue %q moves to %q", s.From, s.To),
			fmt.Sprintf("In vhost %q apply moves all bindings of queue %q to queue %q, including those of other "+
				"configurations. %s The old queue is deleted once no other queue dead-letters to it by name.%s",
				c.VHost, s.From, s.To, messages, pause))
		return
	}
	summary := fmt.Sprintf("Queue %q differs from the configuration", q.Name)
	if c.KeepsBacklog && s.Role != topology.RoleHold {
		summary = fmt.Sprintf("Queue %q will be migrated", q.Name)
	}
	diags.AddAttributeWarning(path.Root("arguments"), summary,
		fmt.Sprintf("RabbitMQ cannot change a queue's arguments:\n%s\nApply recreates queue %q in vhost %q. %s "+
			"Messages published to its exchanges meanwhile wait in queue %q. Consumers are cancelled once and must "+
			"resubscribe. To keep the queue, add the argument to ignore_arguments.%s",
			describeQueue(q, c.differences(q)), q.Name, c.VHost, messages, q.Migrating().Queue.Name, pause))
}

// checkSteps refuses the first step that could lose messages.
func (rt *Runtime) checkSteps(
	ctx context.Context, j *journal.Journal, c Change, steps []journal.Step, diags *diag.Diagnostics,
) {
	var deleted []string
	for _, s := range steps {
		deleted = append(deleted, s.From)
	}
	// Without a refresh this may be the plan inside an apply, which must accept a backlog that has built up since.
	if (!c.KeepsBacklog && !c.Unfinished || c.Options.Discard) && rt.AsksLive(true) {
		rt.RefuseLoss(ctx, diags, Loss{VHost: c.VHost, Queues: deleted, Fate: FateRecreate, Accepted: c.Options.Discard})
	} else {
		rt.refuseUnprovable(ctx, c.VHost, deleted, diags)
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
		default:
			detail := tfutil.Sentence(fmt.Errorf("%w%s", err, overrideHint(err)))
			if migration.NeedsIdle(err) {
				detail += rt.policyAdvice(ctx, c.VHost, s, deleted)
			}
			diags.AddError(fmt.Sprintf("Queue %q cannot be migrated", s.From), detail)
		}
		// The plan inside an apply has not seen the resources that Terraform applies later.
		if s.Kind == journal.Move && s.Role == topology.RoleWork && !s.Options.Discard && rt.AsksLive(true) {
			rt.refuseStranded(ctx, j, c.VHost, s, diags)
		}
		if bindings, err := journal.Inherited(ctx, client.View(), c.VHost, []journal.Step{s}); err == nil &&
			len(bindings) > 0 {
			rt.RoutingOf(c.VHost).Plan(routes.VHost{Bindings: Without(bindings, c.released())})
		}
	}
}

// refuseStranded refuses to rename a work queue if other queues would keep returning messages to the old name. Its
// consumers move to the new name, so no consumer would get those.
func (rt *Runtime) refuseStranded(ctx context.Context, j *journal.Journal, vhost string, s journal.Step, diags *diag.Diagnostics) {
	sources, err := rt.RabbitMQ.Client.View().DeadLetteringByName(ctx, vhost, s.From)
	if err != nil {
		rt.WarnUnchecked(diags, err)
	}
	var staying []string
	for _, source := range sources {
		source.Queue = MigratedFrom(source.Queue) // an interrupted migration is finished first
		q, planned := rt.RoutingOf(vhost).Queue(source.Queue)
		route, _ := routes.RouteOf(q.Settings())
		waits := j.Has(func(pending journal.Step) bool { // an earlier apply has changed it, and it waits for this rename
			return pending.From == source.Queue && slices.Contains(pending.Names(), s.To)
		})
		if !waits && !rt.Claims.DestroysQueue(vhost, source.Queue) &&
			(!planned || route.Exchange == "" && route.Key != s.To) {
			staying = append(staying, source.Queue)
		}
	}
	if len(staying) > 0 {
		diags.AddError(fmt.Sprintf("Queue %q cannot be migrated", s.From), fmt.Sprintf("In vhost %q these queues return "+
			"messages to it by name, and would not follow it to %q: %s. Change them in the same apply and let the topic "+
			"depend on them, or first route them through an exchange.", vhost, s.To, Quoted(staying)))
	}
}

// checkStep returns the reason why a step would be refused.
func checkStep(ctx context.Context, o migration.Options, s journal.Step) error {
	live, found, err := o.Client.View().FindQueue(ctx, o.VHost, s.From)
	if err != nil || !found {
		return err
	}
	if s.Kind == journal.Move && !o.ReadOnly {
		if err := checkRenamePermissions(ctx, o.Client, o.VHost, s); err != nil {
			return err
		}
	}
	return migration.Check(ctx, o, live)
}

// checkRecordPermissions refuses a step that the provider's user could not record on the broker.
func checkRecordPermissions(ctx context.Context, client *rmqadmin.Client, vhost string, s journal.Step) error {
	if err := client.CheckPermissions(ctx, vhost, s.RecordName()); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on names that start with %q and "+
			"end in %q: %w", s.From, topology.MigratingSuffix, err)
	}
	return nil
}

// checkRenamePermissions refuses a move or a rename that the provider's user could not record, or whose target it could
// not use.
func checkRenamePermissions(ctx context.Context, client *rmqadmin.Client, vhost string, s journal.Step) error {
	if err := client.CheckPermissions(ctx, vhost, s.To); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on %q: %w", s.To, err)
	}
	return checkRecordPermissions(ctx, client, vhost, s)
}

// overrideHint names the attribute that lifts a refusal, if there is one.
func overrideHint(err error) string {
	var byName *migration.ByNameError
	switch {
	case errors.As(err, &byName):
		return ". To accept the loss, set allow_default_exchange_loss = true"
	case errors.Is(err, migration.ErrMayOverflow):
		return ". To accept an overflow, set delete_non_empty = true"
	default:
		return ""
	}
}

// WarnOfNeeded warns of bindings that apply will keep, because dead letters need them.
func (rt *Runtime) WarnOfNeeded(
	ctx context.Context, j *journal.Journal, vhost string, bindings []rmqtopology.Binding, diags *diag.Diagnostics,
) {
	for _, b := range bindings {
		needing, err := j.Needing(ctx, rt.RabbitMQ.Client.View(), b)
		if err != nil {
			rt.WarnUnchecked(diags, err)
		}
		if len(needing) > 0 {
			diags.AddWarning(fmt.Sprintf("Dead letters need a binding of %q", b.Destination),
				fmt.Sprintf("In vhost %q these queues dead-letter through a binding that this plan removes: %s.\n%s\n"+
					"The binding stays until they no longer need it.", vhost, Quoted(needing), ListBindings([]rmqtopology.Binding{b})))
		}
	}
}

// CheckAddedBindings checks the bindings that a custom hold, dead-letter or parked queue gains.
func (rt *Runtime) CheckAddedBindings(ctx context.Context, c Change, exists, failures bool, diags *diag.Diagnostics) {
	added := Without(c.After.Bindings, c.inherited())
	rt.CheckExchangesExist(ctx, c.VHost, added, exists, diags)
	rt.WarnOfDuplicates(ctx, c.VHost, added, QueueNames(c.Before.Queues), failures, diags)
}

// WarnOfDuplicates warns if a new binding duplicates retries or dead letters. old lists the queues that the bindings'
// destinations replace. failures is true if the bindings route to a dead-letter or parked queue.
func (rt *Runtime) WarnOfDuplicates(
	ctx context.Context, vhost string, added []rmqtopology.Binding, old []string, failures bool, diags *diag.Diagnostics,
) {
	if len(added) == 0 || rt.Applying.Load() || rt.Claims.Has(VHostKey(vhost), Creates) {
		return
	}
	rt.FollowRoutes(ctx, vhost, &diag.Diagnostics{}, func(m *routes.Map, settings routes.SettingsOf) {
		for _, b := range added {
			twins := slices.DeleteFunc(m.Twins(b, settings, failures), func(queue string) bool {
				return slices.Contains(old, queue) || rt.Claims.Has(tfutil.ObjectKey("queue", vhost, queue), Leaves)
			})
			if len(twins) > 0 {
				diags.AddWarning(fmt.Sprintf("Queue %q will get duplicates", b.Destination),
					fmt.Sprintf("In vhost %q exchange %q also routes the key %q to %s, so each message is delivered twice. "+
						"Use another key. To change a delay or a name, edit the existing resource instead of adding one.",
						vhost, b.Source, b.RoutingKey, Quoted(twins)))
			}
		}
	})
}

// CheckExchangesExist reports bindings whose exchanges neither exist nor are planned.
func (rt *Runtime) CheckExchangesExist(
	ctx context.Context, vhost string, added []rmqtopology.Binding, updates bool, diags *diag.Diagnostics,
) {
	for _, b := range added {
		rt.ReportMissing(ctx, path.Root("bindings"), Object{rmqtopology.BindingToExchange, vhost, b.Source}, updates, diags)
	}
}

// plannedSources returns the planned queues that dead-letter to a queue by its name.
func (r *Routing) plannedSources(queue string) []rmqadmin.NameSource {
	r.mu.Lock()
	defer r.mu.Unlock()
	var sources []rmqadmin.NameSource
	for _, q := range r.Queues {
		settings := q.Settings()
		if route, routed := routes.RouteOf(settings); routed && route == (routes.Route{Key: queue}) && q.Role == topology.RoleHold {
			sources = append(sources, rmqadmin.NameSource{
				Queue: q.Name, Expires: true, AtLeastOnce: settings[rmqtopology.ArgDeadLetterStrategy] == "at-least-once",
			})
		}
	}
	return sources
}
