package kafkatransport

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config is a topic and the connection to its cluster.
type Config struct {
	Manifest   topology.Manifest
	Connection kafkaapi.Config
}

// withDefaults returns the connection settings with default options. The application's options override them.
func (cfg Config) withDefaults(defaults ...kgo.Opt) kafkaapi.Config {
	c := cfg.Connection
	c.Options = slices.Concat([]kgo.Opt{kgo.MetadataMinAge(500 * time.Millisecond)}, defaults, c.Options)
	return c
}

// source is a Kafka topic that a consumer reads.
type source struct {
	topic, group string
	// id is the topic's id when the session began.
	id [16]byte
	// delay is how long each record of a hold queue waits.
	delay time.Duration
	// recordsMayWait is true if fetched records may wait a long time, for their delay or behind their keys.
	recordsMayWait bool
}

// Broker subscribes to a work queue with its replay topic and hold queues, or to a dead-letter queue.
type Broker struct {
	cfg      Config
	settings redeliver.Config
	log      *slog.Logger
	// sources lists the Kafka topics to read: first the consumed queue, then any replay and hold topics. isWorkQueue is
	// false if the consumed queue is a dead-letter queue.
	sources     []source
	isWorkQueue bool
	openedAt    time.Time

	session                    atomic.Pointer[session]
	leasesLost, requestsFailed atomic.Uint64
	// offersRange is true once a group has refused the usual balancers.
	offersRange atomic.Bool
	// deletedOffsets counts the offsets that were gone before they were settled, and deletedAt is when that was last
	// seen.
	deletedOffsets atomic.Int64
	deletedAt      atomic.Pointer[time.Time]
}

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Monitor   = (*Broker)(nil)
)

// NewBroker returns the transport for a queue. It does not connect.
func NewBroker(cfg Config, queue topology.ManifestQueue, settings redeliver.Config) *Broker {
	m, settings := cfg.Manifest, consumer.WithDefaults(settings)
	b := &Broker{
		cfg: cfg, settings: settings, log: settings.Logger.With("topic", m.Topic, "queue", queue.Name),
		isWorkQueue: queue.Kafka.Topic == m.WorkQueue.Kafka.Topic, openedAt: time.Now(),
	}
	queues := []topology.KafkaQueue{*queue.Kafka}
	if b.isWorkQueue {
		queues = kafkatopology.Sources(m)
	}
	for _, q := range queues {
		src := source{topic: q.Topic, group: q.Group}
		for _, part := range kafkatopology.Parts(m) {
			if part.Role == topology.RoleHold && part.Topic == q.Topic {
				src.delay = part.Wait
			}
		}
		b.sources = append(b.sources, src)
	}
	return b
}

// Subscribe implements consumer.Transport. It does not wait to join the group: after a crash, that lasts until the
// session of the crashed member has expired.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	client, err := kafkaapi.DialMajority(ctx, b.cfg.Connection)
	if err != nil {
		return nil, b.cfg.BindError(b.sources[0].topic, err)
	}
	defer client.Close()
	s := newSession(b, prefetch)
	for _, src := range b.sources {
		id, err := requireTopic(ctx, client, src.topic, kmsg.ACLOperationRead)
		if b.cfg.isRemovedHold(src.topic, id, err) || b.session.Load() != nil && b.isOptionalAndMissing(src.topic, err) {
			b.log.Warn("a Kafka topic is missing or forbidden; "+manifestAdvice, "kafka_topic", src.topic, "error", err)
			s.missingTopics = append(s.missingTopics, src.topic)
			continue
		}
		if err == nil {
			err = requireGroup(ctx, client, src.group)
		}
		if err != nil {
			return nil, b.cfg.BindError(src.topic, err)
		}
		src.id = id
		src.recordsMayWait = src.delay > 0 || s.sequenced
		s.memberOf(src.group).add(src)
	}
	serverSide, _ := client.OptValue(kgo.ServerSideBalancer).(bool)
	for _, m := range s.members {
		if err := m.join(kafkaapi.SeedsOf(client), serverSide, fetchOptionsOf(client)); err != nil {
			_ = s.Close(ctx) // it has delivered nothing
			return nil, err
		}
	}
	b.session.Store(s)
	return s, nil
}

// isOptionalAndMissing reports whether an error says that a hold or replay topic is missing. A Terraform apply may
// remove such a topic before the consumers have the new manifest, and that must not stop the work topic.
func (b *Broker) isOptionalAndMissing(topic string, err error) bool {
	return kafkaapi.IsMissing(err) && topic != b.sources[0].topic
}

const (
	// failureTolerance is how long commits may fail before health is degraded, and joinTolerance how long joining may
	// take.
	failureTolerance, joinTolerance = 10 * time.Second, time.Minute
)

const (
	retentionAdvice = "raise the topic's retention, which counts from each record's timestamp, or add consumers"
	manifestAdvice  = "deploy the current manifest or, if the consumer has it, apply the topic and its ACLs"
)

