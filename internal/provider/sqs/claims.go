package sqs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// claim notes what a plan does to a queue, and refuses it if another resource has a conflicting claim. Terraform does not order
// the two, so one would fail, or delete the other's queue.
func (rt *runtime) claim(arn string, what, conflicts tfutil.Claim, diags *diag.Diagnostics) {
	if arn == "" || rt.Applying.Load() || rt.claims.Add(sqsKey(arn), what)&conflicts == 0 {
		return
	}
	_, name, _ := sqstopology.ParseARN(arn)
	diags.AddError(fmt.Sprintf("Two resources have %q", name),
		fmt.Sprintf("Two resources in this plan manage queue %s, so apply would fail for one or delete the queue that "+
			"the other needs. If only the address changed, such as a for_each key, add a moved block. "+
			"Otherwise give one of them another name.", arn))
}

// claim notes what the plan does to the resource's old and new queue.
func (p *planning) claim() {
	arn, diags := p.plan.ARN.ValueString(), &p.resp.Diagnostics
	if p.before != nil {
		if p.before.ARN.Equal(p.plan.ARN) {
			p.rt.claim(arn, tfutil.Keeps, tfutil.Creates|tfutil.Destroys, diags)
			return
		}
		p.rt.claim(p.before.ARN.ValueString(), tfutil.Leaves, 0, diags)
	}
	switch {
	case p.replacing: // the first plan of the replacement has claimed it
	case p.plan.AdoptExisting.ValueBool() || p.plan.AdoptExisting.IsUnknown():
		p.rt.claim(arn, tfutil.Ensures, 0, diags)
	case p.before != nil:
		p.rt.claim(arn, tfutil.Takes, tfutil.Creates|tfutil.Takes, diags)
	default:
		p.rt.claim(arn, tfutil.Creates, tfutil.Creates|tfutil.Takes|tfutil.Keeps|tfutil.Destroys, diags)
	}
}

// planDestroy checks the destroy of a queue.
func (rt *runtime) planDestroy(ctx context.Context, state *partModel, diags *diag.Diagnostics) {
	rt.claim(state.ARN.ValueString(), tfutil.Destroys, tfutil.Creates|tfutil.Keeps, diags)
	rt.refuseLoss(ctx, diags, loss{arn: state.ARN.ValueString(), fate: destroys, accepted: state.DeleteNonEmpty.ValueBool()})
}

// deletes reports whether the plan deletes a queue and frees its name.
func (rt *runtime) deletes(arn string) bool {
	return rt.claims.Has(sqsKey(arn), tfutil.Destroys|tfutil.Leaves)
}

// refuseTaken refuses to replace a queue by one whose name is taken, unless the plan frees that name.
func (p *planning) refuseTaken(ctx context.Context) {
	arn := p.plan.ARN.ValueString()
	if p.place.client == nil || p.resp.Diagnostics.HasError() || p.before.ARN.Equal(p.plan.ARN) || !p.rt.claims.Has(sqsKey(arn), tfutil.Takes) {
		return
	}
	_, name, _ := sqstopology.ParseARN(arn)
	_, old, _ := sqstopology.ParseARN(p.before.ARN.ValueString())
	switch _, err := p.place.client.KnownAttributes(ctx, p.place.address(name)); {
	case errors.Is(err, sqsadmin.ErrNotFound):
	case err != nil:
		p.rt.saySQSUnchecked(&p.resp.Diagnostics, err)
	case !p.rt.claims.Await(ctx, func() bool { return p.rt.deletes(arn) }):
		p.resp.Diagnostics.AddError(fmt.Sprintf("Queue %q already exists", name),
			fmt.Sprintf("This plan replaces queue %q with it. Apply would delete the old queue and then fail to create "+
				"the new one. Choose another name, set adopt_existing = true to adopt the queue, or free the name in an earlier apply.", old))
	}
}

// served is a topic's work queue, and the role that another queue has for it.
type served struct {
	workQueue string
	role      topology.Role
}

// refuseMisnamed refuses to replace a topic that names a missing queue while the plan has another one for that role. A missing
// queue alone is no error: another provider may create it.
func (p *planning) refuseMisnamed(ctx context.Context, attribute, queue string, topic served) {
	address := p.place.address(queue)
	planned := func() bool {
		return p.rt.claims.Has(sqsKey(address.ARN), tfutil.Creates|tfutil.Takes|tfutil.Keeps|tfutil.Ensures)
	}
	if queue == "" || p.place.client == nil || p.rt.Applying.Load() || planned() {
		return
	}
	if _, err := p.place.client.KnownAttributes(ctx, address); !errors.Is(err, sqsadmin.ErrNotFound) || p.rt.claims.Await(ctx, planned) {
		return
	}
	p.rt.mu.Lock()
	meant := p.rt.serving[topic]
	p.rt.mu.Unlock()
	if meant != "" {
		p.resp.Diagnostics.AddAttributeError(path.Root(attribute), fmt.Sprintf("Topic %q needs queue %q", topic.workQueue, queue),
			fmt.Sprintf("That queue does not exist, and this plan replaces the topic. Apply would delete the old queue and then fail to create the new one. The configuration has queue %q for this topic: "+
				"take %s from the name of that resource. If another provider creates %q, apply that first (terraform apply -target=ADDRESS).", meant, attribute, queue))
	}
}

// noteServing notes the dead-letter or parked queue that the plan has for a topic.
func (rt *runtime) noteServing(topic served, queue string) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.serving[topic] = queue
}

// refuseRedriven refuses to destroy a dead-letter queue and its topic if another queue still redrives to it: the topic would be
// deleted first. If no topic is at stake it only warns, because another provider may destroy that queue in time. own is the
// work queue of the dead-letter queue's topic.
func (rt *runtime) refuseRedriven(ctx context.Context, state *partModel, name, own string, diags *diag.Diagnostics) {
	if state.DeleteNonEmpty.ValueBool() || rt.Applying.Load() {
		return
	}
	place, err := rt.sqsPlace(ctx)
	if err != nil || place.refuseElsewhere(state.ARN.ValueString()) != nil {
		return
	}
	address := place.address(name)
	by, err := place.client.PointingAt(ctx, address)
	if err != nil && !errors.Is(err, sqsadmin.ErrNotFound) {
		rt.saySQSUnchecked(diags, err)
	}
	if len(by) == 0 || slices.Equal(by, []string{place.address(own).ARN}) {
		return // its own topic goes with it as a rule
	}
	var staying []string
	if rt.claims.Await(ctx, func() bool {
		staying = slices.DeleteFunc(slices.Clone(by), func(source string) bool {
			noted, _ := rt.notedSQS(source)
			target, _, _ := noted.RedriveTarget()
			return rt.deletes(source) || rt.claims.Has(sqsKey(source), tfutil.Keeps) && target != address.ARN
		})
		return len(staying) == 0
	}) {
		return
	}
	summary := fmt.Sprintf("Queue %q is still a redrive target", address.Name)
	detail := fmt.Sprintf("This plan destroys it, and these queues redrive to it: %s. ", strings.Join(staying, ", "))
	const advice = "Delete or change these queues first; use -target if this configuration has them. " +
		"To accept losing their dead letters, set delete_non_empty = true in an apply before the destroy."
	if slices.ContainsFunc(by, rt.deletes) {
		diags.AddError(summary, detail+"Apply would delete its topic and then refuse to delete this queue. "+advice)
	} else {
		diags.AddWarning(summary, detail+"Apply refuses to delete it while they do. "+advice)
	}
}
