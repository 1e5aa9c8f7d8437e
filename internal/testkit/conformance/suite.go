package conformance

import (
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Broker is a broker with one topic's queues.
type Broker interface {
	// Now is the broker's time.
	Now() time.Time
	// Consume consumes the topic until the test ends, or until the consumer is closed.
	Consume(cfg redeliver.Config, handler redeliver.Handler) Consumer
	// Publish publishes messages to the topic.
	Publish(msgs ...redeliver.Message)
	// Disconnect drops the consumers' current connections.
	Disconnect()
	// Remove deletes a queue, and Restore recreates it.
	Remove(queue string)
	Restore(queue string)
	// Until lets time pass until a condition holds.
	Until(condition func() (holds bool, state string))
	// Messages returns the ready messages of a queue, and Depth returns their number.
	Messages(queue string) []redeliver.Message
	Depth(queue string) int
	// Exact reports whether the clock is simulated, so that a message arrives exactly when it is due.
	Exact() bool
}

// Consumer is a consumer that runs.
type Consumer interface {
	Stats() redeliver.Stats
	Health() redeliver.Health
	// Close shuts it down.
	Close() error
}

// Open creates a broker with the queues of a RabbitMQ topic. The other types do the same for their brokers.
type (
	Open      func(t *testing.T, spec rmqtopology.Spec) Broker
	OpenSQS   func(t *testing.T, spec sqstopology.Spec) Broker
	OpenNATS  func(t *testing.T, spec natstopology.Spec) Broker
	OpenRedis func(t *testing.T, spec redistopology.Spec) Broker
	OpenKafka func(t *testing.T, spec kafkatopology.Spec) Broker
)

// Run runs the suite on the brokers that open creates. If they are real, twin creates an in-memory broker of the same
// version, and each scene must give the same results on both. Otherwise twin is nil. since43 says whether the brokers
// are of version 4.3 or later, which some topics need. On a real broker, the quick tier runs every strategy on a quorum
// queue, and one other library's convention for each queue type.
func Run(t *testing.T, since43 bool, open, twin Open) {
	all := variants()
	if twin != nil {
		all = slices.DeleteFunc(all, func(v variant) bool { return v.convention != "" })
		for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
			foreign := slices.DeleteFunc(variants(), func(v variant) bool { return v.convention == "" || v.queueType != kind })
			all = append(all, testtier.Sample(t, 1, foreign)...)
		}
	}
	for _, v := range all {
		if v.since43 && !since43 {
			t.Run(v.name, func(t *testing.T) {
				t.Skip("the provider refuses such a topic before RabbitMQ 4.3: there is nothing that would have to work")
			})
			continue
		}
		v.own = func(doc topology.Manifest) []story { return append(aged(doc), forgeries(doc)...) }
		v.run(t, slices.Concat(outcomes(), faults(), production(), causes(), stale(), ordered()), func(t *testing.T, spec rmqtopology.Spec) stage {
			t.Helper()
			doc, err := spec.Manifest()
			return newStage(t, spec, doc, err, open, twin)
		})
	}
}

// RunSQS is Run for Amazon SQS. It omits the fault scenes: SQS has no connections, and redeliver/sqs tests its faults.
// The quick tier runs other libraries' conventions only in memory.
func RunSQS(t *testing.T, open, twin OpenSQS) {
	for _, v := range sqsVariants() {
		if v.convention != "" && twin != nil && !testtier.IsFull() {
			continue
		}
		v.own, v.newIDs = attributes, true
		v.run(t, slices.Concat(outcomes(), production(), causes(), ordered()), func(t *testing.T, common rmqtopology.Spec) stage {
			t.Helper()
			spec := v.sqsSpec(common)
			doc, err := spec.Manifest()
			return newStage(t, spec, doc, err, open, twin)
		})
	}
}

