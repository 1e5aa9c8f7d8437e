package sqsadmin

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// How often a watch counts a queue's messages again. It ends early if no consumer shows.
const (
	watchReads     = 40
	idleWatchReads = 4
)

// watch counts a queue's messages until two successive counts meet a condition, and returns the last count. The
// condition first gets the initial count twice.
func (c *Client) watch(
	ctx context.Context, q Address, depth Depth, condition func(before, now Depth) bool,
) (last Depth, isMet bool, err error) {
	before := depth
	mayHaveConsumers := false
	for reads := 0; !condition(before, depth); reads++ {
		mayHaveConsumers = mayHaveConsumers || depth.InFlight > 0 || depth.Visible < before.Visible
		if reads == watchReads || reads == idleWatchReads && !mayHaveConsumers {
			return depth, false, nil
		}

		if err := sleep.For(ctx, c.timing.initialPause); err != nil {
			return depth, false, err
		}
		live, err := c.KnownAttributes(ctx, q)
		if err != nil {
			return depth, false, err
		}
		before = depth
		depth = live.Depth()
	}
	return depth, true, nil
}
