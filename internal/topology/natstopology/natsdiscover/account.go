// Package natsdiscover finds the topics among the streams and consumers of a NATS account. It does no I/O.
//
// NATS does not record where failed messages go, so only names link a topic to its dead-letter and parked queues.
package natsdiscover

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Account is the streams of an account, sorted by name.
type Account []Stream

// Stream is a live stream with its durable consumers.
type Stream struct {
	Name      string
	Settings  topology.JetStreamSettings
	Consumers []Consumer
	// AllConsumers counts durable and ephemeral consumers. Ephemeral lists the names of the ephemeral consumers.
	AllConsumers int
	Ephemeral    []string
	// IsInCluster is true if the stream could have several replicas.
	IsInCluster bool
	// Config has the settings that Settings omits. Messages and Bytes are what the stream stores.
	Config          natstopology.Config
	Messages, Bytes uint64
}

// Consumer is a live durable consumer.
type Consumer struct {
	Name     string
	Settings topology.JetStreamSettings
	// Expires is the consumer's inactive_threshold. Settings omits the threshold if the stream imposes it.
	Expires string
	// Stranded is the number of messages that reached max_deliver, and are still in a work queue.
	Stranded uint64
	// Config has the settings that Settings omits.
	Config   natstopology.Config
	IsPaused bool
}

// Role infers the stream's role from its name and subject.
func (s Stream) Role() topology.Role {
	// Without a topic, the derived names are just the suffixes.
	var suffixes topology.Names
	switch {
	case s.Settings[natstopology.Subjects] != s.Name:
	case strings.HasSuffix(s.Name, suffixes.DeadLetterQueue()):
		return topology.RoleDeadLetter
	case strings.HasSuffix(s.Name, suffixes.ParkedQueue()):
		return topology.RoleParked
	}
	return topology.RoleWork
}

func (s Stream) isWorkQueue() bool {
	return s.Settings[natstopology.Retention] == natstopology.RetentionWorkQueue
}

// Topic is a consumer of a stream that is not a dead-letter or parked queue.
type Topic struct {
	Name   string
	Stream Stream
	// Consumer is a placeholder without settings if a work-queue stream has no durable consumer.
	Consumer Consumer
	// DeadLetterQueue and ParkedQueue are the streams that are named after the topic, or "".
	DeadLetterQueue, ParkedQueue string
}

// OwnsStream reports whether the stream exists for this topic alone.
func (t Topic) OwnsStream() bool {
	return t.Name == t.Stream.Name && t.Stream.isWorkQueue() && len(t.Stream.Consumers) <= 1 &&
		t.Consumer.Settings[natstopology.FilterSubjects] == ""
}

// Topics lists the topics. A consumer called NAME-consumer gives the topic NAME. Otherwise the topic takes the stream's
// name if [Topic.OwnsStream] is true, and the consumer's name if not.
func (a Account) Topics() []Topic {
	var topics []Topic
	nameCounts, roles := map[string]int{}, map[string]topology.Role{}
	for _, s := range a {
		roles[s.Name] = s.Role()
		if s.Role() != topology.RoleWork {
			nameCounts[s.Name]++
			continue
		}
		consumers := s.Consumers
		if len(consumers) == 0 && s.isWorkQueue() {
			consumers = []Consumer{{Name: natstopology.ConsumerName(s.Name)}}
		}
		for _, c := range consumers {
			t := Topic{Name: s.Name, Stream: s, Consumer: c}
			if name, ok := strings.CutSuffix(c.Name, natstopology.ConsumerName("")); ok && name != "" {
				t.Name = name
			} else if !t.OwnsStream() {
				t.Name = c.Name
			}
			nameCounts[t.Name]++
			topics = append(topics, t)
		}
	}
	for i := range topics {
		t := &topics[i]
		// If the name is ambiguous, use STREAM-CONSUMER, and append underscores until that is unique.
		if nameCounts[t.Name] > 1 && !t.OwnsStream() {
			for t.Name = t.Stream.Name + "-" + t.Consumer.Name; nameCounts[t.Name] > 0; {
				t.Name += "_"
			}
			nameCounts[t.Name]++
		}
		names := topology.Names{Topic: t.Name}
		if roles[names.DeadLetterQueue()] == topology.RoleDeadLetter {
			t.DeadLetterQueue = names.DeadLetterQueue()
		}
		if roles[names.ParkedQueue()] == topology.RoleParked {
			t.ParkedQueue = names.ParkedQueue()
		}
	}
	return topics
}

// Manifests describes each topic, and each dead-letter or parked queue that belongs to no topic.
func (a Account) Manifests() []topology.Manifest {
	template := topology.Manifest{
		Version: topology.ManifestVersion, Broker: natstopology.Name, Convention: topology.Redeliver, Headers: natstopology.Headers(topology.Redeliver),
		Retry: topology.ManifestRetry{Strategy: topology.InPlace}, Final: topology.FinalPublish, Park: topology.ParkPublish,
	}
	var topics []topology.Manifest
	for _, t := range a.Topics() {
		q := &topology.JetStreamQueue{
			Stream: t.Stream.Name, Existing: true, Consumer: t.Consumer.Name, ConsumerSettings: t.Consumer.Settings,
			Subjects: natstopology.ListOf(t.Consumer.Settings, natstopology.FilterSubjects),
		}
		if t.OwnsStream() {
			q.Existing, q.StreamSettings, q.Subjects = false, t.Stream.Settings, natstopology.ListOf(t.Stream.Settings, natstopology.Subjects)
		}
		m := template
		m.Topic, m.WorkQueue = t.Name, topology.ManifestQueue{Name: t.Name, JetStream: q}
		m.DeadLetter, m.Parked = natstopology.Target(t.DeadLetterQueue), natstopology.Target(t.ParkedQueue)
		// A dead-letter queue with a custom name looks like a topic whose subject is its name. Leave InUse false for
		// such a stream, so that it can still be scanned for dead letters.
		mayHoldDeadLetters := t.OwnsStream() && slices.Equal(q.Subjects, []string{t.Name})
		m.Discovery, m.Fingerprint = &topology.Discovery{ByName: []string{t.DeadLetterQueue, t.ParkedQueue}, InUse: !mayHoldDeadLetters}, m.Digest()
		topics = append(topics, m)
	}
	var failureQueues []string
	roles := map[string]topology.Role{}
	for _, s := range a {
		roles[s.Name] = s.Role()
		if s.Role() != topology.RoleWork {
			failureQueues = append(failureQueues, s.Name)
		}
	}
	return topology.WithStandaloneQueues(topics, failureQueues, func(name string) topology.Manifest {
		return template.Standalone(roles[name], natstopology.Target(name).ManifestQueue)
	})
}
