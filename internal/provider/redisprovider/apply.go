package redisprovider

import (
	"context"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Write implements [lifecycle.Driver]. It returns true once the planned stream and group are written, so that the state
// is saved even if deleting an old stream or group then fails.
func (rt *runtime) Write(
	ctx context.Context, conn *redisapi.Conn, e edit, diags *diag.Diagnostics,
) (written bool, err error) {
	c := rt.changeOf(ctx, e)

	// Only delivered messages show traffic. Consumers may work off a backlog during the checks, so look again after them.
	rounds := 1
	if e.GuardsTraffic() {
		rounds = 2
	}
	for round := 0; round < rounds && err == nil && !diags.HasError(); round++ {
		if e.GuardsTraffic() {
			for _, step := range c.steps() {
				if err := redisadmin.AwaitQuiet(ctx, conn, *step.From); err != nil {
					return false, tfutil.ExplainArrivals("stream", step.From.Stream, err)
				}
			}
		}

		// Retry failed checks until the deadline. If the configuration has a literal name instead of a reference,
		// Terraform does not order the resources, so another resource may still create a stream or delete a group.
		for deadline := time.Now().Add(tfutil.FailureQueueWait); err == nil; {
			var objections diag.Diagnostics
			err = rt.check(ctx, conn, c, &objections)
			if !objections.HasError() || time.Now().After(deadline) || sleep.For(ctx, 100*time.Millisecond) != nil {
				diags.Append(objections.Errors()...) // the plan has shown the warnings
				break
			}
		}
	}

	for _, step := range c.steps() {
		if err == nil && !diags.HasError() {
			err = redisadmin.Write(ctx, conn, step.Change)
			written = written || err == nil && step.hasPlan
		}
	}
	if written {
		c.recordRetired(ctx, conn)
	}
	// If a delete failed, list all old queues in the retired attribute, which tracks the resource's earlier streams and
	// groups. The next refresh drops any that no longer exist.
	if written && err != nil {
		c.model.setRetired(c.queuesToDelete)
	}
	return written, err
}
