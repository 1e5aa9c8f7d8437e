package sqsprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// importedPolicyKey marks, in the private state, that the access policy in the state was found by an import. Until the
// configuration sets a policy, another resource may manage it.
const importedPolicyKey = "policy_found"

// notePolicyImported records whether an import found a policy. A list resource has no private state.
func notePolicyImported(ctx context.Context, hasPolicy bool, resp *resource.ReadResponse) {
	if resp.Private != nil {
		setPolicyImported(ctx, resp.Private, hasPolicy, &resp.Diagnostics)
	}
}

func setPolicyImported(ctx context.Context, private tfutil.PrivateState, wasImported bool, diags *diag.Diagnostics) {
	diags.Append(private.SetKey(ctx, importedPolicyKey, strconv.AppendBool(nil, wasImported))...)
}

// ownsPolicy reports whether the resource manages the queue's access policy. It does if a policy is configured, or was
// configured and is being removed. Any other policy is left alone, because an aws_sqs_queue_policy may have attached
// it.
func ownsPolicy(ctx context.Context, private tfutil.PrivateState, oldPolicy, planned types.String) bool {
	if !planned.IsNull() || oldPolicy.IsNull() {
		return !planned.IsNull()
	}
	marker, _ := private.GetKey(ctx, importedPolicyKey)
	return string(marker) != "true"
}

// planPolicy decides whether the resource manages the access policy, and warns of an imported policy that it does not
// manage.
func (p *resourcePlan) planPolicy(ctx context.Context, req resource.ModifyPlanRequest) {
	oldPolicy := types.StringNull()
	if p.state != nil {
		oldPolicy = p.state.AccessPolicy
	}
	p.ownsPolicy = ownsPolicy(ctx, req.Private, oldPolicy, p.plan.AccessPolicy)
	if !p.plan.AccessPolicy.IsNull() {
		setPolicyImported(ctx, p.resp.Private, false, &p.resp.Diagnostics)
	}
	if !p.ownsPolicy && !oldPolicy.IsNull() {
		_, queue, _ := sqstopology.ParseARN(p.state.ARN.ValueString())
		detail := "The imported queue has an access policy, but the configuration has none. " +
			"This resource does not change the policy. To manage it here, set policy."
		if !isMoving(ctx, req.Private) { // a move has its own warning
			detail += " " + useURLAdvice
		}
		p.resp.Diagnostics.AddAttributeWarning(path.Root("policy"),
			fmt.Sprintf("The access policy of queue %q is not managed here", queue), detail)
	}
}

// isFirstPolicy reports whether a write sets an access policy whose predecessor no plan has shown. state may be nil.
func isFirstPolicy(state, plan *queueModel) bool {
	return !plan.AccessPolicy.IsNull() && (state == nil || state.AccessPolicy.IsNull())
}

// refuseRemovedSenders refuses to replace the live policy of the planned queue, if a sender would lose its access.
func (m *queueModel) refuseRemovedSenders(ctx context.Context, live sqstopology.Attributes) error {
	removed := sqstopology.RemovedSenders(m.ARN.ValueString(), live[sqstopology.AttrPolicy], m.AccessPolicy.ValueString())
	return sqstopology.RefuseRemovedSenders(removed, tfutil.StringsOf(ctx, m.AcknowledgeWarnings))
}

// checkFirstPolicy refuses a first policy that ends a sender's access. The apply checks it again, also if the plan did
// not know the policy or read the queue.
func (p *resourcePlan) checkFirstPolicy(ctx context.Context) {
	if !isFirstPolicy(p.state, p.plan) || !tfutil.FullyKnown(p.plan.AcknowledgeWarnings) {
		return
	}

	live := p.adopted
	if p.state != nil && !p.isRename() {
		live = p.rt.liveAttributesOf(p.state.ARN.ValueString())
	}
	err := p.plan.refuseRemovedSenders(ctx, live)
	if err == nil {
		return
	}

	_, queue, _ := sqstopology.ParseARN(p.plan.ARN.ValueString())
	if p.plan.AccessPolicy.IsUnknown() {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("policy"),
			fmt.Sprintf("Queue %q has an access policy already", queue),
			"Apply refuses the new policy if it ends the access of a sender. The new policy is not known yet, and "+
				"replaces the live one. Check that it has the live policy's statements: "+live[sqstopology.AttrPolicy])
		return
	}
	p.resp.Diagnostics.AddAttributeError(path.Root("policy"),
		fmt.Sprintf("Senders of queue %q would lose their access", queue), topology.Sentence(err))
}

// checkPolicyQuotas checks an access policy that SQS has not accepted yet.
func (p *resourcePlan) checkPolicyQuotas() {
	const summary = "The access policy exceeds a quota of SQS"
	excesses, err := sqstopology.CheckPolicyQuotas(p.plan.AccessPolicy.ValueString())
	if err != nil {
		p.resp.Diagnostics.AddAttributeError(path.Root("policy"), summary, topology.Sentence(err))
	}
	if len(excesses) > 0 {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("policy"), summary, "The apply may fail at this queue. "+
			strings.Join(excesses, " ")+" Shorten the policy, or grant the access in IAM policies.")
	}
}

// sameAccessPolicy reports whether two access policies are equivalent.
func sameAccessPolicy(a, b types.String) bool {
	if a.IsNull() != b.IsNull() || a.IsUnknown() || b.IsUnknown() {
		return false
	}
	canonicalA, errA := sqstopology.CanonicalPolicy(a.ValueString())
	canonicalB, errB := sqstopology.CanonicalPolicy(b.ValueString())
	return errA == nil && errB == nil && canonicalA == canonicalB
}

// refreshedPolicy returns the live policy. If the state has an equivalent one, it keeps that spelling.
func refreshedPolicy(ctx context.Context, req resource.ReadRequest, live string) string {
	var stored types.String
	req.State.GetAttribute(ctx, path.Root("policy"), &stored)

	if sameAccessPolicy(stored, tfutil.OptionalText(live)) {
		return stored.ValueString()
	}
	return live
}

// checkSenders refuses a KMS key that the AWS services in the access policy cannot use. It only warns if the queue has
// that fault already, so that it can be imported and edited.
func (p *resourcePlan) checkSenders(ctx context.Context, name string, planned sqstopology.Attributes) {
	if p.plan.AccessPolicy.IsUnknown() && planned.HasManagedKey() {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("kms_key"), fmt.Sprintf("Queue %q has the AWS managed key", name),
			"Its policy is not known yet. Apply refuses the queue if the policy is for an AWS service such as SNS, "+
				"which cannot use that key. "+sqstopology.ManagedKeyFix)
		return
	}
	oldAttributes, planned := sqstopology.Attributes{}, maps.Clone(planned)
	if p.state != nil {
		maps.Copy(oldAttributes, tfutil.MapOf(ctx, p.state.Attributes))
		if !p.ownsPolicy && !p.isRename() {
			livePolicy := p.rt.liveAttributesOf(p.state.ARN.ValueString())[sqstopology.AttrPolicy]
			oldAttributes[sqstopology.AttrPolicy], planned[sqstopology.AttrPolicy] = livePolicy, livePolicy
		}
	}
	for _, h := range sqstopology.AuditSenders(name, planned) {
		if slices.Equal(oldAttributes.BlockedServices(), planned.BlockedServices()) {
			p.reportHazards(ctx, h)
		} else {
			p.resp.Diagnostics.AddAttributeError(path.Root("kms_key"), h.Title, h.String())
		}
	}
}
