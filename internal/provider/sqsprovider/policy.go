package sqsprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// foundPolicyKey marks, in the private state, that the access policy in the state was found by an import. Until the
// configuration sets a policy, another resource may manage it.
const foundPolicyKey = "policy_found"

// markImported records whether an import found a policy. A list resource has no private state.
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

// ownsPolicy reports whether the resource manages the queue's access policy. It does if a policy is configured, or was
// configured and is being removed. Any other policy is left alone, because an aws_sqs_queue_policy may have attached
// it.
func ownsPolicy(ctx context.Context, private tfutil.PrivateState, before, planned types.String) bool {
	if !planned.IsNull() || before.IsNull() {
		return !planned.IsNull()
	}
	found, _ := private.GetKey(ctx, foundPolicyKey)
	return string(found) != "true"
}

// planPolicy takes the access policy out of the planned attributes if the resource does not own it.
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
		detail := "The imported queue has an access policy, but the configuration has none. " +
			"This resource does not change the policy. To manage it here, set policy."
		if !isMoving(ctx, req.Private) { // a move has its own warning
			detail += " " + useURL
		}
		p.resp.Diagnostics.AddAttributeWarning(path.Root("policy"),
			fmt.Sprintf("The access policy of queue %q is not managed here", queue), detail)
	}
}

// sameAccessPolicy reports whether two access policies are equivalent.
func sameAccessPolicy(a, b types.String) bool {
	if a.IsNull() != b.IsNull() || a.IsUnknown() || b.IsUnknown() {
		return false
	}
	one, errOne := sqstopology.CanonicalPolicy(a.ValueString())
	other, errOther := sqstopology.CanonicalPolicy(b.ValueString())
	return errOne == nil && errOther == nil && one == other
}

// checkSenders refuses a key that the services in the access policy cannot use. It only warns if the queue has that
// fault already, so that it can be imported and edited.
func (p *planning) checkSenders(ctx context.Context, name string, planned sqstopology.Attributes) {
	if p.plan.AccessPolicy.IsUnknown() && planned.HasManagedKey() {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("kms_key"), fmt.Sprintf("Queue %q has the AWS managed key", name),
			"Its policy is not known yet. Apply refuses the queue if the policy is for an AWS service such as SNS, "+
				"which cannot use that key. "+sqstopology.ManagedKeyFix)
		return
	}
	had, planned := sqstopology.Attributes{}, maps.Clone(planned)
	if p.before != nil {
		maps.Copy(had, tfutil.MapOf(ctx, p.before.Attributes))
		if !p.ownsPolicy && !p.renames() {
			attached := p.rt.refreshed(p.before.ARN.ValueString())[sqstopology.AttrPolicy]
			had[sqstopology.AttrPolicy], planned[sqstopology.AttrPolicy] = attached, attached
		}
	}
	for _, f := range sqstopology.AuditSenders(name, planned) {
		report := p.resp.Diagnostics.AddAttributeError
		if slices.Equal(had.BlockedServices(), planned.BlockedServices()) {
			report = p.resp.Diagnostics.AddAttributeWarning
		}
		report(path.Root("kms_key"), fmt.Sprintf("AWS services cannot send to queue %q", name), f.Consequence+" "+f.Fix)
	}
}
