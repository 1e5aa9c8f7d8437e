// Package kafkaadmin reads, checks and changes topics and consumer groups on Apache Kafka. [Check] says what a [Change]
// would do to records, [Write] applies it, and [Verify] compares a manifest with the cluster.
package kafkaadmin

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Queues are the Kafka topics of one Terraform resource, and how they are read.
type Queues struct {
	// Topics are the Kafka topics that the resource owns, and the work topic even if it is managed elsewhere.
	Topics  []topology.KafkaQueue
	Sources []Source
	// SizedBy names the work topic from whose max.message.bytes the limits of the retry, replay, dead-letter and parked
	// topics are derived. It is "" if the resource configures a size limit.
	SizedBy string
}

// Source is a Kafka topic that consumers read. A change must not leave its unread records without a reader.
type Source struct {
	// Group reads the topic. It is "" if the resource does not know its readers.
	Topic, Group string
	// ExpectsRecords says that records can keep arriving, as in a work topic. The topic then counts as in use while the
	// group has consumers, even if they have read everything.
	ExpectsRecords bool
}

// Owned lists the Kafka topics that the resource owns.
func (q Queues) Owned() (names []string) {
	for _, t := range q.Topics {
		if !t.Existing {
			names = append(names, t.Topic)
		}
	}
	return names
}

func (q Queues) topic(name string) (topology.KafkaQueue, bool) {
	i := slices.IndexFunc(q.Topics, func(t topology.KafkaQueue) bool { return t.Topic == name })
	if i < 0 {
		return topology.KafkaQueue{}, false
	}
	return q.Topics[i], true
}

func (q Queues) source(topic string) (Source, bool) {
	i := slices.IndexFunc(q.Sources, func(s Source) bool { return s.Topic == topic })
	if i < 0 {
		return Source{}, false
	}
	return q.Sources[i], true
}

// Change describes one Terraform resource's change to the cluster. From is empty in a create, and To in a destroy.
//
// Clients keep the names of their manifest until they are redeployed. An update therefore retires the Kafka topics
// that it no longer uses: they stay until a destroy, or until a change accepts their loss.
type Change struct {
	From, To Queues
	// Retired are the Kafka topics that earlier changes retired, and FormerGroups the groups that they stopped using.
	Retired, FormerGroups []string
	// Replace says that From is destroyed before To is created.
	Replace bool
	// FailureQueue says that the resource is a dead-letter or parked queue.
	FailureQueue bool
	// Wait is how long a record can wait in the work topic for its retries after the change. FormerWait is the same
	// time before the change.
	Wait, FormerWait time.Duration
	// Sequenced says that the records of a key must stay in order.
	Sequenced bool
	// StartAtEnd makes a new group skip the records that an existing work topic has.
	StartAtEnd bool
	// GroupAssumed says that terraform import guessed the consumer group in From by the naming convention.
	GroupAssumed bool
	// AcceptLoss allows findings with the rule [topology.ChangeLoses].
	AcceptLoss bool
	// Applying says that the change is about to be written.
	Applying bool
}

func (c Change) destroys() bool { return c.Replace || len(c.To.Topics) == 0 }

// PreviousTopics lists the Kafka topics that the resource owns before the change, sorted.
func (c Change) PreviousTopics() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(c.From.Owned(), c.Retired...))))
}

// RemovedTopics lists the Kafka topics that the change retires, keeps retired or deletes. A topic that To names as
// existing is not listed, because it is managed elsewhere from then on.
func (c Change) RemovedTopics() []string {
	return slices.DeleteFunc(c.PreviousTopics(), func(name string) bool {
		_, isKept := c.To.topic(name)
		return isKept && !c.Replace
	})
}

// Deletes reports whether the change deletes the topics of [Change.RemovedTopics].
func (c Change) Deletes() bool { return c.destroys() || c.AcceptLoss }
