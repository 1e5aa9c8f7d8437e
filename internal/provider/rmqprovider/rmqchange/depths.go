package rmqchange

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
)

// warnOfMessages warns of queues that hold messages or may hold some. The summary names a queue, because Terraform
// shows only the first of several warnings with the same summary.
func (*Runtime) warnOfMessages(diags *diag.Diagnostics, vhost string, depths []rmqadmin.Depth, consequence string) {
	var knownDepths, unknownDepths []rmqadmin.Depth
	for _, d := range depths {
		if d.Known {
			knownDepths = append(knownDepths, d)
		} else {
			unknownDepths = append(unknownDepths, d)
		}
	}
	if len(knownDepths) > 0 {
		diags.AddWarning(fmt.Sprintf("Queue %q holds messages", knownDepths[0].Queue),
			fmt.Sprintf("In vhost %q %s. %s", vhost, ListDepths(knownDepths), consequence))
	}
	if len(unknownDepths) > 0 {
		diags.AddWarning(fmt.Sprintf("Queue %q may hold messages", unknownDepths[0].Queue),
			fmt.Sprintf("In vhost %q %s: the queue was just created, "+
				"or its leader's node is down. %s",
				vhost, ListDepths(unknownDepths), consequence))
	}
}

// ListDepths describes queue depths for a diagnostic.
func ListDepths(depths []rmqadmin.Depth) string {
	texts := make([]string, len(depths))
	for i, d := range depths {
		texts[i] = d.String()
	}
	return strings.Join(texts, ", ")
}

// DepthReader is a method of [rmqadmin.View] that counts the messages in queues. [rmqadmin.View.Depths] is quick but
// may be stale. [rmqadmin.View.NonEmptyQueues] and [rmqadmin.View.Backlog] are exact enough to refuse a plan.
type DepthReader func(view *rmqadmin.View, ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)

// NonEmptyQueues returns the queues that hold messages or may hold some. It warns if the broker cannot be read.
func (rt *Runtime) NonEmptyQueues(
	ctx context.Context, read DepthReader, vhost string, queues []string, diags *diag.Diagnostics,
) []rmqadmin.Depth {
	if len(queues) == 0 || rt.Applying.Load() {
		return nil
	}
	view, err := rt.View()
	var depths []rmqadmin.Depth
	if err == nil {
		depths, err = read(view, ctx, vhost, queues)
	}
	if err != nil {
		rt.WarnUnchecked(diags, err)
	}
	return slices.DeleteFunc(depths, func(d rmqadmin.Depth) bool { return !d.Exists || d.Known && d.Total == 0 })
}
