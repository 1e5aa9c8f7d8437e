package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// deadLetterCheck returns an error if a queue with these attributes cannot accept a topic's dead letters.
type deadLetterCheck func(sqstopology.Attributes) error

// withDeadLetterQueue returns the topic's spec with the retention and maximum message size of its dead-letter queue.
func withDeadLetterQueue(spec sqstopology.Spec, dlqAttributes sqstopology.Attributes) sqstopology.Spec {
	spec.DeadLetterRetention, spec.DeadLetterMessageSize = dlqAttributes.Retention(), dlqAttributes.MaxMessageSize()
	return spec
}

// newDeadLetterCheck returns a topic's check of its dead-letter queue, for both plan and apply. The parameter sources
// lists the queues that must be allowed to redrive.
func newDeadLetterCheck(spec sqstopology.Spec, sources []string) deadLetterCheck {
	return func(dlqAttributes sqstopology.Attributes) error {
		if i := slices.IndexFunc(sources, func(name string) bool { return !dlqAttributes.Allows(spec.ARN(name)) }); i >= 0 {
			return fmt.Errorf("dead-letter queue %q does not allow queue %q to redrive to it, so failed messages would "+
				"expire in that queue; include %s in the dead-letter queue's source_queues, or set its allowed_sources = %q",
				spec.DeadLetterQueue, sources[i], topology.QuotedList(sources), sqstopology.SourcesAll)
		}
		return withDeadLetterQueue(spec, dlqAttributes).Validate()
	}
}

// newSources returns the queues that start to redrive to the dead-letter queue with this change: the topic's work
// queue, or nil if it already does. state is nil in a create.
func newSources(ctx context.Context, state *queueModel, spec sqstopology.Spec) []string {
	if state != nil && state.queueName() == spec.WorkQueueName() &&
		state.redriveTarget(ctx) == spec.ARN(spec.DeadLetterQueue) {
		return nil
	}
	return []string{spec.WorkQueueName()}
}

func (m *queueModel) redriveTarget(ctx context.Context) string {
	arn, _, _ := sqstopology.Attributes(tfutil.MapOf(ctx, m.Attributes)).RedriveTarget()
	return arn
}

// claimRedriveTarget records that an existing topic still uses its current dead-letter queue, so that a plan that
// destroys this queue can be refused.
func (p *resourcePlan) claimRedriveTarget(ctx context.Context) {
	if arn := p.state.redriveTarget(ctx); arn != "" {
		p.rt.claimUse(redriveTarget, arn, tfutil.Uses, &p.resp.Diagnostics)
	}
}

// checkFailureQueues checks a topic's dead-letter and parked queues as they are after the apply.
func (p *resourcePlan) checkFailureQueues(ctx context.Context, spec sqstopology.Spec) {
	if spec.ParkedQueue != "" {
		key := failureQueueKey{spec.WorkQueueName(), topology.RoleParked}
		p.judgeFailureQueue(ctx, spec, key.role, p.findFailureQueue(ctx, spec, "parked_queue", spec.ParkedQueue, key))
	}
	if spec.DeadLetterQueue == "" {
		return
	}
	arn, key := spec.ARN(spec.DeadLetterQueue), failureQueueKey{spec.WorkQueueName(), topology.RoleDeadLetter}
	live := p.findFailureQueue(ctx, spec, "dead_letter_queue", spec.DeadLetterQueue, key)
	// Also check the topic's queues that may redrive today, including old queues that a rename has kept: they must stay
	// allowed. Skip a queue that RedriveAllowPolicy already excludes, so that it can be imported unchanged.
	sources := newSources(ctx, p.state, spec)
	for _, name := range p.state.queueNames(ctx) {
		target, _, _ := p.rt.liveAttributesOf(spec.ARN(name)).RedriveTarget()
		isKept := name == key.workQueue || !p.plan.DeleteNonEmpty.ValueBool()
		if isKept && target == arn && live.Allows(spec.ARN(name)) && !slices.Contains(sources, name) {
			sources = append(sources, name)
		}
	}
	p.checkDeadLetterQueue(ctx, spec, live, newDeadLetterCheck(spec, sources))
	if !p.resp.Diagnostics.HasError() {
		p.judgeFailureQueue(ctx, spec, key.role, live)
	}
}

