package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// topicDefaults fills in retention and dead_letter_via if the configuration omits them. They follow from the topic's
// other attributes and from its dead-letter and parked queues. With adopt_existing, they follow the work queue.
type topicDefaults struct {
	rt *runtime
	// loc has no client if the provider's configuration is unknown.
	loc   location
	topic *topicModel
	// state is nil unless the topic already has its work queue.
	state *topicModel

	omitsRetention, omitsVia bool
	// isProvisional is true if the values serve only for the plan's checks, and the apply chooses them again.
	isProvisional bool
}

// setDefaults sets the omitted attributes. They are null in a plan, and unknown in an apply. The parameter state is nil
// in a create.
func (rt *runtime) setDefaults(
	ctx context.Context, loc location, plan, state *topicModel, isOmitted func(types.String) bool,
) *topicDefaults {
	d := &topicDefaults{
		rt: rt, loc: loc, topic: plan,
		omitsRetention: isOmitted(plan.Retention), omitsVia: isOmitted(plan.DeadLetterVia),
	}
	if !d.omitsRetention && !d.omitsVia {
		return d
	}
	if state != nil && state.workQueue().Equal(plan.workQueue()) {
		d.state = state
	}

	inputs := []attr.Value{plan.Name, plan.FIFO, plan.Convention, plan.AdoptExisting, plan.DeadLetterQueue}
	lacksSource := loc.client == nil && d.state == nil
	if lacksSource || !tfutil.AllKnown(inputs) {
		d.setOmitted(types.StringUnknown())
		return d
	}

	d.setOmitted(types.StringNull())
	adopted := d.adoptedQueue(ctx)
	if d.omitsRetention {
		plan.Retention = d.retentionValue(d.retention(ctx, adopted))
	}
	if d.omitsVia {
		plan.DeadLetterVia = d.via(ctx, adopted)
	}
	return d
}

func (d *topicDefaults) setOmitted(value types.String) {
	if d.omitsRetention {
		d.topic.Retention = value
	}
	if d.omitsVia {
		d.topic.DeadLetterVia = value
	}
}

// hideProvisional ends a plan. It makes provisional values unknown, with the attributes that follow from them.
func (d *topicDefaults) hideProvisional() {
	if d.isProvisional {
		d.setOmitted(types.StringUnknown())
		d.topic.Manifest = types.StringUnknown()
		d.topic.Attributes = types.MapUnknown(types.StringType)
	}
}

// adoptedQueue returns the attributes of the existing queue that a topic with adopt_existing has or gets, or nil.
func (d *topicDefaults) adoptedQueue(ctx context.Context) sqstopology.Attributes {
	switch {
	case !d.topic.AdoptExisting.ValueBool():
		return nil
	case d.state != nil:
		return tfutil.MapOf(ctx, d.state.Attributes)
	}

	address := d.loc.address(d.topic.workQueue().ValueString())
	live, err := d.loc.client.Attributes(ctx, address)

	isUnread := err != nil && !errors.Is(err, sqsadmin.ErrNotFound)
	mayBeDeleted := d.rt.IsInState(queueKey(address.ARN)) // for example, its resource is tainted
	d.isProvisional = isUnread || mayBeDeleted
	return live.Attributes
}

func (d *topicDefaults) retention(ctx context.Context, adopted sqstopology.Attributes) time.Duration {
	m := d.topic
	name := m.DeadLetterQueue.ValueString()

	limit := sqstopology.MaxRetention
	if !m.isCustom() && name != "" {
		deadLetters := d.failureQueue(ctx, name)
		if deadLetters == nil {
			return d.state.retention()
		}
		limit = sqstopology.NewRetention(deadLetters, m.FIFO.ValueBool())

		// The check of the dead-letter queue then refuses the plan, and says how to keep the retention.
		if !m.FIFO.ValueBool() && d.shortensByItself(limit) {
			return d.state.retention()
		}
	}

	switch {
	case adopted == nil && m.isCustom():
		return sqstopology.DefaultRetention
	case adopted == nil:
		return limit
	}

	retention := adopted.Retention()
	if d.state != nil { // the live value may have drifted
		retention = d.state.retention()
	}
	if !m.FIFO.ValueBool() && limit >= sqstopology.DefaultRetention {
		retention = min(retention, limit)
	}

	// The retries may not fit into a short retention.
	spec, _ := d.spec(ctx)
	allowsDefault := spec.Validate() == nil
	spec.Retention = retention
	if retention < sqstopology.DefaultRetention && allowsDefault && spec.Validate() != nil {
		return sqstopology.DefaultRetention
	}
	return retention
}

