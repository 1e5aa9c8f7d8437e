package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// planTargetDestroy checks the destroy of a queue that other queues may dead-letter to.
func planTargetDestroy(
	ctx context.Context, rt *Runtime, part *partModel, queue *sideQueueModel, resp *resource.ModifyPlanResponse,
) {
	if part.DeleteNonEmpty.ValueBool() {
		return
	}
	o := rmqchange.QueueObject(part.VHost.ValueString(), queue.Name.ValueString())
	rt.RefuseClaimedTarget(o.VHost, o.Name, &resp.Diagnostics)
	allowLeaving(ctx, resp.Private, rt.CheckDeadLetterSources(ctx, o, queue.Topic.ValueString(), &resp.Diagnostics),
		&resp.Diagnostics)
}

// usersWait is how long a ladder waits for the topics that move with it. Proving a queue empty can take a minute.
const usersWait = 90 * time.Second

// deleteTarget deletes a queue that other queues may dead-letter to. The plan may have told it to wait, or allowed it
// to stay, while it is used.
func deleteTarget(
	ctx context.Context, rt *Runtime, noun string, remove func(context.Context, *diag.Diagnostics) error,
	req resource.DeleteRequest, resp *resource.DeleteResponse,
) {
	err := remove(ctx, &resp.Diagnostics)
	var used *rmqadmin.PointedAtError
	for begun := time.Now(); errors.As(err, &used) && hasFlag(ctx, req.Private, awaitKey) && time.Since(begun) < usersWait; {
		if sleep.For(ctx, time.Second) != nil {
			break
		}
		err = remove(ctx, &resp.Diagnostics)
	}
	if errors.As(err, &used) && hasFlag(ctx, req.Private, leaveKey) {
		resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q was left in place", used.Queue),
			rmqchange.LeftInPlace(rmqchange.QueueObject(used.VHost, used.Queue), rmqchange.Quoted(used.By)))
		rt.DeleteLater(used.VHost, func(ctx context.Context) bool { return remove(ctx, &diag.Diagnostics{}) == nil })
	} else if err != nil {
		rt.AddRefusal(&resp.Diagnostics, "Could not delete the "+noun, err)
		allowLeaving(ctx, resp.Private, false, &resp.Diagnostics)
		setFlag(ctx, resp.Private, awaitKey, false, &resp.Diagnostics)
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

// sourcesOf names the queues that dead-letter to a custom topic, except its hold queues. They must be empty when it is
// deleted. A convention's work queue is no other queue's target.
func sourcesOf(ctx context.Context, rt *Runtime, topic *topicModel) ([]string, error) {
	if !topic.custom() {
		return nil, nil
	}
	view, err := rt.View()
	if err != nil {
		return nil, err
	}
	by, err := view.PointingAt(ctx, topic.VHost.ValueString(), topic.Name.ValueString())
	return slices.DeleteFunc(by, func(name string) bool { return slices.Contains(topicQueues(ctx, topic), name) }), err
}

// planSourcesOf checks the delete of a custom topic that other queues dead-letter to.
func planSourcesOf(ctx context.Context, rt *Runtime, topic *topicModel, fate string, diags *diag.Diagnostics) {
	if rt.Applying.Load() || topic.DeleteNonEmpty.ValueBool() {
		return
	}
	vhost, name := topic.VHost.ValueString(), topic.Name.ValueString()
	sources, err := sourcesOf(ctx, rt, topic)
	if err != nil {
		rt.WarnUnchecked(diags, err)
	}
	if sources = slices.DeleteFunc(sources, func(source string) bool {
		return rt.Claims.DestroysQueue(vhost, source)
	}); len(sources) == 0 {
		return
	}
	if fate == rmqchange.FateDestroy {
		rt.RefuseClaimedTarget(vhost, name, diags)
	}
	summary := fmt.Sprintf("Queue %q is still a dead-letter target", name)
	detail := fmt.Sprintf("In vhost %q this plan %s queue %q, and these queues dead-letter to it: %s. "+
		"Their dead letters are lost while it does not exist. ", vhost, fate, name, rmqchange.Quoted(sources))
	if holding := rt.NonEmpty(ctx, (*rmqadmin.View).Held, vhost, sources, diags); slices.ContainsFunc(holding,
		func(d rmqadmin.Depth) bool {
			return d.Known
		}) {
		diags.AddError(summary, fmt.Sprintf("%sCurrently %s. Drain them first, or set delete_non_empty = true.", detail,
			rmqchange.ListDepths(holding)))
	} else {
		diags.AddWarning(summary, detail+"Apply refuses unless they are empty.")
	}
}

// deleteQueues deletes a resource's queues within its delete timeout.
func deleteQueues(
	ctx context.Context, rt *Runtime, m *migrateModel, request rmqadmin.SafeDelete, exchanges []rmqtopology.Exchange,
	diags *diag.Diagnostics,
) error {
	timeout := tfutil.Timeout(m.Timeouts, "delete", defaultChangeTimeout)
	return rt.SafeDelete(ctx, timeout, m.migrates(), request, exchanges, diags)
}
