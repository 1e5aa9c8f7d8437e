package sqs

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// foundPolicyKey marks, in the private state, that the access policy in the state was found by an import. Until the
// configuration has one, it is somebody else's.
const foundPolicyKey = "policy_found"

// markImported marks what an import found. A list keeps no state.
func markImported(ctx context.Context, found bool, resp *resource.ReadResponse) {
	if resp.Private != nil {
		markPolicy(ctx, resp.Private, found, &resp.Diagnostics)
	}
}

func markPolicy(ctx context.Context, private tfutil.PrivateState, found bool, diags *diag.Diagnostics) {
	text := "false"
	if found {
		text = "true"
	}
	diags.Append(private.SetKey(ctx, foundPolicyKey, []byte(text))...)
}

// ownsPolicy reports whether the queue's access policy is the resource's: it is configured, or was and is to be removed.
// Any other one is left alone: an aws_sqs_queue_policy may have attached it.
func ownsPolicy(ctx context.Context, private tfutil.PrivateState, before, planned types.String) bool {
	if !planned.IsNull() {
		return true
	}
	found, _ := private.GetKey(ctx, foundPolicyKey)
	return !before.IsNull() && string(found) != "true"
}

// planPolicy takes the access policy out of the planned attributes where it is not the resource's.
func (p *planning) planPolicy(ctx context.Context, req resource.ModifyPlanRequest) {
	before := types.StringNull()
	if p.before != nil {
		before = p.before.AccessPolicy
	}
	p.ownsPolicy = ownsPolicy(ctx, req.Private, before, p.plan.AccessPolicy)
	if !p.plan.AccessPolicy.IsNull() {
		markPolicy(ctx, p.resp.Private, false, &p.resp.Diagnostics)
	}
	if !p.ownsPolicy && !before.IsNull() {
		_, queue, _ := sqstopology.ParseARN(p.before.ARN.ValueString())
		p.resp.Diagnostics.AddAttributeWarning(path.Root("policy"), fmt.Sprintf("Queue %q keeps its access policy", queue),
			"The imported queue has an access policy, but the configuration has none. "+
				"The policy stays on the queue and is no longer shown. To manage it here, set policy.")
	}
}

// disownPolicy leaves the queue's access policy out of what an update sets, where it is not the resource's.
func disownPolicy(ctx context.Context, req resource.UpdateRequest, planned types.String, attributes sqstopology.Attributes, diags *diag.Diagnostics) {
	var before types.String
	diags.Append(req.State.GetAttribute(ctx, path.Root("policy"), &before)...)
	if !ownsPolicy(ctx, req.Private, before, planned) {
		delete(attributes, sqstopology.AttrPolicy)
	}
}
