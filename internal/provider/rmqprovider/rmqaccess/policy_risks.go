package rmqaccess

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

func isBlocking(risk impact.Risk) bool { return !risk.Accepted && risk.Kind != impact.Surprise }

// mayResolve reports whether a risk blocks the change, but could be removed by another resource of the same run.
func mayResolve(risk impact.Risk) bool { return isBlocking(risk) && risk.Kind != impact.Deletes }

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

var riskSummaries = map[impact.Kind]string{
	impact.Conflict: "The policy conflicts with a queue's own policy",
	impact.Tie:      "Two policies have the same priority",
	impact.Discards: "The change of a policy loses messages",
	impact.Deletes:  "The change of a policy removes stored messages",
	impact.Surprise: "The policy may not do what is intended",
}

var overrideAttributes = map[impact.Kind]string{
	impact.Discards: "allow_message_loss", impact.Deletes: "delete_non_empty",
}

// groupRisks groups the risks that have the same kind and fix.
func groupRisks(risks []impact.Risk) (groups [][]impact.Risk) {
	for _, risk := range risks {
		index := slices.IndexFunc(groups, func(g []impact.Risk) bool {
			return g[0].Kind == risk.Kind && g[0].Fix == risk.Fix && g[0].Accepted == risk.Accepted
		})
		if index < 0 {
			index, groups = len(groups), append(groups, nil)
		}
		groups[index] = append(groups[index], risk)
	}
	return groups
}

func describeRisks(step policyStep, group []impact.Risk, isDelete bool) string {
	const maxListed = 10
	var text strings.Builder
	fmt.Fprintf(&text, "After %s in vhost %q:\n", step.Change, step.vhost)
	for _, risk := range group[:min(len(group), maxListed)] {
		fmt.Fprintf(&text, "- %s\n", risk.Problem)
	}
	if unlistedCount := len(group) - maxListed; unlistedCount > 0 {
		fmt.Fprintf(&text, "- and %d more\n", unlistedCount)
	}
	risk := group[0]
	overrideAttribute := overrideAttributes[risk.Kind]
	switch {
	case risk.Accepted:
		return strings.TrimSpace(text.String())
	case overrideAttribute == "":
		fmt.Fprintf(&text, "%s.", risk.Fix)
	case isDelete:
		fmt.Fprintf(&text, "Keep the policy, or replace its settings first. To accept the loss, apply %s = true "+
			"before you remove it.", overrideAttribute)
	default:
		fmt.Fprintf(&text, "%s. To accept the loss, set %s = true.", risk.Fix, overrideAttribute)
	}
	return text.String()
}
