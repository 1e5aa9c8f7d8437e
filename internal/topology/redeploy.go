package topology

import (
	"fmt"
	"slices"
	"strings"
)

// RedeployOrder says when consumers must get a new manifest, relative to the apply that changes their topic.
type RedeployOrder string

// The orders.
const (
	// RedeployNotNeeded: consumers behave the same with either manifest.
	RedeployNotNeeded RedeployOrder = ""
	// RedeployAfterApply: running consumers keep working, with the old settings.
	RedeployAfterApply RedeployOrder = "after_apply"
	// RedeployBeforeApply: only the new manifest works both before and after the apply.
	RedeployBeforeApply RedeployOrder = "before_apply"
	// RedeployStopFirst: neither manifest works both before and after the apply.
	RedeployStopFirst RedeployOrder = "stop_first"
)

// Redeploy describes the steps that a manifest change requires of the topic's consumers. Its texts are sentences.
type Redeploy struct {
	Order RedeployOrder
	// Title is the same for all topics that have the same order and effects.
	Title string
	// Effects say what consumers with the old manifest do, and Reasons why the new manifest must wait for the apply.
	Effects, Reasons []string
	// Steps have no figures from the manifests.
	Steps []string
	// Pause is set if the new manifest pauses the topic.
	Pause []string
	// NeedsUpgrade is true if Steps has those of [Broker.UpgradeSteps].
	NeedsUpgrade bool
}

// Advice gives the reasons and the steps, one sentence per line.
func (r Redeploy) Advice() string {
	return strings.Join(slices.Concat(r.Effects, r.Reasons, r.Steps, r.Pause), "\n")
}

// Rollout is the change of a topic from one manifest to another. Both must have been decoded or built from a spec.
type Rollout struct {
	Before, After Manifest
	// LiveBefore and LiveAfter have the broker's settings before and after the apply, which may differ from the
	// manifests.
	LiveBefore, LiveAfter Manifest
	// DeletesOldQueue is the topic's delete_non_empty. A rename then retires no queue.
	DeletesOldQueue bool
}

// Redeploy is [Brokers.RedeployFor] for a caller that has only the manifests.
func (b Brokers) Redeploy(before, after Manifest) Redeploy {
	return b.RedeployFor(Rollout{Before: before, After: after, LiveBefore: before, LiveAfter: after})
}

// RedeployFor says when a topic's consumers need the new manifest. The plan, its summary and "manifest diff" call it.
func (b Brokers) RedeployFor(c Rollout) Redeploy {
	var r Redeploy
	if b.retiresWorkQueue(c) {
		r = Redeploy{
			Order: RedeployAfterApply, Title: "Consumers must be redeployed after they have drained the old queue",
			Effects: []string{"No message moves to the new queue, so the backlog needs the old consumers."},
			Steps:   []string{RetiredSteps(RoleWork)},
		}
	} else {
		r = b.orderFor(c)
	}
	if r.Order == RedeployNotNeeded {
		return Redeploy{}
	}

	oldView, newView := b.consumerView(c.Before), b.consumerView(c.After)
	if !slices.Equal(oldView.writeTargets(), newView.writeTargets()) && len(newView.targets()) > 0 {
		r.Title = Title(r.Title, "They need other permissions")
		r.Steps = append(r.Steps, "Check the consumers' write permissions before you redeploy, with `redeliver permissions`.")
	}

	if steps := b.upgradeSteps(c); len(steps) > 0 {
		r.Title = Title(r.Title, "Read-only consumers must be upgraded first")
		r.Steps = append(r.Steps, steps...)
		r.NeedsUpgrade = true
	}

	isSameTopic := b.Location(c.Before) == b.Location(c.After) && c.Before.Topic == c.After.Topic
	if isSameTopic && !b.retiresWorkQueue(c) {
		r.Steps = append(r.Steps, "Consumers that follow their manifest need only the new manifest.")
	}
	if c.After.Paused && !c.Before.Paused {
		r.Pause = b.PauseEffects(c.LiveAfter)
	}
	return r
}

func (b Brokers) upgradeSteps(c Rollout) []string {
	broker, _ := b.Find(c.After.Broker) // a decoded manifest has a known broker
	if broker.UpgradeSteps == nil {
		return nil
	}
	return broker.UpgradeSteps(c.Before, c.After)
}

// RetiredSteps says how to leave a queue that a rename has retired.
func RetiredSteps(role Role) string {
	switch role {
	case RoleWork:
		return "After the apply, redeploy the publishers, let the consumers drain the old queue, and then redeploy them."
	case RoleHold:
		return "After the apply, let the consumers drain the old queue, and then redeploy them."
	default:
		return "After the apply, redeploy the consumers, and replay the old queue's messages with the old manifest. " +
			"If the topic's own queue is retired too, replay them before you redeploy, because they return there."
	}
}

// retiresQueues reports whether a renamed queue stays on the broker, beside the new one.
func (b Brokers) retiresQueues(c Rollout) bool {
	broker, _ := b.Find(c.Before.Broker) // a decoded manifest has a known broker
	return broker.RetiresQueues && b.Location(c.Before) == b.Location(c.After)
}

