package rmqtransfer

import (
	"context"
	"errors"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Management provides the facts that AMQP does not show.
type Management interface {
	// Deliveries returns a queue's live type, arguments and policies.
	Deliveries(ctx context.Context, vhost string, q topology.ManifestQueue) (rmqtopology.Deliveries, error)
	// ReplaysSafely reports whether a message that is replayed through the default exchange is known to reach a queue
	// if it is rejected again.
	ReplaysSafely(ctx context.Context, m topology.Manifest) bool
	// Follow returns the vhost's routes.
	Follow(ctx context.Context, vhost string) (*routes.Map, routes.SettingsOf, error)
	// IsMigrating reports whether a queue has an unfinished migration.
	IsMigrating(ctx context.Context, vhost, queue string) (bool, error)
	// Unacked counts a queue's unacked messages. It returns nil if the count is unknown.
	Unacked(ctx context.Context, vhost, queue string, hasConsumers bool) *int64
	// IsEmpty reports whether a queue is known to have most of its replicas, and no ready message.
	IsEmpty(ctx context.Context, vhost, queue string) bool
	// HasAMQP10Clients reports whether a vhost is known to have a client of AMQP 1.0.
	HasAMQP10Clients(ctx context.Context, vhost string) bool
}

// Config says how a queue is reached.
type Config struct {
	Dial Dial
	// Management connects to the management API, once for each run (one move, scan or purge). If it is nil, the checks
	// for message loss use the manifest's settings and each delivery's count. If it fails, they do so too, but refuse
	// these runs with [ErrUnchecked]: a dry run, a run with a filter, and a move to any exchange but the topic's own.
	Management func(context.Context) (Management, error)
	// NeedsManagement also refuses a move if the management API cannot show the target's limits.
	NeedsManagement bool
	// NoTestRead leaves a dead-letter or parked queue that seems empty unread, if its live settings are unknown.
	NoTestRead bool
	// EmptyKey publishes to an exchange with an empty routing key if the target names no key. The default is each
	// message's original key.
	EmptyKey bool
}

// Queue is a topic's dead-letter queue, parked queue or hold queue.
type Queue struct {
	cfg      Config
	manifest topology.Manifest
	source   topology.ManifestQueue
	isHold   bool
}

var (
	_ transfer.Queue[*amqp091.Delivery] = Queue{}
	_ transfer.Purger                   = Queue{}
)

// Open opens a topic's dead-letter or parked queue. It does not connect.
func Open(cfg Config, m topology.Manifest, source topology.ManifestQueue) Queue {
	return Queue{cfg: cfg, manifest: m, source: source}
}

// Abilities implements [transfer.Queue].
func (Queue) Abilities() transfer.Abilities {
	return transfer.Abilities{
		Broker: "RabbitMQ", Exchanges: true, RoutingKeys: true, KeepCount: true, PurgesInTwoRuns: true,
	}
}

// Run implements [transfer.Queue]. A refusal wraps [rmqtopology.ErrMayLose], and has touched no message.
func (q Queue) Run(ctx context.Context, to transfer.Target, s Selection) (transfer.Report, error) {
	o := q.Resolve(to)
	if q.isHold {
		o = q.resolveHold(to)
	}
	o.Selection = s
	r, err := transfer.Report{}, errStale
	for errors.Is(err, errStale) || errors.Is(err, errCrowded) {
		if errors.Is(err, errCrowded) {
			transfer.VisitOf(ctx).Yield()
		}
		r, err = throughAnyNode(func() (transfer.Report, error) {
			return move(ctx, o, &guard{Queue: q, acceptLoss: to.AcceptLoss, foundEarlier: r.Found})
		})
	}
	if errors.Is(err, rmqtopology.ErrMayLose) {
		return transfer.Report{Left: -1, Exchange: o.Exchange, RoutingKey: o.RoutingKey}, err
	}
	return r, err
}

// Purge implements [transfer.Purger]. Unacked messages stay.
func (q Queue) Purge(ctx context.Context) (transfer.Report, error) {
	return throughAnyNode(func() (transfer.Report, error) { return q.purge(ctx) })
}

func (q Queue) purge(ctx context.Context) (transfer.Report, error) {
	r := transfer.Report{Left: -1}
	s, err := openSource(ctx, Options{Dial: q.cfg.Dial, Source: q.source.Name})
	if err != nil {
		return r, err
	}
	defer s.conn.Close(ctx)
	counts, err := s.firstCount(ctx)
	if err != nil {
		return r, err
	}
	r.Found, r.Consumers = counts.Messages, counts.Consumers
	if r.Found+r.Consumers == 0 { // it may have no leader, and a later one could still carry out the request
		discard := Options{Dial: q.cfg.Dial, Source: s.queue, Selection: Selection{Discard: true}}
		r, err = move(ctx, discard, &guard{Queue: q, acceptLoss: true})
		r.Left = -1
		return r, err
	}
	err = s.withTimeout(func() (err error) {
		r.Moved, err = s.ch.QueuePurge(s.queue, false)
		return err
	})
	if isNoAnswer(err) {
		return r, fmt.Errorf("the purge of queue %q is not confirmed, and may still take effect: %w", s.queue, err)
	}
	if err != nil {
		return r, fmt.Errorf("purging queue %q: %w", s.queue, err)
	}
	r.Unacked = q.vhostInfo(ctx, s, false).countUnacked(ctx, q.source, r.Consumers)
	return r, nil
}
