package rmqaccess

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// policyStep is the part of a policy's change that concerns one vhost.
type policyStep struct {
	vhost string
	impact.Change
}

// policySteps returns the steps from state to plan, either of which may be nil. The new policy comes first.
func (r *policyResource) policySteps(ctx context.Context, plan, state *policyModel) []policyStep {
	settings := cmp.Or(plan, state)
	step := policyStep{vhost: settings.VHost.ValueString(), Change: impact.Change{
		AcceptsDiscards: settings.AllowMessageLoss.ValueBool(), AcceptsDeletes: settings.DeleteNonEmpty.ValueBool(),
	}}
	if plan != nil {
		step.New = plan.policy()
	}
	if view, err := r.Runtime.View(); err == nil && step.New != nil {
		version, _ := view.Version(ctx) // the checks of the risks report an error
		*step.New = step.New.On(version)
	}
	switch {
	case state == nil:
	case !state.VHost.Equal(settings.VHost):
		removal := step
		removal.vhost, removal.Old, removal.New = state.VHost.ValueString(), state.Name.ValueString(), nil
		return []policyStep{step, removal}
	case rmqplan.SamePolicy(state.policy(), step.New):
		return nil
	default:
		step.Old = state.Name.ValueString()
	}
	return []policyStep{step}
}

func (r *policyResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	diags := &resp.Diagnostics
	e := r.resolve(ctx, req, resp)
	if diags.HasError() {
		return
	}

	g := gatherer{Gatherer: r.Runtime.Gatherer()}
	facts, steps := r.gather(ctx, &g, e)

	found := facts.Check()
	if len(steps) == 0 || found.Refuses() {
		r.Runtime.Report(ctx, diags, rmqchange.Verdict{Gaps: g.Gaps, Findings: found})
		return
	}

	// Only a policy that passes is tried on the broker, and waits for other resources.
	risks := &policyRisks{Runtime: r.Runtime.Runtime, steps: steps, isDelete: e.plan == nil}
	facts.TrialRefusal = g.tryPolicy(ctx, steps[0])
	risks.awaitOwners(ctx)

	isAnswered := r.Runtime.Report(ctx, diags, rmqchange.Verdict{
		Gaps: g.Gaps, Findings: facts.Check(), Subject: steps[0].String(), Open: risks.judge,
	})
	if risks.isDelete {
		risks.exemptions(ctx, isAnswered).store(ctx, resp.Private, diags)
	}
	for _, step := range steps {
		if !diags.HasError() {
			r.Runtime.ReportAffectedQueues(ctx, diags, step.vhost, step.Change)
		}
	}
}

func (r *policyResource) resolve(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) edit[policyModel] {
	e := readEdit[policyModel](ctx, r.Runtime, req, resp)
	if e.plan == nil || resp.Diagnostics.HasError() {
		return e
	}

	e.plan.VHost = r.Runtime.PlannedVHost(e.config.VHost, cmp.Or(e.state, &policyModel{}).VHost)
	e.plan.ID = accessID(e.plan.VHost, e.plan.Name)
	return e.save(ctx, resp)
}

// gather claims the policy, and reads the facts about its write. It returns the steps whose risks the plan checks.
func (r *policyResource) gather(
	ctx context.Context, g *gatherer, e edit[policyModel],
) (facts rmqplan.PolicyFacts, steps []policyStep) {
	plan, state := e.plan, e.state
	if plan != nil && plan.policy() == nil {
		if state != nil {
			g.Claims.Add(state.key(), rmqchange.KeepsUnknown)
		}
		return facts, nil // the apply checks a policy with unknown values
	}
	if g.Applying.Load() {
		return facts, nil
	}
	if facts.ClaimedTwice = g.claimPolicy(plan, state); facts.ClaimedTwice != "" {
		return facts, nil
	}

	if plan != nil {
		g.facts.Object = plan.String()
		g.facts.ImportBlock = r.importBlock(plan.ID)
		g.claimUse(rmqchange.VHostKey(plan.VHost.ValueString()), fmt.Sprintf("vhost %s", plan.VHost))
		facts.Access = g.facts
	}
	steps = r.policySteps(ctx, plan, state)
	for _, step := range steps {
		g.RoutingOf(step.vhost).PlanPolicy(step.Change)
	}

	// Skip the checks of an update if nothing was refreshed, because Terraform may be planning it again inside an
	// apply. Check a delete even then, as in terraform destroy: an apply does not plan its deletes again.
	if len(steps) == 0 || !g.MayQueryBroker(state != nil && plan != nil) || !g.readWrite(ctx, steps[0], &facts) {
		return facts, nil
	}
	return facts, steps
}

// claimPolicy records that the resource manages its policy. It describes a policy that is claimed twice.
func (g *gatherer) claimPolicy(plan, state *policyModel) (claimedTwice string) {
	isRemoved := state != nil && (plan == nil || plan.key() != state.key())
	if isRemoved && g.Claims.Add(state.key(), rmqchange.Destroys) != 0 {
		claimedTwice = state.String()
	}
	if plan != nil && g.Claims.Add(plan.key(), rmqchange.Keeps) != 0 {
		claimedTwice = plan.String()
	}
	return claimedTwice
}

// readWrite reads what RabbitMQ would refuse, and whether the name is taken. It returns false if it cannot.
func (g *gatherer) readWrite(ctx context.Context, step policyStep, facts *rmqplan.PolicyFacts) bool {
	view, ok := g.CheckedView()
	if !ok {
		return false
	}

	name := step.Old
	if step.New != nil {
		name = step.New.Name
	}
	if lacksTag, isReadOnly := g.LacksPolicymaker(ctx, step.vhost, name); lacksTag && !isReadOnly {
		facts.NoPolicymaker = errNeedsPolicymaker
	}
	if step.New == nil || g.Admin.VHostGone(ctx, step.vhost) {
		return true
	}

	policies, err := view.Policies(ctx, step.vhost)
	facts.Change = step.Change
	facts.Live = findPolicy(policies, name)
	facts.Full = g.FullQueues(ctx, rmqchange.PolicyWrite{VHost: step.vhost, Change: step.Change})
	return g.OK(err)
}

// tryPolicy returns RabbitMQ's reason for rejecting a step's policy, or "".
func (g *gatherer) tryPolicy(ctx context.Context, step policyStep) (refusal string) {
	isReadOnly := g.Gaps.Denied != ""
	if step.New == nil || isReadOnly {
		return ""
	}
	if !g.Admin.VHostGone(ctx, step.vhost) {
		refusal, err := g.Admin.ValidatePolicy(ctx, step.vhost, *step.New)
		g.OK(err)
		return refusal
	}

	// This run may still create the vhost. Any other vhost gives the same result, if the user may use it.
	vhosts, _ := g.Admin.VHosts(ctx)
	for _, vhost := range vhosts[:min(len(vhosts), maxTrialVHosts)] {
		if refusal, err := g.Admin.ValidatePolicy(ctx, vhost, *step.New); err == nil {
			return refusal
		}
	}
	return ""
}

var errNeedsPolicymaker = errors.New(`the provider's user may not write policies. Add "policymaker" to its tags`)

// maxTrialVHosts is the number of existing vhosts in which a plan tries to validate the policy of a new vhost.
const maxTrialVHosts = 3
