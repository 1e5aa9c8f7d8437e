package conformance

import (
	"crypto/rand"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// variant is a way in which a topic can be provisioned.
type variant struct {
	name       string
	convention topology.Convention
	queueType  topology.QueueType
	strategy   topology.Strategy
	// unit scales the delays. It is larger for a convention that supports only whole seconds.
	unit    time.Duration
	needs43 bool
	// deadLetterVia is how a permanently failed message reaches the dead-letter queue on Amazon SQS. fifo selects FIFO
	// queues.
	deadLetterVia sqstopology.DeadLetterVia
	fifo          bool
	// usesExistingStream means that the topic is bound to a stream that is managed elsewhere.
	usesExistingStream bool
	// hasUncountedRequeue means that a deferral or a shutdown does not raise the delivery count.
	hasUncountedRequeue bool
	// brokerStories returns the stories (test messages with their handler outcomes) that are specific to this broker.
	// assignsIDs means that the broker assigns its own message ids.
	brokerStories func(doc topology.Manifest) []story
	assignsIDs    bool

	// capabilities holds the broker's capabilities for the topic under test. The field sequenced is true if that topic
	// handles the messages of each key in order.
	capabilities topology.Capabilities
	sequenced    bool
}

const defaultTick = 25 * time.Millisecond

func variants() []variant {
	return []variant{
		{name: "in_place/quorum", strategy: topology.InPlace, queueType: rmqtopology.Quorum},
		{name: "in_place/classic", strategy: topology.InPlace, queueType: rmqtopology.Classic, convention: topology.RabbitKit},
		{name: "in_place/queuey", strategy: topology.InPlace, queueType: rmqtopology.Classic, convention: topology.Queuey},
		{name: "in_place/acemq", strategy: topology.InPlace, queueType: rmqtopology.Quorum, convention: topology.AceMQ},
		{name: "broker_delayed/quorum", strategy: topology.BrokerDelayed, queueType: rmqtopology.Quorum, needs43: true},
		{name: "republish/quorum", strategy: topology.Republish, queueType: rmqtopology.Quorum},
		{name: "republish/classic", strategy: topology.Republish, queueType: rmqtopology.Classic, convention: topology.RabbitKit},
		{name: "republish/shove", strategy: topology.Republish, queueType: rmqtopology.Classic, convention: topology.Shove, unit: 500 * time.Millisecond},
		{name: "republish/acemq", strategy: topology.Republish, queueType: rmqtopology.Quorum, convention: topology.AceMQ},
		{name: "hybrid/quorum", strategy: topology.Hybrid, queueType: rmqtopology.Quorum},
		{name: "hybrid/classic", strategy: topology.Hybrid, queueType: rmqtopology.Classic, convention: topology.RabbitKit},
	}
}

func sqsVariants() []variant {
	// The tiers' delays are even multiples of the unit, so they become whole seconds, as SQS requires.
	const unit = 500 * time.Millisecond
	return []variant{
		{name: "standard/redrive", deadLetterVia: sqstopology.ViaRedrive, unit: unit},
		{name: "standard/send", deadLetterVia: sqstopology.ViaSend, unit: unit},
		{name: "standard/shove", deadLetterVia: sqstopology.ViaRedrive, unit: unit, convention: topology.Shove},
		{name: "fifo/redrive", deadLetterVia: sqstopology.ViaRedrive, unit: unit, fifo: true},
		{name: "fifo/send", deadLetterVia: sqstopology.ViaSend, unit: unit, fifo: true},
	}
}

func streamVariants() []variant {
	return []variant{
		{name: "own stream", unit: 2 * defaultTick},
		{name: "existing stream", unit: 2 * defaultTick, usesExistingStream: true},
		{name: "shove", unit: 500 * time.Millisecond, convention: topology.Shove},
	}
}

func kafkaVariants() []variant {
	return []variant{
		{name: "in_place", strategy: topology.InPlace, unit: 2 * defaultTick},
		{name: "republish", strategy: topology.Republish, unit: 2 * defaultTick},
		{name: "in_place/shove", strategy: topology.InPlace, unit: 500 * time.Millisecond, convention: topology.Shove},
		{name: "republish/spring", strategy: topology.Republish, unit: 2 * defaultTick, convention: topology.Spring},
	}
}

const (
	maxRetries  = 3
	giveUpAfter = 24 * time.Hour
)

// tick returns the unit of time of which the variant's delays are multiples.
func (v variant) tick() time.Duration {
	if v.unit == 0 {
		return defaultTick
	}
	return v.unit
}

// delays returns the delay of each retry tier.
func (v variant) delays() []time.Duration { return []time.Duration{2 * v.tick(), 6 * v.tick()} }

// delayMin, delayMax and holdFrom are the settings of the broker_delayed and hybrid strategies.
func (v variant) delayMin() time.Duration { return 2 * v.tick() }
func (v variant) delayMax() time.Duration { return 5 * v.tick() }
func (v variant) holdFrom() time.Duration { return 4 * v.tick() }

func (v variant) spec() rmqtopology.Spec {
	s := rmqtopology.Spec{
		Identity:  rmqtopology.Identity{Topic: "orders", Convention: v.convention},
		QueueType: v.queueType,
		Retry:     topology.RetryPolicy{Strategy: v.strategy, MaxRetries: maxRetries, GiveUpAfter: giveUpAfter, LastDelayRepeats: true},
	}
	switch v.strategy {
	case topology.BrokerDelayed:
		s.Retry.DelayMin, s.Retry.DelayMax = v.delayMin(), v.delayMax()
		return s
	case topology.Hybrid:
		s.Retry.HoldFrom = v.holdFrom()
	}
	s.Retry.Delays = v.delays()
	if v.hasHoldQueues() {
		s.HoldDelays = v.delays()
	}
	return s
}

// sqsSpec returns a topic on Amazon SQS. Its name is unique, because tests share an account.
func (v variant) sqsSpec(common rmqtopology.Spec) sqstopology.Spec {
	s := sqstopology.Spec{
		Identity: sqstopology.Identity{
			Topic: "conformance-" + strings.ToLower(rand.Text()), Convention: v.convention, FIFO: v.fifo, Region: "us-east-1", Account: "000000000000",
		},
		QueueSettings:    sqstopology.QueueSettings{ContentBasedDeduplication: v.fifo},
		AllowMessageLoss: common.AllowMessageLoss, Park: common.Park, Retry: common.Retry,
	}
	s.Retry.LastDelayRepeats = false
	if !s.AllowMessageLoss {
		s.DeadLetterQueue, s.DeadLetterVia = s.DeadLetterQueueName(), v.deadLetterVia
	}
	if common.ParkedQueue != "" {
		s.ParkedQueue = s.ParkedQueueName()
	}
	return s
}

// natsSpec is a topic on NATS JetStream.
func (v variant) natsSpec(common rmqtopology.Spec) natstopology.Spec {
	// AckWait is long enough that it never expires during a test case.
	s := natstopology.Spec{
		Names: topology.Names{Topic: common.Topic, Convention: v.convention}, AckWait: 5 * time.Minute,
		DeadLetterQueue: common.DeadLetterQueue, ParkedQueue: common.ParkedQueue, AllowMessageLoss: common.AllowMessageLoss, Retry: common.Retry,
	}
	s.Retry.LastDelayRepeats = false
	if v.usesExistingStream {
		s.ExistingStream, s.Subjects = "events", []string{"events.orders"}
	}
	return s
}

// redisSpec is a topic on Redis Streams.
func (v variant) redisSpec(common rmqtopology.Spec) redistopology.Spec {
	// The lease, after which another consumer may take over an unacked message, is long enough that it never expires
	// during a test case.
	s := redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: common.Topic, Convention: v.convention}},
		Lease:    5 * time.Minute, AllowMessageLoss: common.AllowMessageLoss, Retry: common.Retry,
	}
	s.Retry.LastDelayRepeats = false
	if v.usesExistingStream {
		s.ExistingStream = "events"
	}
	// Always use the redeliver convention's keys for the dead-letter and parked queues. The shove library's keys have
	// no hash tag, so a Redis cluster would refuse to move messages to them.
	hashTagged := redistopology.Identity{Names: topology.Names{Topic: s.Topic}, ExistingStream: s.ExistingStream}
	if common.DeadLetterQueue != "" {
		s.DeadLetterQueue = hashTagged.FailureKey(topology.RoleDeadLetter)
	}
	if common.ParkedQueue != "" {
		s.ParkedQueue = hashTagged.FailureKey(topology.RoleParked)
	}
	return s
}

