package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// planning is the plan of one resource in progress.
type planning struct {
	rt   *runtime
	resp *resource.ModifyPlanResponse
	// before is the state, or nil in a create.
	plan, before *queueModel
	// place is valid if placed is set. It has no client if it was taken from the state.
	place  location
	placed bool
	// known says that the convention, consumer group and queue type are known.
	known bool
	// ownsPolicy says that the resource manages the queue's access policy.
	ownsPolicy bool
	// replacing says that this is the create of a replacement, which only the user can ask for.
	replacing bool
	// reroutes says that an existing topic gets another work, dead-letter or parked queue.
	reroutes bool
	// former is the state of an existing topic.
	former *sqstopology.Spec
	// resourceType is for the import block in a diagnostic.
	resourceType string
}

// beginPlan recomputes the shared attributes from the configuration, so that removing one unsets it.
func (rt *runtime) beginPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
	config, plan, before *queueModel, resourceType string,
) *planning {
	p := &planning{
		rt: rt, resp: resp, plan: plan, before: before, resourceType: resourceType,
		replacing: before == nil && tfutil.IsSecondPlan(ctx, req.Private),
	}
	tfutil.PassToDelete(ctx, resp.Private, plan.DeleteNonEmpty, &resp.Diagnostics)
	plan.Convention, plan.ConsumerGroup = config.Convention, config.ConsumerGroup
	plan.TagsAll = rt.mergedTags(plan.Tags)
	p.known = plan.resolve(rt, before)
	if before != nil && sameAccessPolicy(before.AccessPolicy, plan.AccessPolicy) {
		plan.AccessPolicy = before.AccessPolicy // only the spelling differs
	}
	p.planPolicy(ctx, req)
	p.warnOfMove(ctx, req.Private)
	p.locate(ctx)
	return p
}

// locate finds the queue's region and account. If the provider's configuration is unknown, it takes them from the
// state, so that the queue does not look renamed.
func (p *planning) locate(ctx context.Context) {
	place, err := p.rt.locate(ctx)
	switch {
	case err == nil:
		p.place, p.placed = place, true
		if p.before != nil {
			err := place.refuseElsewhere(p.before.ARN.ValueString())
			tfutil.AddError(&p.resp.Diagnostics, "The queue is in another region or account", err)
		}
	case !errors.Is(err, errUnknown):
		p.rt.reportUnusable(&p.resp.Diagnostics, err)
	case p.before != nil:
		where, queue, err := sqstopology.ParseARN(p.before.ARN.ValueString())
		if endpoint, ok := strings.CutSuffix(p.before.URL.ValueString(), "/"+where.Account+"/"+queue); err == nil && ok {
			p.place, p.placed = location{where: where, endpoint: endpoint}, true
		}
	}
}

// renames reports whether an existing resource gets, or may get, another queue.
func (p *planning) renames() bool { return p.before != nil && !p.before.ARN.Equal(p.plan.ARN) }

// asksLive reports whether the plan may send requests.
func (p *planning) asksLive() bool {
	return p.place.client != nil && p.rt.AsksLive(p.before != nil && !p.renames())
}

// planAddress sets the attributes that follow from the queue's name, which may be null or unknown.
func (p *planning) planAddress(ctx context.Context, name types.String, id func() string) {
	p.plan.ID, p.plan.ARN, p.plan.URL = types.StringUnknown(), types.StringUnknown(), types.StringUnknown()
	if p.placed && !name.IsNull() && !name.IsUnknown() {
		address := p.place.address(name.ValueString())
		p.plan.ARN, p.plan.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
		p.plan.ID = types.StringValue(id())
	}
	p.claim()
	p.planKey(ctx)
	p.planRetired(ctx)
}

// planAttributes plans the queue's attributes, which are nil if they are unknown, and checks them against SQS.
func (p *planning) planAttributes(ctx context.Context, name string, attributes sqstopology.Attributes) {
	if !p.ownsPolicy {
		delete(attributes, sqstopology.AttrPolicy)
	}
	p.notePlanned(attributes)
	if p.plan.Attributes = types.MapUnknown(types.StringType); attributes == nil {
		return
	}
	p.checkSenders(ctx, name, attributes)
	if p.place.client != nil && !p.rt.Applying.Load() {
		p.checkWrite(ctx, sqsadmin.Queue{
			Address: p.place.address(name), Attributes: attributes, DeleteNonEmpty: p.plan.DeleteNonEmpty.ValueBool(),
			Former: p.former,
		})
	}
	if p.plan.AccessPolicy.IsUnknown() {
		return
	}
	managed := attributes.Managed()
	if p.before != nil && !p.renames() {
		had := tfutil.MapOf(ctx, p.before.Attributes)
		managed = attributes.ManagedOn(had)
		const allow = sqstopology.AttrRedriveAllowPolicy
		if _, set := attributes[allow]; !set && p.plan.custom() && had[allow] != "" {
			managed[allow] = had[allow] // shown, but not changed
		}
	}
	p.plan.Attributes = tfutil.StringMap(managed)
}

