package rmqtransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// maxFailuresInARow is how many messages in a row may fail before a run (one move, scan or purge) ends.
	maxFailuresInARow = 100
	// If a queue that should have messages delivers none for idleWait, the run reads its ready count. If it keeps
	// reporting ready messages without delivering any for starvationTimeout, the run fails.
	idleWait          = 500 * time.Millisecond
	starvationTimeout = 30 * time.Second
	// finishTimeout bounds the end of a run, which waits for the copies in flight (republished messages that await
	// their confirm) and then requeues all other messages.
	finishTimeout = 30 * time.Second
	// progressInterval is the least time between two calls of Progress.
	progressInterval = 200 * time.Millisecond
)

// mover has the state of one run: a single move, scan or purge of a queue.
type mover struct {
	opts         Options
	guard        *guard                // nil outside a [Queue]
	limitTracker *deliveryLimitTracker // nil unless the source may have a low delivery limit
	report       transfer.Report
	scanLimit    int // how many messages may be scanned
	source       *source
	publisher    *amqp.Publisher
	results      chan copyResult // buffered for all copies in flight

	inFlight       int          // copies that await their confirm
	selectedCount  int          // messages that the filter wanted
	exemptCount    int          // messages that do not count towards the limit
	failuresInARow int          // failures since the last success
	deferredAcks   []pendingAck // copied, to be acked once an ack triggers no further delivery
	isClosing      bool         // the run is ending, and every ack is deferred
	capacity       capacity
	watch          *targetWatch // nil unless the target is watched for drops
	lateArrivals   lateArrivals
	limiter        *rate.Limiter
	nextPublishAt  time.Time // when the next message may be published
	lastProgress   time.Time
	blockedBy      string // the alarm in the last report of progress
	targetErr      error  // in a dry run: why the target would reject every message

	// visit is nil unless the command visits several queues. isScanning is true once the run has passed its checks.
	visit      *transfer.Visit
	isScanning atomic.Bool

	// currentDelivery is the delivery that the caller's callbacks are handling. It is kept here in case a callback panics.
	currentDelivery *amqp091.Delivery
}

// Move moves messages and reports the results. It returns an error if it ends early, because ctx is done, the source is
// lost, or the target accepts nothing. Failures of single messages are not errors; the report lists them.
//
// When ctx is done, Move waits for the copies in flight, acks their originals, and requeues all other messages.
func Move(ctx context.Context, opts Options) (transfer.Report, error) { return move(ctx, opts, nil) }

func move(ctx context.Context, opts Options, g *guard) (transfer.Report, error) {
	report := transfer.Report{Left: -1, Exchange: opts.Exchange, RoutingKey: opts.RoutingKey, Observer: opts.Observer}
	opts, err := opts.withDefaults()
	if err != nil {
		return report, err
	}
	m := &mover{
		opts: opts, guard: g, report: report, results: make(chan copyResult, opts.Prefetch), limiter: opts.newLimiter(),
	}

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	m.visit = transfer.VisitOf(ctx)
	opts.Dial = m.dialAmongOthers(opts.Dial, stop)

	m.source, err = openSource(ctx, opts)
	if err != nil {
		if ctx.Err() != nil {
			err = interruptedError(ctx)
		}
		return m.report, err
	}
	m.publisher = amqp.NewPublisher(amqp.Options{
		Dial:           func(ctx context.Context) (*amqp.Conn, error) { return opts.Dial(ctx, " (transfer, publisher)") },
		Window:         DefaultPrefetch, // with this many unconfirmed copies, the transfer has stalled anyway
		OutlastsAlarms: m.outlastsAlarms(),
		OnBlocked: func(reason string, isBlocked bool) {
			if isBlocked && opts.OnAlarm != nil {
				opts.OnAlarm(reason)
			}
		},
	})
	err = m.prepareAndRun(ctx)
	if reason, isBlocked := m.publisher.Blocked(); isBlocked && ctx.Err() != nil && err != nil {
		err = fmt.Errorf("an alarm blocks publishers (%s): %w", reason, err)
	}
	finishErr := m.finish(context.WithoutCancel(ctx))
	if errors.Is(context.Cause(ctx), errCrowded) && m.source.totalReceived() == 0 {
		return m.report, errCrowded
	}
	if g != nil {
		err = g.completeReport(m, err)
	}
	if !errors.Is(err, rmqtopology.ErrMayLose) && !errors.Is(err, errStale) && !errors.Is(err, errNoAnswer) {
		opts.ReportProgress(m.report)
	}
	return m.report, errors.Join(err, finishErr)
}

// outlastsAlarms reports whether copies in flight wait for the end of an alarm. In a hold queue they do not, because
// unacked retries cannot expire.
func (m *mover) outlastsAlarms() bool {
	return m.opts.OnAlarm != nil || m.guard != nil && !m.guard.isHold
}

