package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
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

// planChange describes the steps of a change, and refuses what apply would refuse. It reports whether a queue is
// deleted.
func (rt *changeRuntime) planChange(ctx context.Context, c change, diags *diag.Diagnostics) (deletes bool) {
	if rt.Applying.Load() {
		return false
	}
	if c.unfinished {
		diags.AddWarning(fmt.Sprintf("An interrupted change of %q will be finished", c.after.Queues[0].Name),
			fmt.Sprintf("An earlier apply did not finish in vhost %q. No message was lost. Apply finishes or reverts its "+
				"steps, and then makes any remaining change. It fails if another run is still at work.", c.vhost))
	}
	j, err := rt.journal(ctx, c.vhost)
	if err == nil {
		err = c.resume(ctx, rt.RabbitMQ.Client.View(), j)
	}
	steps := slices.Concat(c.updates(), c.moves(j))
	for _, s := range steps {
		c.describe(s, rt.describePause(ctx, c.vhost, s), diags)
		rt.claims.leavesAny.Store(true)
		rt.claims.Add(tfutil.ObjectKey("queue", c.vhost, s.To), recreates)
	}
	released := c.released()
	rt.planUnbinds(c.vhost, released, leaves)
	switch {
	case err != nil && len(steps) > 0:
		rt.sayUnchecked(diags, err)
	case err == nil:
		rt.checkSteps(ctx, j, c, steps, diags)
		c.warnOfReturns(j, diags)
		rt.warnOfNeeded(ctx, j, c.vhost, slices.DeleteFunc(released, c.isComputed), diags)
	}
	return len(steps) > 0
}

// warnOfReturns warns if a queue takes its bindings back from a successor that stays. Both have them for a moment.
func (c change) warnOfReturns(j *journal.Journal, diags *diag.Diagnostics) {
	names := queueNames(c.after.Queues)
	for _, s := range j.Steps(func(s journal.Step) bool {
		return s.Kind == journal.Move && slices.Contains(names, s.From) && slices.Contains(names, s.To)
	}) {
		diags.AddWarning(fmt.Sprintf("Queue %q may get duplicates", s.From),
			fmt.Sprintf("In vhost %q an earlier apply began to move it to queue %q. Apply binds it again before it unbinds "+
				"that queue, so messages that are sent in between arrive twice.", c.vhost, s.To))
	}
}

// isComputed reports whether a binding is one that the old convention computed.
func (c change) isComputed(b rmqtopology.Binding) bool {
	return slices.Contains(exchangeNames(c.before.Exchanges), b.Source)
}

// describe warns of what a step does.
func (c change) describe(s journal.Step, pause string, diags *diag.Diagnostics) {
	if len(c.have[s.From]) == 0 {
		return // an interrupted migration has deleted it
	}
	q := s.Queue()
	messages := "Its stored messages are moved, which resets their delivery counts."
	switch {
	case s.Options.Discard:
		messages = "delete_non_empty is true, so its stored messages are deleted."
	case s.Role == topology.RoleHold:
		messages = "Its stored messages are moved, and wait the new queue's full delay."
	case !c.keepsBacklog:
		messages = fmt.Sprintf("It must have no backlog, unless on_argument_change is %q.", OnChangeMigrate)
	}
	if s.Kind == journal.Move {
		diags.AddWarning(fmt.Sprintf("Queue %q moves to %q", s.From, s.To),
			fmt.Sprintf("In vhost %q apply moves all bindings of queue %q to queue %q, including those of other "+
				"configurations. %s The old queue is deleted once no other queue dead-letters to it by name.%s",
				c.vhost, s.From, s.To, messages, pause))
		return
	}
	summary := fmt.Sprintf("Queue %q differs from the configuration", q.Name)
	if c.keepsBacklog && s.Role != topology.RoleHold {
		summary = fmt.Sprintf("Queue %q will be migrated", q.Name)
	}
	diags.AddAttributeWarning(path.Root("arguments"), summary,
		fmt.Sprintf("RabbitMQ cannot change a queue's arguments:\n%s\nApply recreates queue %q in vhost %q. %s "+
			"Messages published to its exchanges meanwhile wait in queue %q. Consumers are cancelled once and must "+
			"resubscribe. To keep the queue, add the argument to ignore_arguments.%s",
			describeQueue(q, c.differences(q)), q.Name, c.vhost, messages, q.Migrating().Queue.Name, pause))
}

