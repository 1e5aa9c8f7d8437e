package rmqprovider

import (
	"cmp"
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// planDeadLetterVia fills in dead_letter_via if the configuration omits it. An existing topic keeps its value while
// that is valid, and a new one gets the default.
func (r *topicResource) planDeadLetterVia(ctx context.Context, p topicPlan, resp *resource.ModifyPlanResponse) {
	const attribute = "dead_letter_via"
	plan := p.plan

	object := cmp.Or(p.state, plan).objectKey()
	predecessor, exists := r.Runtime.Predecessor(ctx, p.req, resp, object, attribute)
	if !plan.DeadLetterVia.IsNull() {
		return
	}

	var via types.String
	switch {
	case exists:
		resp.Diagnostics.Append(predecessor.GetAttribute(ctx, path.Root(attribute), &via)...)
	case !tfutil.AllKnown([]attr.Value{object, plan.Convention, plan.AdoptExisting}):
		via = types.StringUnknown()
	case !plan.AdoptExisting.ValueBool(): // an adopted topic has consumers already
		via = tfutil.OptionalText(string(plan.identityOf(plan.Name).NewDeadLetterVia()))
	}

	plan.DeadLetterVia = plan.validDeadLetterVia(ctx, via)
}

// validDeadLetterVia returns via if the topic's other attributes allow it, and otherwise null.
func (m *topicModel) validDeadLetterVia(ctx context.Context, via types.String) types.String {
	if via.IsNull() || via.IsUnknown() {
		return via
	}

	// Only reject depends on the strategy and the convention.
	inputs := []attr.Value{m.DeadLetterQueue}
	if via.ValueString() == string(rmqtopology.ViaReject) {
		inputs = append(inputs, m.Retry, m.Convention)
	}
	if !tfutil.AllKnown(inputs) {
		return types.StringUnknown()
	}

	candidate := *m
	candidate.DeadLetterVia = via
	spec, _ := candidate.spec(ctx, &diag.Diagnostics{}) // the plan reports these errors later
	if spec.ValidateDeadLetterVia() != nil {
		return types.StringNull()
	}
	return via
}

// objectKey identifies the topic for [tfutil.Run.Predecessor].
func (m *topicModel) objectKey() types.String {
	if !tfutil.AllKnown([]attr.Value{m.VHost, m.Name}) {
		return types.StringUnknown()
	}
	return types.StringValue(tfutil.ObjectKey("topic", m.VHost.ValueString(), m.Name.ValueString()))
}