// checkDeadLetterQueue checks a topic's dead-letter queue as the apply leaves it. A literal queue name creates no
// dependency, so Terraform may plan that queue later.
func (p *resourcePlan) checkDeadLetterQueue(
	ctx context.Context, spec sqstopology.Spec, live sqstopology.Attributes, check func(sqstopology.Attributes) error,
) {
	rt, arn := p.rt, spec.ARN(spec.DeadLetterQueue)
	// The caller of problem holds the lock.
	problem := func() (isPlanned bool, err error) {
		attributes, isPlanned := rt.plannedAttributes[arn]
		if !isPlanned {
			attributes = live
		}
		if attributes == nil {
			return isPlanned, nil
		}
		return isPlanned, check(attributes)
	}

	rt.Ask(ctx, &p.resp.Diagnostics, tfutil.Question{
		Subject: topicSubject(spec),
		IsOpen: func(context.Context) bool {
			rt.mu.Lock()
			defer rt.mu.Unlock()

			isPlanned, err := problem()
			return !isPlanned && err != nil
		},
		Report: func(_ context.Context, diags *diag.Diagnostics) {
			rt.mu.Lock()
			defer rt.mu.Unlock()

			isPlanned, err := problem()
			tfutil.AddError(diags, "Invalid topic", err)
			if !isPlanned && err == nil { // the queue's own plan may still break it
				rt.deadLetterChecks[arn] = append(rt.deadLetterChecks[arn], check)
			}
		},
	})
}

// recordPlannedAttributes records a queue's planned attributes, and runs the checks of the topics that were planned
// before it.
func (p *resourcePlan) recordPlannedAttributes(ctx context.Context, attributes sqstopology.Attributes) {
	arn := p.plan.ARN.ValueString()
	p.rt.mu.Lock()
	defer p.rt.mu.Unlock()
	p.rt.plannedAttributes[arn] = maps.Clone(attributes)
	if attributes == nil {
		return
	}
	if p.state != nil {
		old := sqstopology.Attributes(tfutil.MapOf(ctx, p.state.Attributes))
		p.rt.shortenedQueues[arn] = attributes.Retention() < old.Retention()
	}
	const allowPolicy = sqstopology.AttrRedriveAllowPolicy
	if _, isManaged := attributes[allowPolicy]; !isManaged {
		p.rt.plannedAttributes[arn][allowPolicy] = p.rt.liveAttributes[arn][allowPolicy]
	}
	for _, check := range p.rt.deadLetterChecks[arn] {
		tfutil.AddError(&p.resp.Diagnostics, "Invalid dead-letter queue", check(p.rt.plannedAttributes[arn]))
	}
}

// plannedAttributesOf returns a queue's attributes as this run has planned them. They are nil if they are unknown.
func (rt *runtime) plannedAttributesOf(arn string) (attributes sqstopology.Attributes, isPlanned bool) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	attributes, isPlanned = rt.plannedAttributes[arn]
	return attributes, isPlanned
}

// shortensRetention reports whether this run has planned a shorter retention for a queue.
func (rt *runtime) shortensRetention(arn string) bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.shortenedQueues[arn]
}

// liveAttributesOf returns a queue's attributes as this run has read them, or nil.
func (rt *runtime) liveAttributesOf(arn string) sqstopology.Attributes {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.liveAttributes[arn]
}

// storedAttributesOf returns a queue's attributes as the state had them before this run's refresh, or nil.
func (rt *runtime) storedAttributesOf(arn string) sqstopology.Attributes {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.storedAttributes[arn]
}

func (rt *runtime) recordStoredAttributes(arn string, attributes sqstopology.Attributes) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.storedAttributes[arn] = attributes
}

func (rt *runtime) recordLiveAttributes(arn string, attributes sqstopology.Attributes) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.liveAttributes[arn] = attributes
}

// failureQueueKey identifies a dead-letter or parked queue by its topic's work queue and its role.
type failureQueueKey struct {
	workQueue string
	role      topology.Role
}

// recordFailureQueue records the dead-letter or parked queue that the plan has for a topic.
func (rt *runtime) recordFailureQueue(key failureQueueKey, queue string) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.failureQueueNames[key] = queue
}

