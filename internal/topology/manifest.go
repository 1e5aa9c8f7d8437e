package topology

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

//go:generate go run -C ../gen/manifestschema ./generate -out ../../../schemas/manifest.v1.json

// ManifestVersion is the version of the manifest that this package writes, and
// the newest it reads.
const ManifestVersion = 1

// Manifest is the document a topic resource computes and a consumer binds to.
// It is computed from configuration, never from live values, and holds no
// secrets. Fields are in the order in which they are written.
type Manifest struct {
	// Version is the manifest's version, 1.
	Version int `json:"version"`
	// Broker is the kind of broker: "rabbitmq", "sqs", "nats", "redis" or "kafka".
	Broker string `json:"broker"`
	// VHost is the virtual host that holds the topology; absent on other brokers than RabbitMQ.
	VHost string `json:"vhost,omitempty"`
	// Topic is the topic's name.
	Topic string `json:"topic"`
	// Convention names the naming and argument scheme.
	Convention Convention `json:"convention"`
	// ConsumerGroup is part of derived names if it is set.
	ConsumerGroup string `json:"consumer_group,omitempty"`
	// WorkQueue is the queue that is consumed; the first shard if a sequenced topic has shards.
	WorkQueue ManifestQueue `json:"work_queue"`
	// Sequence says that messages of one key are handled in order, and names their queues; absent if order is not
	// kept.
	Sequence *ManifestSequence `json:"sequence,omitempty"`
	// HoldQueues are the ladder, by tier; empty if the topic has no ladder.
	HoldQueues []ManifestHoldQueue `json:"hold_queues"`
	// RetryExchange routes retries to the hold queues; empty for the default exchange, or if there are no hold queues.
	RetryExchange string `json:"retry_exchange"`
	// DeadLetter receives messages that failed permanently; null if they are discarded.
	DeadLetter *ManifestTarget `json:"dead_letter"`
	// Parked receives unreadable messages; null if they are dead-lettered.
	Parked *ManifestTarget `json:"parked"`
	// Retry is the retry policy.
	Retry ManifestRetry `json:"retry"`
	// Paused says that consumers take no messages; absent unless it is true.
	Paused bool `json:"paused,omitempty"`
	// Final says how a permanently failed message leaves the work queue: "broker" (the queue's dead-letter exchange or
	// redrive policy moves it; without one it is dropped) or "publish" (the consumer publishes it to the dead-letter
	// queue, then acknowledges it).
	Final FinalMode `json:"final"`
	// Park says how Park is carried out: "reject" (as a failed message) or "publish" (to the parked target).
	Park ParkMode `json:"park"`
	// Headers are the headers in which the convention keeps a message's history.
	Headers Headers `json:"headers"`
	// Bindings are where the topic's messages come from.
	Bindings []ManifestBinding `json:"bindings"`
	// Fingerprint is a digest of every name, type and argument above; two manifests with the same one describe the same
	// topology.
	Fingerprint string `json:"fingerprint"`

	// Discovery is set if the manifest was read from a broker and not computed from configuration.
	Discovery *Discovery `json:"-"`
	// FileArgs are the command's arguments that select this manifest's file, quoted for a shell. They may be empty.
	FileArgs string `json:"-"`
	// IsDestination says that this is no topic, but a publisher's named destination. It has only what routing needs.
	IsDestination bool `json:"-"`
}

// FinalMode says how a permanently failed message leaves the work queue.
type FinalMode string

// The final modes.
const (
	FinalBroker  FinalMode = "broker"
	FinalPublish FinalMode = "publish"
)

// ManifestQueue is a queue with its arguments.
type ManifestQueue struct {
	// Name is the queue's name.
	Name string `json:"name"`
	// Type is the queue's type: "classic" or "quorum" on RabbitMQ, "standard" or "fifo" on SQS. Under the custom
	// convention it is absent for RabbitMQ queues other than the work queue.
	Type QueueType `json:"type,omitempty"`
	// URL is the queue's URL on SQS; absent on RabbitMQ.
	URL string `json:"url,omitempty"`
	// ARN is the queue's Amazon Resource Name; absent on RabbitMQ.
	ARN string `json:"arn,omitempty"`
	// Arguments are all of the queue's arguments, x-queue-type included; absent on SQS.
	Arguments Arguments `json:"arguments,omitzero"`
	// Attributes are the queue's attributes on SQS, except its access policy; absent on RabbitMQ. A dead-letter or
	// parked queue has at most its encryption key here.
	Attributes SQSAttributes `json:"attributes,omitempty"`
	// JetStream is the queue's stream and consumer on NATS; absent on other brokers.
	JetStream *JetStreamQueue `json:"jetstream,omitempty"`
	// Redis is the queue's stream and consumer group on Redis; absent on other brokers.
	Redis *RedisQueue `json:"redis,omitempty"`
	// Kafka is the queue's topic and consumer group on Kafka; absent on other brokers.
	Kafka *KafkaQueue `json:"kafka,omitempty"`
}