// checkSteps refuses the first step that could lose messages.
func (rt *changeRuntime) checkSteps(ctx context.Context, j *journal.Journal, c change, steps []journal.Step, diags *diag.Diagnostics) {
	var deleted []string
	for _, s := range steps {
		deleted = append(deleted, s.From)
	}
	// Without a refresh this may be the plan inside an apply, which must accept a backlog that has built up since.
	if (!c.keepsBacklog && !c.unfinished || c.options.Discard) && rt.AsksLive(true) {
		rt.refuseLoss(ctx, diags, loss{vhost: c.vhost, queues: deleted, fate: recreatesThem, accepted: c.options.Discard})
	} else {
		rt.refuseUnprovable(ctx, c.vhost, deleted, diags)
	}
	client := rt.RabbitMQ.Client
	for _, s := range steps {
		if diags.HasError() {
			return
		}
		o := migrationOf(ctx, client, c.vhost, s)
		o.PlannedSources = rt.routingOf(c.vhost).plannedSources(s.From)
		o.ReadOnly = rt.plansReadOnly(ctx, c.vhost, s.From, diags)
		switch err := checkStep(ctx, o, s); {
		case err != nil && o.ReadOnly && !migration.IsRefusal(err):
			rt.sayUnchecked(diags, err)
		case err == nil:
			rt.warnOfDefaultExchange(ctx, c.vhost, s, diags)
		default:
			detail := tfutil.Sentence(fmt.Errorf("%w%s", err, acceptedBy(err)))
			if migration.NeedsIdle(err) {
				detail += rt.policyAdvice(ctx, c.vhost, s, deleted)
			}
			diags.AddError(fmt.Sprintf("Queue %q cannot be migrated", s.From), detail)
		}
		// The plan inside an apply has not seen the resources that Terraform applies later.
		if s.Kind == journal.Move && s.Role == topology.RoleWork && !s.Options.Discard && rt.AsksLive(true) {
			rt.refuseStranded(ctx, j, c.vhost, s, diags)
		}
		if bindings, err := journal.Inherited(ctx, client.View(), c.vhost, []journal.Step{s}); err == nil && len(bindings) > 0 {
			rt.routingOf(c.vhost).plan(routes.VHost{Bindings: without(bindings, c.released())})
		}
	}
}

// refuseStranded refuses to rename a work queue if other queues would keep returning messages to the old name. Its
// consumers move to the new name, so no consumer would get those.
func (rt *changeRuntime) refuseStranded(ctx context.Context, j *journal.Journal, vhost string, s journal.Step, diags *diag.Diagnostics) {
	sources, err := rt.RabbitMQ.Client.View().DeadLetteringByName(ctx, vhost, s.From)
	if err != nil {
		rt.sayUnchecked(diags, err)
	}
	var staying []string
	for _, source := range sources {
		source.Queue = migratedFrom(source.Queue) // an interrupted migration is finished first
		q, planned := rt.routingOf(vhost).queue(source.Queue)
		route, _ := routes.RouteOf(q.Settings())
		waits := j.Has(func(pending journal.Step) bool { // an earlier apply has changed it, and it waits for this rename
			return pending.From == source.Queue && slices.Contains(pending.Names(), s.To)
		})
		if !waits && !rt.claims.destroysQueue(vhost, source.Queue) && (!planned || route.Exchange == "" && route.Key != s.To) {
			staying = append(staying, source.Queue)
		}
	}
	if len(staying) > 0 {
		diags.AddError(fmt.Sprintf("Queue %q cannot be migrated", s.From), fmt.Sprintf("In vhost %q these queues return "+
			"messages to it by name, and would not follow it to %q: %s. Change them in the same apply and let the topic "+
			"depend on them, or first route them through an exchange.", vhost, s.To, quoted(staying)))
	}
}

// checkStep returns the reason why a step would be refused.
func checkStep(ctx context.Context, o migration.Options, s journal.Step) error {
	live, found, err := o.Client.View().FindQueue(ctx, o.VHost, s.From)
	if err != nil || !found {
		return err
	}
	if s.Kind == journal.Move && !o.ReadOnly {
		if err := mayRename(ctx, o.Client, o.VHost, s); err != nil {
			return err
		}
	}
	return migration.Check(ctx, o, live)
}

// mayRecord refuses a step that the provider's user could not record on the broker.
func mayRecord(ctx context.Context, client *rmqadmin.Client, vhost string, s journal.Step) error {
	if err := client.CheckPermissions(ctx, vhost, s.RecordName()); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on names that start with %q and "+
			"end in %q: %w", s.From, topology.MigratingSuffix, err)
	}
	return nil
}

// mayRename refuses a move or a rename that the provider's user could not record, or whose target it could not use.
func mayRename(ctx context.Context, client *rmqadmin.Client, vhost string, s journal.Step) error {
	if err := client.CheckPermissions(ctx, vhost, s.To); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on %q: %w", s.To, err)
	}
	return mayRecord(ctx, client, vhost, s)
}