// retention is the retention of a known topic. A nil topic has AWS's default.
func (m *topicModel) retention() time.Duration {
	if m == nil || m.Retention.IsNull() {
		return sqstopology.DefaultRetention
	}
	retention, _ := topology.ParseDuration(m.Retention.ValueString()) // the schema has validated it
	return retention
}

// retentionValue keeps the state's spelling of the same retention. Otherwise it is null for AWS's default.
func (d *topicDefaults) retentionValue(retention time.Duration) types.String {
	switch {
	case d.state != nil && d.state.retention() == retention:
		return d.state.Retention
	case retention == sqstopology.DefaultRetention:
		return types.StringNull()
	}
	return types.StringValue(topology.FormatDuration(retention))
}

func (m *topicModel) sends() bool {
	return m != nil && m.DeadLetterVia.ValueString() == string(sqstopology.ViaSend)
}

func (d *topicDefaults) via(ctx context.Context, adopted sqstopology.Attributes) types.String {
	m := d.topic
	send := types.StringValue(string(sqstopology.ViaSend))
	redrive := types.StringNull()
	if d.state != nil && !d.state.sends() {
		redrive = d.state.DeadLetterVia // null and "redrive" mean the same
	}

	spec, isKnown := d.spec(ctx)
	switch {
	case m.DeadLetterQueue.IsNull():
		return types.StringNull()
	case !m.identityOf(m.Name).PrefersSend(tfutil.StringsOf(ctx, m.AcknowledgeWarnings)):
		return redrive
	case !isKnown, !tfutil.FullyKnown(m.AcknowledgeWarnings):
		return types.StringUnknown()
	case !spec.AllowsSend():
		return redrive
	case adopted != nil && (d.state.sends() || spec.HasCountOfSend(adopted)):
		return send
	case adopted != nil: // other code may consume the queue
		return redrive
	}

	// With send, consumers also send to the parked queue by default.
	for role, name := range map[topology.Role]string{
		topology.RoleDeadLetter: spec.DeadLetterQueue, topology.RoleParked: spec.ParkedQueue,
	} {
		if name == "" {
			continue
		}

		queue := d.failureQueue(ctx, name)
		isUnseen := queue == nil && d.state != nil && !d.state.sends()
		if isUnseen || queue != nil && spec.SendAddsRisk(role, queue) {
			return redrive
		}
	}
	return send
}

func (d *topicDefaults) spec(ctx context.Context) (spec sqstopology.Spec, isKnown bool) {
	return d.topic.spec(ctx, d.loc, &diag.Diagnostics{}) // the plan reports these errors later
}

// failureQueue returns the attributes that a dead-letter or parked queue has after the apply, or nil if they are not
// known. A topic that already uses a queue which cannot be read stays as it is. Otherwise nil makes it provisional.
func (d *topicDefaults) failureQueue(ctx context.Context, name string) sqstopology.Attributes {
	rt, address := d.rt, d.loc.address(name)
	isPlanned := func() bool {
		_, isPlanned := rt.plannedAttributesOf(address.ARN)
		return isPlanned
	}

	live := rt.liveAttributesOf(address.ARN)
	read := func(string) error {
		if live != nil || isPlanned() || d.loc.client == nil || d.isProvisional {
			return nil
		}
		queue, err := d.loc.client.Attributes(ctx, address)
		live = queue.Attributes
		if errors.Is(err, sqsadmin.ErrNotFound) {
			return lifecycle.ErrNoFailureQueue
		}
		return nil // the topic's checks report other errors
	}

	// A literal name creates no dependency, so Terraform may plan the queue after the topic.
	isMissing := read(name) != nil
	isUsed := d.state != nil && slices.Contains(
		[]string{d.state.DeadLetterQueue.ValueString(), d.state.ParkedQueue.ValueString()}, name)
	switch {
	case !rt.Refreshed.Load() && isMissing && !isUsed:
		// This run may be an apply, which must find the queue if its plan did.
		if rt.AwaitBriefly(ctx, isPlanned); rt.Applying.Load() {
			_ = lifecycle.AwaitFailureQueues(ctx, []string{name}, read) // awaitFailureQueues reports it
		}
	case rt.Refreshed.Load() && isUsed && live != nil && d.wouldFollow(ctx, name, live):
		rt.AwaitBriefly(ctx, isPlanned) // the queue's own plan may repair it
	}

	if planned, isPlanned := rt.plannedAttributesOf(address.ARN); isPlanned {
		d.isProvisional = d.isProvisional || planned == nil
		return planned
	}
	d.isProvisional = d.isProvisional || live == nil && !isUsed
	return live
}

