package rmqchange

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
)

// DepthReader is a method of [rmqadmin.View] that counts the messages in queues. [rmqadmin.View.Depths] is quick but
// may be stale. [rmqadmin.View.NonEmptyQueues] and [rmqadmin.View.Backlog] are exact enough to refuse a plan.
type DepthReader func(view *rmqadmin.View, ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)

// NonEmptyQueues returns the queues that hold messages or may hold some. It warns if the broker cannot be read.
func (rt *Runtime) NonEmptyQueues(
	ctx context.Context, read DepthReader, vhost string, queues []string, diags *diag.Diagnostics,
) (nonEmpty []rmqplan.Depth) {
	if len(queues) == 0 {
		return nil
	}
	view, err := rt.ViewForChecks()
	var depths []rmqadmin.Depth
	if err == nil {
		depths, err = read(view, ctx, vhost, queues)
	}
	rt.WarnUnchecked(diags, err)
	for _, d := range depths {
		if d.Exists && (!d.Known || d.Total != 0) {
			nonEmpty = append(nonEmpty, rmqplan.Depth{Queue: d.Queue, Known: d.Known, Text: d.String()})
		}
	}
	return nonEmpty
}
