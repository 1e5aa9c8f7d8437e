package sqs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// planning is the plan of one queue on its way.
type planning struct {
	rt   *runtime
	resp *resource.ModifyPlanResponse
	// plan is the queue's part of what is planned, and before that of the state; nil where there is none.
	plan, before *partModel
	// place is where the queue is, if placed; that may be told by the state alone, and then nobody can be asked.
	place  location
	placed bool
	// known: what names depend on is, but for what the resource has of its own.
	known bool
	// ownsPolicy: the queue's access policy is the resource's.
	ownsPolicy bool
	// replacing: this is the create of a replacement.
	replacing bool
	// resourceType is for the import block that a diagnostic shows.
	resourceType string
}

// beginSQSPlan computes anew from the configuration what all queues have in common, so that removing an attribute unsets
// it, and asks for a replacement where the queue becomes another one.
func (rt *runtime) beginSQSPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse, config, plan, before *partModel, resourceType string) *planning {
	p := &planning{rt: rt, resp: resp, plan: plan, before: before, resourceType: resourceType, replacing: before == nil && tfutil.IsSecondPlan(ctx, req.Private)}
	tfutil.PassToDelete(ctx, resp.Private, plan.DeleteNonEmpty, &resp.Diagnostics)
	plan.Convention, plan.ConsumerGroup = config.Convention, config.ConsumerGroup
	plan.TagsAll = rt.mergedTags(plan.Tags)
	p.known = plan.resolve(rt, before)
	if before != nil {
		replacing := map[string][2]attr.Value{"fifo": {before.FIFO, plan.FIFO}}
		if !before.custom() && !plan.custom() { // a queue enters or leaves a convention in place, if its name stays
			replacing["convention"] = [2]attr.Value{before.Convention, plan.Convention}
			replacing["consumer_group"] = [2]attr.Value{before.ConsumerGroup, plan.ConsumerGroup}
		}
		tfutil.ReplaceChanged(resp, replacing)
		if sameAccessPolicy(before.AccessPolicy, plan.AccessPolicy) {
			plan.AccessPolicy = before.AccessPolicy // it is written in another way
		}
	}
	p.planPolicy(ctx, req)
	p.findPlace(ctx)
	return p
}

// findPlace finds out where the queue is. While the provider's configuration is not known that is where the state has it, or
// every queue would be another one.
func (p *planning) findPlace(ctx context.Context) {
	place, err := p.rt.sqsPlace(ctx)
	switch {
	case err == nil:
		p.place, p.placed = place, true
		if p.before != nil {
			tfutil.AddError(&p.resp.Diagnostics, "The queue is in another region or account", place.refuseElsewhere(p.before.ARN.ValueString()))
		}
	case !errors.Is(err, errUnknown):
		p.rt.saySQS(&p.resp.Diagnostics, err)
	case p.before != nil:
		where, queue, err := sqstopology.ParseARN(p.before.ARN.ValueString())
		if endpoint, ok := strings.CutSuffix(p.before.URL.ValueString(), "/"+where.Account+"/"+queue); err == nil && ok {
			p.place, p.placed = location{where: where, endpoint: endpoint}, true
		}
	}
}

// sameAccessPolicy reports whether two access policies mean the same.
func sameAccessPolicy(a, b types.String) bool {
	if a.IsNull() != b.IsNull() || a.IsUnknown() || b.IsUnknown() {
		return false
	}
	one, errOne := sqstopology.CanonicalPolicy(a.ValueString())
	other, errOther := sqstopology.CanonicalPolicy(b.ValueString())
	return errOne == nil && errOther == nil && one == other
}

// nameKnown sets what follows from the queue's name, and claims the queue: name is null while that is not known.
func (p *planning) nameKnown(name types.String, id func() string) {
	defer p.claim()
	if !p.placed || name.IsNull() || name.IsUnknown() {
		p.plan.ID, p.plan.ARN, p.plan.URL = types.StringUnknown(), types.StringUnknown(), types.StringUnknown()
		return
	}
	address := p.place.address(name.ValueString())
	p.plan.ARN, p.plan.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
	p.plan.ID = types.StringValue(id())
}

