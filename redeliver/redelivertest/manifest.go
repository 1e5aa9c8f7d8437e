package redelivertest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Topic describes a topic for tests that have no real manifest. Each zero value is the default of Terraform's topic
// resource, except for DeadLetterVia and that the topic has a dead-letter queue.
type Topic struct {
	// Broker is "rabbitmq", "sqs", "nats", "redis" or "kafka". Defaults to "rabbitmq".
	Broker string
	// Name is the topic's name. Defaults to "orders".
	Name string
	// Convention names the queues: "redeliver", "shove", "acemq", "rabbitkit", "queuey" or "custom". Defaults to
	// "redeliver", or to "custom" under the strategy "dead_letter_loop".
	Convention string
	// QueueType is "quorum" or "classic". Defaults to the convention's.
	QueueType string
	// Strategy is how retries wait: "in_place", "broker_delayed", "republish", "hybrid" or "dead_letter_loop". Defaults to
	// "in_place".
	Strategy string
	// MaxRetries is the maximum number of retries; redeliver.NoRetries is none. Defaults to 10.
	MaxRetries int
	// Delays are the delays of retries; the last one repeats. Under "republish" and "hybrid" each has a hold queue.
	// Defaults to 5s, 30s and 2m, to 5s under "dead_letter_loop", or to none under "broker_delayed".
	Delays []time.Duration
	// DelayMin and DelayMax are the waits of "broker_delayed": DelayMin times the number of retries, at most DelayMax.
	// Default to 5s and 2m with that strategy.
	DelayMin, DelayMax time.Duration
	// HoldFrom is the shortest delay that "hybrid" waits in a hold queue. Defaults to 30s with that strategy.
	HoldFrom time.Duration
	// GiveUpAfter is the age at which a message is no longer retried. Defaults to no limit.
	GiveUpAfter time.Duration
	// NoDeadLetterQueue discards messages that fail permanently.
	NoDeadLetterQueue bool
	// ParkedQueue adds a parked queue for unreadable messages. The conventions "redeliver" and "acemq" support it.
	ParkedQueue bool
	// MaxPriority is the classic work queue's highest priority. Defaults to the convention's.
	MaxPriority int
	// Sequenced keeps the messages of a key in order; on Amazon SQS the queues are FIFO queues, and a message's
	// RoutingKey is its group. Shards is the number of queues that such a topic is spread over with the convention
	// "shove".
	Sequenced bool
	Shards    int

	// DeadLetterVia is how a message that failed permanently is dead-lettered: "reject" or "publish" on RabbitMQ,
	// "redrive" or "send" on Amazon SQS. Defaults to the first. Terraform defaults to the second.
	DeadLetterVia string

	// The remaining fields apply to Amazon SQS, NATS and Redis, which ignore QueueType, MaxPriority and Shards and accept
	// only the strategy "in_place". NATS and Redis also ignore DeadLetterVia, and refuse Sequenced.
	// Kafka accepts "in_place" and "republish", the conventions "redeliver", "shove" and "spring", Sequenced and Retention.

	// VisibilityTimeout is how long a message stays invisible after its consumer has stopped: ack_wait on NATS, and
	// lease on Redis. Defaults to 30s.
	VisibilityTimeout time.Duration
	// Retention is how long the work queue keeps a message. Defaults to four days, and to no limit on NATS. Redis
	// refuses it. On Amazon SQS, Terraform defaults to 14 days.
	Retention time.Duration
}

// Manifest builds a topic's manifest. It fails the test if Terraform would reject the topic.
func Manifest(t testing.TB, topic Topic) redeliver.Manifest {
	t.Helper()
	doc, err := topic.manifest()
	if err != nil {
		t.Fatalf("building the manifest of a topic: %v", err)
	}
	m, err := redeliver.ParseManifest(doc.Encode())
	if err != nil {
		t.Fatalf("building the manifest of a topic: %v", err)
	}
	return m
}

