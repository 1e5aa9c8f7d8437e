package rmqprovider

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// guardedKey is the private state key of the flag that a binding's destination is a guarded queue: see
// [rmqchange.Runtime.IsGuarded]. A plan leaves it set only if it deletes that queue too.
const guardedKey = "guarded"

func (m *bindingResourceModel) destination() rmqchange.Object {
	return rmqchange.Object{
		Kind: m.DestinationType.ValueString(), VHost: m.VHost.ValueString(), Name: m.Destination.ValueString(),
	}
}

// goesWithGuardedTopic reports whether the plan also deletes the binding's destination, which is guarded. For a
// destroy, that queue must get messages too.
func (r *bindingResource) goesWithGuardedTopic(
	ctx context.Context, e bindingEdit, req resource.ModifyPlanRequest,
) bool {
	queue := e.state.destination()
	if e.plan != nil {
		return len(r.Runtime.GuardedDeletes(queue.Key())) > 0
	}

	client, err := r.Runtime.ClientForChecks()
	if err != nil {
		return false
	}
	if isBusy, _ := client.GetsMessages(ctx, queue.VHost, queue.Name); !isBusy { // the delete reports an error
		return false
	}

	const anyPlan = rmqchange.Provides | rmqchange.Destroys | rmqchange.RenamesFrom
	if r.Runtime.AwaitBriefly(ctx, func() bool { return r.Runtime.Claims.Has(queue.Key(), anyPlan) }) {
		return len(r.Runtime.GuardedDeletes(queue.Key())) > 0
	}

	// A full destroy plans a binding before the topic that it refers to.
	return !r.Runtime.IsUpdatePlan() && tfutil.HasFlag(ctx, req.Private, guardedKey)
}

// awaitQuiet refuses to delete a binding with its topic while messages still flow.
func (r *bindingResource) awaitQuiet(ctx context.Context, state *bindingResourceModel) error {
	ctx, cancel := context.WithTimeout(ctx, defaultChangeTimeout)
	defer cancel()

	err := r.Runtime.AwaitQuiet(ctx, state.destination())
	if errors.As(err, new(*rmqadmin.FlowError)) {
		return fmt.Errorf("%w. This run deletes its topic too, so the binding was not changed. Stop the publishers, or "+
			"remove the binding in an apply of its own and let the topic drain. Then apply again.\nTo accept the loss, "+
			"first apply delete_non_empty = true on the topic", err)
	}
	return err
}
