package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// planTargetDestroy checks the destroy of a queue that other queues may dead-letter to.
func (rt *Runtime) planTargetDestroy(ctx context.Context, part *partModel, queue *sideQueueModel, resp *resource.ModifyPlanResponse) {
	if part.DeleteNonEmpty.ValueBool() {
		return
	}
	o := object{"queue", part.VHost.ValueString(), queue.Name.ValueString()}
	rt.pointedAt(o.vhost, o.name, &resp.Diagnostics)
	allowLeaving(ctx, resp.Private, rt.refusePointing(ctx, o, destroysThem, queue.Topic.ValueString(), &resp.Diagnostics), &resp.Diagnostics)
}

// reportDelete reports how the delete of such a queue ended. The plan may have allowed it to stay in place.
func (rt *Runtime) reportDelete(ctx context.Context, noun string, err error, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var used *rabbitmqadmin.PointedAtError
	if errors.As(err, &used) && mayLeave(ctx, req.Private) {
		resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q was left in place", used.Queue), leftInPlace(object{"queue", used.VHost, used.Queue}, quoted(used.By)))
	} else if err != nil {
		rt.addRefusal(&resp.Diagnostics, "Could not delete the "+noun, err)
		allowLeaving(ctx, resp.Private, false, &resp.Diagnostics)
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

// refuseLoopGap refuses to delete hold queues that other queues dead-letter to, even for a moment.
func (rt *Runtime) refuseLoopGap(ctx context.Context, vhost string, queues []string, diags *diag.Diagnostics) {
	for _, queue := range queues {
		view, err := rt.view()
		var by []string
		if err == nil {
			by, err = view.PointingAt(ctx, vhost, queue)
		}
		if err != nil {
			rt.sayUnchecked(diags, err)
		} else if len(by) > 0 {
			diags.AddError(fmt.Sprintf("Hold queue %q is in use", queue),
				fmt.Sprintf("This plan deletes or recreates the queue in vhost %q, and these queues dead-letter to it: %s. "+
					"Messages that they reject meanwhile would be lost. Add a second hold queue, route them to it, and then remove this one. "+
					"To accept the loss, set delete_non_empty = true.", vhost, quoted(by)))
		}
	}
}

// sourcesOf names the queues that dead-letter to a custom topic, except its hold queues. They must be empty when it is
// deleted. A convention's work queue is no other queue's target.
func (rt *Runtime) sourcesOf(ctx context.Context, topic *topicModel) ([]string, error) {
	if !topic.custom() {
		return nil, nil
	}
	view, err := rt.view()
	if err != nil {
		return nil, err
	}
	by, err := view.PointingAt(ctx, topic.VHost.ValueString(), topic.Name.ValueString())
	return slices.DeleteFunc(by, func(name string) bool { return slices.Contains(topicQueues(ctx, topic), name) }), err
}

// planSourcesOf checks the delete of a custom topic that other queues dead-letter to.
func (rt *Runtime) planSourcesOf(ctx context.Context, topic *topicModel, fate string, diags *diag.Diagnostics) {
	if rt.Applying.Load() || topic.DeleteNonEmpty.ValueBool() {
		return
	}
	vhost, name := topic.VHost.ValueString(), topic.Name.ValueString()
	sources, err := rt.sourcesOf(ctx, topic)
	if err != nil {
		rt.sayUnchecked(diags, err)
	}
	if sources = slices.DeleteFunc(sources, func(source string) bool { return rt.claims.destroysQueue(vhost, source) }); len(sources) == 0 {
		return
	}
	if fate == destroysThem {
		rt.pointedAt(vhost, name, diags)
	}
	summary := fmt.Sprintf("Queue %q is still a dead-letter target", name)
	detail := fmt.Sprintf("In vhost %q this plan %s queue %q, and these queues dead-letter to it: %s. "+
		"Their dead letters are lost while it does not exist. ", vhost, fate, name, quoted(sources))
	if holding := rt.count(ctx, (*rabbitmqadmin.View).Held, vhost, sources, diags); slices.ContainsFunc(holding, func(d rabbitmqadmin.Depth) bool { return d.Known }) {
		diags.AddError(summary, fmt.Sprintf("%sCurrently %s. Drain them first, or set delete_non_empty = true.", detail, listDepths(holding)))
	} else {
		diags.AddWarning(summary, detail+"Apply refuses unless they are empty.")
	}
}

// unbindUnused removes bindings of a custom dead-letter, parked or hold queue. It leaves one in place if dead letters
// would reach no queue without it: their source may be managed elsewhere, or be changed later in this apply.
func (rt *Runtime) unbindUnused(ctx context.Context, part *partModel, bindings []rmqtopology.Binding, diags *diag.Diagnostics) error {
	vhost := part.VHost.ValueString()
	if len(bindings) == 0 || part.DeleteNonEmpty.ValueBool() {
		return rt.unbind(ctx, vhost, bindings)
	}
	admin, err := rt.Admin()
	if err != nil {
		return err
	}
	defer rt.Locks.Lock(tfutil.ObjectKey("routes", vhost, ""))() // each of two bindings may be needless beside the other
	snapshot, err := admin.Snapshot(ctx, vhost)
	if err != nil {
		return err
	}
	for _, b := range bindings {
		rest := snapshot
		rest.Bindings = without(snapshot.Bindings, []rmqtopology.Binding{b})
		before, after := snapshot.Routes(), rest.Routes()
		var stranded []string
		for _, q := range snapshot.Queues {
			if route, routed := before.DeadLetterRoute(q.Topology(), q.Policy); routed && q.Name != b.Destination && before.Strands(after, q.Name, route) {
				stranded = append(stranded, q.Name)
			}
		}
		if len(stranded) > 0 {
			diags.AddWarning(fmt.Sprintf("A binding of queue %q was left in place", b.Destination),
				fmt.Sprintf("In vhost %q the dead letters of %s would be lost without it:\n%s\nTerraform no longer manages it. Remove it by hand when nothing dead-letters that way.",
					vhost, quoted(stranded), listBindings([]rmqtopology.Binding{b})))
			continue
		}
		if err := admin.Unbind(ctx, vhost, b); err != nil {
			return err
		}
		snapshot = rest
	}
	return nil
}