// settle plans the queue's attributes: nil are those that are not known yet. Where they are, all of them, it is held against
// the live account.
func (p *planning) settle(ctx context.Context, name string, attributes sqstopology.Attributes) {
	if attributes == nil {
		p.rt.noteSQS(p.plan.ARN.ValueString(), nil)
		p.plan.Attributes = types.MapUnknown(types.StringType)
		return
	}
	if !p.ownsPolicy {
		delete(attributes, sqstopology.AttrPolicy)
	}
	p.rt.noteSQS(p.plan.ARN.ValueString(), attributes)
	if p.plan.AccessPolicy.IsUnknown() {
		p.plan.Attributes = types.MapUnknown(types.StringType)
		return
	}
	managed := attributes.Managed()
	if p.before != nil {
		had := tfutil.MapOf(ctx, p.before.Attributes)
		managed = attributes.ManagedOn(had)
		const allow = sqstopology.AttrRedriveAllowPolicy
		if _, set := attributes[allow]; !set && p.plan.custom() && had[allow] != "" && len(p.resp.RequiresReplace) == 0 {
			managed[allow] = had[allow] // shown, and left as it is
		}
	}
	p.plan.Attributes = tfutil.StringMap(managed)
	if p.place.client == nil || p.before != nil || !p.rt.AsksLive(false) {
		return
	}
	if p.recreates() {
		p.rt.refuseLoss(ctx, &p.resp.Diagnostics, loss{
			arn: p.plan.ARN.ValueString(), fate: replaces, accepted: p.plan.DeleteNonEmpty.ValueBool(), stays: p.plan.AdoptExisting.ValueBool(),
		})
		return
	}
	if p.replacing {
		return
	}
	live, err := p.place.client.Attributes(ctx, p.place.address(name))
	switch {
	case errors.Is(err, sqsadmin.ErrNotFound):
	case err != nil:
		p.rt.saySQSUnchecked(&p.resp.Diagnostics, err)
	case p.plan.AdoptExisting.ValueBool():
		p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q exists and is adopted", name),
			"adopt_existing is true: apply adopts the queue with its messages and consumers, and updates its attributes.\n"+
				comparedSQS(attributes, live.Attributes))
	default:
		p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q already exists", name),
			fmt.Sprintf("Apply will refuse to create it.\n%s\n%s\nTo manage the existing queue, "+
				"import it:\n%s\nor set adopt_existing = true.",
				comparedSQS(attributes, live.Attributes), tfutil.ExistsCause, tfutil.ImportBlock(p.resourceType, p.plan.ID.ValueString())))
	}
}

// recreates reports whether this plan of a create replaces a queue of the same name, as for -replace or a tainted resource.
func (p *planning) recreates() bool {
	key := sqsKey(p.plan.ARN.ValueString())
	if p.replacing {
		return p.rt.claims.Has(key, tfutil.Keeps)
	}
	return p.before == nil && p.rt.WasSeen(key)
}

// end writes what there is to say about a queue that is there. attributes are planned, nil if they are not known yet, and
// configured are those that the configuration of the last apply gave it.
func (p *planning) end(ctx context.Context, attributes, configured sqstopology.Attributes) {
	if len(p.resp.RequiresReplace) > 0 {
		p.rt.refuseLoss(ctx, &p.resp.Diagnostics, loss{
			arn: p.before.ARN.ValueString(), fate: replaces, accepted: p.plan.DeleteNonEmpty.ValueBool(), stays: p.plan.AdoptExisting.ValueBool() && p.before.ARN.Equal(p.plan.ARN),
		})
		p.refuseTaken(ctx)
		return
	}
	if attributes == nil {
		return
	}
	p.explainDrift(ctx, attributes, configured)
	p.refuseShorterRetention(ctx, attributes)
}

