package rmqchange

import (
	"cmp"
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// claimBindings claims the bindings of a topic with exclusive_bindings, and those that go with a deleted topic. If the
// plan turns exclusive_bindings on, it reads the bindings that apply removes, because the state lacks them.
func (g *QueueGatherer) claimBindings(ctx context.Context) {
	e, t := g.edit, g.edit.Topic
	switch {
	case t == nil:
		return
	case e.Removal.Destroyed:
		g.planUnbinds(e.VHost, t.ConfiguredBindings, Destroys)
	case e.Removal.MovesVHost:
		g.planUnbinds(e.Removal.Before[0].VHost, t.ConfiguredBindings, RenamesFrom)
	}

	if e.ExclusiveBindings {
		g.Facts.Bindings.SharedDestination = g.ClaimBindingsTo(e.VHost, t.Inbound, Keeps)
	}
	if t.TurnsExclusive == nil || g.Applying.Load() {
		return
	}

	unmanaged, err := g.UnmanagedBindings(ctx, e.Removal.Before[0].VHost, *t.TurnsExclusive)
	if g.OK(err) {
		g.Facts.Topic.Unmanaged = unmanaged
	}
	if e.ExclusiveBindings {
		e.Change.Before.Bindings = slices.Concat(e.Change.Before.Bindings, unmanaged)
	}
}

// UnmanagedBindings returns the live bindings to a topic that it does not manage. It leaves out the bindings with
// arguments, those of a migration, the copies under a renamed exchange's new name, and those whose removal is pending.
func (rt *Runtime) UnmanagedBindings(
	ctx context.Context, vhost string, own rmqplan.Ownership,
) ([]rmqtopology.Binding, error) {
	view, err := rt.View()
	if err != nil {
		return nil, err
	}
	j, err := rt.Journal(ctx, vhost)
	if err != nil {
		return nil, err
	}

	live, err := DestinationBindings(ctx, view, vhost, own.Inbound)
	return slices.DeleteFunc(rmqplan.SubtractBindings(live, j.WithCopies(own.Bindings)), func(b rmqtopology.Binding) bool {
		return len(b.Arguments) > 0 || b.IsOfMigration() || j.WillUnbind(b)
	}), err
}

// claimTopic records the topic's dead-letter queue, and that its delete is guarded.
func (g *QueueGatherer) claimTopic() {
	e := g.edit
	if (e.Removal.Destroyed || e.Removal.MovesVHost) && !e.DeleteNonEmpty {
		g.planGuardedDelete(objectsOf(e.Removal.Before))
	}

	if e.Topic.DeadLetterQueue != "" && !g.Applying.Load() {
		queue := QueueObject(e.VHost, e.Topic.DeadLetterQueue)
		g.Claims.topicsByTarget.Store(queue.Key(), e.Topic.Name)
		g.Facts.NeededQueue = g.topicThatNeeds(queue)
	}
}

// readFailureRoutes reads whether an updated topic still reaches its dead-letter, parked and hold queues. A new topic
// is checked at apply, because its queue's resource may be planned later.
func (g *QueueGatherer) readFailureRoutes(ctx context.Context) {
	e, f := g.edit, &g.Facts.Topic
	view, err := g.ViewForChecks()
	if err != nil || e.Spec == nil || !e.Exists {
		return
	}
	if !e.Topic.ChangesManifest && !g.Claims.RemovesOrRecreatesAny.Load() {
		return
	}

	m, _ := e.Spec.Manifest() // the plan has this manifest
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target == nil {
			continue
		}

		live, found, err := view.FindQueue(ctx, e.VHost, target.Name)
		q := rmqplan.FailureQueue{VHost: e.VHost, Topic: m.Topic, Target: *target}
		q.IsNew = slices.Contains(e.Topic.NewTargets, target.Name)
		q.IsAbsent = q.IsNew && err == nil && !found
		q.Live.Value = rmqtopology.Queue{Type: live.Type, Arguments: live.Arguments}
		q.Live.Known = found
		f.FailureQueues = append(f.FailureQueues, q)
	}

	for _, hold := range m.HoldQueues {
		if route := RouteTo(m.HoldTarget(hold)); e.Convention != topology.Custom && g.unbinds(e.VHost, route) {
			f.UnboundHold = &route
			return
		}
	}
}

// plannedFailureQueue adds what the resources planned so far do to a dead-letter or parked queue.
func (rt *Runtime) plannedFailureQueue(q rmqplan.FailureQueue) rmqplan.FailureQueue {
	key := QueueObject(q.VHost, q.Target.Name).Key()
	q.IsRenamed = rt.Claims.Has(key, RenamesFrom)
	q.IsMissing = !rt.Claims.Has(key, Provides) && (q.IsAbsent || q.IsRenamed)
	q.IsRecreated = rt.Claims.Has(key, Recreates)
	q.IsUnbound = rt.unbinds(q.VHost, RouteTo(&q.Target))
	q.Planned.Value, q.Planned.Known = rt.RoutingOf(q.VHost).Queue(q.Target.Name)
	return q
}

// unbinds reports whether an update of this plan removes a binding.
func (rt *Runtime) unbinds(vhost string, b rmqtopology.Binding) bool {
	return rt.Claims.Has(tfutil.ObjectKey("binding", vhost, BindingID(vhost, b)), RenamesFrom)
}

// RouteTo returns the binding through which a topic reaches one of its queues.
func RouteTo(target *topology.ManifestTarget) rmqtopology.Binding {
	return rmqtopology.Binding{
		Source: target.Exchange, Destination: target.Name, DestinationType: rmqtopology.BindingToQueue,
		RoutingKey: target.RoutingKey,
	}
}