// RunNATS is Run for NATS JetStream. The quick tier runs only the default topic on a real server.
func RunNATS(t *testing.T, open, twin OpenNATS) {
	all := streamVariants()
	if twin != nil && !testtier.IsFull() {
		all = all[:1]
	}
	for _, v := range all {
		v.own = textHeaders
		v.run(t, slices.Concat(outcomes(), production(), causes(), streams()), func(t *testing.T, common rmqtopology.Spec) stage {
			t.Helper()
			spec := v.natsSpec(common)
			doc, err := spec.Manifest()
			return newStage(t, spec, doc, err, open, twin)
		})
	}
}

// RunRedis is Run for Redis Streams. The quick tier runs only the default topic on a real server.
func RunRedis(t *testing.T, open, twin OpenRedis) {
	all := streamVariants()
	if twin != nil && !testtier.IsFull() {
		all = all[:1]
	}
	for _, v := range all {
		v.own, v.freeHandBack = textHeaders, true
		v.run(t, slices.Concat(outcomes(), production(), causes(), streams(), missingStreams()), func(t *testing.T, common rmqtopology.Spec) stage {
			t.Helper()
			spec := v.redisSpec(common)
			doc, err := spec.Manifest()
			return newStage(t, spec, doc, err, open, twin)
		})
	}
}

// RunKafka is Run for Apache Kafka. The quick tier runs only the default convention on a real cluster.
func RunKafka(t *testing.T, open, twin OpenKafka) {
	for _, v := range kafkaVariants() {
		if v.convention != "" && twin != nil && !testtier.IsFull() {
			continue
		}
		twin := twin
		if v.convention == topology.Spring { // the model has no binary headers
			twin = nil
		}
		v.own = recordHeaders
		scenes := slices.Concat(outcomes(), production(), causes(), ordered(), journals(), missingStreams())
		v.run(t, scenes, func(t *testing.T, common rmqtopology.Spec) stage {
			t.Helper()
			spec := v.kafkaSpec(common)
			doc, err := spec.Manifest()
			return newStage(t, spec, doc, err, open, twin)
		})
	}
}

// stage is a scene's fixture: a manifest, and functions that open brokers with its queues.
type stage struct {
	doc        topology.Manifest
	open, twin func() Broker
}

func newStage[S any](t *testing.T, spec S, doc topology.Manifest, err error, open, twin func(*testing.T, S) Broker) stage {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	s := stage{doc: doc, open: func() Broker { return open(t, spec) }}
	if twin != nil {
		s.twin = func() Broker { return twin(t, spec) }
	}
	return s
}

// run runs each scene as a subtest, on the stage that set returns for its topic.
func (v variant) run(t *testing.T, scenes []scene, set func(t *testing.T, spec rmqtopology.Spec) stage) {
	t.Run(v.name, func(t *testing.T) {
		t.Parallel()
		for _, c := range scenes {
			if c.skip != nil && c.skip(v) {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				s := set(t, c.spec(v))
				seen := c.play(t, v, s.doc, s.open())
				if s.twin != nil && !t.Failed() {
					seen.compare(t, c.play(t, v, s.doc, s.twin()))
				}
			})
		}
	})
}

// scene is one test case on one topic.
type scene struct {
	name string
	// skip excludes the variants to which the scene does not apply.
	skip func(v variant) bool
	// topic changes the topic.
	topic func(s *rmqtopology.Spec)
	// act runs the scene and checks the result.
	act func(w *world)
}

// spec is the scene's topic.
func (c scene) spec(v variant) rmqtopology.Spec {
	spec := v.spec()
	if c.topic != nil {
		c.topic(&spec)
	}
	if !spec.AllowMessageLoss {
		spec.DeadLetterQueue = spec.DeadLetterQueueName()
	}
	return spec
}

func (c scene) play(t *testing.T, v variant, doc topology.Manifest, b Broker) *seen {
	t.Helper()
	w := newWorld(t, v, doc, b)
	c.act(w)
	return &w.seen
}
