package rmqops

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// reportUnroutable reports a work queue whose consumers keep dead letters that have no route. Such messages are merely
// unacked, but the consumers publish each again at least once a minute, which the exchange's statistics show.
func reportUnroutable(ctx context.Context, view *rmqadmin.View, m topology.Manifest, work *ops.Queue) {
	hasUnacked := work.Unacked != nil && *work.Unacked > 0
	if !hasUnacked || rmqtopology.RejectFallback(m) == nil {
		return
	}

	// The default exchange needs no binding, and its statistics cover the whole vhost.
	exchange := rmqtopology.RejectTarget(m).Exchange
	if exchange == "" {
		return
	}

	breaks, err := view.BrokenRejectRoutes(ctx, m, exchange)
	switch {
	case err != nil:
		work.UncheckedReason = fmt.Sprintf("whether the dead letters of queue %q have a route: %v", work.Name, err)
	case len(breaks) > 0:
		work.Reportf("has dead letters without a route, which its consumers may be keeping: %s; "+
			"bind queue %q to exchange %q with their routing key", breaks[0].Why, breaks[0].To, exchange)
	}
}
