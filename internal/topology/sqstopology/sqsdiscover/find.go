package sqsdiscover

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// foundTopic is a topic discovered among an account's queues. A queue's name is "" if the queue does not exist.
type foundTopic struct {
	sqstopology.Identity
	work, deadLetter, parked string
	// customDeadLetter is a dead-letter queue whose name the convention does not derive from the topic.
	customDeadLetter string
}

// countQueues counts the topic's queues that exist under the convention's names.
func (t foundTopic) countQueues() int {
	n := 0
	for _, name := range []string{t.work, t.deadLetter, t.parked} {
		if name != "" {
			n++
		}
	}
	return n
}

// topics returns the topics of these conventions, sorted by name. If several conventions match a topic, the convention
// that names most of its queues wins, and the first wins a tie. A queue belongs to one topic.
func (v *Region) topics(conventions []topology.Convention, group string) []foundTopic {
	best := map[string]foundTopic{} // by the work queue's name
	for _, c := range conventions {
		for name, t := range v.groupByName(c, group) {
			if current, ok := best[name]; !ok || t.countQueues() > current.countQueues() {
				best[name] = t
			}
		}
	}
	all := slices.SortedFunc(maps.Values(best), func(a, b foundTopic) int { return strings.Compare(a.WorkQueueName(), b.WorkQueueName()) })
	all = deduplicateQueues(all)
	v.assignCustomDeadLetters(all)
	return slices.DeleteFunc(all, func(t foundTopic) bool {
		isStandalone := t.deadLetter == "" && t.parked == "" && t.customDeadLetter == ""
		_, _, redrives := v.Queues[t.work].RedriveTarget()
		return isStandalone && !redrives // nothing suggests that this queue is part of a topic
	})
}

// groupByName groups the queues into topics by the convention's names. The key is the work queue's name.
func (v *Region) groupByName(c topology.Convention, group string) map[string]foundTopic {
	if !c.HasConsumerGroups() {
		group = ""
	}
	topics := map[string]foundTopic{}
	for queue := range v.Queues {
		topic, role, fifo, ok := sqstopology.TopicOf(c, group, queue)
		if !ok {
			continue
		}
		id := v.Where
		id.Topic, id.Convention, id.ConsumerGroup, id.FIFO = topic, c, group, fifo
		t := topics[id.WorkQueueName()]
		t.Identity = id
		switch role {
		case topology.RoleDeadLetter:
			t.deadLetter = queue
		case topology.RoleParked:
			t.parked = queue
		default:
			t.work = queue
		}
		topics[id.WorkQueueName()] = t
	}
	if c.HasConsumerGroups() && group == "" {
		for name, t := range topics {
			topics[name] = v.withInferredGroup(t)
		}
	}
	return topics
}

// withInferredGroup infers a topic's consumer group from the name of its redrive target, which is TOPIC-GROUP plus the
// dead-letter suffix. It infers no group if a work queue named TOPIC-GROUP exists, because the target is then named
// after that queue.
func (v *Region) withInferredGroup(t foundTopic) foundTopic {
	target := v.Target(t.work)
	suffix := strings.TrimPrefix(t.DeadLetterQueueName(), t.Topic)
	group, ok := strings.CutSuffix(strings.TrimPrefix(target, t.Topic+"-"), suffix)
	if !ok || group == "" || t.work == "" || v.Queues[target] == nil {
		return t
	}
	id := t.Identity
	id.ConsumerGroup = group
	other := t.Identity
	other.Topic += "-" + group
	if id.DeadLetterQueueName() != target || id.Validate(topology.RoleWork) != nil || v.Queues[other.WorkQueueName()] != nil {
		return t
	}
	return foundTopic{Identity: id, work: t.work, deadLetter: target}
}

// deduplicateQueues ensures that each queue belongs to only one topic. Topics that have a work queue take precedence.
func deduplicateQueues(all []foundTopic) []foundTopic {
	isClaimed := map[string]bool{}
	claim := func(name *string) {
		if *name != "" && isClaimed[*name] {
			*name = ""
		}
		isClaimed[*name] = true
	}
	for _, hasWorkQueue := range []bool{true, false} {
		for i := range all {
			if t := &all[i]; (t.work != "") == hasWorkQueue {
				claim(&t.deadLetter)
				claim(&t.parked)
			}
		}
	}
	for i := range all {
		claim(&all[i].work)
	}
	return all
}

// assignCustomDeadLetters assigns each dead-letter queue with a custom name to a topic that redrives to it. It
// prefers a topic that the queue's redrive-allow policy admits, and otherwise picks the first. It also reassigns
// a queue that is named after a topic without a work queue.
func (v *Region) assignCustomDeadLetters(all []foundTopic) {
	owner := map[string]*foundTopic{}
	for i := range all {
		if t := &all[i]; t.work != "" && t.deadLetter != "" {
			owner[t.deadLetter] = t
		}
	}
	for _, mustMatch := range []bool{true, false} {
		for i := range all {
			t := &all[i]
			target := v.Target(t.work)
			if t.work == "" || v.Queues[target] == nil || owner[target] != nil {
				continue
			}
			if mustMatch && v.failureQueue(t.Identity, topology.RoleDeadLetter, target).Mismatch != nil {
				continue
			}
			t.customDeadLetter, owner[target] = target, t
		}
	}
	for i := range all {
		// Remove a dead-letter queue that is named after this topic but was assigned to another topic.
		if t := &all[i]; cmp.Or(owner[t.deadLetter], t) != t {
			t.deadLetter = ""
		}
	}
}
