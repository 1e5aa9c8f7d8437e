package rmqaccess

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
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
		r.Runtime.Claims.KeepsAny.Store(true)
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
		r.Runtime.ReplaceChanged(resp, "name", state.Name, plan.Name)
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
	case state != nil && tfutil.Differs(state.DefaultQueueType, plan.DefaultQueueType):
		r.checkDefaultType(ctx, view, plan, state, diags)
	}
}

func (m *vhostModel) refuseUnsupported(version string) error {
	return rmqplan.RefuseVHostSettings(m.Name.ValueString(), m.DefaultQueueType.ValueString(),
		m.DeletionProtection.ValueBool(), version)
}

// checkDefaultType reports [rmqplan.CheckDefaultTypeChange].
func (r *vhostResource) checkDefaultType(
	ctx context.Context, view *rmqadmin.View, plan, state *vhostModel, diags *diag.Diagnostics,
) {
	queues, err := view.Queues(ctx, state.Name.ValueString())
	if err != nil {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	var lasting []rmqtopology.Queue
	for _, q := range queues {
		if !q.Exclusive && !q.AutoDelete {
			lasting = append(lasting, rmqtopology.Queue{Name: q.Name, Type: q.Type})
		}
	}
	rmqchange.AddFindings(diags,
		rmqplan.CheckDefaultTypeChange(plan.String(), state.DefaultQueueType.ValueString(), lasting)...)
}

// checkDelete reports the queues that would block the delete.
func (r *vhostResource) checkDelete(
	ctx context.Context, view *rmqadmin.View, state *vhostModel, isRename bool, diags *diag.Diagnostics,
) {
	name := state.Name.ValueString()
	vhosts, err := view.LiveVHosts(ctx)
	queues, listErr := view.Queues(ctx, name)
	v := rmqplan.VHostRemoval{Name: name, IsRename: isRename, IsProtected: vhosts[name].Protected}
	if err := cmp.Or(err, listErr); err != nil && !v.IsProtected {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	if isRename || v.IsProtected {
		v.Queues = queueNames(queues)
		rmqchange.AddFindings(diags, v.Check()...)
		return
	}

	remaining := func(queues []rmqadmin.LiveQueue) []rmqadmin.LiveQueue {
		return slices.DeleteFunc(slices.Clone(queues), func(q rmqadmin.LiveQueue) bool {
			return r.Runtime.Claims.DestroysQueue(name, q.Name)
		})
	}
	var queuesInUse []rmqadmin.LiveQueue
	if !state.DeleteNonEmpty.ValueBool() {
		queuesInUse, err = view.InUse(ctx, name, remaining(queues))
		r.Runtime.WarnUnchecked(diags, err)
	}

	isUsed := func() bool { return len(remaining(queuesInUse)) > 0 }
	o := rmqchange.Object{Kind: "vhost", Name: name}
	r.Runtime.AskIfUsed(ctx, diags, o, isUsed, func(blocksDestroy bool, diags *diag.Diagnostics) {
		v.BlocksDestroy = blocksDestroy
		v.InUse = queueNames(remaining(queuesInUse))
		v.Queues = queueNames(remaining(queues))
		rmqchange.AddFindings(diags, v.Check()...)
	})
}

func queueNames(queues []rmqadmin.LiveQueue) (names []string) {
	for _, q := range queues {
		names = append(names, q.Name)
	}
	return names
}