// acceptedBy names the attribute that lifts a refusal, if there is one.
func acceptedBy(err error) string {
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

// planUnknownChange plans a change whose queues depend on values that are not known yet. Apply checks its steps.
func planUnknownChange(ctx context.Context, rt *Runtime, c change, depends map[string]attr.Value, diags *diag.Diagnostics) {
	queues := slices.Sorted(maps.Keys(c.have))
	for _, name := range slices.Sorted(maps.Keys(depends)) {
		if tfutil.FullyKnown(depends[name]) || len(queues) == 0 {
			continue
		}
		diags.AddAttributeWarning(path.Root(name), fmt.Sprintf("Queue %q may have to be migrated", queues[0]),
			fmt.Sprintf("The queue depends on %s, which is not known yet. If its name or an argument changes, apply "+
				"migrates it. If that could lose messages, apply fails and leaves the queue as it is.", name))
		if !c.keepsBacklog {
			rt.refuseLoss(ctx, diags, loss{vhost: c.vhost, queues: queues, fate: recreatesThem, accepted: c.options.Discard})
		}
		return
	}
}

// warnOfNeeded warns of bindings that apply will keep, because dead letters need them.
func (rt *changeRuntime) warnOfNeeded(ctx context.Context, j *journal.Journal, vhost string, bindings []rmqtopology.Binding, diags *diag.Diagnostics) {
	for _, b := range bindings {
		needing, err := j.Needing(ctx, rt.RabbitMQ.Client.View(), b)
		if err != nil {
			rt.sayUnchecked(diags, err)
		}
		if len(needing) > 0 {
			diags.AddWarning(fmt.Sprintf("Dead letters need a binding of %q", b.Destination),
				fmt.Sprintf("In vhost %q these queues dead-letter through a binding that this plan removes: %s.\n%s\n"+
					"The binding stays until they no longer need it.", vhost, quoted(needing), listBindings([]rmqtopology.Binding{b})))
		}
	}
}

// checkAddedBindings checks the bindings that a custom hold, dead-letter or parked queue gains.
func (rt *changeRuntime) checkAddedBindings(ctx context.Context, c change, exists, failures bool, diags *diag.Diagnostics) {
	added := without(c.after.Bindings, c.inherited())
	rt.checkExchangesExist(ctx, c.vhost, added, exists, diags)
	rt.warnOfTwins(ctx, c.vhost, added, queueNames(c.before.Queues), failures, diags)
}

// warnOfTwins warns if a new binding duplicates retries or dead letters. old lists the queues that the destinations
// succeed. failures is true if the bindings route to a dead-letter or parked queue.
func (rt *changeRuntime) warnOfTwins(ctx context.Context, vhost string, added []rmqtopology.Binding, old []string, failures bool, diags *diag.Diagnostics) {
	if len(added) == 0 || rt.Applying.Load() || rt.claims.Has(vhostKey(vhost), creates) {
		return
	}
	rt.followRoutes(ctx, vhost, &diag.Diagnostics{}, func(m *routes.Map, settings routes.SettingsOf) {
		for _, b := range added {
			twins := slices.DeleteFunc(m.Twins(b, settings, failures), func(queue string) bool {
				return slices.Contains(old, queue) || rt.claims.Has(tfutil.ObjectKey("queue", vhost, queue), leaves)
			})
			if len(twins) > 0 {
				diags.AddWarning(fmt.Sprintf("Queue %q will get duplicates", b.Destination),
					fmt.Sprintf("In vhost %q exchange %q also routes the key %q to %s, so each message is delivered twice. "+
						"Use another key. To change a delay or a name, edit the existing resource instead of adding one.",
						vhost, b.Source, b.RoutingKey, quoted(twins)))
			}
		}
	})
}

// checkExchangesExist reports bindings whose exchanges neither exist nor are planned.
func (rt *changeRuntime) checkExchangesExist(
	ctx context.Context, vhost string, added []rmqtopology.Binding, updates bool, diags *diag.Diagnostics,
) {
	for _, b := range added {
		rt.reportMissing(ctx, path.Root("bindings"), object{rmqtopology.BindingToExchange, vhost, b.Source}, updates, diags)
	}
}

// plannedSources returns the planned queues that dead-letter to a queue by its name.
func (r *routing) plannedSources(queue string) []rmqadmin.NameSource {
	r.mu.Lock()
	defer r.mu.Unlock()
	var sources []rmqadmin.NameSource
	for _, q := range r.queues {
		settings := q.Settings()
		if route, routed := routes.RouteOf(settings); routed && route == (routes.Route{Key: queue}) && q.Role == topology.RoleHold {
			sources = append(sources, rmqadmin.NameSource{
				Queue: q.Name, Expires: true, AtLeastOnce: settings[rmqtopology.ArgDeadLetterStrategy] == "at-least-once",
			})
		}
	}
	return sources
}