func interruptedError(ctx context.Context) error {
	return fmt.Errorf("interrupted: %w", context.Cause(ctx))
}

// prepareAndRun prepares and runs the scan. A panic in a callback ends the run, but its deliveries are still requeued.
func (m *mover) prepareAndRun(ctx context.Context) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("a callback in the options panicked: %v", value)
			m.keepCurrentDelivery()
		}
	}()
	if err := m.prepare(ctx); err != nil {
		return err
	}
	m.isScanning.Store(true)
	return m.run(ctx)
}

// prepare runs the checks that are possible before the first delivery.
func (m *mover) prepare(ctx context.Context) error {
	count := m.source.inspect
	if m.guard != nil { // a migration checks its leaders itself
		count = func() (amqp091.Queue, error) { return m.source.firstCount(ctx) }
	}
	counts, err := count()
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
	if m.opts.Follow {
		m.scanLimit = math.MaxInt32
	}
	// Without a filter, scan only Limit messages. exemptFromLimit adds one for each message that does not count towards
	// Limit.
	if m.opts.Limit > 0 && m.opts.Filter == nil {
		m.scanLimit = min(m.scanLimit, m.opts.Limit)
	}
	if m.scanLimit == 0 || !m.opts.hasTarget() {
		return nil
	}
	err = m.probe(ctx)
	if m.opts.DryRun {
		m.targetErr, err = err, nil
	}
	return err
}

// probe fails if the target is known to accept nothing before any copy is published. It can detect a missing route only
// for the default exchange.
//
// A broker that blocks publishers does not answer the probe. That says nothing about the target, so a timeout is
// ignored. Later publishes report the resource alarm.
func (m *mover) probe(ctx context.Context) error {
	err := m.probeExchange(ctx, m.opts.Exchange)
	if ctx.Err() != nil {
		return interruptedError(ctx)
	} else if errors.Is(err, amqp.ErrUnconfirmed) && errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	if err == nil && m.opts.Exchange == "" && m.opts.Route == nil && m.source.isQueueMissing(m.opts.RoutingKey) {
		err = fmt.Errorf("%w: the queue does not exist", amqp.ErrUnroutable)
	}
	if err != nil {
		return m.targetError(err)
	}
	return nil
}

// probeExchange sends a test message. If a [Queue] is going to move messages, it waits for the end of an alarm, and
// then returns errStale.
func (m *mover) probeExchange(ctx context.Context, exchange string) error {
	probe := m.publisher.Probe
	if exchange != "" {
		probe = m.publisher.ProbeAny
	}
	probeCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := probe(probeCtx, exchange)
	if err == nil || !m.isBlocked() || m.guard == nil || m.opts.DryRun || !m.opts.hasTarget() || m.report.Found == 0 {
		return err
	}
	for m.isBlocked() {
		m.reportProgress()
		if err := sleep.For(ctx, idleWait); err != nil {
			return err
		}
	}
	m.guard.isStale = true
	return errStale
}

// errStale ends a run before its first message, because it must repeat its checks.
var errStale = errors.New("the checks are out of date")

func (m *mover) isBlocked() bool {
	_, isBlocked := m.publisher.Blocked()
	return isBlocked
}

// probeTimeout bounds the wait for the broker's answer to a probe.
const probeTimeout = 5 * time.Second

func (m *mover) targetError(err error) error {
	return fmt.Errorf("publishing to exchange %q with routing key %q: %w", m.opts.Exchange, m.opts.RoutingKey, err)
}

// run takes messages until there are no more to take.
func (m *mover) run(ctx context.Context) error {
	err := m.scan(ctx)
	// The wait in finish is too short for an alarm.
	for m.inFlight > 0 && (m.opts.OnAlarm != nil || m.outlastsAlarms() && err == nil && m.isBlocked()) {
		select {
		case r := <-m.results:
			err = cmp.Or(err, m.settle(r))
		case <-ctx.Done():
			return cmp.Or(err, interruptedError(ctx))
		}
	}
	if err != nil {
		return err
	}
	if err := m.awaitLastCopy(ctx); err != nil {
		return err
	}
	if err := m.checkArrivals(ctx); err != nil {
		return err
	}
	return m.targetErr
}

// reportProgress calls Progress, at most once per progressInterval.
func (m *mover) reportProgress() {
	if m.opts.Progress == nil || time.Since(m.lastProgress) < progressInterval {
		return
	}
	m.lastProgress = time.Now()
	r := m.report.Clone()
	if reason, isBlocked := m.publisher.Blocked(); isBlocked {
		r.BlockedBy = reason
	}
	if r.BlockedBy == "" || r.BlockedBy != m.blockedBy {
		m.opts.Progress(r)
	}
	m.blockedBy = r.BlockedBy
}
