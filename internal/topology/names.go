package topology

import (
	"fmt"
	"time"
)

// Names derives the names of a topic's queues. They are the same on every broker that accepts them.
type Names struct {
	// Topic is the topic's name, which is also its work queue's name under every convention.
	Topic string
	// Convention is the naming scheme; "" is [Redeliver].
	Convention Convention
	// ConsumerGroup goes between the topic's name and the suffix of a derived name. Only the [Shove] convention uses
	// it, except on Kafka.
	ConsumerGroup string
}

// Base returns the prefix of every derived name.
func (n Names) Base() string {
	if n.ConsumerGroup != "" {
		return n.Topic + "-" + n.ConsumerGroup
	}
	return n.Topic
}

// DeadLetterQueue is the name the convention gives the topic's dead-letter queue.
func (n Names) DeadLetterQueue() string {
	if deadLetter := n.Convention.naming().deadLetter; deadLetter != nil {
		return deadLetter(n.Base())
	}
	return ""
}

// ParkedQueue is the name the convention gives the topic's parked queue; "" if the convention has none.
func (n Names) ParkedQueue() string {
	if parked := n.Convention.naming().parked; parked != nil {
		return parked(n.Base())
	}
	return ""
}

// HoldQueue is the name of the hold queue with the given delay. The parameter tier is its zero-based index in the
// ladder.
func (n Names) HoldQueue(tier int, delay time.Duration) string {
	return n.HoldQueueOf(n.Base(), tier, delay)
}

// HoldQueueOf is like [Names.HoldQueue], but takes the name's prefix as a parameter. It names the hold queues of one
// shard of an ordered topic.
func (n Names) HoldQueueOf(base string, tier int, delay time.Duration) string {
	if hold := n.Convention.naming().hold; hold != nil {
		return hold(base, tier, delay)
	}
	return ""
}

// MigratingQueue is the queue that holds the work queue's messages while its arguments change.
func (n Names) MigratingQueue() string { return n.Topic + MigratingSuffix }

// OtherTopicOf returns the other topic from which a dead-letter or parked queue's name appears to be derived. It
// returns "" if the name derives from this topic or from no topic.
func (n Names) OtherTopicOf(name string) string {
	base, _ := n.Convention.SplitDerived(name)
	if base == n.Base() || base == n.Topic {
		return ""
	}
	return base
}

// ValidateGroup rejects a consumer group if the convention has no groups, or if the group's queue names could collide
// with another topic's.
func (n Names) ValidateGroup() error {
	if !n.Convention.HasConsumerGroups() {
		return fmt.Errorf("consumer group %q: the %s convention has no consumer groups, only %s does; leave it out",
			n.ConsumerGroup, n.Convention.OrDefault(), Shove)
	}
	if base, suffix := n.Convention.SplitReserved(n.Base()); base != "" {
		return fmt.Errorf("consumer group %q: the group's names would start with %q, but the %s convention reserves names that end in %q; "+
			"rename the group", n.ConsumerGroup, n.Base(), n.Convention.OrDefault(), suffix)
	}
	return nil
}

// ValidateFailureQueues refuses a topic that discards messages without allowLoss, or whose parked queue is
// unsupported or is also its dead-letter queue. defaultName is the convention's name for the dead-letter queue.
func (n Names) ValidateFailureQueues(deadLetter, parked, defaultName string, allowLoss bool) error {
	switch {
	case deadLetter == "" && !allowLoss:
		nameHint := ""
		if defaultName != "" {
			nameHint = fmt.Sprintf(" (%q is its name under this convention)", defaultName)
		}
		return fmt.Errorf("topic %q has no dead-letter queue: rejected and exhausted messages would be discarded; "+
			"set dead_letter_queue%s, or accept the loss with allow_message_loss = true", n.Topic, nameHint)
	case parked != "" && !n.Convention.HasParkedQueue():
		return Attribute("parked_queue").Errorf("%q: the %s convention has no parked queue; leave it out, "+
			"and unreadable messages go to the dead-letter queue", parked, n.Convention)
	case deadLetter != "" && deadLetter == parked:
		return fmt.Errorf("topic %q: %q is both the dead-letter queue and the parked queue; "+
			"leave parked_queue out to have unreadable messages dead-lettered", n.Topic, parked)
	}
	return nil
}

// ValidateFailureQueueName rejects a dead-letter or parked queue name that the topic reserves for another queue. An
// empty name means no queue, and is valid.
func (n Names) ValidateFailureQueueName(role Role, name string) error {
	if name == "" {
		return nil
	}
	withoutGroup := n
	withoutGroup.ConsumerGroup = "" // the topic's own dead-letter queue may be shared by its groups
	base, _ := n.Convention.SplitReserved(name)
	isReserved := base != "" && (base == n.Base() || base == n.Topic) &&
		name != n.DeadLetterQueue() && name != n.ParkedQueue() &&
		name != withoutGroup.DeadLetterQueue()
	if isReserved || name == n.Topic || name == n.MigratingQueue() {
		return fmt.Errorf("%s %q: topic %q itself uses this name for another of its queues; choose another", role.Text(), name, n.Topic)
	}
	return nil
}
