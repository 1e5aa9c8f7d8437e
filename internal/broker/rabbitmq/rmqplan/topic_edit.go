package rmqplan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// TopicEdit is the part of an [Edit] that only a topic has.
type TopicEdit struct {
	// Name and OldName are the topic's names in the plan and in the state. If one of those is missing, both are the other.
	Name, OldName string
	// Settings is the spec with its queue type and its park mode. It is nil unless [Edit.IsKnown].
	Settings *rmqtopology.Spec
	// DeadLetterQueue is the planned one. NewTargets has the dead-letter and parked queues that an update starts to use.
	DeadLetterQueue string
	NewTargets      []string
	ChangesManifest bool

	// Inbound is a binding without a source to the topic.
	Inbound rmqtopology.Binding
	// TurnsExclusive is set if the plan may turn exclusive_bindings on.
	TurnsExclusive *Ownership
	// Shards is set if the plan updates known queues.
	Shards *ShardChange

	// The next three are set if the plan destroys the topic, or moves it to another vhost. OldBindings has all that it
	// manages, and ConfiguredBindings those of its attribute bindings.
	OldBindings, ConfiguredBindings []rmqtopology.Binding
	// OldCustomQueues has its work and hold queues under the convention custom, where other queues may dead-letter to it.
	OldCustomQueues []string
	// AllowsLossByName is the value of allow_default_exchange_loss.
	AllowsLossByName bool
}

// Ownership has the bindings that a topic manages, and a binding without a source to the topic.
type Ownership struct {
	Inbound  rmqtopology.Binding
	Bindings []rmqtopology.Binding
}

// TopicFacts are the facts about a [TopicEdit].
type TopicFacts struct {
	// Unmanaged has the bindings that exclusive_bindings starts to remove.
	Unmanaged     []rmqtopology.Binding
	FailureQueues []FailureQueue
	// UnboundHold is a route to a hold queue that the plan removes.
	UnboundHold *rmqtopology.Binding
	// Shards is the result of [ShardChange.Refuse], or the broker's error.
	Shards error

	// The other facts are about a topic that the plan deletes. LiveBindings has the bindings to its queues.
	LiveBindings []rmqtopology.Binding
	Use          Use
	// UsedName is set if clients may publish by name to UsedQueue, which the user replaces.
	UsedQueue string
	UsedName  error
	// Sources has the other queues that dead-letter to the topic, and SourceDepths those with messages.
	Sources      []string
	SourceDepths []Depth
}

// Use is a queue with consumers. Consumers keep it empty, so its message count does not show that it is in use.
type Use struct {
	VHost, Queue string
	Consumers    int
	// HasTraffic is true if the topic had traffic in the last minute, or the broker does not show that.
	HasTraffic bool
}

// IsRequestedReplacement reports whether the plan must refuse to replace a topic in use. Terraform reveals -replace and
// replace_triggered_by only in a resource's second plan, and drops the warnings of that plan.
func (e *Edit) IsRequestedReplacement() bool {
	return e.Removal.Replaced && !e.Removal.MovesVHost && !e.DeleteNonEmpty && !e.Adopt
}

func (e *Edit) checkTopic(f EditFacts) (found Findings) {
	t := e.Topic
	switch {
	case t == nil:
		return nil
	case t.Settings != nil:
		found = append(checkTiers(*e.Spec), checkTopicSettings(*t.Settings)...)
	case e.Convention == topology.Custom && !e.Removal.Destroyed && !f.IsApplying:
		found = Findings{newWarning("The routes were not checked", "The topic depends on values that are not known yet. "+
			"Plan again after the apply, before you publish to it.")}
	}

	if b := f.Topic.UnboundHold; b != nil {
		found = append(found, newRefusal(fmt.Sprintf("Topic %q needs queue %q", t.Name, b.Destination), fmt.Sprintf(
			"This plan unbinds the queue from exchange %q in vhost %q, through which retries reach it. Give the topic "+
				"and the hold ladder the same convention.", b.Source, e.VHost)))
	}
	if len(f.Topic.Sources) > 0 {
		loss := e.Removal.Loss()
		found = append(found, checkTopicSources(loss.VHost, t.OldName, loss.Action, f.Topic.Sources, f.Topic.SourceDepths))
	}

	return slices.Concat(
		found,
		checkTurnExclusive(e.VHost, t.OldName, f.Topic.Unmanaged),
		refuseError(fmt.Sprintf("The shards of topic %q cannot be changed", t.OldName), "", f.Topic.Shards),
		e.checkUse(f.Topic.Use),
		refuseError(fmt.Sprintf("Queue %q cannot be replaced", f.Topic.UsedQueue), "", f.Topic.UsedName),
		checkLostBindings(t.OldName, f.Topic.LiveBindings, t.OldBindings),
	)
}

