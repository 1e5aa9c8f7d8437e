package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// maxFailuresInARow is how many messages in a row may fail before a run ends.
	maxFailuresInARow = 100
	// If a queue that should have messages delivers none for idleWait, the run counts it. If it keeps reporting ready
	// messages without delivering any for starvationTimeout, the run fails.
	idleWait          = 500 * time.Millisecond
	starvationTimeout = 30 * time.Second
	// finishTimeout bounds the end of a run, which waits for the copies in flight and then requeues all other messages.
	finishTimeout = 30 * time.Second
	// progressInterval is the least time between two calls of Progress.
	progressInterval = 200 * time.Millisecond
)

// mover is one run.
type mover struct {
	o         Options
	guard     *guard    // nil outside a [Queue]
	low       *lowLimit // nil unless the source has a low delivery limit
	report    transfer.Report
	scanLimit int // how many messages may be scanned
	source    *source
	publisher *amqp.Publisher
	results   chan result // buffered for all copies in flight

	inFlight       int       // copies that await their confirm
	chosen         int       // messages that the filter wanted
	replaced       int       // messages that do not count towards the limit
	failuresInARow int       // failures since the last success
	deferred       []settled // copied, to be acked once an ack triggers no further delivery
	closing        bool      // the run is ending, and every ack is deferred
	capacity       capacity
	growth         *growth // nil unless the target is watched for drops
	late           arrivals
	pace           *rate.Limiter
	next           time.Time // when the next message may be published
	lastProgress   time.Time
	refused        error // in a dry run: why the target would reject every message

	// unsettled is the delivery that the caller's callbacks are handling. It is kept here in case a callback panics.
	unsettled *amqp091.Delivery
}

// Move moves messages and reports the results. It returns an error if it ends early, because ctx is done, the source is
// lost, or the target accepts nothing. Failures of single messages are not errors; the report lists them.
//
// When ctx is done, Move waits for the copies in flight, acks their originals, and requeues all other messages.
func Move(ctx context.Context, o Options) (transfer.Report, error) { return move(ctx, o, nil) }

func move(ctx context.Context, o Options, g *guard) (transfer.Report, error) {
	report := transfer.Report{Left: -1, Exchange: o.Exchange, RoutingKey: o.RoutingKey, Observer: o.Observer}
	o, err := o.withDefaults()
	if err != nil {
		return report, err
	}
	m := &mover{o: o, guard: g, report: report, results: make(chan result, o.Prefetch), pace: o.pace()}
	m.source, err = openSource(ctx, o)
	if err != nil {
		if ctx.Err() != nil {
			err = interrupted(ctx)
		}
		return m.report, err
	}
	m.publisher = amqp.NewPublisher(amqp.Options{
		Dial:   func(ctx context.Context) (*amqp.Conn, error) { return o.Dial(ctx, " (transfer, publisher)") },
		Window: DefaultPrefetch, // with this many unconfirmed copies, the transfer has stalled anyway
	})
	err = m.attempt(ctx)
	finishErr := m.finish(context.WithoutCancel(ctx))
	if g != nil {
		err = g.conclude(m, err)
	}
	if !errors.Is(err, rmqtopology.ErrMayLose) {
		o.Tell(m.report)
	}
	return m.report, errors.Join(err, finishErr)
}

func interrupted(ctx context.Context) error { return fmt.Errorf("interrupted: %w", context.Cause(ctx)) }

// attempt prepares and runs the scan. A panic in a callback ends the run, but its deliveries are still requeued.
func (m *mover) attempt(ctx context.Context) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("a callback in the options panicked: %v", value)
			m.keepUnsettled()
		}
		m.keepSuspects(ctx)
	}()
	if err := m.prepare(ctx); err != nil {
		return err
	}
	return m.run(ctx)
}

// prepare runs the checks that are possible before the first delivery.
func (m *mover) prepare(ctx context.Context) error {
	counts, err := m.source.inspect()
	if err != nil {
		return err
	}
	m.report.Found, m.report.Consumers = counts.Messages, counts.Consumers
	if m.guard != nil {
		if err := m.guard.check(ctx, m); err != nil {
			return err
		}
	}
	m.scanLimit = m.report.Found
	if m.o.Follow {
		m.scanLimit = math.MaxInt32
	}
	if m.o.Limit > 0 && m.o.Filter == nil { // readAnother raises it
		m.scanLimit = min(m.scanLimit, m.o.Limit)
	}
	if m.scanLimit == 0 || !m.o.hasTarget() {
		return nil
	}
	err = m.probe(ctx)
	if m.o.DryRun {
		m.refused, err = err, nil
	}
	return err
}

// probe fails if the target is known to accept nothing before any copy is published. It can detect a missing route only
// for the default exchange.
//
// A broker that blocks publishers does not answer the probe. That says nothing about the target, and later publishes
// report the alarm.
func (m *mover) probe(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probe := m.publisher.Probe
	if m.o.Exchange != "" {
		probe = m.publisher.ProbeAny
	}
	err := probe(limited, m.o.Exchange)
	if errors.Is(err, amqp.ErrUnconfirmed) && limited.Err() != nil && ctx.Err() == nil {
		err = nil
	}
	if err == nil && m.o.Exchange == "" && m.o.Route == nil && m.source.lacks(m.o.RoutingKey) {
		err = fmt.Errorf("%w: the queue does not exist", amqp.ErrUnroutable)
	}
	if err != nil {
		return m.targetError(err)
	}
	return nil
}

// probeTimeout bounds the wait for the broker's answer to a probe.
const probeTimeout = 5 * time.Second

func (m *mover) targetError(err error) error {
	return fmt.Errorf("publishing to exchange %q with routing key %q: %w", m.o.Exchange, m.o.RoutingKey, err)
}

// run takes messages until there are no more to take.
func (m *mover) run(ctx context.Context) error {
	if err := m.scan(ctx); err != nil {
		return err
	}
	if err := m.awaitLastCopy(ctx); err != nil {
		return err
	}
	if err := m.checkArrivals(ctx); err != nil {
		return err
	}
	return m.refused
}

// reportProgress calls Progress, at most once per progressInterval.
func (m *mover) reportProgress() {
	if m.o.Progress == nil || time.Since(m.lastProgress) < progressInterval {
		return
	}
	m.lastProgress = time.Now()
	m.o.Progress(m.report.Clone())
}
