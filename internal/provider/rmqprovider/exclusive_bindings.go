package rmqprovider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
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

// ownership returns the bindings of the topic's convention, and those of the set configured.
func (m *topicModel) ownership(configured types.Set) rmqplan.Ownership {
	required, _ := m.conventionBindings() // a refresh reports an invalid state
	return rmqplan.Ownership{Inbound: m.inbound(), Bindings: slices.Concat(required, m.bindingsIn(configured))}
}

// readUnmanagedBindings sets the state's unmanaged_bindings to the live bindings that its [topicModel.ownership] lacks.
func (r *topicResource) readUnmanagedBindings(ctx context.Context, state *topicModel, configured types.Set) error {
	unmanaged, err := r.Runtime.UnmanagedBindings(ctx, state.VHost.ValueString(), state.ownership(configured))
	state.UnmanagedBindings = bindingSet(unmanaged)
	return err
}

// mayTurnExclusive reports whether the plan may turn exclusive_bindings on. No refresh has then read the unmanaged
// bindings.
func (m *topicModel) mayTurnExclusive(state *topicModel) bool {
	return !state.ExclusiveBindings.ValueBool() && (m.ExclusiveBindings.ValueBool() || m.ExclusiveBindings.IsUnknown())
}
