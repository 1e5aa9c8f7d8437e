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
	// other is a dead-letter queue whose name the convention does not derive from the topic.
	other string
}

// parts counts the topic's queues that exist under the convention's names.
func (t foundTopic) parts() int {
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
		for name, t := range v.named(c, group) {
			if have, ok := best[name]; !ok || t.parts() > have.parts() {
				best[name] = t
			}
		}
	}
	all := slices.SortedFunc(maps.Values(best), func(a, b foundTopic) int { return strings.Compare(a.WorkQueueName(), b.WorkQueueName()) })
	all = apart(all)
	v.others(all)
	return slices.DeleteFunc(all, func(t foundTopic) bool {
		alone := t.deadLetter == "" && t.parked == "" && t.other == ""
		_, _, redrives := v.Queues[t.work].RedriveTarget()
		return alone && !redrives // nothing suggests that this queue is part of a topic
	})
}

// named groups the queues into topics by the convention's names. The key is the work queue's name.
func (v *Region) named(c topology.Convention, group string) map[string]foundTopic {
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
			topics[name] = v.grouped(t)
		}
	}
	return topics
}

// grouped infers a topic's consumer group from the name of its redrive target, unless a separate work queue named
// TOPIC-GROUP exists.
func (v *Region) grouped(t foundTopic) foundTopic {
	target := v.Target(t.work)
	ending := strings.TrimPrefix(t.DeadLetterQueueName(), t.Topic)
	group, ok := strings.CutSuffix(strings.TrimPrefix(target, t.Topic+"-"), ending)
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

// apart ensures that each queue belongs to only one topic. Topics that have a work queue take precedence.
func apart(all []foundTopic) []foundTopic {
	taken := map[string]bool{}
	take := func(name *string) {
		if *name != "" && taken[*name] {
			*name = ""
		}
		taken[*name] = true
	}
	for _, working := range []bool{true, false} {
		for i := range all {
			if t := &all[i]; (t.work != "") == working {
				take(&t.deadLetter)
				take(&t.parked)
			}
		}
	}
	for i := range all {
		take(&all[i].work)
	}
	return all
}

// others assigns each dead-letter queue with a custom name to a topic that redrives to it. It prefers a topic that the
// queue's redrive-allow policy admits, and otherwise picks the first. It also reassigns a queue that is named after a
// topic without a work queue.
func (v *Region) others(all []foundTopic) {
	owner := map[string]*foundTopic{}
	for i := range all {
		if t := &all[i]; t.work != "" && t.deadLetter != "" {
			owner[t.deadLetter] = t
		}
	}
	for _, fits := range []bool{true, false} {
		for i := range all {
			t := &all[i]
			target := v.Target(t.work)
			if t.work == "" || v.Queues[target] == nil || owner[target] != nil {
				continue
			}
			if fits && v.failureQueue(t.Identity, topology.RoleDeadLetter, target).Mismatch != nil {
				continue
			}
			t.other, owner[target] = target, t
		}
	}
	for i := range all {
		if t := &all[i]; cmp.Or(owner[t.deadLetter], t) != t {
			t.deadLetter = ""
		}
	}
}
