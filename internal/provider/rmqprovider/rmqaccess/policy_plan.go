package rmqaccess

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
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
	ctx context.Context,
	req resource.ModifyPlanRequest,
	resp *resource.ModifyPlanResponse,
) {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[policyModel](ctx, req, diags)
	if diags.HasError() {
		return
	}
	if plan != nil {
		r.Runtime.Claims.KeepsAny.Store(true)
		plan.VHost = r.Runtime.PlannedVHost(config.VHost, cmp.Or(state, &policyModel{}).VHost, diags)
		plan.ID = accessID(plan.VHost, plan.Name)
		diags.Append(resp.Plan.Set(ctx, plan)...)
		if plan.policy() == nil {
			if state != nil {
				r.Runtime.Claims.Add(state.key(), rmqchange.KeepsUnknown)
			}
			return // the apply checks it
		}
	}
	if r.Runtime.Applying.Load() || !r.claim(plan, state, diags) {
		return
	}
	if plan != nil {
		r.claimUse(rmqchange.VHostKey(plan.VHost.ValueString()), fmt.Sprintf("vhost %s", plan.VHost), diags)
	}
	steps := r.policySteps(ctx, plan, state)
	for _, step := range steps {
		r.Runtime.RoutingOf(step.vhost).PlanPolicy(step.Change)
	}
	// Skip the checks of an update if nothing was refreshed, because Terraform may be planning it again inside an
	// apply. Check a delete even then, as in terraform destroy: an apply does not plan its deletes again.
	if len(steps) == 0 || !r.Runtime.MayQueryBroker(state != nil && plan != nil) {
		return
	}
	client, err := r.Runtime.ReachableClient()
	if err == nil {
		err = r.checkWrite(ctx, client, plan, steps[0], diags)
	}
	for _, step := range steps {
		if err != nil || diags.HasError() {
			break
		}
		exempt := r.checkRisks(ctx, client, step, plan == nil, diags)
		r.Runtime.WarnOfFullQueues(ctx, rmqchange.PolicyWrite{VHost: step.vhost, Change: step.Change}, diags)
		if plan == nil {
			exempt.shared = r.Runtime.DestroyedQueues.Take()
			exempt.guarded = r.Runtime.GuardedDeletes(append(exempt.certainKeys(step.vhost), exempt.shared...)...)
			exempt.store(ctx, resp.Private, diags)
		}
		if !diags.HasError() {
			r.Runtime.RecheckQueues(ctx, step.vhost, step.Change, diags)
		}
	}
	r.Runtime.WarnUnchecked(diags, err)
}

// claim records that the resource manages its policy. It adds an error and returns false if the policy is claimed
// twice, either by two resources or by -replace, which plans a resource twice.
func (r *policyResource) claim(plan, state *policyModel, diags *diag.Diagnostics) bool {
	var found rmqplan.Findings
	if state != nil && (plan == nil || plan.key() != state.key()) {
		found = rmqplan.CheckPolicyOwners(state.String(), r.Runtime.Claims.Add(state.key(), rmqchange.Destroys) != 0)
	}
	if plan != nil && r.Runtime.Claims.Add(plan.key(), rmqchange.Keeps) != 0 {
		found = rmqplan.CheckPolicyOwners(plan.String(), true)
	}
	rmqchange.AddFindings(diags, found...)
	return !found.Refuses()
}

var errNeedsPolicymaker = errors.New(`the provider's user may not write policies. Add "policymaker" to its tags`)

// checkWrite refuses a request that RabbitMQ would refuse, and a name that is taken.
func (r *policyResource) checkWrite(
	ctx context.Context, client *rmqadmin.Client, plan *policyModel, step policyStep, diags *diag.Diagnostics,
) error {
	name := step.Old
	if plan != nil {
		name = step.New.Name
	}
	mayWrite, err := client.MayWritePolicies(ctx)
	readOnly := err == nil && !mayWrite
	found := rmqplan.CheckPolicymaker("", errNeedsPolicymaker, readOnly,
		readOnly && r.Runtime.PlansReadOnly(ctx, step.vhost, name, diags))
	rmqchange.AddFindings(diags, found...)
	if found.Refuses() || plan == nil {
		return nil
	}
	if client.VHostGone(ctx, step.vhost) {
		// This run may still create the vhost. Any other vhost gives the same result, if the user may use it.
		vhosts, _ := client.VHosts(ctx)
		for _, vhost := range vhosts[:min(len(vhosts), maxTrialVHosts)] {
			if refusal, err := client.ValidatePolicy(ctx, vhost, *step.New); err == nil {
				rmqchange.AddFindings(diags, rmqplan.CheckPolicyTrial(plan.String(), refusal)...)
				break
			}
		}
		return nil
	}
	policies, err := client.View().Policies(ctx, step.vhost)
	if err != nil {
		return err
	}
	found = r.checkName(plan, step, policies)
	rmqchange.AddFindings(diags, found...)
	if found.Refuses() || readOnly {
		return nil
	}
	refusal, err := client.ValidatePolicy(ctx, step.vhost, *step.New)
	rmqchange.AddFindings(diags, rmqplan.CheckPolicyTrial(plan.String(), refusal)...)
	return err
}

// maxTrialVHosts is the number of existing vhosts in which a plan tries to validate the policy of a new vhost.
const maxTrialVHosts = 3

// checkName is [rmqplan.CheckPolicyName] for a step that writes a policy.
func (r *policyResource) checkName(plan *policyModel, step policyStep, live []rmqtopology.Policy) rmqplan.Findings {
	return rmqplan.CheckPolicyName(plan.String(), r.importBlock(plan.ID), step.Old, step.New,
		findPolicy(live, step.New.Name))
}
