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

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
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

// withDefaults returns the connection with options that the application's own override.
func (cfg Config) withDefaults(defaults ...kgo.Opt) kafkaapi.Config {
	c := cfg.Connection
	c.Options = slices.Concat([]kgo.Opt{kgo.MetadataMinAge(500 * time.Millisecond)}, defaults, c.Options)
	return c
}

// source is a Kafka topic that a consumer reads.
type source struct {
	topic, group string
	// delay is how long each record of a hold queue waits.
	delay time.Duration
}

// Broker subscribes to a work queue with its replay topic and hold queues, or to a dead-letter queue.
type Broker struct {
	cfg      Config
	settings redeliver.Config
	log      *slog.Logger
	// sources begin with the queue's own topic. work says that it is the work queue.
	sources []source
	work    bool
	opened  time.Time

	session                    atomic.Pointer[session]
	leasesLost, requestsFailed atomic.Uint64
	// deleted counts the offsets that were gone before they were settled, and deletedAt is when that was last seen.
	deleted   atomic.Int64
	deletedAt atomic.Pointer[time.Time]
}

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Monitor   = (*Broker)(nil)
)

// NewBroker connects to nothing.
func NewBroker(cfg Config, queue topology.ManifestQueue, settings redeliver.Config) *Broker {
	m, settings := cfg.Manifest, settings.WithDefaults()
	b := &Broker{
		cfg: cfg, settings: settings, log: settings.Logger.With("topic", m.Topic, "queue", queue.Name),
		work: queue.Kafka.Topic == m.WorkQueue.Kafka.Topic, opened: time.Now(),
	}
	queues := []topology.KafkaQueue{*queue.Kafka}
	if b.work {
		queues = kafkatopology.Sources(m)
	}
	for _, q := range queues {
		from := source{topic: q.Topic, group: q.Group}
		for _, part := range kafkatopology.Parts(m) {
			if part.Role == topology.RoleHold && part.Topic == q.Topic {
				from.delay = part.Wait
			}
		}
		b.sources = append(b.sources, from)
	}
	return b
}

// Subscribe implements consumer.Transport. It does not wait to join the group: after a crash, that lasts until the
// session of the crashed member has expired.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	client, err := kafkaapi.Dial(ctx, b.cfg.Connection)
	if err != nil {
		return nil, b.cfg.BindError(b.sources[0].topic, err)
	}
	defer client.Close()
	s := newSession(b, prefetch)
	for _, from := range b.sources {
		id, err := require(ctx, client, from.topic, kmsg.ACLOperationRead)
		if b.cfg.isRemovedHold(from.topic, id, err) || b.session.Load() != nil && b.canDoWithout(from.topic, err) {
			b.log.Warn("a Kafka topic is missing or forbidden; "+manifestAdvice, "kafka_topic", from.topic, "error", err)
			s.absent = append(s.absent, from.topic)
			continue
		}
		if err == nil {
			err = requireGroup(ctx, client, from.group)
		}
		if err != nil {
			return nil, b.cfg.BindError(from.topic, err)
		}
		s.memberOf(from.group).add(from, id)
	}
	s.readRetention(ctx, client)
	serverSide, _ := client.OptValue(kgo.ServerSideBalancer).(bool)
	for _, m := range s.members {
		if err := m.join(serverSide); err != nil {
			_ = s.Close(ctx) // it has delivered nothing
			return nil, err
		}
	}
	b.session.Store(s)
	return s, nil
}

// keepCursor keeps the cursor of a dead-letter queue from expiring after its last consumer has left.
func (b *Broker) keepCursor(ctx context.Context) {
	q := topology.KafkaQueue{Topic: b.sources[0].topic, Group: b.sources[0].group}
	if err := cursor.Keep(ctx, b.cfg.Connection, q); err != nil {
		b.log.Warn("handled dead letters wait again if the group stays idle for the broker's offsets.retention.minutes",
			"group", q.Group, "error", err)
	}
}

// canDoWithout reports whether an error says that a hold or replay topic is missing. An apply may remove one before the
// consumers have the new manifest, and that must not stop the work topic.
func (b *Broker) canDoWithout(topic string, err error) bool {
	return kafkaapi.IsMissing(err) && topic != b.sources[0].topic
}

const (
	// troubleLasts is how long health stays degraded after records were deleted.
	troubleLasts = 5 * time.Minute
	// patience is how long commits may fail before health is degraded, and joinPatience how long joining may take.
	patience, joinPatience = 10 * time.Second, time.Minute
)