// kafkaSpec returns a topic on Apache Kafka. Its name is unique, because tests share a cluster.
func (v variant) kafkaSpec(common rmqtopology.Spec) kafkatopology.Spec {
	names := topology.Names{Topic: "conformance-" + strings.ToLower(rand.Text()), Convention: v.convention}
	s := kafkatopology.Spec{
		Identity: kafkatopology.Identity{Names: names}, TopicOptions: kafkatopology.TopicOptions{Partitions: 2},
		Sequenced: common.Sequenced, AllowMessageLoss: common.AllowMessageLoss, Retry: common.Retry,
	}
	s.Retry.LastDelayRepeats = false
	if len(s.Retry.Delays) == 0 {
		s.Retry.Strategy = topology.InPlace
	}
	if !s.AllowMessageLoss {
		s.DeadLetterQueue = s.FailureTopic(topology.RoleDeadLetter)
	}
	if common.ParkedQueue != "" {
		s.ParkedQueue = s.FailureTopic(topology.RoleParked)
	}
	return s
}

// hasHoldQueues reports whether the topic has hold queues.
func (v variant) hasHoldQueues() bool {
	return v.strategy == topology.Republish || v.strategy == topology.Hybrid
}

// brokerCountsRetries reports whether the broker counts the retries.
func (v variant) brokerCountsRetries() bool {
	return v.capabilities.Counts != topology.CountsNothing && v.strategy != topology.Republish && !v.sequenced
}

