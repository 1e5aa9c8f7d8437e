package rmqaccess

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
)

func (r *permissionsResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	e := r.resolve(ctx, req, resp)
	if resp.Diagnostics.HasError() {
		return
	}

	g := gatherer{Gatherer: r.Runtime.Gatherer()}
	r.gather(ctx, &g, e, !req.State.Raw.Equal(resp.Plan.Raw))

	r.Runtime.Report(ctx, &resp.Diagnostics, rmqchange.Verdict{Gaps: g.Gaps, Findings: g.facts.Check()})
}

func (r *permissionsResource) resolve(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) edit[permissionsModel] {
	e := readEdit[permissionsModel](ctx, r.Runtime, req, resp)
	plan, state := e.plan, e.state
	if plan == nil || resp.Diagnostics.HasError() {
		return e
	}

	plan.VHost = r.Runtime.PlannedVHost(e.config.VHost, cmp.Or(state, &permissionsModel{}).VHost)
	if state != nil {
		r.Runtime.ReplaceChanged(resp, "vhost", state.VHost, plan.VHost)
		r.Runtime.ReplaceChanged(resp, "user", state.User, plan.User)
	}

	plan.ID = accessID(plan.VHost, plan.User)
	plan.computePatterns(ctx, state, &resp.Diagnostics)
	return e.save(ctx, resp)
}

func (r *permissionsResource) gather(ctx context.Context, g *gatherer, e edit[permissionsModel], isChanged bool) {
	plan, state := e.plan, e.state
	view := g.administratorView(ctx)
	if view == nil {
		return
	}

	g.facts.Lockout = cmp.Or(state, plan).lockout(g.facts.Lockout.ProviderUser)
	isOwnUser := g.facts.Lockout.User == g.facts.Lockout.ProviderUser
	if isOwnUser || plan == nil || plan.ID.IsUnknown() {
		return
	}

	granted := plan.userInVHost()
	g.claimUse(userKey(granted.User), fmt.Sprintf("user %q", granted.User))
	g.claimUse(rmqchange.VHostKey(granted.VHost), fmt.Sprintf("vhost %q", granted.VHost))
	if isChanged {
		g.facts.TooLong = view.CheckPatterns(ctx, granted, plan.patterns())
	}

	switch {
	case state == nil:
		live, err := view.Permissions(ctx)
		_, exists := live[granted]
		g.facts.Object = plan.String()
		g.facts.ImportBlock = r.importBlock(plan.ID)
		g.claimCreate(plan.key(), exists, err)
	case state.User.Equal(plan.User):
		changesPatterns := !plan.Read.IsUnknown() && plan.patterns() != state.patterns()
		if changesPatterns && state.ID.Equal(plan.ID) {
			g.readReconnects(ctx, view, granted)
		}
		return
	default:
		g.readConnections(ctx, rmqplan.Disconnect{
			User: state.User.ValueString(), VHost: state.VHost.ValueString(), Change: "removes the " + state.String(),
		})
	}

	users, err := view.Users(ctx)
	if _, exists := users[granted.User]; err == nil && !exists && !g.Claims.Has(userKey(granted.User), rmqchange.Creates) {
		g.facts.MissingUser = granted.User
	}
}

func (m *permissionsModel) lockout(providerUser string) rmqplan.Lockout {
	return rmqplan.Lockout{User: m.User.ValueString(), ProviderUser: providerUser, PermissionsIn: m.VHost.ValueString()}
}