const (
	retentionAdvice = "raise the topic's retention, or add consumers"
	manifestAdvice  = "deploy the current manifest or, if the consumer has it, apply the topic and its ACLs"
)

// reportDeleted reports offsets that Kafka has deleted before the group settled them.
func (b *Broker) reportDeleted(p *partition, n int64) {
	if n == 0 {
		return
	}
	b.deleted.Add(n)
	b.deletedAt.Store(new(time.Now()))
	b.log.Error("messages are lost: Kafka deleted them before they were handled; "+retentionAdvice,
		"kafka_topic", p.topic, "partition", p.number, "offsets", n)
}

// reportHistory warns that a group without an offset reads old records of an existing topic. The apply commits a
// position there, so it has probably expired. A start at the end would lose what was published since.
func (b *Broker) reportHistory(p *partition, f *kgo.FetchPartition) {
	first, work := f.Records[0], b.cfg.Manifest.WorkQueue.Kafka
	if work.Existing && p.topic == work.Topic && first.Timestamp.Before(b.opened) { // else the partition was just added
		b.log.Warn("the group has no offset, so it reads the partition from its first record, whatever start_at says; "+
			"offsets expire when a group is idle for offsets.retention.minutes; to skip these records, stop the "+
			"consumers and reset the group's offsets", "group", p.group, "partition", p.number,
			"offsets", f.HighWatermark-first.Offset, "since", first.Timestamp)
	}
}

// Monitor implements consumer.Monitor.
func (b *Broker) Monitor() consumer.Monitored {
	report := consumer.Monitored{LeasesLost: b.leasesLost.Load(), RequestsFailed: b.requestsFailed.Load()}
	degraded := func(format string, args ...any) {
		report.Degraded = append(report.Degraded, fmt.Sprintf(format, args...))
	}
	if at := b.deletedAt.Load(); at != nil && time.Since(*at) < troubleLasts {
		degraded("up to %d messages are lost, because Kafka deleted them before they were handled; %s",
			b.deleted.Load(), retentionAdvice)
	}
	s := b.session.Load()
	if s == nil || s.alive.Err() != nil {
		return report
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	report.InFlight = s.unsettled.count
	for _, topic := range s.absent {
		degraded("Kafka topic %q is missing or forbidden; %s", topic, manifestAdvice)
	}
	running, remedy := 0, "check why they fail"
	if b.work {
		remedy = brokers.FullRemedy(b.cfg.Manifest)
	}
	for _, m := range s.members {
		switch {
		case m.joining.err != nil:
			report.Down = append(report.Down, fmt.Sprintf("the consumer is rejoining group %q: %v", m.group, m.joining.err))
		case m.joining.lasts(joinPatience):
			degraded("the consumer has not joined group %q yet; check the group's other members", m.group)
		case m.committing.lasts(patience):
			degraded("commits to group %q fail, so a restart would repeat messages: %v", m.group, m.committing.err)
		}
		if kafkaapi.IsMissing(m.watching.err) {
			degraded("group %q cannot read all its partitions: %v; %s", m.group, m.watching.err, manifestAdvice)
		} else if m.watching.err != nil {
			degraded("group %q cannot read all its partitions: %v", m.group, m.watching.err)
		}
		for _, p := range m.partitions {
			if running += p.running; p.overflow {
				degraded("more messages wait in partition %d of %q than a commit can list, so a restart would repeat "+
					"later messages; %s", p.number, p.topic, remedy)
			}
		}
	}
	for _, p := range s.ready {
		if s.isPaused(p) && running < b.settings.Workers {
			degraded("partition %d of %q is paused, because %d messages wait for a retry or behind one with their key; "+
				"check why the first ones fail", p.number, p.topic, p.unsettled.count)
		}
	}
	if s.unsettled.bytes >= maxUnsettledBytes && running == 0 {
		degraded("waiting messages use %d MiB, which is the limit: new messages are delivered only as these finish; "+
			"check why they fail", maxUnsettledBytes>>20)
	}
	return report
}

// trouble is something that has not succeeded since a time. The zero value is none.
type trouble struct {
	since time.Time
	err   error
}

func (t *trouble) note(err error) {
	if t.err = err; err == nil {
		t.since = time.Time{}
	} else if t.since.IsZero() {
		t.since = time.Now()
	}
}

func (t *trouble) lasts(d time.Duration) bool { return !t.since.IsZero() && time.Since(t.since) >= d }