// waitLocation is where a wait happens.
type waitLocation uint8

const (
	// inConsumer means that the message waits in the consumer, and then goes to a handler of the same process.
	inConsumer waitLocation = iota
	// inConsumerThenRequeued means that the message waits in the consumer, and is then requeued and redelivered.
	inConsumerThenRequeued
	// inWorkQueue means that the broker delays the message in the work queue.
	inWorkQueue
	// inHoldQueue means that the message waits in a hold queue.
	inHoldQueue
)

// wait is a wait between two calls of a handler.
type wait struct {
	location waitLocation
	duration time.Duration
	// queues is how many hold queues the message passes, and hops is how often it returns to the work queue before it
	// is due.
	queues, hops int
}

// retryWait returns the wait before the next retry of a message that was retried count times. requestedDelay is the
// delay that the handler asked for, or 0.
func (v variant) retryWait(count int, requestedDelay time.Duration) wait {
	location := inConsumerThenRequeued
	if !v.brokerCountsRetries() {
		location = inConsumer
	}
	if v.strategy == topology.BrokerDelayed {
		return wait{
			location: inWorkQueue, duration: max(requestedDelay, min(v.delayMin()*time.Duration(count+1), v.delayMax())),
		}
	}
	return v.wait(location, v.delays()[min(count, 1)], requestedDelay)
}

// deferWait is the wait after a deferral.
func (v variant) deferWait(count int, requestedDelay time.Duration) wait {
	if v.capabilities.Defers == topology.DefersByRequeue {
		return v.wait(inConsumerThenRequeued, v.delays()[0], requestedDelay)
	}
	if v.strategy == topology.BrokerDelayed {
		if requestedDelay > 0 {
			return wait{location: inConsumer, duration: requestedDelay}
		}
		return wait{location: inWorkQueue, duration: min(v.delayMin()*time.Duration(max(1, count)), v.delayMax())}
	}
	return v.wait(inConsumer, v.delays()[0], requestedDelay)
}

func (v variant) wait(location waitLocation, tierDelay, requestedDelay time.Duration) wait {
	duration := tierDelay
	if requestedDelay > 0 {
		duration = requestedDelay
	}
	if location == inConsumerThenRequeued {
		duration = topology.RoundUp(duration, v.capabilities.DelayStep)
	}
	if !v.hasHoldQueues() || v.strategy == topology.Hybrid && duration < v.holdFrom() {
		return wait{location: location, duration: duration}
	}
	w := wait{location: inHoldQueue}
	for {
		w.duration += v.nextHoldDelay(duration - w.duration)
		w.queues++
		remaining := duration - w.duration
		if remaining <= 0 {
			return w
		}
		w.hops++
		if v.strategy == topology.Hybrid && remaining < v.holdFrom() {
			w.duration = duration // the message waits out the rest in the consumer
			return w
		}
	}
}

// nextHoldDelay returns the delay of the hold queue that is used for the remaining wait.
func (v variant) nextHoldDelay(remaining time.Duration) time.Duration {
	delays := v.delays()
	for _, delay := range delays {
		if delay >= remaining {
			return delay
		}
	}
	return delays[len(delays)-1]
}