// countShardUse reads who uses the topic's shards, and reports whether the plan changes them.
func (g *QueueGatherer) countShardUse(ctx context.Context) bool {
	if g.edit.Topic == nil || g.edit.Topic.Shards == nil || g.Applying.Load() {
		return false
	}

	shards := *g.edit.Topic.Shards
	shards.Change = *g.edit.Change
	g.Facts.Topic.Shards = g.CheckShards(ctx, shards)
	return shards.NeedsCheck()
}

// CheckShards gathers the facts of a change of shards, and returns its refusal or the broker's error.
func (rt *Runtime) CheckShards(ctx context.Context, s rmqplan.ShardChange) error {
	client, err := rt.ReachableClient()
	if err != nil || !s.NeedsCheck() {
		return nil //nolint:nilerr // the change itself reports an unreachable broker
	}

	vhost := s.Change.VHost
	for _, q := range s.Change.Before.Queues {
		if s.Usage, err = migration.DescribeUsage(ctx, client, vhost, q.Name, true); err != nil || s.Usage != "" {
			return cmp.Or(err, s.Refuse())
		}
	}
	_, s.Inbound, err = client.View().ExchangeBindings(ctx, vhost, s.Exchange)
	return cmp.Or(s.Refuse(), err)
}

// countTopicUse reads who uses a topic that the plan destroys or replaces.
func (g *QueueGatherer) countTopicUse(ctx context.Context) {
	e, r := g.edit, g.edit.Removal
	if _, err := g.ClientForChecks(); err != nil {
		return
	}

	switch {
	case r.Destroyed || r.MovesVHost:
		g.countConsumers(ctx, r.Before)
		g.countSources(ctx)
	case e.IsRequestedReplacement():
		g.countConsumers(ctx, r.Before)
		g.countTraffic(ctx, r.Before)
	case !e.Exists && !r.IsReplacementCreate: // Terraform plans a tainted topic like a create
		g.countConsumers(ctx, r.After)
	}

	if r.MovesVHost {
		for _, q := range r.Before {
			live, err := g.Admin.View().QueueBindings(ctx, q.VHost, q.Name)
			g.OK(err)
			g.Facts.Topic.LiveBindings = append(g.Facts.Topic.LiveBindings, live...)
		}
	}
}

// countConsumers finds the first queue that has consumers.
func (g *QueueGatherer) countConsumers(ctx context.Context, queues []rmqplan.OwnedQueue) {
	for _, q := range queues {
		// The count of the queue's messages notes an error.
		if n, _ := g.Admin.ConsumerCount(ctx, q.VHost, q.Name); n > 0 {
			g.Facts.Topic.Use = rmqplan.Use{VHost: q.VHost, Queue: q.Name, Consumers: n}
			return
		}
	}
}

// countTraffic reads the statistics of the queues that the user replaces. The count of their messages notes an error.
func (g *QueueGatherer) countTraffic(ctx context.Context, queues []rmqplan.OwnedQueue) {
	e, f := g.edit, &g.Facts.Topic
	f.Use.HasTraffic = f.Use.Consumers > 0 && slices.ContainsFunc(queues, func(q rmqplan.OwnedQueue) bool {
		stats, _ := g.Admin.Stats(ctx, q.VHost, q.Name)
		return g.Admin.KeepsNoRates() || stats.History.Published.Increase()+stats.History.Acked > 0
	})
	if f.Use.HasTraffic || e.Topic.AllowsLossByName {
		return
	}

	for _, q := range queues {
		if rmqplan.IsUnusedName(q.Name, e.Acknowledged) {
			continue
		}

		byName, _ := g.Admin.PublishedByName(ctx, q.VHost)
		if byName.Lately == 0 {
			return
		}
		if toQueue, _ := g.Admin.PublishedTo(ctx, q.VHost, q.Name); toQueue.Lately > 0 {
			f.UsedQueue = q.Name
			f.UsedName = withOverrideHint(&rmqplan.UsedNameError{VHost: q.VHost, Queue: q.Name, Count: byName.Lately})
			return
		}
	}
}

// countSources counts the messages of the queues that dead-letter to a deleted topic, and that the plan keeps.
func (g *QueueGatherer) countSources(ctx context.Context) {
	e, f := g.edit, &g.Facts.Topic
	if e.DeleteNonEmpty {
		return
	}

	queue := QueueObject(e.Removal.Before[0].VHost, e.Topic.OldName)
	sources, err := g.ForeignSources(ctx, queue, e.Topic.OldCustomQueues)
	g.OK(err)
	if f.Sources = g.Claims.Surviving(queue.VHost, sources); len(f.Sources) == 0 {
		return
	}

	if e.Removal.Destroyed {
		g.Facts.NeededQueue = g.topicThatNeeds(queue)
	}
	f.SourceDepths = g.nonEmptyQueues(ctx, (*rmqadmin.View).NonEmptyQueues, queue.VHost, f.Sources)
}

// ForeignSources names the queues that dead-letter to a work queue, except its topic's own. They must be empty when the
// topic is deleted. customQueues is [rmqplan.TopicEdit.OldCustomQueues]: no other convention has such sources.
func (rt *Runtime) ForeignSources(ctx context.Context, queue Object, customQueues []string) ([]string, error) {
	if len(customQueues) == 0 {
		return nil, nil
	}

	view, err := rt.View()
	if err != nil {
		return nil, err
	}
	sources, err := view.DeadLetterSources(ctx, queue.VHost, queue.Name)
	return slices.DeleteFunc(sources, func(name string) bool { return slices.Contains(customQueues, name) }), err
}
