package redisprovider

import (
	"context"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// Refresh mirrors the server. A resource whose stream or group is gone stays in the state, so that the plan explains the
// loss and the repair ignores start_at.
func (rt *runtime) Refresh(
	ctx context.Context, conn *redisapi.Conn, state model, _ tfutil.PrivateState, _ *diag.Diagnostics,
) error {
	q := state.wanted().RedisQueue
	key, err := conn.Inspect(ctx, q.Stream)
	state.shared().StreamSettings = tfutil.StringMap(liveMirror(q, key))
	rt.See(ownedKey(q), groupKey(q.Stream, q.Group))
	if err != nil {
		return err
	}
	return state.shared().refreshRetired(ctx, conn)
}

// Write implements [lifecycle.Driver]. The state records an update whose current queue was written.
func (rt *runtime) Write(
	ctx context.Context, conn *redisapi.Conn, e edit, diags *diag.Diagnostics,
) (written bool, err error) {
	c := rt.changeOf(ctx, e)
	// Literal names give Terraform no order, so another resource may still create a stream or delete a group.
	for deadline := time.Now().Add(tfutil.RouteWait); err == nil; {
		var found diag.Diagnostics
		err = rt.check(ctx, conn, c, &found)
		if !found.HasError() || time.Now().After(deadline) || sleep.For(ctx, 100*time.Millisecond) != nil {
			diags.Append(found.Errors()...) // the plan has shown the warnings
			break
		}
	}
	for _, step := range c.steps() {
		if err == nil && !diags.HasError() {
			err = redisadmin.Write(ctx, conn, step.Change)
			written = written || err == nil && step.planned
		}
	}
	if written && err != nil { // the next refresh finds out which were deleted
		c.model.setRetired(c.dropped)
	}
	return written, err
}