// SQSAttributes are the attributes of a queue on Amazon SQS, by name. Package sqstopology reads them.
type SQSAttributes map[string]string

// ManifestSequence is how a sequenced topic keeps messages of one key in order:
// its queues have x-single-active-consumer, so that one consumer at a time
// receives the messages of each. On SQS its queue is a FIFO queue.
type ManifestSequence struct {
	// Exchange spreads messages over the shards by their routing key, which is their key; empty if there are no shards.
	Exchange string `json:"exchange"`
	// Shards are the queues that are consumed, each separately; empty if the work queue is the only one.
	Shards []ManifestQueue `json:"shards"`
}

// ManifestHoldQueue is a hold queue of the ladder.
type ManifestHoldQueue struct {
	ManifestQueue
	// Delay is how long the queue holds a message.
	Delay Duration `json:"delay"`
	// Tier and Shard place the queue in the ladder, both from 0. In the ladder of a sequenced topic with shards, Shard is
	// the one that messages return to.
	Tier  int `json:"tier"`
	Shard int `json:"shard"`
	// Route is the route to the queue; absent if the retry exchange routes to it by its name.
	Route *ManifestRoute `json:"route,omitempty"`
}

// ManifestRoute is an exchange and a routing key.
type ManifestRoute struct {
	// Exchange is the exchange to publish to; empty is the default exchange.
	Exchange string `json:"exchange"`
	// RoutingKey is the key to publish with.
	RoutingKey string `json:"routing_key"`
}

// HoldTarget returns a hold queue together with the exchange and routing key that route to it.
func (m Manifest) HoldTarget(q ManifestHoldQueue) *ManifestTarget {
	if q.Route != nil {
		return &ManifestTarget{ManifestQueue: q.ManifestQueue, Exchange: q.Route.Exchange, RoutingKey: q.Route.RoutingKey}
	}
	return &ManifestTarget{ManifestQueue: q.ManifestQueue, Exchange: m.RetryExchange, RoutingKey: q.Name}
}

// ManifestTarget is a queue that a consumer publishes to, with the route to it.
type ManifestTarget struct {
	ManifestQueue
	// Exchange and RoutingKey route to the queue; an empty exchange is the default one. On SQS, which has no exchanges, the
	// routing key is the queue's name.
	Exchange   string `json:"exchange"`
	RoutingKey string `json:"routing_key"`
}

// ManifestRetry is the retry policy.
type ManifestRetry struct {
	// Strategy says where a retry waits.
	Strategy Strategy `json:"strategy"`
	// MaxRetries is the number of Retry outcomes that are honoured; 0 is none.
	MaxRetries int `json:"max_retries"`
	// Delays are the tiers, in the order of retries; the last one repeats. Empty under the broker_delayed strategy.
	Delays []Duration `json:"delays"`
	// DelayMin and DelayMax are the waits of the broker_delayed strategy: min(delay_min * retries, delay_max). Absent
	// under the others.
	DelayMin Duration `json:"delay_min,omitempty"`
	DelayMax Duration `json:"delay_max,omitempty"`
	// HoldFrom is the shortest delay that the hybrid strategy waits in a hold queue; absent under the others.
	HoldFrom Duration `json:"hold_from,omitempty"`
	// GiveUpAfter is the age at which a message is no longer retried; absent is never.
	GiveUpAfter Duration `json:"give_up_after,omitempty"`
	// Jitter is the factor by which waits in the consumer vary both ways.
	Jitter float64 `json:"jitter"`
	// ConsumerTimeout is how long the broker lets a consumer hold a delivery; on SQS, how long a message may stay invisible.
	ConsumerTimeout Duration `json:"consumer_timeout"`
}

// Describe returns the strategy, the retries and their delays in words.
func (r ManifestRetry) Describe() string {
	if r.MaxRetries == 0 {
		return "no retries"
	}

	text := fmt.Sprintf("%s, max_retries %d", r.Strategy, r.MaxRetries)
	if len(r.Delays) > 0 {
		text += fmt.Sprintf(", delays %v", r.Delays)
	} else {
		text += fmt.Sprintf(", delays from %s to %s", r.DelayMin, r.DelayMax)
	}
	if r.GiveUpAfter > 0 {
		text += fmt.Sprintf(", give_up_after %s", r.GiveUpAfter)
	}
	return text
}

// ManifestBinding is where some of the topic's messages come from.
type ManifestBinding struct {
	// Exchange is the exchange that the work queue is bound to, or the exchange of a sequence.
	Exchange string `json:"exchange"`
	// RoutingKey is the binding's key or pattern; it may be empty.
	RoutingKey string `json:"routing_key"`
	// Arguments are the binding's arguments, such as what a headers exchange matches; absent if there are none.
	Arguments Arguments `json:"arguments,omitempty"`
}

