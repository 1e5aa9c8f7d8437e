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
	since43 bool
	// via is how a permanently failed message reaches the dead-letter queue on Amazon SQS. fifo selects FIFO queues.
	via  sqstopology.DeadLetterVia
	fifo bool
	// existing: the topic is bound to a stream that is managed elsewhere.
	existing bool
	// freeHandBack: a deferral or a shutdown spends no delivery.
	freeHandBack bool
	// own returns the stories that are specific to this broker. newIDs means that the broker assigns its own message
	// ids.
	own    func(doc topology.Manifest) []story
	newIDs bool

	// can holds the broker's capabilities for the scene's topic, and sequenced means that the topic is sequenced.
	can       topology.Capabilities
	sequenced bool
}

const milliseconds = 25 * time.Millisecond

func variants() []variant {
	return []variant{
		{name: "in_place/quorum", strategy: topology.InPlace, queueType: rmqtopology.Quorum},
		{name: "in_place/classic", strategy: topology.InPlace, queueType: rmqtopology.Classic, convention: topology.RabbitKit},
		{name: "in_place/queuey", strategy: topology.InPlace, queueType: rmqtopology.Classic, convention: topology.Queuey},
		{name: "in_place/acemq", strategy: topology.InPlace, queueType: rmqtopology.Quorum, convention: topology.AceMQ},
		{name: "broker_delayed/quorum", strategy: topology.BrokerDelayed, queueType: rmqtopology.Quorum, since43: true},
		{name: "republish/quorum", strategy: topology.Republish, queueType: rmqtopology.Quorum},
		{name: "republish/classic", strategy: topology.Republish, queueType: rmqtopology.Classic, convention: topology.RabbitKit},
		{name: "republish/shove", strategy: topology.Republish, queueType: rmqtopology.Classic, convention: topology.Shove, unit: 500 * time.Millisecond},
		{name: "republish/acemq", strategy: topology.Republish, queueType: rmqtopology.Quorum, convention: topology.AceMQ},
		{name: "hybrid/quorum", strategy: topology.Hybrid, queueType: rmqtopology.Quorum},
		{name: "hybrid/classic", strategy: topology.Hybrid, queueType: rmqtopology.Classic, convention: topology.RabbitKit},
	}
}

func sqsVariants() []variant {
	const second = 500 * time.Millisecond // makes the delays whole seconds, as SQS requires
	return []variant{
		{name: "standard/redrive", via: sqstopology.ViaRedrive, unit: second},
		{name: "standard/send", via: sqstopology.ViaSend, unit: second},
		{name: "standard/shove", via: sqstopology.ViaRedrive, unit: second, convention: topology.Shove},
		{name: "fifo/redrive", via: sqstopology.ViaRedrive, unit: second, fifo: true},
		{name: "fifo/send", via: sqstopology.ViaSend, unit: second, fifo: true},
	}
}

func streamVariants() []variant {
	return []variant{
		{name: "own stream", unit: 2 * milliseconds},
		{name: "existing stream", unit: 2 * milliseconds, existing: true},
		{name: "shove", unit: 500 * time.Millisecond, convention: topology.Shove},
	}
}

func kafkaVariants() []variant {
	return []variant{
		{name: "in_place", strategy: topology.InPlace, unit: 2 * milliseconds},
		{name: "republish", strategy: topology.Republish, unit: 2 * milliseconds},
		{name: "in_place/shove", strategy: topology.InPlace, unit: 500 * time.Millisecond, convention: topology.Shove},
		{name: "republish/spring", strategy: topology.Republish, unit: 2 * milliseconds, convention: topology.Spring},
	}
}

const (
	maxRetries  = 3
	giveUpAfter = 24 * time.Hour
)

