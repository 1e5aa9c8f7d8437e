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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// resourcePlan holds the data of one ModifyPlan call.
type resourcePlan struct {
	rt   *runtime
	resp *resource.ModifyPlanResponse
	// state is nil in a create.
	plan, state *queueModel
	// loc is valid if hasLocation is set. It has no client if it was taken from the state.
	loc         location
	hasLocation bool
	// isNamingKnown is true if the convention, consumer group and queue type are known.
	isNamingKnown bool
	// ownsPolicy is true if the resource manages the queue's access policy.
	ownsPolicy bool
	// isReplacement is true if this plan is the create half of a replacement, which Terraform plans in a second call. Only
	// the user can ask for a replacement.
	isReplacement bool
	// changesQueues is true if an existing topic gets another work, dead-letter or parked queue.
	changesQueues bool
	// resourceType is for the import block in a diagnostic.
	resourceType string
	// adopted has the live attributes of a queue that the plan adopts.
	adopted sqstopology.Attributes
}

// beginPlan recomputes the shared attributes from the configuration, so that removing an attribute unsets it. These are
// the attributes that all SQS resources have.
func (rt *runtime) beginPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
	config, plan, state *queueModel, resourceType string,
) *resourcePlan {
	p := &resourcePlan{
		rt: rt, resp: resp, plan: plan, state: state, resourceType: resourceType,
		isReplacement: state == nil && tfutil.IsReplacementCreate(ctx, req.Private),
	}
	tfutil.StoreDeleteAnyway(ctx, resp.Private, plan.DeleteNonEmpty, &resp.Diagnostics)
	plan.Convention, plan.ConsumerGroup = config.Convention, config.ConsumerGroup
	plan.TagsAll = rt.mergedTags(plan.Tags)
	p.isNamingKnown = plan.applyDefaults(rt, state)
	var livePolicy types.String
	if state != nil {
		resp.Diagnostics.Append(req.State.GetAttribute(ctx, path.Root("policy"), &livePolicy)...)
	}
	if sameAccessPolicy(livePolicy, plan.AccessPolicy) {
		// Keep the state's text of an equivalent policy, so that the plan shows no change.
		plan.AccessPolicy = livePolicy
	} else {
		p.checkPolicyQuotas()
	}
	p.planPolicy(ctx, req)
	p.warnOfMove(ctx, req.Private)
	p.locate(ctx)
	return p
}

// locate finds the queue's region and account. If the provider's configuration is unknown, it takes them from the
// state, so that the queue does not look renamed.
func (p *resourcePlan) locate(ctx context.Context) {
	loc, err := p.rt.locate(ctx)
	switch {
	case err == nil:
		p.loc, p.hasLocation = loc, true
		if p.state != nil {
			err := loc.checkSameLocation(p.state.ARN.ValueString())
			tfutil.AddError(&p.resp.Diagnostics, "The queue is in another region or account", err)
		}
	case !errors.Is(err, errConfigUnknown):
		p.rt.reportUnusable(&p.resp.Diagnostics, err)
	case p.state != nil:
		scope, queue, err := sqstopology.ParseARN(p.state.ARN.ValueString())
		if endpoint, ok := strings.CutSuffix(p.state.URL.ValueString(), "/"+scope.Account+"/"+queue); err == nil && ok {
			p.loc, p.hasLocation = location{scope: scope, endpoint: endpoint}, true
		}
	}
}

// isRename reports whether an existing resource gets, or may get, another queue.
func (p *resourcePlan) isRename() bool { return p.state != nil && !p.state.ARN.Equal(p.plan.ARN) }

// mayQuerySQS reports whether the plan may send requests.
func (p *resourcePlan) mayQuerySQS() bool {
	return p.loc.client != nil && p.rt.MayQueryBroker(p.state != nil && !p.isRename())
}

// planAddress sets the attributes that follow from the queue's name, which may be null or unknown.
func (p *resourcePlan) planAddress(ctx context.Context, name types.String, id func() string) {
	p.plan.ID, p.plan.ARN, p.plan.URL = types.StringUnknown(), types.StringUnknown(), types.StringUnknown()
	if p.hasLocation && !name.IsNull() && !name.IsUnknown() {
		address := p.loc.address(name.ValueString())
		p.plan.ARN, p.plan.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
		p.plan.ID = types.StringValue(id())
	}
	p.claim()
	p.planKey(ctx)
	p.planRetired(ctx)
}

