package rmqaccess

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

func (r *userResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	e := r.resolve(ctx, req, resp)
	if resp.Diagnostics.HasError() {
		return
	}

	g := gatherer{Gatherer: r.Runtime.Gatherer()}
	r.gather(ctx, &g, e)

	r.Runtime.Report(ctx, &resp.Diagnostics, rmqchange.Verdict{Gaps: g.Gaps, Findings: g.facts.Check()})
}

func (r *userResource) resolve(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) edit[userModel] {
	e := readEdit[userModel](ctx, r.Runtime, req, resp)
	plan, state := e.plan, e.state
	if plan == nil || resp.Diagnostics.HasError() {
		return e
	}

	hadPassword := state != nil && state.HasPassword.ValueBool()
	plan.HasPassword = types.BoolValue(hadPassword || !e.config.Password.IsNull())
	if e.config.Password.IsUnknown() && !hadPassword {
		plan.HasPassword = types.BoolUnknown() // the password may turn out to be null
	}

	plan.ID = accessID(plan.Name)
	if state != nil {
		r.Runtime.ReplaceChanged(resp, "name", state.Name, plan.Name)
	}
	return e.save(ctx, resp)
}

func (r *userResource) gather(ctx context.Context, g *gatherer, e edit[userModel]) {
	plan, state := e.plan, e.state
	view := g.administratorView(ctx)
	providerUser := g.facts.Lockout.ProviderUser

	switch {
	case view == nil:
	case plan == nil:
		g.facts.Lockout = state.deletion(providerUser)
		g.claimRemoval(state.key(), state.String())
	case e.isReplaced: // RabbitMQ cannot rename a user
		g.facts.Lockout = state.deletion(providerUser)
		g.claimRemoval(state.key(), state.String())
		g.readConnections(ctx, rmqplan.Disconnect{User: state.Name.ValueString(), Change: "replaces " + state.String()})
		g.facts.LosesPassword = state.HasPassword.ValueBool() && e.config.Password.IsNull()
	case state != nil:
		g.facts.Lockout = plan.update(ctx, providerUser, plan.setsPassword(state, e.config.Password))
		if !g.facts.Lockout.SetsPassword && !plan.Tags.Equal(state.Tags) {
			users, err := view.Users(ctx)
			live, exists := users[state.Name.ValueString()]
			g.facts.Lockout.ResendsPassword = g.OK(err) && exists && live.HidesPassword()
			g.facts.OmitsPassword = e.config.Password.IsNull()
		}
	case !plan.Name.IsUnknown():
		users, err := view.Users(ctx)
		_, exists := users[plan.Name.ValueString()]
		g.facts.Object = plan.String()
		g.facts.ImportBlock = r.importBlock(plan.ID)
		g.claimCreate(plan.key(), exists, err)
	}
}

func (m *userModel) deletion(providerUser string) rmqplan.Lockout {
	return rmqplan.Lockout{User: m.Name.ValueString(), ProviderUser: providerUser, Deletes: true}
}

func (m *userModel) update(ctx context.Context, providerUser string, setsPassword bool) rmqplan.Lockout {
	user := rmqadmin.User{Tags: tfutil.StringsOf(ctx, m.Tags)}
	return rmqplan.Lockout{
		User: m.Name.ValueString(), ProviderUser: providerUser, SetsPassword: setsPassword,
		DropsAdministrator: tfutil.FullyKnown(m.Tags) && !user.IsAdministrator(),
	}
}