func (v variant) tick() time.Duration {
	if v.unit == 0 {
		return milliseconds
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
	if v.holds() {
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
		s.DeadLetterQueue, s.DeadLetterVia = s.DeadLetterQueueName(), v.via
	}
	if common.ParkedQueue != "" {
		s.ParkedQueue = s.ParkedQueueName()
	}
	return s
}

// natsSpec is a topic on NATS JetStream.
func (v variant) natsSpec(common rmqtopology.Spec) natstopology.Spec {
	s := natstopology.Spec{
		Names: topology.Names{Topic: common.Topic, Convention: v.convention}, AckWait: 5 * time.Minute, // no lease ends in a scene
		DeadLetterQueue: common.DeadLetterQueue, ParkedQueue: common.ParkedQueue, AllowMessageLoss: common.AllowMessageLoss, Retry: common.Retry,
	}
	s.Retry.LastDelayRepeats = false
	if v.existing {
		s.ExistingStream, s.Subjects = "events", []string{"events.orders"}
	}
	return s
}

// redisSpec is a topic on Redis Streams.
func (v variant) redisSpec(common rmqtopology.Spec) redistopology.Spec {
	s := redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: common.Topic, Convention: v.convention}},
		Lease:    5 * time.Minute, AllowMessageLoss: common.AllowMessageLoss, Retry: common.Retry, // no lease ends in a scene
	}
	s.Retry.LastDelayRepeats = false
	if v.existing {
		s.ExistingStream = "events"
	}
	tagged := redistopology.Identity{Names: topology.Names{Topic: s.Topic}, ExistingStream: s.ExistingStream} // a cluster refuses shove's keys
	if common.DeadLetterQueue != "" {
		s.DeadLetterQueue = tagged.FailureKey(topology.RoleDeadLetter)
	}
	if common.ParkedQueue != "" {
		s.ParkedQueue = tagged.FailureKey(topology.RoleParked)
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
	if s.Retry.LastDelayRepeats = false; len(s.Retry.Delays) == 0 {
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

// holds says that the topic has hold queues.
func (v variant) holds() bool {
	return v.strategy == topology.Republish || v.strategy == topology.Hybrid
}

// counts reports whether the broker counts the retries.
func (v variant) counts() bool {
	return v.can.Counts != topology.CountsNothing && v.strategy != topology.Republish && !v.sequenced
}

// place is where a wait happens.
type place uint8

const (
	// again: in the consumer, and then the message is handed to a handler of the same process.
	again place = iota
	// requeued: in the consumer, and then the message is requeued and redelivered.
	requeued
	// delayed: in the work queue.
	delayed
	// held: in a hold queue.
	held
)

// wait is a wait between two calls of a handler.
type wait struct {
	place place
	lasts time.Duration
	// queues is how many hold queues the message passes, and hops is how often it returns to the work queue before it
	// is due.
	queues, hops int
}

// retryWait is the wait after the retry of a message that was retried count
// times; asked is the delay that was asked for, or 0.
func (v variant) retryWait(count int, asked time.Duration) wait {
	in := requeued
	if !v.counts() {
		in = again
	}
	if v.strategy == topology.BrokerDelayed {
		return wait{place: delayed, lasts: max(asked, min(v.delayMin()*time.Duration(count+1), v.delayMax()))}
	}
	return v.wait(in, v.delays()[min(count, 1)], asked)
}

// deferWait is the wait after a deferral.
func (v variant) deferWait(count int, asked time.Duration) wait {
	if v.can.DeferCounts() || v.can.Defers == topology.DefersByHandBack {
		return v.wait(requeued, v.delays()[0], asked)
	}
	if v.strategy == topology.BrokerDelayed {
		if asked > 0 {
			return wait{place: again, lasts: asked}
		}
		return wait{place: delayed, lasts: min(v.delayMin()*time.Duration(max(1, count)), v.delayMax())}
	}
	return v.wait(again, v.delays()[0], asked)
}

func (v variant) wait(in place, tier, asked time.Duration) wait {
	lasts := tier
	if asked > 0 {
		lasts = asked
	}
	if in == requeued {
		lasts = topology.RoundUp(lasts, v.can.DelayStep)
	}
	if !v.holds() || v.strategy == topology.Hybrid && lasts < v.holdFrom() {
		return wait{place: in, lasts: lasts}
	}
	w := wait{place: held}
	for {
		w.lasts += v.hop(lasts - w.lasts)
		w.queues++
		remaining := lasts - w.lasts
		if remaining <= 0 {
			return w
		}
		w.hops++
		if v.strategy == topology.Hybrid && remaining < v.holdFrom() {
			w.lasts = lasts // the message waits out the rest in the consumer
			return w
		}
	}
}

// hop returns the delay of the hold queue that is used for the remaining wait.
func (v variant) hop(remaining time.Duration) time.Duration {
	delays := v.delays()
	for _, delay := range delays {
		if delay >= remaining {
			return delay
		}
	}
	return delays[len(delays)-1]
}
