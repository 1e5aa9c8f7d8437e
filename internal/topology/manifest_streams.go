package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// StreamQueue is the broker-specific part of a manifest queue on a stream-based broker: NATS, Redis or Kafka.
type StreamQueue interface {
	fmt.Stringer
	// Address names the stream, and the consumer or group that reads it.
	Address() (stream, reader string)
}

// Stream returns the queue's broker-specific part on a stream-based broker, and nil on other brokers.
func (q ManifestQueue) Stream() StreamQueue {
	switch {
	case q.JetStream != nil:
		return q.JetStream
	case q.Redis != nil:
		return q.Redis
	case q.Kafka != nil:
		return q.Kafka
	}
	return nil
}

// Group tells the consumers of one topic apart. It is the topic's consumer_group, or else the name of its Kafka group,
// Redis group or NATS consumer. It is empty if the topic has none of them.
func (m Manifest) Group() string { return cmp.Or(m.ConsumerGroup, m.WorkQueue.Reader()) }

// HasGroup reports whether a name is the topic's consumer_group, or its group's name on the broker.
func (m Manifest) HasGroup(name string) bool {
	return name != "" && (name == m.ConsumerGroup || name == m.WorkQueue.Reader())
}

// Reader returns the group or consumer that reads the queue on a stream-based broker, and "" on other brokers.
func (q ManifestQueue) Reader() string {
	stream := q.Stream()
	if stream == nil {
		return ""
	}

	_, reader := stream.Address()
	return reader
}

// ConsumerSuffix follows a queue's name in the default name of its NATS consumer.
const ConsumerSuffix = "-consumer"

// HasDefaultReader reports whether the name of a queue's Redis group or NATS consumer follows from the queue's name.
func (q ManifestQueue) HasDefaultReader() bool {
	switch {
	case q.JetStream != nil:
		return q.JetStream.Consumer == q.Name+ConsumerSuffix
	case q.Redis != nil && q.Redis.Stream == q.Name:
		return q.Redis.Group == string(Redeliver) || q.Redis.Group == string(Shove)
	case q.Redis != nil:
		return q.Redis.Group == q.Name
	}
	return false
}

// RecordGroup adds [HeaderFailedGroup] to set, the new headers of a dead letter that failed in this work queue. Only a
// replay on NATS or Redis reads it. A stream's owner with a default group adds it only to replace an old value.
func (q ManifestQueue) RecordGroup(set, original map[string]any) {
	if q.JetStream == nil && q.Redis == nil {
		return
	}

	isExisting := q.JetStream != nil && q.JetStream.Existing || q.Redis != nil && q.Redis.Existing
	if isExisting || !q.HasDefaultReader() || original[HeaderFailedGroup] != nil {
		stream, group := q.Stream().Address()
		set[HeaderFailedGroup] = stream + "/" + group
	}
}

// RecordedGroup reads [HeaderFailedGroup]; "" if it is missing. A group of another stream keeps that stream as a
// prefix, so that it is not taken for a group of this queue's stream.
func (q ManifestQueue) RecordedGroup(headers map[string]any) string {
	stream, _ := q.Stream().Address()
	return strings.TrimPrefix(HeaderText(headers[HeaderFailedGroup]), stream+"/")
}

// domain returns the queue's JetStream domain, or "" if it has none.
func (q ManifestQueue) domain() string {
	if q.JetStream == nil {
		return ""
	}
	return q.JetStream.Domain
}

// RedisQueue is a queue on Redis: a stream and a consumer group of it.
type RedisQueue struct {
	// Stream is the stream's key.
	Stream string `json:"stream"`
	// Existing says that the stream is managed elsewhere: only the group belongs to the topic, and nothing is trimmed.
	Existing bool `json:"existing,omitempty"`
	// Group is the consumer group's name.
	Group string `json:"group"`
	// BodyField is the field of an entry that holds the message's body. The other fields are its headers.
	BodyField string `json:"body_field"`
	// Lease is how soon the entries of a crashed consumer are claimed by another.
	Lease Duration `json:"lease"`
	// KeepAcked is the age until which entries stay in the stream after every group has acked them; absent is not at all.
	KeepAcked Duration `json:"keep_acked,omitempty"`
}

// String describes the queue on one line.
func (q RedisQueue) String() string {
	return fmt.Sprintf("stream=%s group=%s body_field=%s lease=%s keep_acked=%s", q.Stream, q.Group, q.BodyField, q.Lease, q.KeepAcked)
}