func (b Brokers) retiresWorkQueue(c Rollout) bool {
	store := func(q ManifestQueue) string {
		if s := q.Stream(); s != nil {
			stream, _ := s.Address()
			return stream
		}
		return q.Name
	}

	return b.retiresQueues(c) && !c.DeletesOldQueue && store(c.Before.WorkQueue) != store(c.After.WorkQueue)
}

// orderFor finds the order in which consumers work both before and after the apply.
func (b Brokers) orderFor(c Rollout) Redeploy {
	oldView, newView := b.consumerView(c.Before), b.consumerView(c.After)
	oldBroker, newBroker := b.consumerView(c.LiveBefore), b.consumerView(c.LiveAfter)
	if b.retiresQueues(c) {
		newBroker.retired = oldView.failureQueuesReplacedIn(newView)
	}

	// A problem that consumers have already, or that no redeploy ends, says nothing about the order.
	present, lasting := oldView.problemsOn(oldBroker), newView.problemsOn(newBroker)
	problemsAfter := oldView.problemsOn(newBroker).without(present).without(lasting)
	problemsBefore := newView.problemsOn(oldBroker).without(present).without(lasting)

	var r Redeploy
	var notes []string
	for _, p := range oldView.problemsOn(newBroker).without(problemsAfter).without(lasting) {
		notes = append(notes, "They already "+p.kind)
		r.Effects = append(r.Effects, "Consumers with the old manifest already "+p.text+".")
	}
	if len(newBroker.retired) > 0 {
		notes = append(notes, "Until then, they use an old queue")
		r.Effects = append(r.Effects, "Consumers with the old manifest can still send failed messages to the old queue.",
			"If the plan deletes that queue, those messages stay in the topic until the redeploy.")
	}

	// If neither manifest works both before and after the apply, consumers would have to stop. Avoid the stop if the
	// old manifest's only problem is its hold queues, because consumers can then keep their retries in memory.
	withoutHolds := oldView
	withoutHolds.HoldQueues = nil
	needsOnlyHolds := len(withoutHolds.problemsOn(newBroker).without(present).without(lasting)) == 0
	if len(problemsAfter) > 0 && len(problemsBefore) > 0 && needsOnlyHolds {
		problemsAfter = nil
		notes = append(notes, "Until then, they keep retries in memory")
		r.Effects = append(r.Effects,
			"After the apply, consumers with the old manifest keep a retry in memory if its hold queue is gone.")
	}

	for _, p := range problemsAfter {
		notes = append(notes, "With the old manifest, they "+p.kind)
		r.Effects = append(r.Effects, "After the apply, consumers with the old manifest "+p.text+".")
	}
	for _, p := range problemsBefore {
		r.Reasons = append(r.Reasons, "Before the apply, consumers with the new manifest "+p.text+".")
	}

	hasMoved := c.Before.WorkQueue.URL != c.After.WorkQueue.URL
	if hasMoved && slices.Equal(oldView.sources(), newView.sources()) {
		r.Reasons = append(r.Reasons, "The new manifest names the same work queue at another endpoint.")
	}

	switch {
	case len(problemsAfter) > 0 && len(problemsBefore) > 0:
		r.Order, r.Title = RedeployStopFirst, "Consumers must be stopped for the apply"
		r.Steps = []string{
			"Stop the consumers, apply, then start them with the new manifest.",
			"To avoid the stop, split the change. First add, then redeploy, then remove.",
		}
	case len(problemsAfter) > 0:
		r.Order, r.Title = RedeployBeforeApply, "Consumers must be redeployed before the apply"
		r.Steps = []string{"Redeploy the consumers with the new manifest first, then apply."}
	case len(problemsBefore) > 0, oldView.settings() != newView.settings(), c.Before.Paused != c.After.Paused:
		r.Order, r.Title = RedeployAfterApply, "Consumers must be redeployed after the apply"
		r.Effects = append(r.Effects, "Running consumers keep their old settings.")
		r.Steps = []string{"Apply first, then redeploy the consumers with the new manifest."}
	}

	r.Title = Title(r.Title, Title(notes...))
	return r
}

// PauseLimits is a sentence for the title of a pause, with the settings that [Brokers.PauseEffects] warns of. It may be
// "".
func (b Brokers) PauseLimits(m Manifest) string {
	v := b.consumerView(m)
	limits := slices.Clone(v.Bounds)
	if v.Retention > 0 {
		limits = append(limits, "a retention of "+ShowDuration(v.Retention))
	}
	if m.Retry.GiveUpAfter > 0 {
		limits = append(limits, "give_up_after")
	}

	if len(limits) == 0 {
		return ""
	}
	return "It has " + strings.Join(limits, ", ")
}

// PauseEffects gives the effects of a paused manifest, in sentences.
func (b Brokers) PauseEffects(m Manifest) []string {
	lines := []string{"Consumers pause if they follow the manifest or start with it, and publishers continue."}
	v := b.consumerView(m)
	if v.Retention > 0 {
		lines = append(lines, "The broker still deletes messages at the age of "+ShowDuration(v.Retention)+".")
	}
	if len(v.Bounds) > 0 {
		lines = append(lines, "A long pause can lose or block messages because of "+strings.Join(v.Bounds, ", ")+".")
	}
	if m.Retry.GiveUpAfter > 0 {
		lines = append(lines, fmt.Sprintf("The pause counts towards give_up_after, which is %s.", m.Retry.GiveUpAfter))
	}
	return lines
}
