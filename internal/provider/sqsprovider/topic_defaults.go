package sqsprovider

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// topicDefaults fills in retention and dead_letter_via if the configuration omits them. An existing topic keeps each
// value while that is valid, and a new one gets the default.
type topicDefaults struct {
	rt *runtime
	// loc has no client if the provider's configuration is unknown.
	loc   location
	topic *topicModel

	omitsRetention, omitsVia bool
	// isProvisional is true if the values serve only for the plan's checks, and the apply chooses them again.
	isProvisional bool
}

// planDefaults sets the attributes that the configuration omits. The parameter state is nil in a create.
func (p *resourcePlan) planDefaults(
	ctx context.Context, req resource.ModifyPlanRequest, config, plan, state *topicModel,
) *topicDefaults {
	plan.Retention = config.Retention
	plan.DeadLetterVia = config.DeadLetterVia
	d := &topicDefaults{
		rt: p.rt, loc: p.loc, topic: plan,
		omitsRetention: config.Retention.IsNull(), omitsVia: config.DeadLetterVia.IsNull(),
	}

	object := cmp.Or(state, plan).objectKey()
	predecessor, exists := p.rt.Predecessor(ctx, req, p.resp, object, "retention", "dead_letter_via")
	if !exists {
		d.choose(ctx)
		return d
	}

	var retention, via types.String
	p.resp.Diagnostics.Append(predecessor.GetAttribute(ctx, path.Root("retention"), &retention)...)
	p.resp.Diagnostics.Append(predecessor.GetAttribute(ctx, path.Root("dead_letter_via"), &via)...)
	d.keep(ctx, retention, via)

	// Under create_before_destroy, the apply has no predecessor, and takes the values from the queue that it adopts.
	d.isProvisional = p.isReplacement && plan.AdoptExisting.ValueBool()
	return d
}

// objectKey identifies the topic for [tfutil.Run.Predecessor].
func (m *topicModel) objectKey() types.String {
	if m.workQueue().IsNull() {
		return types.StringUnknown()
	}
	return types.StringValue(tfutil.ObjectKey("topic", "", m.workQueue().ValueString()))
}

// hideProvisional ends a plan. It makes provisional values unknown, with the attributes that follow from them.
func (d *topicDefaults) hideProvisional() {
	if d.isProvisional && (d.omitsRetention || d.omitsVia) {
		d.setOmitted(types.StringUnknown())
		d.topic.Manifest = types.StringUnknown()
		d.topic.Attributes = types.MapUnknown(types.StringType)
	}
}

// resolveDefaults chooses, during an apply, the values that the plan left unknown.
func (rt *runtime) resolveDefaults(ctx context.Context, loc location, plan *topicModel) {
	d := &topicDefaults{
		rt: rt, loc: loc, topic: plan,
		omitsRetention: plan.Retention.IsUnknown(), omitsVia: plan.DeadLetterVia.IsUnknown(),
	}
	d.setOmitted(types.StringNull())
	d.choose(ctx)
}

func (d *topicDefaults) setOmitted(value types.String) {
	if d.omitsRetention {
		d.topic.Retention = value
	}
	if d.omitsVia {
		d.topic.DeadLetterVia = value
	}
}

// keep gives the topic the values of its predecessor.
func (d *topicDefaults) keep(ctx context.Context, retention, via types.String) {
	if d.omitsRetention {
		d.topic.Retention = d.keptRetention(ctx, retention, d.editedDeadLetterQueue())
	}
	if d.omitsVia {
		d.topic.DeadLetterVia = d.keptVia(ctx, via)
	}
}

// editedDeadLetterQueue returns the planned attributes of the dead-letter queue if this run changes its retention, and
// otherwise nil. A topic must not follow that queue's drift.
func (d *topicDefaults) editedDeadLetterQueue() sqstopology.Attributes {
	arn := d.loc.scope.ARN(d.topic.DeadLetterQueue.ValueString())
	planned, _ := d.rt.plannedAttributesOf(arn)
	if live := d.rt.liveAttributesOf(arn); live != nil && live.Retention() == planned.Retention() {
		return nil
	}
	return planned
}

// keptRetention returns a retention that the topic already has, unless the plan would refuse it and accept AWS's
// default. The parameter deadLetters may be nil.
func (d *topicDefaults) keptRetention(
	ctx context.Context, kept types.String, deadLetters sqstopology.Attributes,
) types.String {
	retention, err := topology.ParseDuration(kept.ValueString())
	if kept.IsNull() || err != nil {
		return kept
	}

	if retention >= sqstopology.DefaultRetention {
		limit := sqstopology.NewRetention(deadLetters, false)
		isLimited := !d.topic.isCustom() && !d.topic.FIFO.ValueBool() && limit >= sqstopology.DefaultRetention
		if isLimited && limit < retention {
			return retentionValue(limit)
		}
		return kept
	}

	spec, isKnown := d.spec(ctx)
	if !isKnown {
		return types.StringUnknown()
	}
	allowsDefault := spec.Validate() == nil
	spec.Retention = retention
	if allowsDefault && spec.Validate() != nil {
		return types.StringNull()
	}
	return kept
}

