package natstransport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config says how to reach a topic.
type Config struct {
	Connection natsapi.Config
	Manifest   topology.Manifest
	// stream is the stream that a server must serve; "" is the work queue's.
	stream string
	probe  natsapi.Probe // if set, it replaces the check of that stream
}

// Broker is the transport for one queue: a stream and its durable consumer.
type Broker struct {
	cfg     Config
	queue   topology.ManifestQueue
	workers int
	log     *slog.Logger

	session atomic.Pointer[session]
	// state is the queue's state as the server last reported it.
	state atomic.Pointer[liveState]
	// unsentNaks are the naks that the last session could not send.
	unsentNaks atomic.Pointer[[]settlement]
	// pullRefusal is why the last pull was refused, or nil if it was accepted.
	pullRefusal                atomic.Pointer[string]
	inFlight                   atomic.Int64
	leasesLost, requestsFailed atomic.Uint64
}

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Monitor   = (*Broker)(nil)
)

// NewBroker returns the transport for a queue. It does not connect.
func NewBroker(cfg Config, queue topology.ManifestQueue, settings redeliver.Config) *Broker {
	settings = consumer.WithDefaults(settings)
	log := settings.Logger.With("topic", cfg.Manifest.Topic, "queue", queue.Name)
	cfg.stream = queue.JetStream.Stream
	return &Broker{cfg: cfg, queue: queue, workers: settings.Workers, log: log}
}

// liveState is the state of a queue on the server.
type liveState struct {
	// createdAt is when the durable consumer was created. Recreating a stream deletes its consumers.
	createdAt                   time.Time
	stream                      jetstream.StreamState
	ackWait, maxAge, maxExpires time.Duration
	allowsTTL                   bool
	maxBatch                    int
	maxBytes                    int64
	healthWarnings              []string
}

// inspect reads the queue's live state, and refuses harmful settings.
func (b *Broker) inspect(ctx context.Context, conn *natsapi.Share) (*liveState, error) {
	q := b.queue.JetStream
	stream, durable, err := readQueue(ctx, conn, q.Stream, q.Consumer)
	if err != nil {
		return nil, err
	}
	settings := durable.Settings()
	var problems settingsError
	for _, d := range natstopology.Consumer.Diff(topology.JetStreamSettings{natstopology.AckPolicy: natstopology.AckExplicit}, settings) {
		if slices.Contains(natstopology.RefusedSettings(), d.Key) {
			problems = append(problems, fmt.Sprintf("consumer %q has %s = %s (%s)", q.Consumer, d.Key, d.Live, d.Explanation))
		}
	}
	if problems != nil {
		return nil, problems
	}
	l := &liveState{
		createdAt: durable.Created, ackWait: natstopology.DurationOf(settings, natstopology.AckWait),
		maxAge:     natstopology.DurationOf(stream.Settings(), natstopology.MaxAge),
		maxExpires: natstopology.DurationOf(settings, natstopology.MaxExpires), maxBatch: durable.Config.MaxBatch(),
		maxBytes: natstopology.LimitOf(settings, natstopology.MaxBytes), stream: stream.State,
		allowsTTL: stream.Settings()[natstopology.AllowMessageTTL] == "true",
	}
	if pauseWarning := durable.DescribePause(); pauseWarning != "" {
		l.healthWarnings = append(l.healthWarnings, pauseWarning)
	}
	if limit := durable.Config.Number(natstopology.MaxAckPending); limit > 0 && int64(durable.NumAckPending) >= limit {
		l.healthWarnings = append(l.healthWarnings, fmt.Sprintf(
			"consumer %q has %d messages that are unacked or wait for a retry, which is its %s, so NATS delivers "+
				"no new ones; raise it, shorten the delays, or Reject messages that keep failing",
			q.Consumer, durable.NumAckPending, natstopology.MaxAckPending))
	}
	if m := b.cfg.Manifest; l.maxAge > 0 && b.queue.Name == m.WorkQueue.Name &&
		m.Retry.MaxMessageAge(0, 0) > float64(topology.MaxWaitAge(l.maxAge)) {
		l.healthWarnings = append(l.healthWarnings, fmt.Sprintf(
			"stream %q deletes messages after %s, so they are dead-lettered before their retries are spent; "+
				"raise its %s, or shorten the delays", q.Stream, topology.FormatDuration(l.maxAge), natstopology.MaxAge))
	}
	return l, nil
}