// wouldFollow reports whether a live dead-letter or parked queue would change a default of the topic in the state.
func (d *topicDefaults) wouldFollow(ctx context.Context, name string, live sqstopology.Attributes) bool {
	spec := d.state.appliedSpec(ctx, d.loc)
	role := topology.RoleParked
	if name == spec.DeadLetterQueue {
		role = topology.RoleDeadLetter
	}

	followsRetention := d.omitsRetention && role == topology.RoleDeadLetter && !d.topic.AdoptExisting.ValueBool()
	changesRetention := followsRetention && sqstopology.NewRetention(live, spec.FIFO) != d.state.retention()
	changesVia := d.omitsVia && d.state.sends() && spec.SendAddsRisk(role, live)
	return changesRetention || changesVia
}

// shortensByItself reports whether a default is shorter than the topic's retention, although the plan neither shortens
// nor exchanges its dead-letter queue.
func (d *topicDefaults) shortensByItself(retention time.Duration) bool {
	if d.state == nil || retention >= d.state.retention() {
		return false
	}

	name := d.topic.DeadLetterQueue
	isEdited := !name.Equal(d.state.DeadLetterQueue) || d.rt.shortensRetention(d.loc.scope.ARN(name.ValueString()))
	return !isEdited || d.topic.isCustom()
}

// refuseSurprises refuses a default that changes a live queue in a way that its users may not expect.
func (d *topicDefaults) refuseSurprises(ctx context.Context, spec sqstopology.Spec, diags *diag.Diagnostics) {
	if d.state == nil {
		return
	}

	_, receives, hasPolicy := sqstopology.Attributes(tfutil.MapOf(ctx, d.state.Attributes)).RedriveTarget()
	startsToSend := d.omitsVia && d.topic.sends() && !d.state.sends()
	if startsToSend && hasPolicy && receives < spec.MaxReceiveCount() && !d.rt.isDestroy(ctx) {
		diags.AddAttributeError(path.Root("dead_letter_via"), "The default dead_letter_via would raise maxReceiveCount",
			fmt.Sprintf("Queue %q has maxReceiveCount %d, and the default dead_letter_via = %q gives %d. Other code that "+
				"reads the queue would receive a failing message that often. If there is such code, set dead_letter_via = %q. "+
				"If only redeliver's consumer reads the queue, set dead_letter_via = %[3]q, which records the error in each "+
				"dead letter and needs sqs:SendMessage.",
				spec.WorkQueueName(), receives, sqstopology.ViaSend, spec.MaxReceiveCount(), sqstopology.ViaRedrive))
	}

	if d.omitsRetention && d.shortensByItself(d.topic.retention()) && !d.rt.isDestroy(ctx) {
		diags.AddAttributeError(path.Root("retention"), "The default retention is shorter than the queue's",
			fmt.Sprintf("Queue %q keeps messages for %s, and the default retention is %s. SQS would delete older messages. "+
				"Set retention = %[2]q to keep them, or retention = %[3]q to shorten it.",
				spec.WorkQueueName(), topology.FormatDuration(d.state.retention()),
				topology.FormatDuration(d.topic.retention())))
	}
}