// planAttributes plans the queue's attributes, which are nil if they are unknown, and checks them against SQS.
func (p *resourcePlan) planAttributes(ctx context.Context, name string, attributes sqstopology.Attributes) {
	if !p.ownsPolicy {
		delete(attributes, sqstopology.AttrPolicy)
	}
	p.recordPlannedAttributes(ctx, attributes)
	p.plan.Attributes = types.MapUnknown(types.StringType)
	if attributes == nil {
		p.checkFirstPolicy(ctx)
		return
	}
	p.checkSenders(ctx, name, attributes)
	p.reportDenials(ctx, name)
	if p.loc.client != nil && !p.rt.Applying.Load() {
		p.checkWrite(ctx, sqsadmin.Queue{
			Address: p.loc.address(name), Attributes: attributes, DeleteNonEmpty: p.plan.DeleteNonEmpty.ValueBool(),
		})
	}
	p.checkFirstPolicy(ctx) // after checkWrite, which reads a queue that is adopted
	if p.plan.AccessPolicy.IsUnknown() {
		return
	}
	managed := attributes.Managed()
	if p.state != nil && !p.isRename() {
		oldAttributes := tfutil.MapOf(ctx, p.state.Attributes)
		managed = attributes.ManagedOn(oldAttributes)
		const allowPolicy = sqstopology.AttrRedriveAllowPolicy
		if _, isSet := attributes[allowPolicy]; !isSet && p.plan.isCustom() && oldAttributes[allowPolicy] != "" {
			// The apply leaves this policy alone, so plan its live value.
			managed[allowPolicy] = oldAttributes[allowPolicy]
		}
	}
	p.plan.Attributes = tfutil.StringMap(managed)
}

// checkWrite reports at plan time the errors that the apply would raise: a name that is taken, and a shorter retention.
func (p *resourcePlan) checkWrite(ctx context.Context, queue sqsadmin.Queue) {
	diags, isOwned := &p.resp.Diagnostics, p.state.owns(ctx, queue.Name)
	read := p.loc.client.Attributes
	switch {
	case p.recreates():
		p.rt.refuseLoss(ctx, diags, queue.Name, plannedDeletion{
			verb: verbReplaces, acceptsLoss: queue.DeleteNonEmpty, isAdopted: p.plan.AdoptExisting.ValueBool(),
		})
		return
	case p.isReplacement: // the replacement's first plan has checked the name
		return
	case isOwned && !p.isRename():
		if queue.Attributes.Retention() >= sqstopology.Attributes(tfutil.MapOf(ctx, p.state.Attributes)).Retention() {
			return
		}
		read = p.loc.client.KnownAttributes
	}
	live, err := read(ctx, queue.Address)
	switch {
	case err != nil:
		p.rt.warnUnchecked(diags, err)
		return
	case isOwned, p.plan.AdoptExisting.IsUnknown():
	case p.plan.AdoptExisting.ValueBool():
		p.adopted = live.Attributes
		diags.AddWarning(fmt.Sprintf("Queue %q exists and is adopted", queue.Name),
			"adopt_existing is true, so apply adopts the queue with its messages and consumers, and updates its attributes.\n"+
				describeDifferences(queue.Attributes, live.Attributes))
	default:
		err := existsError(queue, live, tfutil.ExistsCause, p.resourceType, p.plan.ID.ValueString())
		tfutil.AddError(diags, fmt.Sprintf("Queue %q already exists", queue.Name), err)
		return
	}
	p.checkRetention(ctx, queue, live)
}

// recreates reports whether this create replaces a queue of the same name, as for -replace or a tainted resource.
func (p *resourcePlan) recreates() bool {
	key := queueKey(p.plan.ARN.ValueString())
	if p.isReplacement {
		return p.rt.claims.Has(key, tfutil.Keeps)
	}
	return p.state == nil && p.rt.IsInState(key)
}

// warnUnchecked warns once that a plan's request failed. A queue that does not exist does not count as a failure.
func (rt *runtime) warnUnchecked(diags *diag.Diagnostics, err error) {
	if err == nil || errors.Is(err, sqsadmin.ErrNotFound) || rt.Applying.Load() {
		return
	}
	rt.uncheckedOnce.Do(func() {
		diags.AddWarning("The plan was not checked against SQS", topology.Sentence(err)+" This plan may not show whether "+
			"its queues already exist or have messages. Apply still refuses to adopt an existing queue or to delete one "+
			"that has messages.")
	})
}
