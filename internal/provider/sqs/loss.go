package sqs

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// What a plan does to a queue, for its errors.
const (
	destroys = "destroys"
	replaces = "replaces"
)

// loss is what a plan does to a queue whose messages would be lost.
type loss struct {
	arn, fate string
	// accepted: delete_non_empty is true.
	accepted bool
	// stays: with create_before_destroy, which only an apply sees, the replacement adopts the queue.
	stays bool
}

// refuseLoss refuses to plan the end of a queue that holds messages.
func (rt *runtime) refuseLoss(ctx context.Context, diags *diag.Diagnostics, l loss) {
	depth, name := rt.depth(ctx, l.arn, diags)
	if depth.Total() == 0 {
		return
	}
	summary, detail := fmt.Sprintf("Queue %q holds messages", name), fmt.Sprintf("It holds %s, and this plan %s it. ", depth, l.fate)
	switch {
	case l.accepted:
		diags.AddWarning(summary, detail+"delete_non_empty is true: they will be lost.")
	case l.stays:
		diags.AddWarning(summary, detail+"With create_before_destroy the new resource adopts the queue and its messages. Without it apply refuses: drain the queue first.")
	case l.fate == destroys:
		diags.AddError(summary, detail+"Drain it first. If only the resource's address changed, add a moved block instead. To lose the messages, set delete_non_empty = true in an apply before the destroy.")
	default:
		diags.AddError(summary, detail+"Drain it first, or set delete_non_empty = true to lose the messages.")
	}
}

// depth is what a queue holds while a plan can ask; nothing otherwise, which an apply looks at again.
func (rt *runtime) depth(ctx context.Context, arn string, diags *diag.Diagnostics) (depth sqsadmin.Depth, name string) {
	place, err := rt.sqsPlace(ctx)
	if err != nil || rt.Applying.Load() || place.refuseElsewhere(arn) != nil {
		return depth, ""
	}
	_, name, err = sqstopology.ParseARN(arn)
	if err != nil {
		return depth, ""
	}
	live, err := place.client.KnownAttributes(ctx, place.address(name))
	if err != nil {
		if !errors.Is(err, sqsadmin.ErrNotFound) {
			rt.saySQSUnchecked(diags, err)
		}
		return depth, name
	}
	return live.Depth(), name
}

// refuseShorterRetention refuses to plan a retention after which SQS deletes messages that the queue holds.
func (p *planning) refuseShorterRetention(ctx context.Context, planned sqstopology.Attributes) {
	had := sqstopology.Attributes(tfutil.MapOf(ctx, p.before.Attributes)).Retention()
	if planned.Retention() >= had {
		return
	}
	depth, name := p.rt.depth(ctx, p.plan.ARN.ValueString(), &p.resp.Diagnostics)
	if depth.Total() == 0 {
		return
	}
	summary := fmt.Sprintf("Queue %q would lose messages", name)
	detail := fmt.Sprintf("It holds %s, and this plan lowers its retention from %s to %s. SQS silently deletes older messages. ", depth, topology.FormatDuration(had), topology.FormatDuration(planned.Retention()))
	if p.plan.DeleteNonEmpty.ValueBool() {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("retention"), summary, detail+"delete_non_empty is true: they may be lost.")
		return
	}
	p.resp.Diagnostics.AddAttributeError(path.Root("retention"), summary, detail+fmt.Sprintf("Drain it first, set retention = %q, or set delete_non_empty = true to lose the messages.", topology.FormatDuration(had)))
}

// explainDrift says what it means for messages that a queue is not as the configuration of the last apply made it. What the
// configuration changes now explains itself.
func (p *planning) explainDrift(ctx context.Context, planned, configured sqstopology.Attributes) {
	live := sqstopology.Attributes(tfutil.MapOf(ctx, p.before.Attributes))
	was, is := configured.ManagedOn(live), planned.ManagedOn(live)
	var lines []string
	for _, d := range sqstopology.DiffAttributes(planned, live) {
		if configured != nil && was[d.Key] == is[d.Key] {
			lines = append(lines, "  "+d.String())
		}
	}
	if len(lines) == 0 {
		return
	}
	_, name, _ := sqstopology.ParseARN(p.before.ARN.ValueString())
	p.resp.Diagnostics.AddAttributeWarning(path.Root("attributes"), fmt.Sprintf("Queue %q differs from the configuration", name),
		fmt.Sprintf("Queue %q was changed outside of this configuration, and apply will revert the change:\n%s", name, strings.Join(lines, "\n")))
}