// reportDeleted reports offsets that Kafka has deleted before the group settled them.
func (b *Broker) reportDeleted(p *partition, n int64) {
	// A topic that is managed elsewhere is often older than the group.
	work := b.cfg.Manifest.WorkQueue.Kafka
	if unknown := p.unknownOffsets.Swap(0); unknown > 0 && (!work.Existing || p.topic != work.Topic) {
		b.log.Warn("Kafka has deleted messages, and the group has no offset that shows whether it handled them; if it "+
			"never ran, they are lost; "+retentionAdvice, "kafka_topic", p.topic, "partition", p.number, "offsets", unknown)
	}
	if n == 0 {
		return
	}
	b.deletedOffsets.Add(n)
	b.deletedAt.Store(new(time.Now()))
	b.log.Error("messages are lost: Kafka deleted them before they were handled; "+retentionAdvice,
		"kafka_topic", p.topic, "partition", p.number, "offsets", n)
}

// warnNoOffset warns that a group without an offset reads old records of a Kafka topic that is managed elsewhere. The
// Terraform apply commits an offset there, so that offset has probably expired. The consumer does not start at the end
// of the log, because that would lose the records that were published since.
func (b *Broker) warnNoOffset(p *partition, f *kgo.FetchPartition) {
	first, work := f.Records[0], b.cfg.Manifest.WorkQueue.Kafka
	// Do not warn if the first record is newer than this consumer, because the partition was then just added.
	if work.Existing && p.topic == work.Topic && first.Timestamp.Before(b.openedAt) {
		b.log.Warn("the group has no offset, so it reads the partition from its first record, whatever start_at says; "+
			"offsets expire when a group is idle for offsets.retention.minutes; to skip these records, stop the "+
			"consumers and reset the group's offsets", "group", p.group, "partition", p.number,
			"offsets", f.HighWatermark-first.Offset, "since", first.Timestamp)
	}
}

// backlogRemedy says what to do if too many records wait.
func (b *Broker) backlogRemedy() string {
	if b.isWorkQueue {
		return brokers.FullCommitAdvice(b.cfg.Manifest)
	}
	return "check why they fail"
}

// Monitor implements consumer.Monitor.
func (b *Broker) Monitor() consumer.MonitorReport {
	report := consumer.MonitorReport{LeasesLost: b.leasesLost.Load(), RequestsFailed: b.requestsFailed.Load()}
	reportDegraded := func(format string, args ...any) {
		report.Degraded = append(report.Degraded, fmt.Sprintf(format, args...))
	}
	if at := b.deletedAt.Load(); at != nil && time.Since(*at) < progress.LossWindow {
		reportDegraded("up to %d messages are lost, because Kafka deleted them before they were handled; %s",
			b.deletedOffsets.Load(), retentionAdvice)
	}
	s := b.session.Load()
	if s == nil || s.lifetime.Err() != nil {
		return report
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	report.InFlight = s.unsettled.entries()
	for _, topic := range s.missingTopics {
		reportDegraded("Kafka topic %q is missing or forbidden; %s", topic, manifestAdvice)
	}
	running := 0
	for _, m := range s.members {
		switch {
		case m.joinFailure.err != nil:
			report.Down = append(report.Down, fmt.Sprintf("the consumer is rejoining group %q", m.group))
			report.Errors = append(report.Errors, m.joinFailure.err)
		case m.joinFailure.hasLasted(joinTolerance):
			reportDegraded("the consumer has not joined group %q yet; check the group's other members", m.group)
		case m.majorityFailure.hasLasted(failureTolerance):
			reportDegraded("group %q may miss new messages", m.group)
			report.Errors = append(report.Errors, m.majorityFailure.err)
		case m.commitFailure.hasLasted(failureTolerance):
			reportDegraded("commits to group %q fail, so a restart would repeat messages", m.group)
			report.Errors = append(report.Errors, m.commitFailure.err)
		}
		if kafkaapi.IsMissing(m.watchFailure.err) {
			reportDegraded("group %q cannot read all its partitions; %s", m.group, manifestAdvice)
			report.Errors = append(report.Errors, m.watchFailure.err)
		} else if m.watchFailure.err != nil {
			reportDegraded("group %q cannot read all its partitions", m.group)
			report.Errors = append(report.Errors, m.watchFailure.err)
		}
		for _, p := range m.partitions {
			running += int(p.running.Load())
			if p.hasOverflow {
				reportDegraded("more messages wait in partition %d of %q than a commit can list, so a restart would repeat "+
					"some messages; %s", p.number, p.topic, b.backlogRemedy())
			}
			if p.sweep.failure.hasLasted(failureTolerance) {
				reportDegraded("retries are late, because partition %d of %q cannot be read", p.number, p.topic)
				report.Errors = append(report.Errors, p.sweep.failure.err)
			}
		}
	}
	for _, p := range s.ready {
		if s.isBlockedByFailures(p) && running < b.settings.Workers {
			reportDegraded("partition %d of %q is paused, because %d messages wait for a retry or behind one with their key; "+
				"check why the first ones fail", p.number, p.topic, p.unsettled.count)
		}
	}
	if s.unsettled.bytes >= s.maxUnsettledBytes() && running == 0 {
		reportDegraded("waiting messages use %d MiB, which is the limit: new messages are delivered only as these finish; "+
			"check why they fail", s.maxUnsettledBytes()>>20)
	}
	return report
}

// failureStreak records since when an operation has not succeeded, and its latest error. The zero value means no
// failure.
type failureStreak struct {
	since time.Time
	err   error
}

func (t *failureStreak) recordResult(err error) {
	t.err = err
	if err == nil {
		t.since = time.Time{}
	} else if t.since.IsZero() {
		t.since = time.Now()
	}
}

func (t *failureStreak) hasLasted(d time.Duration) bool {
	return !t.since.IsZero() && time.Since(t.since) >= d
}
