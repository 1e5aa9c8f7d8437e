package rmqaccess

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

func refuses(risk impact.Risk) bool { return !risk.Accepted && risk.Kind != impact.Surprise }

// mayResolve reports whether a risk is a refusal that another resource of the same run can resolve.
func mayResolve(risk impact.Risk) bool { return refuses(risk) && risk.Kind != impact.Deletes }

// withDepths leaves out the risks to stored messages of queues that hold few enough. An unknown depth counts as too
// many.
func withDepths(
	ctx context.Context, client *rmqadmin.Client, vhost string, risks []impact.Risk,
) ([]impact.Risk, error) {
	var shared, others []string // AMQP cannot count an exclusive queue
	for _, risk := range risks {
		if risk.Kind != impact.Deletes || slices.Contains(shared, risk.Queue) || slices.Contains(others, risk.Queue) {
			continue
		}
		if q, found, _ := client.View().FindQueue(ctx, vhost, risk.Queue); found && !q.Exclusive {
			shared = append(shared, risk.Queue)
		} else {
			others = append(others, risk.Queue)
		}
	}
	depths, err := client.Depths(ctx, vhost, others)
	if err == nil && len(shared) > 0 {
		var exact []rmqadmin.Depth
		exact, err = client.ExactDepths(ctx, vhost, shared)
		depths = append(depths, exact...)
	}
	var out []impact.Risk
	for _, risk := range risks {
		if risk.Kind == impact.Deletes {
			at := slices.IndexFunc(depths, func(d rmqadmin.Depth) bool { return d.Queue == risk.Queue })
			if at < 0 || !depths[at].Exists || depths[at].Known && depths[at].Total <= risk.Keeps {
				continue
			}
			if d := depths[at]; risk.Keeps == 0 && d.Known && d.Total == d.Unacknowledged {
				continue // its consumers keep up, and limits count only ready messages
			}
			risk.Problem += ": " + depths[at].String()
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

var optOuts = map[impact.Kind]string{impact.Discards: "allow_message_loss", impact.Deletes: "delete_non_empty"}

// groupRisks groups the risks that have one kind and fix.
func groupRisks(risks []impact.Risk) (groups [][]impact.Risk) {
	for _, risk := range risks {
		at := slices.IndexFunc(groups, func(g []impact.Risk) bool {
			return g[0].Kind == risk.Kind && g[0].Fix == risk.Fix && g[0].Accepted == risk.Accepted
		})
		if at < 0 {
			at, groups = len(groups), append(groups, nil)
		}
		groups[at] = append(groups[at], risk)
	}
	return groups
}

func describeRisks(step policyStep, group []impact.Risk, deleting bool) string {
	const listed = 10
	var text strings.Builder
	fmt.Fprintf(&text, "After %s in vhost %q:\n", step.Change, step.vhost)
	for _, risk := range group[:min(len(group), listed)] {
		fmt.Fprintf(&text, "- %s\n", risk.Problem)
	}
	if more := len(group) - listed; more > 0 {
		fmt.Fprintf(&text, "- and %d more\n", more)
	}
	risk := group[0]
	optOut := optOuts[risk.Kind]
	switch {
	case risk.Accepted:
		return strings.TrimSpace(text.String())
	case optOut == "":
		fmt.Fprintf(&text, "%s.", risk.Fix)
	case deleting:
		fmt.Fprintf(&text, "Keep the policy, or replace its settings first. To accept the loss, apply %s = true "+
			"before you remove it.", optOut)
	default:
		fmt.Fprintf(&text, "%s. To accept the loss, set %s = true.", risk.Fix, optOut)
	}
	return text.String()
}