// findFailureQueue records that the topic uses a dead-letter or parked queue, and returns that queue's live attributes
// or nil. A missing queue is an error if the plan changes the topic's queues or its redrive policy, or has another
// queue for that role. Otherwise it is a warning, because another provider may create the queue.
func (p *resourcePlan) findFailureQueue(
	ctx context.Context, spec sqstopology.Spec, attribute, queue string, key failureQueueKey,
) sqstopology.Attributes {
	address, diags := p.loc.address(queue), &p.resp.Diagnostics
	p.rt.claimUse(namedByTopic, address.ARN, tfutil.Uses, diags)
	if live := p.rt.liveAttributesOf(address.ARN); live != nil || !p.mayQuerySQS() ||
		p.rt.claims.Has(queueKey(address.ARN), tfutil.Creates) {
		return live
	}
	live, err := p.loc.client.Attributes(ctx, address)
	p.rt.warnUnchecked(diags, err)

	if errors.Is(err, sqsadmin.ErrNotFound) {
		willExist := func() bool { return p.rt.planProvides(address.ARN) }
		p.rt.Expect(ctx, diags, topicSubject(spec), willExist, func(ctx context.Context, diags *diag.Diagnostics) {
			p.reportMissingQueue(ctx, spec, attribute, queue, key, diags)
		})
	}
	return live.Attributes
}

// reportMissingQueue reports a dead-letter or parked queue that neither SQS nor the plan has.
func (p *resourcePlan) reportMissingQueue(
	ctx context.Context, spec sqstopology.Spec, attribute, queue string, key failureQueueKey, diags *diag.Diagnostics,
) {
	p.rt.mu.Lock()
	suggestion := p.rt.failureQueueNames[key]
	p.rt.mu.Unlock()
	if suggestion != "" || p.changesQueues {
		if suggestion != "" {
			suggestion = fmt.Sprintf(" The configuration has queue %q for this topic.", suggestion)
		}
		diags.AddAttributeError(path.Root(attribute), fmt.Sprintf("Topic %q needs queue %q", key.workQueue, queue),
			fmt.Sprintf("That queue does not exist.%s Take %s from the name "+
				"of the queue's resource. If another provider creates %q, apply that first (terraform apply -target=ADDRESS).",
				suggestion, attribute, queue))
		return
	}
	if p.state != nil && queue == spec.DeadLetterQueue && p.state.changesRedrive(ctx, spec) && !p.rt.isDestroy(ctx) {
		diags.AddAttributeError(path.Root(attribute), fmt.Sprintf("Topic %q needs queue %q", key.workQueue, queue),
			"That queue does not exist, so SQS would refuse the topic's redrive policy. "+
				sqstopology.DeletionEffect(key.role)+" Create the queue again. "+
				"If another provider creates it, apply that first (terraform apply -target=ADDRESS).")
		return
	}
	if p.state != nil {
		hazards := []topology.Finding{sqstopology.MissingQueue(queue, key.role)}
		p.rt.ReportHazards(hazards, tfutil.StringsOf(ctx, p.plan.AcknowledgeWarnings), diags)
		return
	}
	diags.AddAttributeWarning(path.Root(attribute), fmt.Sprintf("Queue %q does not exist", queue),
		fmt.Sprintf("Queue %q does not exist in region %s of account %s, and this provider's plan does not create it. "+
			"Apply will not write the topic without it. Take the name from the queue's resource, so that the queue is "+
			"created first.", queue, p.loc.scope.Region, p.loc.scope.Account))
}

// changesRedrive reports whether a topic's spec has another redrive policy than its refreshed queue.
func (m *queueModel) changesRedrive(ctx context.Context, spec sqstopology.Spec) bool {
	attributes, _ := spec.Attributes() // setManifest reports an invalid topic
	_, changes := attributes.Repair(tfutil.MapOf(ctx, m.Attributes))[sqstopology.AttrRedrivePolicy]
	return changes
}

// keepsRouteTo reports whether a write leaves the route from a topic to its dead-letter or parked queue as it is.
func (w queueWrite) keepsRouteTo(ctx context.Context, spec sqstopology.Spec, queue string) bool {
	switch {
	case w.state == nil, w.state.queueName() != spec.WorkQueueName():
		return false
	case queue == spec.DeadLetterQueue:
		return !w.state.changesRedrive(ctx, spec)
	}
	return queue == w.oldParkedQueue
}

