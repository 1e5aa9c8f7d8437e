package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq/routes"
)

func (r *exchangeResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[exchangeModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.claim(state.objects(), nil, false, &resp.Diagnostics)
		if !state.DeleteInUse.ValueBool() {
			allowLeaving(ctx, resp.Private, r.checkUse(ctx, state, destroysThem, &resp.Diagnostics), &resp.Diagnostics)
		}
		return
	}
	args, known, err := tfutil.DynamicArguments(plan.ExtraArguments)
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("extra_arguments"), "Invalid extra arguments", tfutil.Sentence(err))
	}
	replacing := state == nil && tfutil.IsSecondPlan(ctx, req.Private)
	tfutil.PassToDelete(ctx, resp.Private, plan.DeleteInUse, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	var shown map[string]string
	if state == nil {
		plan.VHost = r.rt.plannedVHost(config.VHost, nil, &resp.Diagnostics)
	} else {
		plan.VHost = r.rt.plannedVHost(config.VHost, &state.VHost, &resp.Diagnostics)
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{
			"vhost": {state.VHost, plan.VHost}, "name": {state.Name, plan.Name}, "type": {state.Type, plan.Type},
			"durable": {state.Durable, plan.Durable}, "auto_delete": {state.AutoDelete, plan.AutoDelete}, "internal": {state.Internal, plan.Internal},
		})
		tfutil.ReplaceUnknown(resp, map[string]attr.Value{"extra_arguments": plan.ExtraArguments})
		shown = tfutil.MapOf(ctx, state.Arguments)
	}
	plan.ID, plan.Arguments = types.StringUnknown(), types.MapUnknown(types.StringType)
	if !plan.VHost.IsUnknown() && !plan.Name.IsUnknown() {
		plan.ID = types.StringValue(plan.importID())
	}
	if known && !plan.ID.IsUnknown() && !plan.Type.IsUnknown() {
		planned := routes.Exchange{Name: plan.Name.ValueString(), Type: plan.Type.ValueString(), Arguments: args}
		r.rt.routingOf(plan.VHost.ValueString()).plan(routes.VHost{Exchanges: []routes.Exchange{planned}})
	}
	if known {
		differences := exchangeDifferences(args, shown)
		for _, d := range differences {
			resp.RequiresReplace = append(resp.RequiresReplace, path.Root("arguments").AtMapKey(d.Key))
		}
		plan.Arguments = tfutil.StringMap(plannedArguments(args, shown, differences))
	}
	if known && !plan.ID.IsUnknown() && !plan.Type.IsUnknown() && !replacing {
		r.check(ctx, plan, state, args, resp)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// check refuses what an apply would refuse.
func (r *exchangeResource) check(ctx context.Context, plan, state *exchangeModel, args topology.Arguments, resp *resource.ModifyPlanResponse) {
	replaced, diags := len(resp.RequiresReplace) > 0, &resp.Diagnostics
	var before []object
	if state != nil {
		before = state.objects()
	}
	if !r.rt.claim(before, plan.objects(), plan.AdoptExisting.ValueBool(), diags) {
		return
	}
	if state == nil || replaced {
		r.tryExchange(ctx, plan.live(args), replaced, diags)
	}
	if state == nil || !slices.Equal(before, plan.objects()) {
		r.checkExisting(ctx, plan, args, diags)
	}
	if replaced && !plan.DeleteInUse.ValueBool() {
		allowLeaving(ctx, resp.Private, r.checkUse(ctx, state, replacement(before, plan.objects()), diags), diags)
	}
}

// checkExisting refuses to create an exchange that is there.
func (r *exchangeResource) checkExisting(ctx context.Context, plan *exchangeModel, args topology.Arguments, diags *diag.Diagnostics) {
	vhost, name := plan.VHost.ValueString(), plan.Name.ValueString()
	view, err := r.rt.view()
	if err != nil {
		r.rt.sayUnchecked(diags, err)
		return
	}
	if !r.rt.AsksLive(false) || r.rt.WasSeen(tfutil.ObjectKey("exchange", vhost, name)) {
		return
	}
	live, err := view.Exchange(ctx, vhost, name)
	want := plan.live(args)
	switch {
	case errors.Is(err, rabbitmqadmin.ErrNotFound):
	case err != nil:
		r.rt.sayUnchecked(diags, err)
	case !plan.AdoptExisting.ValueBool():
		r.rt.refuseExisting(diags, false, fmt.Sprintf("Exchange %q already exists", name),
			fmt.Sprintf("In vhost %q it is %s, and the configuration says %s. An operator, an application or another resource may have created it. "+movedAdvice+"\n"+
				"To manage it, import it:\n%s\nor set adopt_existing = true.", vhost, describeExchange(live), describeExchange(want),
				tfutil.ImportBlock(exchangeTypeName, plan.importID())))
	case describeExchange(live) != describeExchange(want):
		r.rt.refuseExisting(diags, false, fmt.Sprintf("Exchange %q exists and cannot be adopted", name),
			fmt.Sprintf("In vhost %q it is %s, but the configuration says %s. RabbitMQ cannot change an exchange. Change the configuration to match, "+
				"or delete the exchange.", vhost, describeExchange(live), describeExchange(want)))
	default:
		diags.AddWarning(fmt.Sprintf("Exchange %q exists and is adopted", name),
			fmt.Sprintf("adopt_existing is true: apply takes over exchange %q in vhost %q with its bindings.", name, vhost))
	}
}

// exchangeDifferences are the arguments in which an exchange differs from what the broker shows; none where there is
// none to compare with.
func exchangeDifferences(want topology.Arguments, shown map[string]string) []topology.Difference {
	if shown == nil {
		return nil
	}
	live, err := topology.ParseCanonical(shown)
	if err != nil {
		live = nil // not written by this provider: everything is missing, and shows as drift
	}
	return rmqtopology.DiffArguments(want, live)
}

func (m *exchangeModel) objects() []object {
	return []object{{"exchange", m.VHost.ValueString(), m.Name.ValueString()}}
}

// tryExchange refuses a type or an argument that RabbitMQ does: a replacement would find out after the old exchange is deleted.
func (r *exchangeResource) tryExchange(ctx context.Context, want rabbitmqadmin.LiveExchange, replaces bool, diags *diag.Diagnostics) {
	client, err := r.rt.asker()
	if err != nil || r.rt.Applying.Load() || len(want.Arguments) == 0 && slices.Contains(builtInTypes, want.Type) {
		return
	}
	key := tfutil.ObjectKey("exchange", want.VHost, want.Type+topology.CanonicalJSON(want.Arguments))
	refusal, err := r.rt.trials.once(key, func() (string, error) { return client.TryExchange(ctx, want.VHost, want) })
	r.rt.sayUntried(diags, object{"exchange", want.VHost, want.Name}, replaces, err)
	if refusal != "" {
		diags.AddError("RabbitMQ refuses the exchange", fmt.Sprintf("Exchange %q in vhost %q cannot be created as %s: %s. "+
			"Change type or extra_arguments, or enable the plugin that provides them.",
			want.Name, want.VHost, describeExchange(want), refusal))
	}
}

// builtInTypes are those that every broker has.
var builtInTypes = []string{"direct", "fanout", "headers", "topic"}

// checkUse says what still uses an exchange that is to be deleted. When everything is destroyed Terraform plans what refers to the
// exchange before it, so that whatever is left belongs to others, and stays. It reports whether Delete may leave the exchange in place.
func (r *exchangeResource) checkUse(ctx context.Context, m *exchangeModel, fate string, diags *diag.Diagnostics) (leave bool) {
	view, err := r.rt.view()
	if err != nil || r.rt.Applying.Load() {
		return false
	}
	vhost, name := m.VHost.ValueString(), m.Name.ValueString()
	users, err := view.ExchangeUsers(ctx, vhost, name)
	if err != nil {
		r.rt.sayUnchecked(diags, err)
		return false
	}
	used := func() bool {
		users = slices.DeleteFunc(users, func(user rabbitmqadmin.ExchangeUser) bool { return r.rt.goes(vhost, name, user) })
		return len(users) > 0
	}
	blocked := fate == destroysThem && r.rt.blocksDestroy(ctx, used)
	if !used() {
		return fate == renamesThem
	}
	var texts []string
	for _, user := range users {
		texts = append(texts, "  "+user.String())
	}
	summary := fmt.Sprintf("Exchange %q is still used", name)
	detail := fmt.Sprintf("This plan %s exchange %q in vhost %q, which is used by:\n%s\n", fate, name, vhost, strings.Join(texts, "\n"))
	switch {
	case blocked:
		diags.AddError(summary, detail+"Remove these first, or apply delete_in_use = true before the destroy. "+
			"Messages published to the exchange are then lost."+destroyThemFirst)
	case fate == replacesThem:
		diags.AddWarning(summary, detail+"Apply refuses unless this plan deletes these too, or delete_in_use is true.")
	default:
		diags.AddWarning(summary, detail+leavesIt+"To delete it, remove them first or set delete_in_use = true.")
		return true
	}
	return false
}

// goes reports whether the plan destroys or renames what uses an exchange.
func (rt *Runtime) goes(vhost, exchange string, user rabbitmqadmin.ExchangeUser) bool {
	destroyed := func(kind, name string) bool {
		return rt.claims.Has(tfutil.ObjectKey(kind, vhost, name), destroys|leaves)
	}
	b := user.Binding
	if b == nil {
		return rt.claims.destroysQueue(vhost, user.Queue) || destroyed("exchange", user.Exchange)
	}
	if migratedFrom(b.Destination) != b.Destination && rt.claims.destroysQueue(vhost, b.Destination) {
		return true // a queue's binding, which an interrupted migration has led elsewhere
	}
	return destroyed("binding", bindingID(vhost, *b)) || b.Source != exchange && destroyed("exchange", b.Source) ||
		(b.Source == exchange && destroyed(b.DestinationType, b.Destination))
}
