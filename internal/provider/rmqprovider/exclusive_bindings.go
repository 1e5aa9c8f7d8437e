package rmqprovider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A topic with exclusive_bindings owns every binding to it that its bindings attribute can express. A binding with
// arguments is left to the binding resource: Terraform plans that resource after the topic, and RabbitMQ records no
// owner, so the topic cannot tell it from one that was added by hand.

// plannedUnmanagedBindings returns the planned value of unmanaged_bindings.
func plannedUnmanagedBindings(isExclusive types.Bool) types.Set {
	switch {
	case isExclusive.IsUnknown():
		return types.SetUnknown(bindingType)
	case isExclusive.ValueBool():
		return bindingSet(nil)
	default:
		return types.SetNull(bindingType)
	}
}

// readUnmanagedBindings sets the state's unmanaged_bindings to the topic's live bindings that neither its convention
// nor the set configured has. It leaves out the bindings of a migration, the copies under a renamed exchange's new
// name, and the bindings whose removal is already pending.
func (r *topicResource) readUnmanagedBindings(ctx context.Context, state *topicModel, configured types.Set) error {
	view, err := r.Runtime.View()
	if err != nil {
		return err
	}
	j, err := r.Runtime.Journal(ctx, state.VHost.ValueString())
	if err != nil {
		return err
	}
	required, err := state.conventionBindings()
	if err != nil {
		return err
	}
	live, err := rmqchange.DestinationBindings(ctx, view, state.VHost.ValueString(), state.inbound())
	unmanaged := rmqplan.SubtractBindings(live, j.WithCopies(slices.Concat(required, state.bindingsIn(configured))))
	state.UnmanagedBindings = bindingSet(slices.DeleteFunc(unmanaged, func(b rmqtopology.Binding) bool {
		return len(b.Arguments) > 0 || b.IsOfMigration() || j.WillUnbind(b)
	}))
	return err
}

// mayTurnExclusive reports whether the plan may turn exclusive_bindings on. No refresh has then read the unmanaged
// bindings.
func (m *topicModel) mayTurnExclusive(state *topicModel) bool {
	return !state.ExclusiveBindings.ValueBool() && (m.ExclusiveBindings.ValueBool() || m.ExclusiveBindings.IsUnknown())
}

// planExclusiveBindings claims the bindings of a topic with exclusive_bindings. If the plan turns that on, it names the
// bindings that apply removes, because the state lacks them and Terraform shows no difference.
func (r *topicResource) planExclusiveBindings(ctx context.Context, p topicPlan, diags *diag.Diagnostics) {
	plan, state := p.plan, p.state
	if plan.ExclusiveBindings.ValueBool() {
		claimBindingsTo(r.Runtime, plan.VHost.ValueString(), plan.inbound(), tfutil.Keeps, diags)
	}
	if state == nil || !plan.mayTurnExclusive(state) || r.Runtime.Applying.Load() {
		return
	}
	if err := r.readUnmanagedBindings(ctx, state, plan.Bindings); err != nil {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	rmqchange.AddFindings(diags, rmqplan.CheckTurnExclusive(state.VHost.ValueString(), state.Name.ValueString(),
		state.bindingsIn(state.UnmanagedBindings))...)
}

// claimBindingsTo reports [rmqplan.CheckBindingOwners]. A topic with exclusive_bindings claims [tfutil.Keeps] on b's
// destination, and a binding resource [tfutil.Uses].
func claimBindingsTo(rt *Runtime, vhost string, b rmqtopology.Binding, claim tfutil.Claim, diags *diag.Diagnostics) {
	if vhost == "" || b.Destination == "" || len(b.Arguments) > 0 {
		return
	}
	claim |= rt.Claims.Add(tfutil.ObjectKey("bindings to "+b.DestinationType, vhost, b.Destination), claim)
	rmqchange.AddFindings(diags, rmqplan.CheckBindingOwners(vhost, b.Destination, bindingTypeName,
		claim&tfutil.Keeps != 0, claim&tfutil.Uses != 0)...)
}