// failureQueuePause is the pause between two reads of a dead-letter or parked queue that is not ready.
const failureQueuePause = 250 * time.Millisecond

// awaitFailureQueues refuses a topic whose dead-letter or parked queue is missing or unsuitable. It waits for a queue
// that the same apply is still writing, because a literal name creates no dependency in Terraform.
func (rt *runtime) awaitFailureQueues(ctx context.Context, w queueWrite, spec sqstopology.Spec) error {
	loc := w.loc
	for _, queue := range []string{spec.DeadLetterQueue, spec.ParkedQueue} {
		for deadline := time.Now().Add(tfutil.FailureQueueWait); queue != ""; {
			// Lock and at once unlock the queue, to wait for a running write to it, which can take a minute.
			rt.Locks.Lock(queueKey(spec.ARN(queue)))()
			live, err := loc.client.Attributes(ctx, loc.address(queue))
			switch {
			case errors.Is(err, sqsadmin.ErrNotFound) && w.keepsRouteTo(ctx, spec, queue):
				err = nil // the plan reports it as a hazard
			case errors.Is(err, sqsadmin.ErrNotFound):
				err = fmt.Errorf("queue %q does not exist in region %s of account %s, so topic %q was not applied: "+
					"messages sent there would be lost. Correct the name, or take it from the queue's resource, "+
					"so that the queue is created first", queue, loc.scope.Region, loc.scope.Account, spec.Topic)
			case err != nil:
				return err
			case queue == spec.DeadLetterQueue:
				err = newDeadLetterCheck(spec, newSources(ctx, w.state, spec))(live.Attributes)
			}
			if err == nil {
				break
			}
			if time.Now().After(deadline) || sleep.For(ctx, failureQueuePause) != nil {
				return err
			}
		}
	}
	return nil
}

// warnOfExcludedSources warns of source queues that the planned RedriveAllowPolicy would no longer allow.
func (p *resourcePlan) warnOfExcludedSources(ctx context.Context, name string, planned sqstopology.Attributes) {
	const allowPolicy = sqstopology.AttrRedriveAllowPolicy
	if _, isManaged := planned[allowPolicy]; !isManaged || p.state == nil || p.isRename() || !p.mayQuerySQS() ||
		planned.Managed()[allowPolicy] == tfutil.MapOf(ctx, p.state.Attributes)[allowPolicy] {
		return
	}
	sources, err := p.loc.client.RedriveSources(ctx, p.loc.address(name))
	sources = slices.DeleteFunc(sources, planned.Allows)
	if err != nil || len(sources) == 0 {
		return
	}
	p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q would refuse dead letters from other queues", name),
		fmt.Sprintf("These queues use it as their dead-letter queue and would no longer be allowed to: %s. "+
			"Their failed messages would be redelivered until their retention ends. Name all of them in source_queues, "+
			"or set allowed_sources = %q.", strings.Join(sources, ", "), sqstopology.SourcesAll))
}

// warnOfRetention warns if a dead-letter queue gets a shorter retention than its live source. It is no error, because
// the same apply may also change the source queue, which Terraform plans later.
func (p *resourcePlan) warnOfRetention(ctx context.Context, source string, retention time.Duration) {
	if !p.mayQuerySQS() {
		return
	}
	live, err := p.loc.client.Attributes(ctx, p.loc.address(source))
	target, _, _ := live.Attributes.RedriveTarget()
	if err != nil || target != p.plan.ARN.ValueString() || live.Attributes.Retention() <= retention {
		return
	}

	p.resp.Diagnostics.AddAttributeWarning(path.Root("retention"), "A dead letter may be deleted as it arrives",
		fmt.Sprintf("Queue %q redrives here and keeps messages for %s, but this queue would keep them for %s. "+
			"SQS counts retention from the first send, so it silently deletes older messages on arrival. "+
			"Raise retention to %[2]s or more, or lower the topic's retention first. If this plan lowers the topic's "+
			"retention too, as it does for a topic that omits the attribute, no dead letter is at risk.",
			source, topology.FormatDuration(live.Attributes.Retention()), topology.FormatDuration(retention)))
}