// checkWrite reports at plan time the errors that the apply would raise: a name that is taken, and a shorter retention.
func (p *planning) checkWrite(ctx context.Context, queue sqsadmin.Queue) {
	diags, owned := &p.resp.Diagnostics, p.before.owns(ctx, queue.Name)
	read := p.place.client.Attributes
	switch {
	case p.recreates():
		p.rt.refuseLoss(ctx, diags, queue.Name, loss{
			fate: replaces, accepted: queue.DeleteNonEmpty, adopted: p.plan.AdoptExisting.ValueBool(),
		})
		return
	case p.replacing: // its first plan has checked the name
		return
	case owned && !p.renames():
		if queue.Attributes.Retention() >= sqstopology.Attributes(tfutil.MapOf(ctx, p.before.Attributes)).Retention() {
			return
		}
		read = p.place.client.KnownAttributes
	}
	live, err := read(ctx, queue.Address)
	if err == nil && owned && p.former != nil && live.Depth().InFlight > 0 {
		live, err = p.place.client.Recount(ctx, queue, live)
	}
	switch {
	case err != nil:
		p.rt.warnUnchecked(diags, err)
		return
	case owned, p.plan.AdoptExisting.IsUnknown():
	case p.plan.AdoptExisting.ValueBool():
		diags.AddWarning(fmt.Sprintf("Queue %q exists and is adopted", queue.Name),
			"adopt_existing is true: apply adopts the queue with its messages and consumers, and updates its attributes.\n"+
				describeDifferences(queue.Attributes, live.Attributes))
	default:
		err := existsError(queue, live, tfutil.ExistsCause, p.resourceType, p.plan.ID.ValueString())
		tfutil.AddError(diags, fmt.Sprintf("Queue %q already exists", queue.Name), err)
		return
	}
	p.checkRetention(queue, live)
}

// recreates reports whether this create replaces a queue of the same name, as for -replace or a tainted resource.
func (p *planning) recreates() bool {
	key := queueKey(p.plan.ARN.ValueString())
	if p.replacing {
		return p.rt.claims.Has(key, tfutil.Keeps)
	}
	return p.before == nil && p.rt.WasSeen(key)
}

// explainDrift warns of the attributes in which the queue differs from the last apply's configuration, unless the
// plan changes them anyway.
func (p *planning) explainDrift(ctx context.Context, planned, configured sqstopology.Attributes) {
	if planned == nil || configured == nil || p.renames() {
		return
	}
	live := sqstopology.Attributes(tfutil.MapOf(ctx, p.before.Attributes))
	was, is := configured.ManagedOn(live), planned.ManagedOn(live)
	var lines []string
	for _, d := range sqstopology.DiffAttributes(planned, live) {
		if was[d.Key] == is[d.Key] {
			lines = append(lines, "  "+d.String())
		}
	}
	if len(lines) == 0 {
		return
	}
	name := p.before.queueName()
	p.resp.Diagnostics.AddAttributeWarning(path.Root("attributes"),
		fmt.Sprintf("Queue %q differs from the configuration", name),
		fmt.Sprintf("Queue %q was changed outside of this configuration, and apply will revert the change:\n%s",
			name, strings.Join(lines, "\n")))
}

// describeDifferences compares a live queue with its configuration.
func describeDifferences(want, live sqstopology.Attributes) string {
	differences := sqstopology.DiffAttributes(want, live)
	if len(differences) == 0 {
		return "Its attributes match the configuration."
	}
	lines := []string{"Its attributes differ from the configuration:"}
	for _, d := range differences {
		lines = append(lines, "  "+d.String())
	}
	return strings.Join(lines, "\n")
}

// warnUnchecked warns once that a plan's request failed. A queue that does not exist does not count as a failure.
func (rt *runtime) warnUnchecked(diags *diag.Diagnostics, err error) {
	if err == nil || errors.Is(err, sqsadmin.ErrNotFound) || rt.Applying.Load() {
		return
	}
	rt.unchecked.Do(func() {
		diags.AddWarning("The plan was not checked against SQS", tfutil.Sentence(err)+" This plan may not show whether "+
			"its queues already exist or have messages. Apply still refuses to adopt an existing queue or to delete one "+
			"that has messages.")
	})
}