// manifestBuilders has the function that builds a topic's manifest, by broker name.
var manifestBuilders = map[string]func(Topic) (topology.Manifest, error){
	rmqtopology.Name:   func(topic Topic) (topology.Manifest, error) { return topic.spec().Manifest() },
	sqstopology.Name:   func(topic Topic) (topology.Manifest, error) { return topic.sqsSpec(topic.spec()).Manifest() },
	natstopology.Name:  Topic.natsManifest,
	redistopology.Name: Topic.redisManifest,
	kafkatopology.Name: Topic.kafkaManifest,
}

func (topic Topic) manifest() (topology.Manifest, error) {
	build, ok := manifestBuilders[cmp.Or(topic.Broker, rmqtopology.Name)]
	if !ok {
		return topology.Manifest{}, fmt.Errorf("there is no broker %q: use one of %q", topic.Broker, brokers.All.Names())
	}
	return build(topic)
}

// sqsSpec converts the topic to Amazon SQS, with a placeholder account.
func (topic Topic) sqsSpec(spec rmqtopology.Spec) sqstopology.Spec {
	s := sqstopology.Spec{
		Identity: sqstopology.Identity{
			Topic: spec.Topic, Convention: spec.Convention, FIFO: topic.Sequenced, Region: "us-east-1", Account: "000000000000",
		},
		QueueSettings: sqstopology.QueueSettings{VisibilityTimeout: topic.VisibilityTimeout, Retention: topic.Retention},
		DeadLetterVia: sqstopology.DeadLetterVia(topic.DeadLetterVia), AllowMessageLoss: spec.AllowMessageLoss, Park: spec.Park,
		Retry: spec.Retry,
	}
	s.Retry.LastDelayRepeats = false // the last delay always repeats on SQS
	if !topic.NoDeadLetterQueue {
		s.DeadLetterQueue = cmp.Or(s.DeadLetterQueueName(), spec.DeadLetterQueue)
	}
	if topic.ParkedQueue {
		s.ParkedQueue = cmp.Or(s.ParkedQueueName(), spec.ParkedQueue)
	}
	return s
}

// natsManifest builds the topic's manifest for NATS JetStream.
func (topic Topic) natsManifest() (topology.Manifest, error) {
	if topic.Sequenced {
		return topology.Manifest{}, errors.New("a topic on NATS cannot keep order: leave Sequenced unset")
	}
	spec := topic.spec()
	spec.Retry.LastDelayRepeats = false // the last delay always repeats on NATS
	return natstopology.Spec{
		Names: topology.Names{Topic: spec.Topic, Convention: spec.Convention}, StreamOptions: natstopology.StreamOptions{MaxAge: topic.Retention},
		AckWait: topic.VisibilityTimeout, DeadLetterQueue: spec.DeadLetterQueue, ParkedQueue: spec.ParkedQueue,
		AllowMessageLoss: spec.AllowMessageLoss, Retry: spec.Retry,
	}.Manifest()
}

// redisManifest builds the topic's manifest for Redis Streams.
func (topic Topic) redisManifest() (topology.Manifest, error) {
	if topic.Sequenced || topic.Retention != 0 {
		return topology.Manifest{}, errors.New("a topic on Redis keeps no order and has no retention: leave Sequenced and Retention unset")
	}
	spec := topic.spec()
	spec.Retry.LastDelayRepeats = false // the last delay always repeats on Redis
	s := redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: spec.Topic, Convention: spec.Convention}},
		Lease:    topic.VisibilityTimeout, AllowMessageLoss: spec.AllowMessageLoss, Retry: spec.Retry,
	}
	if !topic.NoDeadLetterQueue {
		s.DeadLetterQueue = s.FailureKey(topology.RoleDeadLetter)
	}
	if topic.ParkedQueue {
		s.ParkedQueue = s.FailureKey(topology.RoleParked)
	}
	return s.Manifest()
}

