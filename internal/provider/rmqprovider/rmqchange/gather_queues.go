package rmqchange

import (
	"context"
	"fmt"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// QueueGatherer reads the facts about the edit of a topic, a ladder, or a dead-letter or parked queue.
type QueueGatherer struct {
	*Gatherer
	Facts rmqplan.EditFacts

	// The gatherer completes the edit's change and removal with what it finds.
	edit *rmqplan.Edit
	// trial is the queue to try, or nil.
	trial *rmqplan.Trial
	// isChangeRead is true if the change's steps follow from the broker, and not from the state alone.
	isChangeRead bool
}

// QueueGatherer starts to gather the facts about an edit.
func (rt *Runtime) QueueGatherer(e *rmqplan.Edit) *QueueGatherer {
	return &QueueGatherer{Gatherer: rt.Gatherer(), edit: e}
}

// Rounds returns the rounds of gathering, the cheapest first. The caller stops at the first refusal. A round reports
// whether it may have added a fact. Only the first does so for an unchanged resource.
func (g *QueueGatherer) Rounds() []func(context.Context) bool {
	return []func(context.Context) bool{g.read, g.count, g.checkSteps, g.try}
}

// read gathers what the shared view and the run know, and claims the resource's objects.
func (g *QueueGatherer) read(ctx context.Context) bool {
	e := g.edit
	g.Facts.Refreshed = g.Refreshed.Load()
	g.Facts.IsApplying = g.Applying.Load()
	if len(e.Objects.Queues) > 0 {
		g.Facts.Around = g.Surroundings(ctx, e.VHost)
	}

	g.claimBindings(ctx)
	g.readResource(ctx)
	g.readPolicymaker(ctx)
	g.readChange(ctx)
	g.readNewBindings(ctx)
	g.readFailureRoutes(ctx)
	g.claimQueues(ctx)
	g.readTarget(ctx)

	g.Facts = g.asPlanned(ctx, e, g.Facts)
	return true
}

// count counts the messages and consumers of the queues that the plan deletes, recreates or limits.
func (g *QueueGatherer) count(ctx context.Context) bool {
	changedPolicies := g.edit.ChangedPolicies()
	for _, q := range changedPolicies {
		g.countOverflow(ctx, q)
	}

	deletes := g.countDeletion(ctx)
	if deletes && g.edit.Topic != nil {
		g.countTopicUse(ctx)
	}

	changesShards := g.countShardUse(ctx)
	return len(changedPolicies) > 0 || deletes || changesShards
}

// try declares a temporary queue. Queues with the same vhost, type and extra arguments share one trial.
func (g *QueueGatherer) try(ctx context.Context) bool {
	if g.trial == nil {
		return false
	}

	vhost, q := g.edit.VHost, g.trial.Queue
	key := tfutil.ObjectKey(string(q.Type), vhost, topology.CanonicalJSON(g.edit.Extra))
	g.Facts.Trial = g.Try(ctx, QueueObject(vhost, q.Name), key, func() (string, error) {
		return g.Admin.TryQueue(ctx, vhost, q)
	})
	return true
}

// Verdict returns the verdict with these findings, and with the checks that other resources can change.
func (g *QueueGatherer) Verdict(found rmqplan.Findings) Verdict {
	// Those checks are kept until the plan ends, so they get only what they need. That excludes a copy of all policies,
	// and the request's context.
	e := &rmqplan.Edit{Resource: g.edit.Resource, IsKnown: g.edit.IsKnown}
	facts := rmqplan.EditFacts{Facts: g.Facts.Facts, Target: g.Facts.Target}
	facts.Topic.FailureQueues = g.Facts.Topic.FailureQueues
	facts.Policies.Value = nil
	facts.Routes = nil
	facts.IsUnbound = nil
	facts.IsManaged = nil

	v := Verdict{Gaps: g.Gaps, Findings: found, Acknowledged: e.Acknowledged}
	v.Open = func(ctx context.Context, g *Gatherer) rmqplan.Findings {
		return e.JudgeOpen(g.asPlanned(ctx, e, facts))
	}

	if e.IsKnown {
		v.Queues = QueueObjects(e.VHost, rmqplan.QueueNames(e.Objects.Queues))
		v.Subject = fmt.Sprintf("queue %q", v.Queues[0].Name)
	}
	if facts.Target != nil {
		v.Subject = fmt.Sprintf("queue %q", facts.Target.Queue)
	}
	return v
}

// asPlanned returns the facts with the policies, routes and queues as far as Terraform has planned them.
func (g *Gatherer) asPlanned(ctx context.Context, e *rmqplan.Edit, f rmqplan.EditFacts) rmqplan.EditFacts {
	routing := g.RoutingOf(e.VHost)
	switch {
	case f.IsInNewVHost:
		f.Policies.Value = routing.withPlannedPolicies(nil)
	case f.Policies.Known:
		f.Policies.Value, _ = g.PlannedPolicies(ctx, g.Admin.View(), e.VHost) // the view has cached them
	}

	// The broker still reports a policy whose new pattern may miss the queue.
	f.Queues.Value = maps.Clone(f.Queues.Value)
	for name, q := range f.Queues.Value {
		if routing.changesPolicy(q.Policy) {
			q.Policy = ""
			f.Queues.Value[name] = q
		}
	}

	f.IsManaged = func(policy string) bool { return g.Claims.managesPolicy(e.VHost, policy) }
	f.IsUnbound = func(b rmqtopology.Binding) bool { return g.willUnbind(ctx, e.VHost, b) }
	if e.NeedsRoutes(f.Facts) {
		f.Routes = g.Routes(ctx, e.VHost)
	}

	f.Topic.FailureQueues = each.Map(f.Topic.FailureQueues, g.plannedFailureQueue)
	if f.Target != nil {
		target := *f.Target
		target.Sources = g.Claims.Surviving(target.VHost, target.Sources)
		target.IsUpdatePlan = g.IsUpdatePlan()
		f.Target = &target
	}
	return f
}