// Address implements [StreamQueue].
func (q RedisQueue) Address() (stream, reader string) { return q.Stream, q.Group }

// JetStreamQueue is a queue on NATS JetStream: a stream and a durable pull consumer of it.
type JetStreamQueue struct {
	// Stream is the stream's name.
	Stream string `json:"stream"`
	// Domain is the JetStream domain of all the topic's streams. Only the work queue can have it.
	Domain string `json:"domain,omitempty"`
	// Existing says that the stream is managed elsewhere, and only the consumer belongs to the topic.
	Existing bool `json:"existing,omitempty"`
	// Subjects are the subjects of the queue's messages, and can have wildcards; absent for all subjects of an existing stream.
	Subjects []string `json:"subjects,omitempty"`
	// Consumer is the durable consumer's name.
	Consumer string `json:"consumer"`
	// StreamSettings are the stream's settings; absent for an existing stream, and for a dead-letter or parked queue.
	StreamSettings JetStreamSettings `json:"stream_settings,omitempty"`
	// ConsumerSettings are the consumer's settings; absent for a dead-letter or parked queue.
	ConsumerSettings JetStreamSettings `json:"consumer_settings,omitempty"`
}

// String describes the queue on one line.
func (q JetStreamQueue) String() string {
	words := []string{"stream=" + q.Stream, "consumer=" + q.Consumer}
	for _, settings := range []JetStreamSettings{q.StreamSettings, q.ConsumerSettings} {
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			words = append(words, name+"="+settings[name])
		}
	}
	return strings.Join(words, " ")
}

// Address implements [StreamQueue].
func (q JetStreamQueue) Address() (stream, reader string) { return q.Stream, q.Consumer }

// JetStreamSettings are the settings of a stream or consumer, by their names in the JetStream API. Package natstopology
// reads them.
type JetStreamSettings map[string]string

// KafkaQueue is a queue on Apache Kafka: a Kafka topic and a consumer group of it.
type KafkaQueue struct {
	// Topic is the Kafka topic's name.
	Topic string `json:"topic"`
	// Existing says that the Kafka topic is managed elsewhere.
	Existing bool `json:"existing,omitempty"`
	// Group is the consumer group's id. That of a dead-letter or parked queue records what was replayed or purged.
	Group string `json:"group"`
	// ReplayTopic is a Kafka topic for replays, which only this group reads; absent if they go to the work topic.
	ReplayTopic string `json:"replay_topic,omitempty"`
	// Draining lists hold queues that consumers read and no longer write to; absent unless this is the work queue.
	Draining []KafkaSource `json:"draining,omitempty"`
	// Partitions is the number of partitions; absent unless this is the topic's own work queue.
	Partitions int32 `json:"partitions,omitempty"`
	// ReplicationFactor is the number of replicas; absent if the configuration leaves it to the default.
	ReplicationFactor int16 `json:"replication_factor,omitempty"`
	// Configs are the topic configs that are managed; absent unless this is the topic's own work queue.
	Configs map[string]string `json:"configs,omitempty"`
	// AcceptsSizeLimits allows retention.bytes on all queues but hold queues; absent unless this is the work queue.
	AcceptsSizeLimits bool `json:"accepts_size_limits,omitempty"`
}

// KafkaSource is a hold queue on Kafka, and the consumer group that reads it.
type KafkaSource struct {
	// Topic is the Kafka topic's name.
	Topic string `json:"topic"`
	// Group is the consumer group's id.
	Group string `json:"group"`
	// Delay is how long a record waits there.
	Delay Duration `json:"delay"`
}

// String describes the queue on one line.
func (q KafkaQueue) String() string {
	words := []string{"topic=" + q.Topic, "group=" + q.Group}
	if q.ReplayTopic != "" {
		words = append(words, "replay_topic="+q.ReplayTopic)
	}
	for _, hold := range q.Draining {
		words = append(words, "draining="+hold.Topic)
	}
	if q.Partitions > 0 {
		words = append(words, fmt.Sprint("partitions=", q.Partitions))
	}
	if q.ReplicationFactor > 0 {
		words = append(words, fmt.Sprint("replication_factor=", q.ReplicationFactor))
	}
	for _, name := range slices.Sorted(maps.Keys(q.Configs)) {
		words = append(words, name+"="+q.Configs[name])
	}
	return strings.Join(words, " ")
}

// Address implements [StreamQueue].
func (q KafkaQueue) Address() (stream, reader string) { return q.Topic, q.Group }