// kafkaManifest builds the topic's manifest for Apache Kafka.
func (topic Topic) kafkaManifest() (topology.Manifest, error) {
	convention := topology.Convention(topic.Convention)
	topic.Convention = "" // spec is for RabbitMQ, which lacks some of Kafka's conventions
	spec := topic.spec()
	spec.Retry.LastDelayRepeats = false // the last delay always repeats on Kafka
	s := kafkatopology.Spec{
		Identity:     kafkatopology.Identity{Names: topology.Names{Topic: spec.Topic, Convention: convention}},
		TopicOptions: kafkatopology.TopicOptions{Retention: topic.Retention},
		Sequenced:    topic.Sequenced, AllowMessageLoss: spec.AllowMessageLoss, Retry: spec.Retry,
	}
	if !topic.NoDeadLetterQueue {
		s.DeadLetterQueue = s.FailureTopic(topology.RoleDeadLetter)
	}
	if topic.ParkedQueue {
		s.ParkedQueue = cmp.Or(s.FailureTopic(topology.RoleParked), spec.ParkedQueue)
	}
	return s.Manifest()
}

// spec returns the topic's RabbitMQ spec, with the defaults applied. The other brokers' specs are derived from it.
func (topic Topic) spec() rmqtopology.Spec {
	s := rmqtopology.Spec{
		Identity:       rmqtopology.Identity{Topic: topic.Name, Convention: topology.Convention(topic.Convention)},
		QueueType:      topology.QueueType(topic.QueueType),
		DeadLetterVia:  rmqtopology.DeadLetterVia(topic.DeadLetterVia),
		Sequenced:      topic.Sequenced,
		SequenceShards: topic.Shards,
		Retry: topology.RetryPolicy{
			Strategy: topology.Strategy(topic.Strategy), MaxRetries: topic.MaxRetries, Delays: topic.Delays, LastDelayRepeats: true,
			DelayMin: topic.DelayMin, DelayMax: topic.DelayMax, HoldFrom: topic.HoldFrom, GiveUpAfter: topic.GiveUpAfter,
			Jitter: topology.DefaultJitter,
		},
	}
	s.Topic = cmp.Or(s.Topic, "orders")
	switch s.Retry.MaxRetries {
	case 0:
		s.Retry.MaxRetries = topology.DefaultMaxRetries
	case redeliver.NoRetries:
		s.Retry.MaxRetries = 0
	}
	delays := topology.DefaultDelays()
	if s.Retry.Strategy == topology.BrokerDelayed {
		s.Retry.DelayMin = cmp.Or(s.Retry.DelayMin, delays[0])
		s.Retry.DelayMax = cmp.Or(s.Retry.DelayMax, max(s.Retry.DelayMin, delays[len(delays)-1]))
	} else if len(s.Retry.Delays) == 0 {
		s.Retry.Delays = delays
	}
	if s.Retry.Strategy == topology.DeadLetterLoop {
		s.Convention = cmp.Or(s.Convention, topology.Custom)
		if len(topic.Delays) == 0 {
			s.Retry.Delays = delays[:1]
		}
	}
	if slices.Contains([]topology.Strategy{topology.Republish, topology.Hybrid, topology.DeadLetterLoop}, s.Retry.Strategy) {
		s = s.WithExampleHolds(s.Retry.Delays)
	}
	if topic.MaxPriority > 0 {
		s.MaxPriority = &topic.MaxPriority
	}
	s.AllowMessageLoss = topic.NoDeadLetterQueue
	if !topic.NoDeadLetterQueue {
		s.DeadLetterQueue = cmp.Or(s.DeadLetterQueueName(), s.Topic+"-dlq")
	}
	if topic.ParkedQueue {
		s.ParkedQueue, s.Park = s.ParkedQueueName(), topology.ParkPublish
		if s.Convention == topology.Custom {
			s.ParkedQueue = s.Topic + "-parked"
		}
	}
	return s
}