// readQueue sends both requests at once, because each answer waits behind the messages in transit.
func readQueue(
	ctx context.Context, conn *natsapi.Share, streamName, consumerName string,
) (natsapi.Stream, natsapi.Consumer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var durable natsapi.Consumer
	var request errgroup.Group
	request.Go(func() (err error) {
		durable, err = conn.Consumer(ctx, streamName, consumerName)
		return err
	})

	stream, err := conn.Stream(ctx, streamName)
	if err != nil {
		return stream, natsapi.Consumer{}, err
	}

	err = request.Wait()
	return stream, durable, err
}

// Subscribe implements consumer.Transport.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	conn, err := b.cfg.dial(ctx, sessionsPerConn)
	if err != nil {
		return nil, b.cfg.BindError(b.queue, err)
	}
	s, err := b.subscribe(ctx, conn, prefetch)
	if err != nil {
		conn.Close()
		return nil, b.cfg.BindError(b.queue, err)
	}
	return s, nil
}

func (b *Broker) subscribe(ctx context.Context, conn *natsapi.Share, prefetch int) (*session, error) {
	state, err := b.inspect(ctx, conn)
	if err != nil {
		return nil, err
	}
	// These requests test the permissions and change nothing: a malformed pull, and an in-progress ack for a message
	// that does not exist.
	q := b.queue.JetStream
	for _, probe := range []*nats.Msg{
		{Subject: b.pullSubject(), Data: []byte("{")},
		{Subject: fmt.Sprintf("%s%s.%s.1.%d.1.0.0", ackPrefix, q.Stream, q.Consumer, int64(math.MaxInt64/2)), Data: inProgress},
	} {
		if _, err := conn.Send(ctx, probe); err != nil && !errors.Is(err, nats.ErrNoResponders) {
			return nil, err
		}
	}
	b.state.Store(state)
	return openSession(b, conn, prefetch)
}

func (b *Broker) pullSubject() string {
	q := b.queue.JetStream
	return natstopology.APIPrefix(b.cfg.Connection.Domain) + "CONSUMER.MSG.NEXT." + q.Stream + "." + q.Consumer
}

// subjects returns the subjects that a session publishes to. It lists both formats of JetStream's ack subject.
func (b *Broker) subjects(conn *natsapi.Share) []string {
	q := b.queue.JetStream
	durable := q.Stream + "." + q.Consumer
	return []string{
		b.pullSubject(), conn.API("STREAM.INFO." + q.Stream), conn.API("CONSUMER.INFO." + durable),
		ackPrefix + durable + ".>", ackPrefix + "*.*." + durable + ".>",
	}
}

// Monitor implements consumer.Monitor.
func (b *Broker) Monitor() consumer.MonitorReport {
	m := consumer.MonitorReport{
		InFlight: int(b.inFlight.Load()), LeasesLost: b.leasesLost.Load(), RequestsFailed: b.requestsFailed.Load(),
	}
	if l := b.state.Load(); l != nil {
		m.Degraded = slices.Clone(l.healthWarnings)
	}
	if s := b.session.Load(); s != nil && s.lifetime.Err() == nil {
		if reason := s.outage.Load(); reason != nil {
			m.Down = []string{fmt.Sprintf("the consumer of queue %q is reconnecting to NATS", b.queue.Name)}
			m.Errors = []error{*reason}
		}
	}
	if reason := b.pullRefusal.Load(); reason != nil {
		m.Degraded = append(m.Degraded, fmt.Sprintf(
			"NATS refuses pull requests for queue %q (%s); check the consumer and its leader", b.queue.Name, *reason))
	}
	return m
}
