package rabbitmq

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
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
				fmt.Sprintf("This plan deletes or recreates the queue in vhost %q, and these queues dead-letter to it: %s. What they reject meanwhile would be lost. "+
					"Add a second hold queue, route them to it, and then remove this one. To accept the loss, set delete_non_empty = true.", vhost, quoted(by)))
		}
	}
}
