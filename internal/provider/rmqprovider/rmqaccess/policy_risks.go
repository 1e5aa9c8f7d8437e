package rmqaccess

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// mayResolve reports whether a risk blocks the change, but could be removed by another resource of the same run.
func mayResolve(risk impact.Risk) bool {
	return rmqplan.IsBlocking(risk) && risk.Kind != impact.Deletes
}

// filterByDepth counts the messages of each queue that risks losing stored messages, and drops the risk if the
// messages fit the new limit. A risk stays if the queue's depth is unknown.
func filterByDepth(
	ctx context.Context, client *rmqadmin.Client, vhost string, risks []impact.Risk,
) ([]impact.Risk, error) {
	// Count messages exactly over AMQP if possible. That fails for an exclusive queue, so use the management API's
	// statistics for it.
	var countableQueues, otherQueues []string
	for _, risk := range risks {
		if risk.Kind != impact.Deletes || slices.Contains(countableQueues, risk.Queue) ||
			slices.Contains(otherQueues, risk.Queue) {
			continue
		}
		if q, found, _ := client.View().FindQueue(ctx, vhost, risk.Queue); found && !q.Exclusive {
			countableQueues = append(countableQueues, risk.Queue)
		} else {
			otherQueues = append(otherQueues, risk.Queue)
		}
	}
	depths, err := client.Depths(ctx, vhost, otherQueues)
	if err == nil && len(countableQueues) > 0 {
		var exactDepths []rmqadmin.Depth
		exactDepths, err = client.ExactDepths(ctx, vhost, countableQueues)
		depths = append(depths, exactDepths...)
	}
	var out []impact.Risk
	for _, risk := range risks {
		if risk.Kind == impact.Deletes {
			index := slices.IndexFunc(depths, func(d rmqadmin.Depth) bool { return d.Queue == risk.Queue })
			if index < 0 || !depths[index].Exists || depths[index].Known && depths[index].Total <= risk.MaxMessages {
				continue
			}
			if d := depths[index]; risk.MaxMessages == 0 && d.Known && d.Total == d.Unacknowledged {
				// Drop the risk: all messages are unacked, and length limits apply only to ready messages.
				continue
			}
			risk.Problem += ": " + depths[index].String()
		}
		out = append(out, risk)
	}
	return out, err
}
