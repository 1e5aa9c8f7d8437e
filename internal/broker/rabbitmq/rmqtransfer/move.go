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
	// hopeless is how many messages in a row may fail before a run ends.
	hopeless = 100
	// quiet is how long a queue that is to have messages may deliver none before it is asked how many it has, and starved
	// how long it may say that it has some.
	quiet   = 500 * time.Millisecond
	starved = 30 * time.Second
	// finishTimeout bounds the end of a run: what is on its way is waited for, then everything is given back.
	finishTimeout = 30 * time.Second
	// tellEvery is the least time between two calls of Progress.
	tellEvery = 200 * time.Millisecond
)

// mover is one run.
type mover struct {
	o         Options
	guard     *guard    // nil outside a [Queue]
	low       *lowLimit // nil unless the source has a low delivery limit
	report    transfer.Report
	most      int // how many messages may be looked at
	source    *source
	publisher *amqp.Publisher
	results   chan result // with room for all that are flying

	flying   int       // copies whose fate is not known
	chosen   int       // messages that the filter wanted
	replaced int       // messages that do not count towards the limit
	inARow   int       // failures since the last success
	deferred []settled // copied, to be acknowledged when the broker sends nothing for it
	closing  bool      // the run is ending, and every ack is deferred
	capacity capacity
	growth   *growth // nil unless the target is watched for drops
	late     arrivals
	pace     *rate.Limiter
	next     time.Time // when the next message may be published
	told     time.Time
	refused  error // in a dry run: why the target would take nothing

	// unsettled is the delivery that the caller's functions are looking at. One of them may panic.
	unsettled *amqp091.Delivery
}

// Move moves messages and says what became of them. It returns an error when it
// ended before it had looked at all: because ctx was done, the source was lost,
// or the target takes nothing. Messages that fail by themselves are none; the
// report has them.
//
// When ctx is done it waits for the copies that are on their way, acknowledges
// their originals, and gives everything else back.
func Move(ctx context.Context, o Options) (transfer.Report, error) { return move(ctx, o, nil) }

func move(ctx context.Context, o Options, g *guard) (transfer.Report, error) {
	report := transfer.Report{Left: -1, Exchange: o.Exchange, RoutingKey: o.RoutingKey, Observer: o.Observer}
	o, err := o.withDefaults()
	if err != nil {
		return report, err
	}
	m := &mover{o: o, guard: g, report: report, results: make(chan result, o.Prefetch), pace: o.pace()}
	if m.source, err = openSource(ctx, o); err != nil {
		if ctx.Err() != nil {
			err = interrupted(ctx)
		}
		return m.report, err
	}
	m.publisher = amqp.NewPublisher(amqp.Options{
		Dial:   func(ctx context.Context) (*amqp.Conn, error) { return o.Dial(ctx, " (transfer, publisher)") },
		Window: DefaultPrefetch, // a queue that is stuck with so many has stopped the transfer anyway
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

// attempt looks at the messages. A function of the caller's that panics ends the
// run, and what it has taken is given back all the same.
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

// prepare finds out what can be found out before a message is touched.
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
	m.most = m.report.Found
	if m.o.Follow {
		m.most = math.MaxInt32
	}
	if m.o.Limit > 0 && m.o.Filter == nil { // readAnother raises it
		m.most = min(m.most, m.o.Limit)
	}
	if m.most == 0 || !m.o.hasTarget() {
		return nil
	}
	err = m.probe(ctx)
	if m.o.DryRun {
		m.refused, err = err, nil
	}
	return err
}

// probe fails when the target takes nothing, as far as that can be told before
// something is published. Whether a queue is bound cannot, but for the default
// exchange.
//
// A broker that blocks publishers does not answer. That says nothing about the
// target, and what is published after it is told of the alarm.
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
	if err := m.look(ctx); err != nil {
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

// tell calls Progress now and then.
func (m *mover) tell() {
	if m.o.Progress == nil || time.Since(m.told) < tellEvery {
		return
	}
	m.told = time.Now()
	m.o.Progress(m.report.Clone())
}
