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
	// HandleDead does the same for the dead-letter queue.
	HandleDead(handler redeliver.DeadHandler) Consumer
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

// Run runs the suite on the brokers that open creates. If they are real, openModel creates an in-memory broker of the
// same version, and each scene (test case) must give the same results on both. Otherwise openModel is nil. isAtLeast43
// says whether the brokers are of version 4.3 or later, which some topics need. On a real broker, the quick tier ("make
// test") runs every strategy on a quorum queue, and one other library's convention (its queue names and headers) for
// each queue type.
func Run(t *testing.T, isAtLeast43 bool, open, openModel Open) {
	all := variants()
	if openModel != nil {
		all = slices.DeleteFunc(all, func(v variant) bool { return v.convention != "" })
		for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
			otherConventions := slices.DeleteFunc(variants(), func(v variant) bool {
				return v.convention == "" || v.queueType != kind
			})
			all = append(all, testtier.Sample(t, 1, otherConventions)...)
		}
	}
	for _, v := range all {
		if v.needs43 && !isAtLeast43 {
			t.Run(v.name, func(t *testing.T) {
				t.Skip("such a topic needs RabbitMQ 4.3: run make test-brokers RABBITMQ=4.3")
			})
			continue
		}
		v.brokerStories = func(manifest topology.Manifest) []story {
			return append(agedStories(manifest), forgedCountStories(manifest)...)
		}
		scenes := slices.Concat(outcomeScenes(), faultScenes(), productionScenes(), causeScenes(), staleManifestScenes(),
			orderScenes())
		v.run(t, scenes, func(t *testing.T, spec rmqtopology.Spec) fixture {
			t.Helper()
			manifest, err := spec.Manifest()
			return newFixture(t, spec, manifest, err, open, openModel)
		})
	}
}

// RunSQS is Run for Amazon SQS. It omits the fault scenes: SQS has no connections, and redeliver/sqs tests its faults.
// The quick tier runs other libraries' conventions only in memory.
func RunSQS(t *testing.T, open, openModel OpenSQS) {
	for _, v := range sqsVariants() {
		if v.convention != "" && openModel != nil && !testtier.IsFull() {
			continue
		}
		v.brokerStories, v.assignsIDs = attributeStories, true
		scenes := slices.Concat(outcomeScenes(), productionScenes(), causeScenes(), orderScenes())
		v.run(t, scenes, func(t *testing.T, common rmqtopology.Spec) fixture {
			t.Helper()
			spec := v.sqsSpec(common)
			manifest, err := spec.Manifest()
			return newFixture(t, spec, manifest, err, open, openModel)
		})
	}
}

// RunNATS is Run for NATS JetStream. The quick tier runs only the default topic on a real server.
func RunNATS(t *testing.T, open, openModel OpenNATS) {
	all := streamVariants()
	if openModel != nil && !testtier.IsFull() {
		all = all[:1]
	}
	for _, v := range all {
		v.brokerStories = textHeaderStories
		scenes := slices.Concat(outcomeScenes(), productionScenes(), causeScenes(), streamScenes())
		v.run(t, scenes, func(t *testing.T, common rmqtopology.Spec) fixture {
			t.Helper()
			spec := v.natsSpec(common)
			manifest, err := spec.Manifest()
			return newFixture(t, spec, manifest, err, open, openModel)
		})
	}
}

// RunRedis is Run for Redis Streams. The quick tier runs only the default topic on a real server.
func RunRedis(t *testing.T, open, openModel OpenRedis) {
	all := streamVariants()
	if openModel != nil && !testtier.IsFull() {
		all = all[:1]
	}
	for _, v := range all {
		v.brokerStories, v.hasUncountedRequeue = textHeaderStories, true
		scenes := slices.Concat(outcomeScenes(), productionScenes(), causeScenes(), streamScenes(), missingStreamScenes())
		v.run(t, scenes, func(t *testing.T, common rmqtopology.Spec) fixture {
			t.Helper()
			spec := v.redisSpec(common)
			manifest, err := spec.Manifest()
			return newFixture(t, spec, manifest, err, open, openModel)
		})
	}
}

// RunKafka is Run for Apache Kafka. The quick tier runs only the default convention on a real cluster.
func RunKafka(t *testing.T, open, openModel OpenKafka) {
	for _, v := range kafkaVariants() {
		if v.convention != "" && openModel != nil && !testtier.IsFull() {
			continue
		}
		openModel := openModel
		// Skip the comparison with the in-memory broker, which does not support Spring's binary headers.
		if v.convention == topology.Spring {
			openModel = nil
		}
		v.brokerStories = recordHeaderStories
		scenes := slices.Concat(outcomeScenes(), productionScenes(), causeScenes(), orderScenes(), storedProgressScenes(),
			missingStreamScenes())
		v.run(t, scenes, func(t *testing.T, common rmqtopology.Spec) fixture {
			t.Helper()
			spec := v.kafkaSpec(common)
			manifest, err := spec.Manifest()
			return newFixture(t, spec, manifest, err, open, openModel)
		})
	}
}

// fixture holds a scene's manifest, and functions that open the broker under test and its in-memory model.
type fixture struct {
	manifest        topology.Manifest
	open, openModel func() Broker
}

func newFixture[S any](
	t *testing.T, spec S, manifest topology.Manifest, err error, open, openModel func(*testing.T, S) Broker,
) fixture {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	s := fixture{manifest: manifest, open: func() Broker { return open(t, spec) }}
	if openModel != nil {
		s.openModel = func() Broker { return openModel(t, spec) }
	}
	return s
}

// run runs these scenes and the bare scenes as subtests, each on the fixture that setUp returns for its topic.
func (v variant) run(t *testing.T, scenes []scene, setUp func(t *testing.T, spec rmqtopology.Spec) fixture) {
	t.Run(v.name, func(t *testing.T) {
		t.Parallel()
		for _, c := range slices.Concat(scenes, bareScenes()) {
			if c.skip != nil && c.skip(v) {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				s := setUp(t, c.spec(v))
				observations := c.runOn(t, v, s.manifest, s.open())
				if s.openModel != nil && !t.Failed() {
					observations.compare(t, c.runOn(t, v, s.manifest, s.openModel()))
				}
			})
		}
	})
}

// scene is one test case on one topic.
type scene struct {
	name string
	// skip excludes the variants (ways to provision the topic) to which the scene does not apply.
	skip func(v variant) bool
	// configure changes the topic.
	configure func(s *rmqtopology.Spec)
	// run runs the scene and checks the result.
	run func(w *world)
}

// spec is the scene's topic.
func (c scene) spec(v variant) rmqtopology.Spec {
	spec := v.spec()
	if c.configure != nil {
		c.configure(&spec)
	}
	if !spec.AllowMessageLoss {
		spec.DeadLetterQueue = spec.DeadLetterQueueName()
	}
	return spec
}

func (c scene) runOn(t *testing.T, v variant, manifest topology.Manifest, b Broker) *observations {
	t.Helper()
	w := newWorld(t, v, manifest, b)
	c.run(w)
	return &w.history
}
