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
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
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

// awaitUsersTimeout is how long the delete of a ladder waits for its users, the topics that retry through it, if they
// move to another vhost together. Deleting a topic includes proving its queue empty, which can take a minute.
const awaitUsersTimeout = 90 * time.Second

// deleteTarget deletes a queue that other queues may dead-letter to. If the queue is still a dead-letter target, the
// plan's flags in the private state decide whether deleteTarget waits, leaves the queue in place or fails.
func deleteTarget(
	ctx context.Context, rt *Runtime, noun string, remove func(context.Context, *diag.Diagnostics) error,
	req resource.DeleteRequest, resp *resource.DeleteResponse,
) {
	err := remove(ctx, &resp.Diagnostics)
	var inUseErr *rmqadmin.DeadLetterTargetError
	for start := time.Now(); errors.As(err, &inUseErr) && hasFlag(ctx, req.Private, awaitUsersKey) &&
		time.Since(start) < awaitUsersTimeout; {
		if sleep.For(ctx, time.Second) != nil {
			break
		}
		err = remove(ctx, &resp.Diagnostics)
	}
	if errors.As(err, &inUseErr) && hasFlag(ctx, req.Private, leaveIfUsedKey) {
		resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q was left in place", inUseErr.Queue),
			rmqchange.LeftInPlaceDetail(rmqchange.QueueObject(inUseErr.VHost, inUseErr.Queue),
				topology.QuotedList(inUseErr.Sources)))
		rt.DeleteLater(inUseErr.VHost, func(ctx context.Context) bool { return remove(ctx, &diag.Diagnostics{}) == nil })
	} else if err != nil {
		rt.AddRefusal(&resp.Diagnostics, "Could not delete the "+noun, err)
		allowLeaving(ctx, resp.Private, false, &resp.Diagnostics)
		setFlag(ctx, resp.Private, awaitUsersKey, false, &resp.Diagnostics)
		setFlag(ctx, resp.Private, replacedKey, false, &resp.Diagnostics)
		tfutil.ClearDeleteAnyway(ctx, resp.Private, &resp.Diagnostics)
	}
}

// deadLetterSources names the queues that dead-letter to a topic with convention = "custom", except its hold queues.
// The named queues must be empty when the topic is deleted. Under the other conventions, no other queue dead-letters to
// the work queue.
func deadLetterSources(ctx context.Context, rt *Runtime, topic *topicModel) ([]string, error) {
	if !topic.isCustom() {
		return nil, nil
	}
	view, err := rt.View()
	if err != nil {
		return nil, err
	}
	sources, err := view.DeadLetterSources(ctx, topic.VHost.ValueString(), topic.Name.ValueString())
	return slices.DeleteFunc(sources, func(name string) bool {
		return slices.Contains(topic.queueNames(), name) || slices.Contains(topic.holdQueueNames(ctx), name)
	}), err
}

// checkTopicSources checks the delete of a custom topic that other queues dead-letter to.
func checkTopicSources(ctx context.Context, rt *Runtime, topic *topicModel, action string, diags *diag.Diagnostics) {
	if rt.Applying.Load() || topic.DeleteNonEmpty.ValueBool() {
		return
	}
	vhost, name := topic.VHost.ValueString(), topic.Name.ValueString()
	sources, err := deadLetterSources(ctx, rt, topic)
	rt.WarnUnchecked(diags, err)
	sources = slices.DeleteFunc(sources, func(source string) bool {
		return rt.Claims.DestroysQueue(vhost, source)
	})
	if len(sources) == 0 {
		return
	}
	if action == rmqplan.ActionDestroy {
		rt.RefuseClaimedTarget(vhost, name, diags)
	}
	depths := rt.NonEmptyQueues(ctx, (*rmqadmin.View).NonEmptyQueues, vhost, sources, diags)
	rmqchange.AddFindings(diags, rmqplan.CheckTopicSources(vhost, name, action, sources, depths))
}
