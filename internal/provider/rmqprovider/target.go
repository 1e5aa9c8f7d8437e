package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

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
	for start := time.Now(); errors.As(err, &inUseErr) && tfutil.HasFlag(ctx, req.Private, awaitUsersKey) &&
		time.Since(start) < awaitUsersTimeout; {
		if sleep.For(ctx, time.Second) != nil {
			break
		}
		err = remove(ctx, &resp.Diagnostics)
	}
	if errors.As(err, &inUseErr) && tfutil.HasFlag(ctx, req.Private, leaveIfUsedKey) {
		resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q was left in place", inUseErr.Queue),
			rmqchange.LeftInPlaceDetail(rmqchange.QueueObject(inUseErr.VHost, inUseErr.Queue),
				topology.QuotedList(inUseErr.Sources)))
		rt.DeleteLater(inUseErr.VHost, func(ctx context.Context) bool { return remove(ctx, &diag.Diagnostics{}) == nil })
	} else if err != nil {
		rt.AddRefusal(&resp.Diagnostics, "Could not delete the "+noun, err)
		tfutil.SetFlag(ctx, resp.Private, leaveIfUsedKey, false, &resp.Diagnostics)
		tfutil.SetFlag(ctx, resp.Private, awaitUsersKey, false, &resp.Diagnostics)
		tfutil.SetFlag(ctx, resp.Private, replacedKey, false, &resp.Diagnostics)
		tfutil.ClearDeleteAnyway(ctx, resp.Private, &resp.Diagnostics)
	}
}
