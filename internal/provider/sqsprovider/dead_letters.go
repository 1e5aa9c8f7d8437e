package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// deadLetterCheck refuses the attributes of a dead-letter queue that cannot take a topic's dead letters.
type deadLetterCheck func(sqstopology.Attributes) error

// withDeadLetterQueue adds the limits of its dead-letter queue to a topic.
func withDeadLetterQueue(spec sqstopology.Spec, dead sqstopology.Attributes) sqstopology.Spec {
	spec.DeadLetterRetention, spec.DeadLetterMessageSize = dead.Retention(), dead.MaxMessageSize()
	return spec
}

// checkFor is a topic's check, in a plan and in an apply. sources are the queues that must be allowed to redrive.
func checkFor(spec sqstopology.Spec, sources []string) deadLetterCheck {
	return func(dead sqstopology.Attributes) error {
		if i := slices.IndexFunc(sources, func(name string) bool { return !dead.Allows(spec.ARN(name)) }); i >= 0 {
			return fmt.Errorf("dead-letter queue %q does not allow queue %q to redrive to it, so failed messages would "+
				"expire in that queue; include %s in the dead-letter queue's source_queues, or set its allowed_sources = %q",
				spec.DeadLetterQueue, sources[i], topology.QuotedList(sources), sqstopology.SourcesAll)
		}
		return withDeadLetterQueue(spec, dead).Validate()
	}
}

// newSources returns the topic's work queue, or nil if it already redrives to the dead-letter queue. before may be nil.
func newSources(ctx context.Context, before *queueModel, spec sqstopology.Spec) []string {
	if before != nil && before.queueName() == spec.WorkQueueName() &&
		before.redriveTarget(ctx) == spec.ARN(spec.DeadLetterQueue) {
		return nil
	}
	return []string{spec.WorkQueueName()}
}

func (m *queueModel) redriveTarget(ctx context.Context) string {
	arn, _, _ := sqstopology.Attributes(tfutil.MapOf(ctx, m.Attributes)).RedriveTarget()
	return arn
}

// claimRedriveTarget claims the queue that an existing topic redrives to now.
func (p *planning) claimRedriveTarget(ctx context.Context) {
	if arn := p.before.redriveTarget(ctx); arn != "" {
		p.rt.claimUse(redriveTarget, arn, tfutil.Uses, &p.resp.Diagnostics)
	}
}

// checkFailureQueues checks a topic's dead-letter and parked queues as they are after the apply. It returns the topic
// with the dead-letter queue's limits, if those are known.
func (p *planning) checkFailureQueues(ctx context.Context, spec sqstopology.Spec) sqstopology.Spec {
	if spec.ParkedQueue != "" {
		p.findFailureQueue(ctx, "parked_queue", spec.ParkedQueue, served{spec.WorkQueueName(), topology.RoleParked})
	}
	if spec.DeadLetterQueue == "" {
		return spec
	}
	arn, topic := spec.ARN(spec.DeadLetterQueue), served{spec.WorkQueueName(), topology.RoleDeadLetter}
	live := p.findFailureQueue(ctx, "dead_letter_queue", spec.DeadLetterQueue, topic)
	// Queues that may redrive now, including retired queues, must stay allowed. A queue that is already excluded can be
	// imported unchanged.
	sources := newSources(ctx, p.before, spec)
	for _, name := range p.before.queueNames(ctx) {
		target, _, _ := p.rt.refreshed(spec.ARN(name)).RedriveTarget()
		stays := name == topic.workQueue || !p.plan.DeleteNonEmpty.ValueBool()
		if stays && target == arn && live.Allows(spec.ARN(name)) && !slices.Contains(sources, name) {
			sources = append(sources, name)
		}
	}
	check := checkFor(spec, sources)
	var dead sqstopology.Attributes
	// A literal queue name creates no dependency, so Terraform may plan the dead-letter queue later. That plan then
	// runs the check.
	p.rt.claims.Await(ctx, func() bool {
		p.rt.mu.Lock()
		defer p.rt.mu.Unlock()
		var planned bool
		if dead, planned = p.rt.planned[arn]; !planned {
			dead = live
		}
		done := planned || dead == nil || check(dead) == nil
		if done && !planned {
			p.rt.needs[arn] = append(p.rt.needs[arn], check)
		}
		return done
	})
	if dead == nil {
		return spec
	}
	tfutil.AddError(&p.resp.Diagnostics, "Invalid topic", check(dead))
	return withDeadLetterQueue(spec, dead)
}

// notePlanned records a queue's planned attributes, and runs the checks of the topics that were planned before it.
func (p *planning) notePlanned(attributes sqstopology.Attributes) {
	arn := p.plan.ARN.ValueString()
	p.rt.mu.Lock()
	defer p.rt.mu.Unlock()
	if p.rt.planned[arn] = maps.Clone(attributes); attributes == nil {
		return
	}
	const allow = sqstopology.AttrRedriveAllowPolicy
	if _, managed := attributes[allow]; !managed {
		p.rt.planned[arn][allow] = p.rt.live[arn][allow]
	}
	for _, check := range p.rt.needs[arn] {
		tfutil.AddError(&p.resp.Diagnostics, "Invalid dead-letter queue", check(p.rt.planned[arn]))
	}
}

// refreshed returns a queue's attributes as this run has read them, or nil.
func (rt *runtime) refreshed(arn string) sqstopology.Attributes {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.live[arn]
}

func (rt *runtime) noteRefreshed(arn string, attributes sqstopology.Attributes) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.live[arn] = attributes
}

// served identifies a dead-letter or parked queue by its topic's work queue and its role.
type served struct {
	workQueue string
	role      topology.Role
}