// comparedSQS says how a queue that is there differs from the one that is wanted.
func comparedSQS(want, live sqstopology.Attributes) string {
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

// sqsKey names a queue across the run.
func sqsKey(arn string) string { return tfutil.ObjectKey("sqs", "", arn) }

// saySQSUnchecked says once what a plan could not look at, and why.
func (rt *runtime) saySQSUnchecked(diags *diag.Diagnostics, err error) {
	if rt.Applying.Load() {
		return // said by whatever is written
	}
	rt.unchecked.Do(func() {
		diags.AddWarning("The plan was not checked against SQS", tfutil.Sentence(err)+" This plan may not show whether its queues "+
			"already exist or have messages. Apply still refuses to adopt an existing queue or to delete one that has messages.")
	})
}

// warnOfRedriving says which queues still redrive to one that is to be replaced. They may be led elsewhere before it is
// deleted, which a plan of one resource cannot know.
func (rt *runtime) warnOfRedriving(ctx context.Context, diags *diag.Diagnostics, name string, deleteNonEmpty bool) {
	place, err := rt.sqsPlace(ctx)
	if err != nil || deleteNonEmpty || rt.Applying.Load() {
		return
	}
	by, err := place.client.PointingAt(ctx, place.address(name))
	if err != nil || len(by) == 0 {
		return
	}
	diags.AddWarning(fmt.Sprintf("Queue %q is being replaced but is still a redrive target", name),
		fmt.Sprintf("These queues use it as their dead-letter queue: %s. Apply will refuse to delete it while they do. %s", strings.Join(by, ", "), ledElsewhere))
}

// warnOfExcluded names the queues whose dead letters SQS would no longer move here.
func (p *planning) warnOfExcluded(ctx context.Context, name string, planned sqstopology.Attributes) {
	_, managed := planned[sqstopology.AttrRedriveAllowPolicy]
	if !managed || p.before == nil || p.place.client == nil || !p.rt.AsksLive(true) ||
		planned.Managed()[sqstopology.AttrRedriveAllowPolicy] == tfutil.MapOf(ctx, p.before.Attributes)[sqstopology.AttrRedriveAllowPolicy] {
		return
	}
	by, err := p.place.client.PointingAt(ctx, p.place.address(name))
	if by = slices.DeleteFunc(by, planned.Allows); err != nil || len(by) == 0 {
		return
	}
	p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q would refuse dead letters from other queues", name),
		fmt.Sprintf("These queues use it as their dead-letter queue and would no longer be allowed to: %s. "+
			"Their failed messages would be redelivered until their retention ends. Name all of them in source_queues, "+
			"or set allowed_sources = %q.", strings.Join(by, ", "), sqstopology.SourcesAll))
}

// noteSQS notes what this run read or plans of a queue, for the topics that point at it.
func (rt *runtime) noteSQS(arn string, attributes sqstopology.Attributes) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.attributes == nil {
		rt.attributes = map[string]sqstopology.Attributes{}
	}
	rt.attributes[arn] = attributes
}

// notedSQS is what noteSQS noted. The attributes are nil if the plan does not know them yet.
func (rt *runtime) notedSQS(arn string) (attributes sqstopology.Attributes, ok bool) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	attributes, ok = rt.attributes[arn]
	return attributes, ok
}

// warnOfRetention says of a dead-letter queue that it is to keep messages for a shorter time than the live queue that redrives
// to it. The topic may be changed by the same apply, which the plan of the dead-letter queue, made before, cannot know.
func (p *planning) warnOfRetention(ctx context.Context, source string, retention time.Duration) {
	if p.place.client == nil || !p.rt.AsksLive(p.before != nil) {
		return
	}
	live, err := p.place.client.Attributes(ctx, p.place.address(source))
	if err != nil {
		return // there is none, or what cannot be asked is said elsewhere
	}
	target, _, _ := live.Attributes.RedriveTarget()
	if target != p.plan.ARN.ValueString() || live.Attributes.Retention() <= retention {
		return
	}
	p.resp.Diagnostics.AddAttributeWarning(path.Root("retention"), "A dead letter may be deleted as it arrives",
		fmt.Sprintf("Queue %q redrives here and keeps messages for %s, but this queue would keep them for %s. "+
			"SQS counts retention from the first send, so it silently deletes older messages on arrival. "+
			"Raise retention to %s or more, or lower the topic's retention first.", source, topology.FormatDuration(live.Attributes.Retention()), topology.FormatDuration(retention), topology.FormatDuration(live.Attributes.Retention())))
}

// deadLetterQueue are the attributes of a topic's dead-letter queue, as this run plans them or as they are; nil if they are not
// known. A queue that is not there is warned about.
func (p *planning) deadLetterQueue(ctx context.Context, queue string) sqstopology.Attributes {
	address := p.place.address(queue)
	if noted, ok := p.rt.notedSQS(address.ARN); ok {
		return noted
	}
	if p.place.client == nil || !p.rt.AsksLive(p.before != nil) {
		return nil
	}
	live, err := p.place.client.Attributes(ctx, address)
	switch {
	case errors.Is(err, sqsadmin.ErrNotFound):
		p.resp.Diagnostics.AddAttributeWarning(path.Root("dead_letter_queue"), fmt.Sprintf("Dead-letter queue %q does not exist", queue),
			fmt.Sprintf("Queue %q does not exist in region %s of account %s, "+
				"and no resource planned before this one creates it. Apply will refuse to redrive to it; "+
				"if this plan replaces the topic, apply deletes the old queue first. "+
				"Take the name from the queue's resource, so that the queue is created first.", queue, p.place.where.Region, p.place.where.Account))
	case err != nil:
		p.rt.saySQSUnchecked(&p.resp.Diagnostics, err)
	default:
		return live.Attributes
	}
	return nil
}
