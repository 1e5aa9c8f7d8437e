package rmqchange

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// CheckPlan compares a planned resource with the live broker. It adds errors for settings that the broker does not
// support, and warnings for behaviour that would differ from the configuration. It warns once if a check cannot run.
func (rt *Runtime) CheckPlan(ctx context.Context, p rmqplan.Resource, diags *diag.Diagnostics) (ok bool) {
	AddFindings(diags, slices.Concat(p.CheckLibraryArguments(), p.CheckSlips())...)
	client, err := rt.ReachableClient()
	if err != nil {
		rt.WarnUnchecked(diags, err)
		return true
	}
	// Ping returns the result that it cached when the provider was configured.
	if broker, err := client.Ping(ctx); err == nil {
		if found := p.CheckArguments(broker.Version); found.Refuses() {
			AddFindings(diags, found...)
			return false
		}
	}
	rt.RoutingOf(p.VHost).planObjects(p.Objects)
	for _, e := range p.Objects.Exchanges {
		rt.Claims.Add(tfutil.ObjectKey("exchange", p.VHost, e.Name), ensures)
	}
	if p.Adopt && !rt.Applying.Load() {
		rt.noteAdoptable(ctx, client.View(), p)
	}
	if !rt.MayQueryBroker(p.Exists) {
		return true
	}
	if rt.Claims.Has(VHostKey(p.VHost), Creates) {
		rt.checkInNewVHost(ctx, client, p, diags)
		return !diags.HasError()
	}
	if client.VHostGone(ctx, p.VHost) {
		rt.Report(diags, rmqplan.VHostMissing(p.VHost))
		return true
	}
	j, _ := rt.Journal(ctx, p.VHost) // an unreadable journal has no steps
	if found := p.CheckKeptNames(allSteps(j)); found.Refuses() {
		AddFindings(diags, found...)
		return false
	}
	facts, needs := rt.gatherFacts(ctx, client, p, diags)
	facts.IsManaged = func(policy string) bool { return rt.Claims.managesPolicy(p.VHost, policy) }

	// The check is kept until the plan ends, so it must not hold a copy of all policies.
	facts.Policies.Value = nil

	find := func(ctx context.Context, diags *diag.Diagnostics) rmqplan.Findings {
		facts := rt.withPolicies(ctx, client.View(), p.VHost, facts)
		facts.IsUnbound = func(b rmqtopology.Binding) bool { return rt.willUnbind(ctx, p.VHost, b) }

		found := p.Check(facts)
		if needs.Routes {
			rt.FollowRoutes(ctx, p.VHost, diags, func(m *routes.Map, settings routes.SettingsOf) {
				found = append(found, p.CheckRoutes(facts, m, settings)...)
			})
		}
		return found
	}
	rt.checkQueues(ctx, diags, p.VHost, p.Objects.Queues, find)
	return !diags.HasError()
}

// checkInNewVHost refuses a resource whose vhost the same plan creates. That vhost has only the planned policies.
func (rt *Runtime) checkInNewVHost(
	ctx context.Context, client *rmqadmin.Client, p rmqplan.Resource, diags *diag.Diagnostics,
) {
	broker, err := client.Ping(ctx)
	if err != nil {
		return
	}

	rt.checkQueues(ctx, diags, p.VHost, p.Objects.Queues, func(context.Context, *diag.Diagnostics) rmqplan.Findings {
		found := p.CheckDeliveryLimit(rmqplan.Facts{
			Version:  rmqplan.Fact[string]{Value: broker.Version, Known: true},
			Queues:   rmqplan.Fact[map[string]rmqplan.LiveQueue]{Known: true},
			Policies: rmqplan.Fact[[]rmqtopology.Policy]{Value: rt.RoutingOf(p.VHost).withPlannedPolicies(nil), Known: true},
		})
		return slices.DeleteFunc(found, func(f topology.Finding) bool { return !f.Refuses() })
	})
}

// noteAdoptable records in rt.Claims which queues already have the planned arguments. A replacement with adopt_existing
// could take these queues over, with their messages.
func (rt *Runtime) noteAdoptable(ctx context.Context, view *rmqadmin.View, p rmqplan.Resource) {
	for _, q := range p.Objects.Queues {
		liveArgs := p.StateArguments[q.Name]
		if liveArgs == nil {
			if live, found, _ := view.FindQueue(ctx, p.VHost, q.Name); found { // other checks report the error
				liveArgs = StateArguments(live)
			}
		}
		if len(rmqplan.QueueDifferences(q, liveArgs, p.Ignore)) == 0 {
			rt.Claims.Add(tfutil.ObjectKey("queue", p.VHost, q.Name), adoptable)
		}
	}
}