// noteServing records the dead-letter or parked queue that the plan has for a topic.
func (rt *runtime) noteServing(topic served, queue string) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.serving[topic] = queue
}

// findFailureQueue claims a dead-letter or parked queue, and returns its live attributes or nil. A missing queue is an
// error if the plan changes the topic's queues, or has another queue for that role. Otherwise it is a warning, because
// another provider may create it.
func (p *planning) findFailureQueue(ctx context.Context, attribute, queue string, topic served) sqstopology.Attributes {
	address, diags := p.place.address(queue), &p.resp.Diagnostics
	p.rt.claimUse(namedByTopic, address.ARN, tfutil.Uses, diags)
	created := func() bool { return p.rt.Applying.Load() || p.rt.provides(address.ARN) }
	if live := p.rt.refreshed(address.ARN); live != nil || !p.asksLive() ||
		p.rt.claims.Has(queueKey(address.ARN), tfutil.Creates) {
		return live
	}
	live, err := p.place.client.Attributes(ctx, address)
	if p.rt.warnUnchecked(diags, err); !errors.Is(err, sqsadmin.ErrNotFound) || p.rt.claims.Await(ctx, created) {
		return live.Attributes
	}
	p.rt.mu.Lock()
	meant := p.rt.serving[topic]
	p.rt.mu.Unlock()
	if meant != "" || p.reroutes {
		if meant != "" {
			meant = fmt.Sprintf(" The configuration has queue %q for this topic.", meant)
		}
		diags.AddAttributeError(path.Root(attribute), fmt.Sprintf("Topic %q needs queue %q", topic.workQueue, queue),
			fmt.Sprintf("That queue does not exist.%s Take %s from the name "+
				"of the queue's resource. If another provider creates %q, apply that first (terraform apply -target=ADDRESS).",
				meant, attribute, queue))
		return nil
	}
	diags.AddAttributeWarning(path.Root(attribute), fmt.Sprintf("Queue %q does not exist", queue),
		fmt.Sprintf("Queue %q does not exist in region %s of account %s, and this provider's plan does not create it. "+
			"Apply will not write the topic without it. Take the name from the queue's resource, so that the queue is "+
			"created first.", queue, p.place.where.Region, p.place.where.Account))
	return nil
}

// awaitFailureQueues refuses a topic whose dead-letter or parked queue is missing or unfit. It waits for a queue that
// the same apply is still writing, because a literal name creates no dependency in Terraform.
func (rt *runtime) awaitFailureQueues(ctx context.Context, w write, spec sqstopology.Spec) error {
	place := w.place
	for _, queue := range []string{spec.DeadLetterQueue, spec.ParkedQueue} {
		for deadline := time.Now().Add(tfutil.RouteWait); queue != ""; {
			rt.Locks.Lock(queueKey(spec.ARN(queue)))() // wait for the queue's write, which can take a minute
			live, err := place.client.Attributes(ctx, place.address(queue))
			switch {
			case errors.Is(err, sqsadmin.ErrNotFound):
				err = fmt.Errorf("queue %q does not exist in region %s of account %s, so topic %q was not applied: "+
					"messages sent there would be lost. Correct the name, or take it from the queue's resource, "+
					"so that the queue is created first", queue, place.where.Region, place.where.Account, spec.Topic)
			case err != nil:
				return err
			case queue == spec.DeadLetterQueue:
				err = checkFor(spec, newSources(ctx, w.before, spec))(live.Attributes)
			}
			if err == nil {
				break
			}
			if time.Now().After(deadline) || sleep.For(ctx, 250*time.Millisecond) != nil {
				return err
			}
		}
	}
	return nil
}

// warnOfExcluded names the queues that could no longer redrive to this one.
func (p *planning) warnOfExcluded(ctx context.Context, name string, planned sqstopology.Attributes) {
	const allow = sqstopology.AttrRedriveAllowPolicy
	if _, managed := planned[allow]; !managed || p.before == nil || p.renames() || !p.asksLive() ||
		planned.Managed()[allow] == tfutil.MapOf(ctx, p.before.Attributes)[allow] {
		return
	}
	sources, err := p.place.client.PointingAt(ctx, p.place.address(name))
	if sources = slices.DeleteFunc(sources, planned.Allows); err != nil || len(sources) == 0 {
		return
	}
	p.resp.Diagnostics.AddWarning(fmt.Sprintf("Queue %q would refuse dead letters from other queues", name),
		fmt.Sprintf("These queues use it as their dead-letter queue and would no longer be allowed to: %s. "+
			"Their failed messages would be redelivered until their retention ends. Name all of them in source_queues, "+
			"or set allowed_sources = %q.", strings.Join(sources, ", "), sqstopology.SourcesAll))
}

// warnOfRetention warns if a dead-letter queue gets a shorter retention than its live source. The same apply may
// change the source too, which is planned later.
func (p *planning) warnOfRetention(ctx context.Context, source string, retention time.Duration) {
	if !p.asksLive() {
		return
	}
	live, err := p.place.client.Attributes(ctx, p.place.address(source))
	target, _, _ := live.Attributes.RedriveTarget()
	if err != nil || target != p.plan.ARN.ValueString() || live.Attributes.Retention() <= retention {
		return
	}
	p.resp.Diagnostics.AddAttributeWarning(path.Root("retention"), "A dead letter may be deleted as it arrives",
		fmt.Sprintf("Queue %q redrives here and keeps messages for %s, but this queue would keep them for %s. "+
			"SQS counts retention from the first send, so it silently deletes older messages on arrival. "+
			"Raise retention to %[2]s or more, or lower the topic's retention first.",
			source, topology.FormatDuration(live.Attributes.Retention()), topology.FormatDuration(retention)))
}
