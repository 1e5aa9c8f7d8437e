package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The verbs for [plannedDeletion.verb].
const (
	verbDestroys = "destroys"
	verbReplaces = "replaces"
)

// plannedDeletion describes the planned deletion of a queue.
type plannedDeletion struct {
	// verb completes "this plan ... it" in diagnostics.
	verb string
	// acceptsLoss is the value of delete_non_empty.
	acceptsLoss bool
	// isAdopted is true if the replacement has adopt_existing. It then adopts the queue, but only under
	// create_before_destroy, which the provider cannot see in a plan.
	isAdopted bool
}

// planDestroy checks the deletion of a resource's queue and of the queues that it has kept from renames.
// isRedriveTarget is true if other queues may redrive to them. workQueue is the work queue of the resource's topic.
func (rt *runtime) planDestroy(
	ctx context.Context, state *queueModel, isRedriveTarget bool, workQueue string, diags *diag.Diagnostics,
) {
	acceptsLoss := state.DeleteNonEmpty.ValueBool()
	for _, name := range state.queueNames(ctx) {
		arn := state.siblingARN(name)
		rt.claim(arn, tfutil.Destroys, diags)
		rt.claimUse(namedByTopic, arn, tfutil.Destroys, diags)
		if !acceptsLoss {
			rt.claimUse(redriveTarget, arn, tfutil.Destroys, diags)
		}
	}
	loc, err := rt.locate(ctx)
	if err != nil || rt.Applying.Load() || loc.checkSameLocation(state.ARN.ValueString()) != nil {
		return // the apply reports the error, and checks the queues itself
	}
	for _, name := range state.queueNames(ctx) {
		rt.refuseLoss(ctx, diags, name, plannedDeletion{verb: verbDestroys, acceptsLoss: acceptsLoss})
		if isRedriveTarget && !acceptsLoss {
			rt.checkRedriveSources(ctx, loc, name, workQueue, diags)
		}
	}
}

// refuseLoss refuses to plan the deletion of a queue that has messages.
func (rt *runtime) refuseLoss(ctx context.Context, diags *diag.Diagnostics, name string, deletion plannedDeletion) {
	depth := rt.depth(ctx, name, diags)
	if depth.Total() == 0 {
		return
	}
	summary := fmt.Sprintf("Queue %q holds messages", name)
	detail := fmt.Sprintf("It holds %s, and this plan %s it. ", depth, deletion.verb)
	switch {
	case deletion.acceptsLoss:
		diags.AddWarning(summary, detail+"delete_non_empty is true, so they will be lost.")
	case deletion.isAdopted:
		diags.AddWarning(summary, detail+"With create_before_destroy the new resource adopts the queue and its messages. "+
			"Without it apply refuses, so drain the queue first.")
	case deletion.verb == verbDestroys:
		diags.AddError(summary, detail+"Drain it first. If only the resource's address changed, add a moved block "+
			"instead. To lose the messages, set delete_non_empty = true in an apply before the destroy.\n"+
			tfutil.HandoverAdvice)
	default:
		diags.AddError(summary, detail+"Drain it first, or set delete_non_empty = true to lose the messages.")
	}
}

// depth counts a queue's messages. It is zero if they cannot be counted; an apply counts again.
func (rt *runtime) depth(ctx context.Context, name string, diags *diag.Diagnostics) sqsadmin.Depth {
	loc, err := rt.locate(ctx)
	if err != nil {
		return sqsadmin.Depth{}
	}
	live, err := loc.client.KnownAttributes(ctx, loc.address(name))
	rt.warnUnchecked(diags, err)
	return live.Depth()
}

// checkRetention refuses a shorter retention while the queue has messages that do not drain. It only warns if
// delete_non_empty is set.
func (p *resourcePlan) checkRetention(ctx context.Context, queue sqsadmin.Queue, live sqsadmin.LiveQueue) {
	diags := &p.resp.Diagnostics
	summary := fmt.Sprintf("Queue %q would lose messages", queue.Name)
	switch err := p.loc.client.CheckRetention(ctx, queue, live); {
	case errors.As(err, new(*sqsadmin.RetentionError)):
		diags.AddAttributeError(path.Root("retention"), summary, topology.Sentence(err))
	case err != nil:
		p.rt.warnUnchecked(diags, err)
	case queue.DeleteNonEmpty && queue.ShortensRetention(live) && live.Depth().Total() > 0:
		diags.AddAttributeWarning(path.Root("retention"), summary, fmt.Sprintf(
			"It holds %s, and this plan lowers its retention. delete_non_empty is true, so they may be lost.", live.Depth()))
	}
}

// checkRedriveSources refuses to destroy a dead-letter queue and its topic if another queue still redrives to it,
// because the apply would delete the topic and then fail. If the plan destroys none of the source queues, it only
// warns: another provider may destroy them.
func (rt *runtime) checkRedriveSources(
	ctx context.Context, loc location, name, workQueue string, diags *diag.Diagnostics,
) {
	sources, err := loc.client.RedriveSources(ctx, loc.address(name))
	rt.warnUnchecked(diags, err)
	if len(sources) == 0 || slices.Equal(sources, []string{loc.address(workQueue).ARN}) {
		// At most the queue's own topic redrives to it. That topic is destroyed too, or reports the error itself.
		return
	}

	isUnused := func() bool { return len(slices.DeleteFunc(slices.Clone(sources), rt.planDeletes)) == 0 }
	rt.Expect(ctx, diags, fmt.Sprintf("queue %q", name), isUnused, func(_ context.Context, diags *diag.Diagnostics) {
		rt.reportRedriveSources(name, sources, diags)
	})
}

func (rt *runtime) reportRedriveSources(name string, sources []string, diags *diag.Diagnostics) {
	remainingSources := slices.DeleteFunc(slices.Clone(sources), rt.planDeletes)
	summary := fmt.Sprintf("Queue %q is still a redrive target", name)
	detail := fmt.Sprintf("This plan destroys it, and these queues redrive to it: %s. ",
		strings.Join(remainingSources, ", "))
	const advice = "Delete or change these queues first; use -target if this configuration has them. " +
		"To accept losing their dead letters, set delete_non_empty = true in an apply before the destroy."
	if slices.ContainsFunc(sources, rt.planDeletes) {
		diags.AddError(summary, detail+"Apply would delete its topic and then refuse to delete this queue. "+advice)
	} else {
		diags.AddWarning(summary, detail+"Apply refuses to delete it while they do. "+advice)
	}
}
