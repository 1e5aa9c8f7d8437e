package rmqchange

import (
	"context"
	"errors"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// readNewBindings reads the facts about the configured bindings that a queue resource adds.
func (g *QueueGatherer) readNewBindings(ctx context.Context) {
	e, f := g.edit, &g.Facts.Bindings
	if len(e.NewBindings) == 0 {
		return
	}

	for _, b := range e.NewBindings {
		source := Object{Kind: rmqtopology.BindingToExchange, VHost: e.VHost, Name: b.Source}
		f.Ends = append(f.Ends, g.BindingEnd(ctx, "bindings", source, e.UpdatesBindings)...)
		f.Keys = append(f.Keys, g.BindingKey(ctx, "bindings", e.VHost, b))
	}
	f.Renames, f.Denied = g.ObstaclesTo(ctx, e.VHost, e.NewBindings)

	if e.Topic == nil {
		var oldQueues []string
		if e.Change != nil {
			oldQueues = rmqplan.QueueNames(e.Change.Before.Queues)
		}
		toFailureQueue := e.Objects.Queues[0].Role != topology.RoleHold
		f.Duplicating = g.Duplicates(ctx, e.VHost, e.NewBindings, oldQueues, toFailureQueue)
	}
}

// BindingEnd reads the source or destination of a new binding. It returns nothing if the plan provides that object.
func (g *Gatherer) BindingEnd(ctx context.Context, attribute string, o Object, isUpdate bool) []rmqplan.BindingEnd {
	view, err := g.ViewForChecks()
	if err != nil || g.Claims.Has(o.Key(), Provides) {
		return nil
	}

	end := rmqplan.BindingEnd{Attribute: attribute, Kind: o.Kind, VHost: o.VHost, Name: o.Name, IsUpdate: isUpdate}
	if o.Kind == rmqtopology.BindingToExchange {
		var live rmqadmin.LiveExchange
		live, err = view.Exchange(ctx, o.VHost, o.Name)
		end.Exists = err == nil
		end.VHostGone = !end.Exists && g.Admin.VHostGone(ctx, o.VHost)
		end.Transient = end.Exists && !live.Durable
		end.Version, _ = view.Version(ctx) // cached since the provider was configured
	} else {
		_, end.Exists, err = view.FindQueue(ctx, o.VHost, o.Name)
	}

	if !errors.Is(err, rmqadmin.ErrNotFound) && !g.OK(err) {
		return nil
	}
	return []rmqplan.BindingEnd{end}
}

// BindingKey reads the type of a new binding's exchange, and the broker's version.
func (g *Gatherer) BindingKey(ctx context.Context, attribute, vhost string, b rmqtopology.Binding) rmqplan.BindingKey {
	key := rmqplan.BindingKey{Binding: b, Attribute: attribute, ExchangeType: g.exchangeType(ctx, vhost, b.Source)}
	if view, err := g.ViewForChecks(); err == nil {
		key.Version, _ = view.Version(ctx) // cached since the provider was configured
	}
	return key
}

// ObstaclesTo returns the pending renames whose old exchanges new bindings use, and the bindings for which the
// provider's user lacks a permission.
func (g *Gatherer) ObstaclesTo(
	ctx context.Context, vhost string, bindings []rmqtopology.Binding,
) (renames []rmqplan.Step, denied []rmqtopology.Binding) {
	j, ok := g.journalForChecks(ctx, vhost)
	if !ok {
		return nil, nil
	}

	renames = slices.DeleteFunc(renamesOf(j), func(rename rmqplan.Step) bool {
		isReverted := g.Claims.Has(tfutil.ObjectKey("exchange", vhost, rename.From), Provides)
		return isReverted || !usesOldName(rename, bindings)
	})
	if g.Admin.HasAllPermissions(ctx, vhost) {
		return renames, nil
	}

	for _, b := range j.WithCopies(bindings) {
		if err := g.Admin.CheckBind(ctx, vhost, b.Destination, b); errors.Is(err, rmqadmin.ErrUnauthorized) {
			denied = append(denied, b)
		}
	}
	return renames, denied
}

// Duplicates returns the other queues that get the same retries or dead letters as each new binding. It leaves out the
// queues that the plan replaces, such as oldQueues. toFailureQueue is true if they bind a dead-letter or parked queue.
func (g *Gatherer) Duplicates(
	ctx context.Context, vhost string, bindings []rmqtopology.Binding, oldQueues []string, toFailureQueue bool,
) (uses []rmqplan.BindingUse) {
	if g.Claims.Has(VHostKey(vhost), Creates) {
		return nil
	}

	isReplaced := func(queue string) bool {
		return slices.Contains(oldQueues, queue) || g.Claims.Has(QueueObject(vhost, queue).Key(), RenamesFrom)
	}

	// The plan's other reads note an error.
	_ = g.FollowRoutes(ctx, vhost, func(m *routes.Map, settings routes.SettingsOf) {
		for _, b := range bindings {
			receivers := slices.Clone(m.DuplicateReceivers(b, settings, toFailureQueue))
			uses = append(uses, rmqplan.BindingUse{Binding: b, Queues: slices.DeleteFunc(receivers, isReplaced)})
		}
	})
	return uses
}

// NeededBindings returns the queues that dead-letter through each removed binding.
func (g *Gatherer) NeededBindings(
	ctx context.Context, j *journal.Journal, removed []rmqtopology.Binding,
) []rmqplan.BindingUse {
	return each.Map(removed, func(b rmqtopology.Binding) rmqplan.BindingUse {
		queues, err := j.QueuesNeeding(ctx, g.Admin.View(), b)
		g.OK(err)
		return rmqplan.BindingUse{Binding: b, Queues: queues}
	})
}