// keptVia returns the dead_letter_via that the topic already has, or null if its other attributes do not allow that.
func (d *topicDefaults) keptVia(ctx context.Context, kept types.String) types.String {
	m := d.topic
	isSend := kept.ValueString() == string(sqstopology.ViaSend)

	switch {
	case kept.IsNull(), m.DeadLetterQueue.IsNull():
		return types.StringNull()
	case m.DeadLetterQueue.IsUnknown(), isSend && !tfutil.FullyKnown(m.Retry):
		return types.StringUnknown()
	case !isSend:
		return kept
	}

	retry := tfutil.RetryPolicy(ctx, m.Retry, &diag.Diagnostics{}) // the plan reports these errors later
	if !(sqstopology.Spec{DeadLetterQueue: m.DeadLetterQueue.ValueString(), Retry: retry}).AllowsSend() {
		return types.StringNull()
	}
	return kept
}

// choose gives a topic without a predecessor its values.
func (d *topicDefaults) choose(ctx context.Context) {
	m := d.topic
	if !d.omitsRetention && !d.omitsVia {
		return
	}

	inputs := []attr.Value{m.objectKey(), m.Convention, m.AdoptExisting, m.DeadLetterQueue}
	if d.loc.client == nil || !tfutil.AllKnown(inputs) {
		d.setOmitted(types.StringUnknown())
		return
	}

	adopted := d.adoptedQueue(ctx)
	if d.omitsRetention {
		m.Retention = d.newRetention(ctx, adopted)
	}
	if d.omitsVia {
		m.DeadLetterVia = d.newVia(ctx, adopted)
	}
}

// adoptedQueue returns the attributes of the existing queue that the topic adopts, or nil.
func (d *topicDefaults) adoptedQueue(ctx context.Context) sqstopology.Attributes {
	if !d.topic.AdoptExisting.ValueBool() {
		return nil
	}

	address := d.loc.address(d.topic.workQueue().ValueString())
	live, err := d.loc.client.Attributes(ctx, address)

	isUnread := err != nil && !errors.Is(err, sqsadmin.ErrNotFound)
	mayBeDeleted := d.rt.IsInState(queueKey(address.ARN)) // for example, its resource is tainted
	d.isProvisional = isUnread || mayBeDeleted
	return live.Attributes
}

func (d *topicDefaults) newRetention(ctx context.Context, adopted sqstopology.Attributes) types.String {
	var deadLetters sqstopology.Attributes
	if !d.topic.isCustom() {
		deadLetters = d.failureQueue(ctx, d.topic.DeadLetterQueue.ValueString())
	}

	switch {
	case adopted != nil:
		return d.keptRetention(ctx, retentionValue(adopted.Retention()), deadLetters)
	case d.topic.isCustom(), d.isProvisional:
		return types.StringNull()
	default:
		return retentionValue(sqstopology.NewRetention(deadLetters, d.topic.FIFO.ValueBool()))
	}
}

// retentionValue is null for AWS's default, as in an import.
func retentionValue(retention time.Duration) types.String {
	if retention == sqstopology.DefaultRetention {
		return types.StringNull()
	}
	return types.StringValue(topology.FormatDuration(retention))
}

func (d *topicDefaults) newVia(ctx context.Context, adopted sqstopology.Attributes) types.String {
	m := d.topic
	send := types.StringValue(string(sqstopology.ViaSend))

	spec, isKnown := d.spec(ctx)
	switch {
	case m.DeadLetterQueue.IsNull(), !m.identityOf(m.Name).PrefersSend(tfutil.StringsOf(ctx, m.AcknowledgeWarnings)):
		return types.StringNull()
	case !isKnown, !tfutil.FullyKnown(m.AcknowledgeWarnings):
		return types.StringUnknown()
	case !spec.AllowsSend():
		return types.StringNull()
	case spec.HasCountOfSend(adopted):
		return send
	case adopted != nil: // other code may consume the queue
		return types.StringNull()
	}

	// With send, consumers also send to the parked queue by default.
	for role, name := range map[topology.Role]string{
		topology.RoleDeadLetter: spec.DeadLetterQueue, topology.RoleParked: spec.ParkedQueue,
	} {
		if queue := d.failureQueue(ctx, name); queue != nil && spec.SendAddsRisk(role, queue) {
			return types.StringNull()
		}
	}
	return send
}

func (d *topicDefaults) spec(ctx context.Context) (spec sqstopology.Spec, isKnown bool) {
	return d.topic.spec(ctx, d.loc, &diag.Diagnostics{}) // the plan reports these errors later
}

// unplannedQueueWait is how long a new topic waits for the plan of a failure queue that does not exist. A literal name
// creates no dependency, so Terraform may plan both at once. If the plan has seen the queue, the apply must see it too.
const unplannedQueueWait = 2 * time.Second

// failureQueue returns the attributes that a dead-letter or parked queue has after the apply. They are nil if name is
// empty. They are also nil if they are not known yet, which makes the defaults provisional.
func (d *topicDefaults) failureQueue(ctx context.Context, name string) sqstopology.Attributes {
	if name == "" {
		return nil
	}

	address := d.loc.address(name)
	for start := time.Now(); !d.isProvisional; {
		if planned, isPlanned := d.rt.plannedAttributesOf(address.ARN); isPlanned {
			d.isProvisional = planned == nil
			return planned
		}

		live, err := d.loc.client.Attributes(ctx, address)
		if err == nil {
			return live.Attributes
		}

		wait := unplannedQueueWait
		if d.rt.Applying.Load() {
			wait = tfutil.FailureQueueWait
		}
		mayAppear := errors.Is(err, sqsadmin.ErrNotFound) && time.Since(start) < wait
		d.isProvisional = !mayAppear || sleep.For(ctx, failureQueuePause) != nil
	}
	return nil
}
