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

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// troubleLasts is how long health stays degraded after an event.
const troubleLasts = 5 * time.Minute

// Broker is one queue: a stream and a consumer group. It is also the engine's publisher, because one script adds a dead
// letter and acks its original.
type Broker struct {
	link
	queue   topology.ManifestQueue
	workers int
	log     *slog.Logger
	// work says that the queue is the work queue. Any other one deletes what it acks.
	work bool
	// streams are the keys of the queue and of its dead-letter and parked queues.
	streams []string

	session                 atomic.Pointer[session]
	leasesLost, deletedSeen atomic.Uint64
	requestsFailed          atomic.Uint64
	// pinned: an old pending entry keeps the stream from being trimmed.
	pinned atomic.Bool

	mu sync.Mutex
	// orphans are what ended sessions could not release.
	orphans []*remains
	// troubles are reasons for degraded health, by their subject.
	troubles map[string]trouble
}

type trouble struct {
	text  string
	until time.Time
}

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Monitor   = (*Broker)(nil)
)

// NewBroker connects to nothing.
func NewBroker(cfg Config, queue topology.ManifestQueue, settings redeliver.Config) *Broker {
	settings = settings.WithDefaults()
	return &Broker{
		link: link{cfg: cfg, key: cfg.key()}, queue: queue, workers: settings.Workers,
		log:  settings.Logger.With("topic", cfg.Manifest.Topic, "queue", queue.Name),
		work: queue.Name == cfg.Manifest.WorkQueue.Name, streams: []string{queue.Redis.Stream}, troubles: map[string]trouble{},
	}
}

func (b *Broker) keys() []string       { return b.streams[:1] }
func (b *Broker) lease() time.Duration { return time.Duration(b.queue.Redis.Lease) }
func (b *Broker) trims() bool          { return b.work && !b.queue.Redis.Existing }

// deletes says when settle.lua deletes what it acks. Trimming is cheaper and keeps the group's lag known, but without XDEL
// one waiting retry would keep all later entries in memory.
func (b *Broker) deletes() string {
	switch {
	case !b.work:
		return "always"
	case b.pinned.Load():
		return "alone"
	}
	return "never"
}

// Subscribe implements consumer.Transport.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	commands := slices.Clone(mayConsume)
	if b.trims() {
		commands = append(commands, mayTrim, mayDelete)
	} else if !b.work {
		commands = append(commands, mayDelete)
	}
	err := b.connect(ctx)
	if err == nil {
		err = b.require(ctx, b.queue.Redis.Stream, b.queue.Redis.Group, commands...)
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
func (b *Broker) Monitor() consumer.Monitored {
	m := consumer.Monitored{LeasesLost: b.leasesLost.Load(), RequestsFailed: b.requestsFailed.Load()}
	if s := b.session.Load(); s != nil {
		s.leases.Lock()
		m.InFlight = s.leases.Len()
		s.leases.Unlock()
		if why := s.outage.Load(); why != nil && s.alive.Err() == nil {
			m.Down = []string{fmt.Sprintf("the consumer of queue %q is reconnecting to Redis: %v", b.queue.Name, *why)}
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, subject := range slices.Sorted(maps.Keys(b.troubles)) {
		if t := b.troubles[subject]; time.Now().Before(t.until) {
			m.Degraded = append(m.Degraded, t.text)
		}
	}
	return m
}

// degrade sets a reason for degraded health, and how long it lasts.
func (b *Broker) degrade(subject string, lasts time.Duration, format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.troubles[subject] = trouble{fmt.Sprintf(format, args...), time.Now().Add(lasts)}
}

// reportDeleted reports pending entries that another client has deleted. In a dead-letter queue, a replay or purge does that.
func (b *Broker) reportDeleted(ids ...string) {
	if len(ids) == 0 || !b.work {
		return
	}
	const advice = "do not use XDEL, XTRIM or MAXLEN on entries that a group still needs"
	b.log.Error("messages are lost: another client deleted their entries before they were acked; "+advice, "entry_ids", ids)
	b.degrade("deleted", troubleLasts, "%d messages are lost, because another client deleted them from stream %q before they were acked; %s",
		b.deletedSeen.Add(uint64(len(ids))), b.queue.Redis.Stream, advice)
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