// checkUse warns before a topic with consumers is deleted.
func (e *Edit) checkUse(u Use) Findings {
	title := fmt.Sprintf("Topic %q is in use", cmp.Or(e.Topic.OldName, u.Queue))
	problem := fmt.Sprintf("This plan deletes queue %q in vhost %q, which has %d %s.",
		u.Queue, u.VHost, u.Consumers, plural.Of(u.Consumers, "consumer", "consumers"))

	if e.IsRequestedReplacement() {
		return newRefusal(title, problem+" A replacement needs a minute without traffic. Stop the topic's publishers "+
			"and consumers first. To replace it anyway, set delete_non_empty = true.").When(u.HasTraffic)
	}
	return newWarning(title, problem+" The apply refuses if messages still arrive then. Stop the topic's publishers and "+
		"consumers first. If only the resource's address changed, add a moved block. To keep the topic for another "+
		"configuration, run terraform state rm ADDRESS for it and each of its queues.").When(u.Consumers > 0)
}

// checkTopicSources checks the delete of a topic's queue that other queues dead-letter to. The depths are theirs.
func checkTopicSources(vhost, queue, action string, sources []string, depths []Depth) topology.Finding {
	summary := fmt.Sprintf("Queue %q is still a dead-letter target", queue)
	detail := fmt.Sprintf("In vhost %q this plan %s queue %q, and these queues dead-letter to it: %s. "+
		"Their dead letters are lost while it does not exist. ", vhost, action, queue, topology.QuotedList(sources))
	if slices.ContainsFunc(depths, func(d Depth) bool { return d.Known }) {
		return newRefusal(summary, fmt.Sprintf("%sCurrently %s. Drain them first, or set delete_non_empty = true.", detail,
			listDepths(depths)))
	}
	return newWarning(summary, detail+"Apply refuses unless they are empty.")
}

// ShardChange is the change of a topic that may have shards.
type ShardChange struct {
	Change     Change
	WasSharded bool
	// Usage says how an old shard is in use, or is "".
	Usage string
	// Exchange spreads keys over the old shards. Inbound has the live bindings to it, and Own has the topic's.
	Exchange     string
	Inbound, Own []rmqtopology.Binding
}

// NeedsCheck reports whether the set of shards changes, and a loss is not accepted. It needs no facts of the broker.
func (s ShardChange) NeedsCheck() bool {
	c := s.Change
	return s.WasSharded && !c.Options.Discard && !slices.Equal(QueueNames(c.Before.Queues), QueueNames(c.After.Queues))
}

// Refuse refuses to change the set of shards while the topic is in use, or while other bindings route to the old set.
// A plan and an apply both call it.
func (s ShardChange) Refuse() error {
	switch foreign := SubtractBindings(s.Inbound, s.Own); {
	case !s.NeedsCheck():
	case s.Usage != "":
		return fmt.Errorf("in vhost %q %s. Keys would move to other shards and lose their order. "+
			"Stop the topic's publishers and consumers, and drain it first", s.Change.VHost, s.Usage)
	case len(foreign) > 0 && slices.Contains(s.Change.OldExchanges(), s.Exchange):
		return fmt.Errorf("in vhost %q the topic would stop using exchange %q, which would then drop the messages of "+
			"these bindings:\n%s\nRemove them first", s.Change.VHost, s.Exchange, ListBindings(foreign))
	}
	return nil
}
