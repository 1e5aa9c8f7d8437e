package rmqprovider

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Update creates the new binding before it removes the old binding.
func (r *bindingResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer bindingIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state bindingResourceModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	oldBinding, _, oldErr := state.binding()
	b, _, err := plan.binding()
	vhost := plan.VHost.ValueString()
	// Ignore cancellation. Stopping between the bind and the unbind would leave the new binding out of the state.
	detachedCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), defaultChangeTimeout)
	defer cancel()
	var j *journal.Journal
	if err = errors.Join(err, oldErr); err == nil {
		j, err = r.bind(detachedCtx, vhost, b)
	}
	if err == nil {
		plan.ID = types.StringValue(rmqchange.BindingID(plan.VHost.ValueString(), b))
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
		wanted := j.WithCopies([]rmqtopology.Binding{b})
		rmqchange.AddUnbindSteps(j, []rmqtopology.Binding{oldBinding}, wanted, nil, false)
		names := rmqplan.NamesOf(rmqtopology.Objects{Bindings: []rmqtopology.Binding{oldBinding, b}})
		err = r.Runtime.FinishUpdate(ctx, vhost, rmqplan.NewQueue, nil, names, &resp.Diagnostics)
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the binding", err)
}

// bind creates a binding. It skips the create if a pending queue rename will move an identical binding to the
// destination queue. It returns the vhost's journal, the list of pending changes (steps) that is stored on the broker.
func (r *bindingResource) bind(ctx context.Context, vhost string, b rmqtopology.Binding) (*journal.Journal, error) {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return nil, err
	}
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil {
		return nil, err
	}

	// Lock the destination queue, because another resource may be migrating it (recreating it and moving its messages).
	defer r.Runtime.Locks.Lock(tfutil.ObjectKey("queue", vhost, b.Destination))()
	defer r.Runtime.ShareRoutes(vhost)()

	bindings := []rmqtopology.Binding{b}
	j.Keep(rmqtopology.Objects{Bindings: bindings})
	moves := j.Steps(func(s rmqplan.Step) bool { return s.To == b.Destination })
	inheritedBindings, err := journal.PendingBindings(ctx, admin.FreshView(), vhost, moves)
	if err != nil {
		return j, err
	}

	for _, b := range rmqplan.SubtractBindings(j.WithCopies(bindings), inheritedBindings) {
		// Do not bind again if the binding exists, even if a migration has moved it to its temporary exchange.
		if found, _ := rmqchange.FindBinding(ctx, admin, vhost, b); found {
			continue
		}
		if err := admin.Bind(ctx, vhost, b); err != nil {
			return j, err
		}
	}
	return j, nil
}

// isUnfinished reports whether an unfinished change affects a binding: a pending step would remove it, or a rename of
// its source or destination may have moved it. The binding must then stay in the state, so that Terraform plans an
// update. A create would find the moved binding and refuse it. The parameter found says whether the broker has the
// binding.
func (r *bindingResource) isUnfinished(ctx context.Context, view *rmqadmin.View, vhost string, b rmqtopology.Binding, found bool) bool {
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil {
		return false
	}
	if found {
		return j.Has(func(s rmqplan.Step) bool { return s.Changes(rmqtopology.Objects{Bindings: []rmqtopology.Binding{b}}) })
	}
	if j.Has(func(s rmqplan.Step) bool { return s.From == b.Destination || s.To == b.Destination }) {
		return true
	}
	_, exists, err := view.FindQueue(ctx, vhost, b.Destination)
	return b.DestinationType == rmqtopology.BindingToQueue && !exists && err == nil &&
		!r.Runtime.Admin.VHostGone(ctx, vhost)
}

// Delete removes the binding. If a queue still dead-letters through it, Delete warns and leaves it in place, and later
// updates of this run try the removal again.
func (r *bindingResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state bindingResourceModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	vhost := state.VHost.ValueString()
	admin, err := r.Runtime.ClientForWrite()
	b, _, bindingErr := state.binding()
	if err = errors.Join(err, bindingErr); err == nil &&
		(r.Runtime.WasAdopted(state.objects()[0].Key()) || admin.VHostGone(ctx, vhost)) {
		return
	}
	if err == nil && tfutil.HasFlag(ctx, req.Private, guardedKey) {
		err = r.awaitQuiet(ctx, &state)
	}
	var j *journal.Journal
	if err == nil {
		j, err = r.Runtime.Journal(ctx, vhost)
	}
	objects := rmqtopology.Objects{Bindings: []rmqtopology.Binding{b}}
	if err == nil {
		rmqchange.AddUnbindSteps(j, objects.Bindings, nil, nil, true)
		err = r.Runtime.FinishSteps(ctx, vhost, rmqplan.NamesOf(objects), &resp.Diagnostics)
	}
	switch {
	case err != nil:
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not delete the binding", err)
	case j.Has(func(s rmqplan.Step) bool { return s.Changes(objects) }):
		resp.Diagnostics.AddWarning(fmt.Sprintf("A binding of %q was left in place", b.Destination),
			fmt.Sprintf("In vhost %q dead letters still need this binding:\n%s\nIt is removed if this apply changes or deletes "+
				"their queues. Otherwise Terraform no longer manages it. Remove it by hand when nothing dead-letters that way.",
				vhost, rmqplan.ListBindings(objects.Bindings)))
	default:
		r.Runtime.Deletions.Add(state.objects()[0], nil)
	}
}
