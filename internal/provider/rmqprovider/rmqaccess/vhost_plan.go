package rmqaccess

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *vhostResource) ModifyPlan(
	ctx context.Context,
	req resource.ModifyPlanRequest,
	resp *resource.ModifyPlanResponse,
) {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[vhostModel](ctx, req, diags)
	if diags.HasError() {
		return
	}
	if plan != nil {
		r.Runtime.KeepsAny.Store(true)
		plan.ID = accessID(plan.Name)
		if state != nil && config.DefaultQueueType.IsNull() {
			plan.DefaultQueueType = state.DefaultQueueType
		}
		if state != nil && config.DeletionProtection.IsNull() {
			plan.DeletionProtection = state.DeletionProtection
		}
		diags.Append(resp.Plan.Set(ctx, plan)...)
	}
	if plan != nil && state != nil {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"name": {state.Name, plan.Name}})
	}
	view, _ := r.viewForPlan(ctx, diags)
	if view == nil {
		return
	}
	if version, err := view.Version(ctx); err == nil && plan != nil {
		rmqchange.AddBrokerError(diags, "The broker does not support a setting", config.refuseUnsupported(version))
	}
	switch {
	case plan == nil || len(resp.RequiresReplace) > 0:
		r.claimRemoval(rmqchange.VHostKey(state.Name.ValueString()), state.String(), diags)
		r.checkDelete(ctx, view, state, plan != nil, diags)
	case state == nil && !plan.Name.IsUnknown():
		vhosts, err := view.LiveVHosts(ctx)
		_, exists := vhosts[plan.Name.ValueString()]
		r.checkCreate(rmqchange.VHostKey(plan.Name.ValueString()), plan.String(), plan.ID, exists, err, diags)
	case state != nil && !config.DefaultQueueType.IsNull() && !plan.DefaultQueueType.Equal(state.DefaultQueueType):
		r.checkDefaultType(ctx, view, plan, state, diags)
	}
}

func (m *vhostModel) refuseUnsupported(version string) error {
	const text = "%s of %s needs RabbitMQ %s or later, but this broker is %s. Upgrade it, or remove the attribute"
	switch kind := m.DefaultQueueType.ValueString(); {
	case kind != "" && kind != string(rmqtopology.Classic) && !rmqtopology.AtLeast(version, defaultQueueTypeSince):
		return fmt.Errorf(text, "default_queue_type", m, defaultQueueTypeSince, version)
	case m.DeletionProtection.ValueBool() && !rmqtopology.AtLeast(version, deletionProtectionSince):
		return fmt.Errorf(text, "deletion_protection", m, deletionProtectionSince, version)
	}
	return nil
}

// checkDefaultType warns of queues that have the vhost's old default type. After the change, redeclaring such a queue
// without a type fails. The broker does not show whether applications declare them that way.
func (r *vhostResource) checkDefaultType(
	ctx context.Context, view *rmqadmin.View, plan, state *vhostModel, diags *diag.Diagnostics,
) {
	queues, err := view.Queues(ctx, plan.Name.ValueString())
	if err != nil {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	queues = slices.DeleteFunc(queues, func(q rmqadmin.LiveQueue) bool {
		return string(q.Type) != state.DefaultQueueType.ValueString() || q.Exclusive || q.AutoDelete
	})
	if len(queues) > 0 {
		diags.AddAttributeWarning(path.Root("default_queue_type"), "Existing queues have the old default type",
			fmt.Sprintf("In %s, the type stays %s for %s. After this change, an application that declares one "+
				"of them without x-queue-type fails with 406 PRECONDITION_FAILED. Have applications state the type "+
				"first.", plan, state.DefaultQueueType, describeQueues(queues)))
	}
}

// checkDelete reports the queues that would block the delete. A rename is refused if there are any: Terraform would
// destroy the topics before it learns whether other queues remain.
func (r *vhostResource) checkDelete(
	ctx context.Context,
	view *rmqadmin.View,
	state *vhostModel,
	isRename bool,
	diags *diag.Diagnostics,
) {
	name := state.Name.ValueString()
	vhosts, err := view.LiveVHosts(ctx)
	if vhosts[name].Protected {
		diags.AddError(fmt.Sprintf("Vhost %q is protected from deletion", name), "This plan destroys or renames it. "+
			"Apply deletion_protection = false on its own first, or keep the vhost with terraform state rm ADDRESS.")
		return
	}
	queues, listErr := view.Queues(ctx, name)
	if err := cmp.Or(err, listErr); err != nil {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	summary := fmt.Sprintf("Vhost %q has queues", name)
	if isRename && len(queues) > 0 {
		diags.AddError(summary, fmt.Sprintf("This plan replaces vhost %q, which has %s. Add a second vhost "+
			"resource, move the topics there, and then remove this one.", name, describeQueues(queues)))
		return
	}
	isDestroyed := func(q rmqadmin.LiveQueue) bool { return r.Runtime.Claims.DestroysQueue(name, q.Name) }
	queues = slices.DeleteFunc(queues, isDestroyed)
	var queuesInUse []rmqadmin.LiveQueue
	if !state.DeleteNonEmpty.ValueBool() {
		if queuesInUse, err = view.InUse(ctx, name, queues); err != nil {
			r.Runtime.WarnUnchecked(diags, err)
		}
	}
	hasQueuesInUse := func() bool {
		queuesInUse = slices.DeleteFunc(queuesInUse, isDestroyed)
		return len(queuesInUse) > 0
	}
	switch {
	case r.Runtime.BlocksDestroy(ctx, hasQueuesInUse):
		diags.AddError(summary, fmt.Sprintf("This plan destroys vhost %q, which still has %s in use. %s.",
			name, describeQueues(queuesInUse), busyVHostAdvice)+rmqplan.DestroyFirstAdvice)
	case hasQueuesInUse():
		diags.AddWarning(summary, fmt.Sprintf("This plan destroys vhost %q, which has %s in use. Apply refuses "+
			"unless this plan destroys these queues too.", name, describeQueues(queuesInUse)))
	case len(queues) > 0:
		diags.AddWarning(summary, fmt.Sprintf("This plan destroys vhost %q, and with it %s.", name, describeQueues(queues)))
	}
}

const busyVHostAdvice = "Stop the consumers and drain the queues first, or keep the vhost with terraform state rm " +
	"ADDRESS. To lose the messages, apply delete_non_empty = true on the vhost before the destroy"

// describeQueues names the first few queues and counts the rest.
func describeQueues(queues []rmqadmin.LiveQueue) string {
	const maxListed = 10
	var names []string
	for _, q := range queues[:min(len(queues), maxListed)] {
		names = append(names, q.Name)
	}
	switch {
	case len(queues) == 1:
		return "the queue " + rmqplan.QuoteNames(names)
	case len(queues) > maxListed:
		return fmt.Sprintf("%d queues, among them %s", len(queues), rmqplan.QuoteNames(names))
	}
	return "the queues " + rmqplan.QuoteNames(names)
}
