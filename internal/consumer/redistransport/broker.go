package redistransport

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// warningDuration is how long health stays degraded after an event.
const warningDuration = 5 * time.Minute

// Broker is one queue: a stream and a consumer group. It is also the engine's publisher, because one script adds a dead
// letter and acks its original.
type Broker struct {
	link
	queue   topology.ManifestQueue
	workers int
	log     *slog.Logger
	// isWorkQueue is true for the work queue. In any other queue, acked entries are deleted.
	isWorkQueue bool
	// streams are the keys of the queue and of its dead-letter and parked queues.
	streams []string

	session                  atomic.Pointer[session]
	leasesLost, deletedCount atomic.Uint64
	requestsFailed           atomic.Uint64
	// isTrimBlocked is true if an old pending entry keeps the stream from being trimmed.
	isTrimBlocked atomic.Bool

	mu sync.Mutex
	// unreleased has the settlements that ended sessions could not send.
	unreleased []*leftoverSettlements
	// warnings are reasons for degraded health, by their subject.
	warnings map[string]healthWarning
}

type healthWarning struct {
	text  string
	until time.Time
}

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Monitor   = (*Broker)(nil)
)

// NewBroker returns the transport for a queue. It does not connect.
func NewBroker(cfg Config, queue topology.ManifestQueue, settings redeliver.Config) *Broker {
	settings = consumer.WithDefaults(settings)
	return &Broker{
		link: link{cfg: cfg, key: cfg.key()}, queue: queue, workers: settings.Workers,
		log:         settings.Logger.With("topic", cfg.Manifest.Topic, "queue", queue.Name),
		isWorkQueue: queue.Name == cfg.Manifest.WorkQueue.Name, streams: []string{queue.Redis.Stream},
		warnings: map[string]healthWarning{},
	}
}

func (b *Broker) keys() []string               { return b.streams[:1] }
func (b *Broker) leaseDuration() time.Duration { return time.Duration(b.queue.Redis.Lease) }
func (b *Broker) trims() bool                  { return b.isWorkQueue && !b.queue.Redis.Existing }

// deleteMode says when settle.lua deletes the entries that it acks. Trimming is cheaper and keeps the group's lag
// known, but without XDEL one waiting retry would keep all later entries in memory. The mode "alone" deletes only if
// the stream has no other consumer group.
func (b *Broker) deleteMode() string {
	switch {
	case !b.isWorkQueue:
		return "always"
	case b.isTrimBlocked.Load():
		return "alone"
	}
	return "never"
}

// Subscribe implements consumer.Transport.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	commands := slices.Clone(consumeCommands)
	if b.trims() {
		commands = append(commands, commandTrim, commandDelete)
	} else if !b.isWorkQueue {
		commands = append(commands, commandDelete)
	}
	err := b.connect(ctx)
	if err == nil {
		err = b.checkStream(ctx, b.queue.Redis.Stream, b.queue.Redis.Group, commands...)
	}
	var s *session
	if err == nil {
		s, err = openSession(ctx, b, prefetch)
	}
	if err != nil {
		return nil, b.cfg.BindError(b.queue, err)
	}
	return s, nil
}

// Monitor implements consumer.Monitor.
func (b *Broker) Monitor() consumer.MonitorReport {
	m := consumer.MonitorReport{LeasesLost: b.leasesLost.Load(), RequestsFailed: b.requestsFailed.Load()}
	if s := b.session.Load(); s != nil {
		s.leases.Lock()
		m.InFlight = s.leases.Len()
		s.leases.Unlock()
		switch reason, silence := s.outage.Load(), time.Since(*s.answeredAt.Load()); {
		case s.lifetime.Err() != nil:
		case reason != nil:
			m.Down = []string{fmt.Sprintf("the consumer of queue %q is reconnecting to Redis", b.queue.Name)}
			m.Errors = []error{*reason}
		case silence > redisapi.RequestTimeout: // a cluster's client repeats a request before it reports a timeout
			m.Down = []string{fmt.Sprintf("Redis has not answered the consumer of queue %q for %s",
				b.queue.Name, silence.Round(time.Second))}
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, subject := range slices.Sorted(maps.Keys(b.warnings)) {
		if t := b.warnings[subject]; time.Now().Before(t.until) {
			m.Degraded = append(m.Degraded, t.text)
		}
	}
	return m
}

// degrade sets a reason for degraded health, and how long it lasts.
func (b *Broker) degrade(subject string, duration time.Duration, format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.warnings[subject] = healthWarning{fmt.Sprintf(format, args...), time.Now().Add(duration)}
}

// reportDeleted reports pending entries that another client has deleted. In a dead-letter queue, a replay or purge does that.
func (b *Broker) reportDeleted(ids ...string) {
	if len(ids) == 0 || !b.isWorkQueue {
		return
	}
	const advice = "do not use XDEL, XTRIM or MAXLEN on entries that a group still needs"
	b.log.Error("messages are lost: another client deleted their entries before they were acked; "+advice, "entry_ids", ids)
	b.degrade("deleted", warningDuration,
		"%d messages are lost, because another client deleted them from stream %q before they were acked; %s",
		b.deletedCount.Add(uint64(len(ids))), b.queue.Redis.Stream, advice)
}

// reportMissed reports entries that another client has deleted before the group read them.
func (b *Broker) reportMissed(count int64) {
	if count <= 0 {
		return
	}
	const advice = "do not use XDEL, XTRIM or MAXLEN on entries that a group still needs; " +
		"ignore this once after an upgrade from Redis before 7.4"
	b.log.Error("messages are lost: another client deleted their entries before they were read; "+advice, "count", count)
	b.degrade("missed", warningDuration,
		"at least %d messages are lost, because another client deleted them from stream %q before they were read; %s",
		count, b.queue.Redis.Stream, advice)
}

// checkExpiry degrades health while a stream has an expiry.
func (b *Broker) checkExpiry(ctx context.Context) error {
	for _, stream := range b.streams {
		ttl, err := b.conn.PTTL(ctx, stream).Result()
		if err != nil {
			return err
		}
		b.degrade("expiry of "+stream, ttl, "Redis deletes stream %q with all its messages in %s, because the key has an expiry; remove it with PERSIST",
			stream, ttl.Round(time.Second))
	}
	return nil
}