// WorkQueues returns the queues that consumers read, each separately: the shards of a sequenced topic, or else the
// single work queue. A discovered manifest may have none.
func (m Manifest) WorkQueues() []ManifestQueue {
	if m.Discovery != nil && m.WorkQueue.Name == "" {
		return nil
	}
	if m.Sequence != nil && len(m.Sequence.Shards) > 0 {
		return m.Sequence.Shards
	}
	return []ManifestQueue{m.WorkQueue}
}

// FailureTargets returns the dead-letter queue and the parked queue, if the topic has them.
func (m Manifest) FailureTargets() []*ManifestTarget {
	return slices.DeleteFunc([]*ManifestTarget{m.DeadLetter, m.Parked}, func(t *ManifestTarget) bool { return t == nil })
}

// Owns reports whether the named queue belongs to the topic. Former hold queues and shards count too. An empty name
// stands for a message that does not record where it failed. Such a message normally belongs to the topic. With the
// [Custom] convention, it does only if the dead-letter and parked queues are named after the topic, because other
// topics may otherwise share them.
func (m Manifest) Owns(queue string) bool {
	matchesName := func(q ManifestQueue) bool { return q.Name == queue }
	switch {
	case m.Discovery != nil && m.Discovery.WholeQueue:
		return true
	case queue == "":
		return m.Convention != Custom || m.namedAfterTopic(m.DeadLetter) && m.namedAfterTopic(m.Parked)
	case slices.ContainsFunc(m.WorkQueues(), matchesName),
		slices.ContainsFunc(m.HoldQueues, func(q ManifestHoldQueue) bool {
			return matchesName(q.ManifestQueue)
		}):
		return true
	case m.DeadLetter != nil && matchesName(m.DeadLetter.ManifestQueue),
		m.Parked != nil && matchesName(m.Parked.ManifestQueue):
		return true
	}
	return m.Convention.baseOf(queue) == m.Convention.baseOf(m.WorkQueue.Name)
}

// namedAfterTopic reports whether a queue's name is the topic's name plus one more word, as in "orders_error" and
// Spring's "error.orders". It also returns true for a nil queue.
func (m Manifest) namedAfterTopic(queue *ManifestTarget) bool {
	if queue == nil || queue.Name == "error."+m.Topic {
		return true
	}
	rest, found := strings.CutPrefix(strings.TrimSuffix(queue.Name, ".fifo"), strings.TrimSuffix(m.Topic, ".fifo"))
	return found && strings.LastIndexAny(rest, "-_.:") == 0
}

// Encode writes the manifest as indented JSON that is the same, byte for byte,
// on every machine.
func (m Manifest) Encode() []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(m.withEmptyLists()); err != nil {
		panic(fmt.Sprintf("topology: a manifest always encodes: %v", err)) // arguments are normalised JSON values
	}
	return b.Bytes()
}

// withEmptyLists replaces nil lists with empty lists, as the manifest's schema requires.
func (m Manifest) withEmptyLists() Manifest {
	m.HoldQueues = append([]ManifestHoldQueue{}, m.HoldQueues...)
	m.Bindings = append([]ManifestBinding{}, m.Bindings...)
	m.Retry.Delays = append([]Duration{}, m.Retry.Delays...)
	if m.Sequence != nil {
		m.Sequence = &ManifestSequence{Exchange: m.Sequence.Exchange, Shards: append([]ManifestQueue{}, m.Sequence.Shards...)}
	}
	return m
}

// PolicyDigest identifies the whole manifest, including the retry policy and a pause.
func (m Manifest) PolicyDigest() string {
	sum := sha256.Sum256(m.Encode())
	return hex.EncodeToString(sum[:6])
}

// Digest computes the fingerprint. It covers every name, type and argument, but not the retry policy. The fields
// are listed explicitly, so that a new manifest field does not change the fingerprints of existing manifests.
func (m Manifest) Digest() string {
	m = m.withEmptyLists()
	sum := sha256.Sum256([]byte(CanonicalJSON(struct {
		Broker        string              `json:"broker"`
		VHost         string              `json:"vhost"`
		Topic         string              `json:"topic"`
		Convention    Convention          `json:"convention"`
		ConsumerGroup string              `json:"consumer_group"`
		WorkQueue     ManifestQueue       `json:"work_queue"`
		Sequence      *ManifestSequence   `json:"sequence,omitempty"`
		HoldQueues    []ManifestHoldQueue `json:"hold_queues"`
		RetryExchange string              `json:"retry_exchange"`
		DeadLetter    *ManifestTarget     `json:"dead_letter"`
		Parked        *ManifestTarget     `json:"parked"`
		Bindings      []ManifestBinding   `json:"bindings"`
	}{
		m.Broker, m.VHost, m.Topic, m.Convention, m.ConsumerGroup, m.WorkQueue, m.Sequence,
		m.HoldQueues, m.RetryExchange, m.DeadLetter, m.Parked, m.Bindings,
	})))
	return "sha256:" + hex.EncodeToString(sum[:])
}
