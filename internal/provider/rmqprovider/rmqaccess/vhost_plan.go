package rmqaccess

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *vhostResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	e := r.resolve(ctx, req, resp)
	if resp.Diagnostics.HasError() {
		return
	}

	g := gatherer{Gatherer: r.Runtime.Gatherer()}
	facts, removal := r.gather(ctx, &g, e)

	r.Runtime.Report(ctx, &resp.Diagnostics, rmqchange.Verdict{
		Gaps: g.Gaps, Findings: facts.Check(), Subject: fmt.Sprintf("vhost %q", removal.Name),
		Open: func(_ context.Context, g *rmqchange.Gatherer) rmqplan.Findings { return remaining(g, removal).Check() },
	})
}

func (r *vhostResource) resolve(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) edit[vhostModel] {
	e := readEdit[vhostModel](ctx, r.Runtime, req, resp)
	plan, state := e.plan, e.state
	if plan == nil || resp.Diagnostics.HasError() {
		return e
	}

	plan.ID = accessID(plan.Name)
	if state == nil {
		return e.save(ctx, resp)
	}

	if e.config.DefaultQueueType.IsNull() {
		plan.DefaultQueueType = state.DefaultQueueType
	}
	if e.config.DeletionProtection.IsNull() {
		plan.DeletionProtection = state.DeletionProtection
	}
	r.Runtime.ReplaceChanged(resp, "name", state.Name, plan.Name)
	return e.save(ctx, resp)
}

func (r *vhostResource) gather(
	ctx context.Context, g *gatherer, e edit[vhostModel],
) (facts rmqplan.VHostFacts, removal rmqplan.VHostRemoval) {
	plan, state := e.plan, e.state
	view := g.administratorView(ctx)
	if view == nil {
		return facts, removal
	}

	if version, err := view.Version(ctx); err == nil && plan != nil {
		g.facts.Object = plan.String()
		g.facts.ImportBlock = r.importBlock(plan.ID)
		facts.Unsupported = e.config.refuseUnsupported(version)
	}

	switch {
	case plan == nil || e.isReplaced:
		g.claimRemoval(rmqchange.VHostKey(state.Name.ValueString()), state.String())
		removal = g.readRemoval(ctx, view, state, e.isReplaced)
	case state == nil && !plan.Name.IsUnknown():
		vhosts, err := view.LiveVHosts(ctx)
		_, exists := vhosts[plan.Name.ValueString()]
		g.claimCreate(rmqchange.VHostKey(plan.Name.ValueString()), exists, err)
	case state != nil && tfutil.Differs(state.DefaultQueueType, plan.DefaultQueueType):
		facts.OldType = state.DefaultQueueType.ValueString()
		facts.Lasting = g.lastingQueues(ctx, view, state.Name.ValueString())
	}

	facts.Access = g.facts
	return facts, removal
}

func (g *gatherer) lastingQueues(ctx context.Context, view *rmqadmin.View, vhost string) (lasting []rmqtopology.Queue) {
	queues, err := view.Queues(ctx, vhost)
	g.OK(err)

	for _, q := range queues {
		if !q.Exclusive && !q.AutoDelete {
			lasting = append(lasting, rmqtopology.Queue{Name: q.Name, Type: q.Type})
		}
	}
	return lasting
}

// readRemoval reads the queues that would block the delete.
func (g *gatherer) readRemoval(
	ctx context.Context, view *rmqadmin.View, state *vhostModel, isRename bool,
) rmqplan.VHostRemoval {
	name := state.Name.ValueString()
	vhosts, err := view.LiveVHosts(ctx)
	queues, listErr := view.Queues(ctx, name)

	v := rmqplan.VHostRemoval{Name: name, IsRename: isRename, IsProtected: vhosts[name].Protected}
	if v.IsProtected || !g.OK(cmp.Or(err, listErr)) {
		return v
	}
	v.Queues = queueNames(queues)

	if !isRename && !state.DeleteNonEmpty.ValueBool() {
		isDestroyed := func(q rmqadmin.LiveQueue) bool { return g.Claims.DestroysQueue(name, q.Name) }
		inUse, err := view.InUse(ctx, name, slices.DeleteFunc(slices.Clone(queues), isDestroyed))
		g.OK(err)
		v.InUse = queueNames(inUse)
	}
	return v
}

// remaining returns the destroy of a vhost without the queues that the resources planned so far destroy.
func remaining(g *rmqchange.Gatherer, v rmqplan.VHostRemoval) rmqplan.VHostRemoval {
	if !v.IsRename {
		v.Queues = g.Claims.Surviving(v.Name, v.Queues)
		v.InUse = g.Claims.Surviving(v.Name, v.InUse)
		v.IsUpdatePlan = g.IsUpdatePlan()
	}
	return v
}

func (m *vhostModel) refuseUnsupported(version string) error {
	return rmqplan.RefuseVHostSettings(m.Name.ValueString(), m.DefaultQueueType.ValueString(),
		m.DeletionProtection.ValueBool(), version)
}

func queueNames(queues []rmqadmin.LiveQueue) (names []string) {
	for _, q := range queues {
		names = append(names, q.Name)
	}
	return names
}
