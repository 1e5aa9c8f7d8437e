package redelivertest

import (
	"hash/fnv"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/memory"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Broker is an in-memory broker with a topic's queues. Call its methods from the test's goroutine; handlers may call
// Publish, PublishTo and Now. Methods that read the broker or move its clock first wait until it is idle (see
// [Broker.Wait]).
type Broker struct {
	*sharedState
	doc topology.Manifest
}

// sharedState is the state that all topics of one broker share.
type sharedState struct {
	t      testing.TB
	memory *memory.Broker
	logger *slog.Logger
	// idleTimeout is how long, in real time, Wait waits for running handlers before it fails the test.
	idleTimeout time.Duration

	mu        sync.Mutex
	topics    []topology.Manifest
	consumers []*Consumer
}

// Option configures a broker; see [New].
type Option func(*options)

type options struct {
	version string
	start   time.Time
}

// Version sets the RabbitMQ version to emulate, such as "3.10" or "4.0". Versions differ in which deliveries they count
// and in the headers of dead letters. It does not apply to other brokers.
//
// Defaults to "4.3".
func Version(version string) Option { return func(o *options) { o.version = version } }

// Start sets the initial time of the broker's clock.
//
// Defaults to the time of the call, in whole seconds.
func Start(at time.Time) Option { return func(o *options) { o.start = at } }

// New creates a broker with the queues in a manifest. The broker lasts until the test ends. Use the application's
// production manifest, or one from [Manifest].
func New(t testing.TB, manifest redeliver.Manifest, opts ...Option) *Broker {
	t.Helper()
	o := options{version: memory.DefaultVersion, start: time.Now().Truncate(time.Second)}
	for _, option := range opts {
		option(&o)
	}
	broker, err := memory.New(o.version, o.start)
	if err != nil {
		t.Fatal(err)
	}
	s := &sharedState{t: t, memory: broker, logger: newLogger(t, broker.Now), idleTimeout: defaultIdleTimeout}
	return s.addTopic(manifest)
}

// With adds another topic's queues to the broker. The returned Broker shares the queues and the clock, but its Consume,
// HandleDead, Publish, Dead, Parked and Held apply to the other topic.
func (b *Broker) With(manifest redeliver.Manifest) *Broker {
	b.t.Helper()
	return b.addTopic(manifest)
}

func (s *sharedState) addTopic(manifest redeliver.Manifest) *Broker {
	s.t.Helper()
	doc := topology.ManifestOf(manifest)
	if doc.Topic == "" {
		s.t.Fatal(redeliver.ErrNoManifest)
	}
	if err := s.memory.Provision(doc); err != nil {
		s.t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.topics = append(s.topics, doc)
	return &Broker{sharedState: s, doc: doc}
}

// Publish publishes messages to the topic's work queue, or to the shard for their routing key. It uses each message's
// body, headers, properties, Exchange and RoutingKey. Without Exchange and RoutingKey, the message appears to come from
// the default exchange. As in AMQP, times have whole seconds, and an int header has 32 bits.
//
// On Amazon SQS the headers are the message attributes, and RoutingKey is the message group. The ID stands in for
// the id that SQS would assign. Properties that the broker lacks travel in a header, as they do from a publisher.
func (b *Broker) Publish(msgs ...redeliver.Message) {
	b.t.Helper()
	queues := b.doc.WorkQueues()
	for _, m := range msgs {
		b.PublishTo(queues[shardOf(m.RoutingKey, len(queues))].Name, m)
	}
}

// shardOf returns the index of the shard for a key. A real broker uses a different hash.
func shardOf(key string, shards int) int {
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(key))
	return int(sum.Sum32() % uint32(shards)) //nolint:gosec // shards is small and positive
}

// PublishTo publishes messages to any of the broker's queues.
func (b *Broker) PublishTo(queue string, msgs ...redeliver.Message) {
	b.t.Helper()
	if err := b.memory.Publish(queue, msgs...); err != nil {
		b.t.Error(err) // not Fatal, because handlers call this from other goroutines
	}
}

// Messages returns a queue's messages in arrival order, including unacknowledged ones. Their headers are as a consumer
// would see them: a dead letter has x-death, and a message that a quorum queue counted has x-delivery-count.
func (b *Broker) Messages(queue string) []redeliver.Message {
	b.t.Helper()
	b.Wait()
	return restored(b.must(b.memory.Messages(queue)))
}

func restored(list []redeliver.Message) []redeliver.Message {
	for i, m := range list {
		list[i] = consumer.Restored(m)
	}
	return list
}

// Dead returns the messages in the topic's dead-letter queue, with the failure details from their headers.
func (b *Broker) Dead() []redeliver.DeadMessage {
	b.t.Helper()
	if b.doc.DeadLetter == nil {
		b.t.Fatalf("topic %q has no dead-letter queue: permanently failed messages are discarded", b.doc.Topic)
	}
	return b.deadMessages(b.doc.DeadLetter.Name)
}

// Parked returns the messages in the topic's parked queue, with the failure details from their headers.
func (b *Broker) Parked() []redeliver.DeadMessage {
	b.t.Helper()
	if b.doc.Parked == nil {
		b.t.Fatalf("topic %q has no parked queue: unreadable messages are dead-lettered", b.doc.Topic)
	}
	return b.deadMessages(b.doc.Parked.Name)
}

func (b *Broker) deadMessages(queue string) []redeliver.DeadMessage {
	b.t.Helper()
	var list []redeliver.DeadMessage
	b.Wait()
	for _, m := range b.must(b.memory.Messages(queue)) {
		m.Topic = b.doc.Topic
		list = append(list, consumer.ParseDead(m, b.doc.Headers))
	}
	return list
}

// Held returns the topic's messages that are waiting for a retry, a deferral or a busy consumer. They may be in a
// consumer, in a hold queue, or delayed in the work queue, like invisible Amazon SQS messages. Their RetryCount is not
// set.
func (b *Broker) Held() []redeliver.Message {
	b.t.Helper()
	b.Wait()
	return restored(b.heldMessages(b.doc))
}

func (s *sharedState) heldMessages(doc topology.Manifest) []redeliver.Message {
	s.t.Helper()
	var list []redeliver.Message
	for _, q := range doc.WorkQueues() {
		if waitingMessages, err := s.memory.InFlight(q.Name); err == nil { // an error means that the queue was removed
			list = append(list, waitingMessages...)
		}
	}
	for _, q := range doc.HoldQueues {
		if held, err := s.memory.Messages(q.Name); err == nil {
			list = append(list, held...)
		}
	}
	return list
}

// Disconnect drops all consumer connections, like a broker restart. Their messages are requeued and counted as the
// emulated version would count them. A message that returns to the same consumer keeps its delay and its retries. The
// outcomes of running handlers are dropped. Consumers reconnect after 100 ms, with backoff; use [Broker.Advance] to
// pass that time.
//
// Amazon SQS has no connections, so there it emulates a lost network: messages return after their visibility timeout,
// with their receive count raised by one.
func (b *Broker) Disconnect() { b.memory.Disconnect() }

// Remove deletes a queue and its messages, to test a missing hold queue or dead-letter queue.
func (b *Broker) Remove(queue string) {
	b.t.Helper()
	b.Wait()
	if err := b.memory.Remove(queue); err != nil {
		b.t.Fatal(err)
	}
}

// Restore recreates a removed queue, empty.
func (b *Broker) Restore(queue string) {
	b.t.Helper()
	b.Wait()
	if err := b.memory.Restore(queue); err != nil {
		b.t.Fatal(err)
	}
}

func (s *sharedState) must(list []redeliver.Message, err error) []redeliver.Message {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	return list
}
