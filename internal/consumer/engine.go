package consumer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/batching"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/dependency"
	"github.com/redeliver/terraform-provider-redeliver/internal/follow"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Options configure a consumer.
type Options struct {
	// Manifest is the topic's manifest, decoded. It is not modified.
	Manifest topology.Manifest
	// Queue is the queue to consume: one of the manifest's work queues. If Dead is set, it is the dead-letter or parked
	// queue.
	Queue topology.ManifestQueue
	// Dead says that Queue is a dead-letter or parked queue.
	Dead bool
	// Handler handles the messages.
	Handler redeliver.Handler
	// Config is the application's configuration. New validates it and fills in the defaults.
	Config redeliver.Config
	// Connect creates the transport, and a publisher if targets is not empty.
	Connect func(m topology.Manifest, queue topology.ManifestQueue, targets []*topology.ManifestTarget) (Transport, Publisher, error)
	// Clock defaults to the system clock.
	Clock Clock
	// Random returns numbers in [0, 1) for jitter. Nil is math/rand.
	Random func() float64
	// OnActivity, if set, is called when a goroutine of the engine wakes or becomes idle. A test advances Clock only while
	// all are idle.
	OnActivity func(change int)
	// TakesTurns says that Clock belongs to a simulation, which runs one timer at a time. The engine then wakes its
	// workers by timers, so that they start in the same order in every run.
	TakesTurns bool

	// A [Follower] sets these. poller fetches new manifests, and paused is true if the manifest pauses the topic.
	poller *follow.Poller
	paused bool
	// pauseSwitch is the operator's pause. isIdle is true if it or the manifest keeps the engine from subscribing.
	pauseSwitch *PauseSwitch
	isIdle      bool
	// budget is nil if the consumer shares its memory with no other.
	budget *budget
	// keyCalls is nil if the consumer replaces no other.
	keyCalls *keyCalls
}

func (o Options) policy() Policy {
	m := o.Manifest
	p := NewPolicy(m, brokers.All.Capabilities(m, topology.RoleWork), o.Config)
	if o.Dead {
		p = DeadPolicy(m, brokers.All.Capabilities(m, topology.RoleDeadLetter))
	}
	p.digest, p.queueRetries = m.PolicyDigest(), m.Retry.MaxRetries

	m.Retry.MaxRetries = p.MaxRetries
	p.description = m.Retry.Describe()
	return p
}

// Consumer is the engine. It consumes one topic. Make one with [New], then [Consumer.Bind], then [Consumer.Run];
// [Consumer.Close] ends it at any time.
type Consumer struct {
	manifest topology.Manifest
	queue    topology.ManifestQueue
	// hasDefaultWindow is true if the configuration sets neither Prefetch nor MaxHeld.
	hasDefaultWindow bool
	// poller, paused, pauseSwitch, isIdle and budget are copied from the options.
	poller      *follow.Poller
	paused      bool
	pauseSwitch *PauseSwitch
	isIdle      bool
	budget      *budget
	// isPausedByApplication is true between Pause and Resume.
	isPausedByApplication atomic.Bool
	// predecessor is set if this engine replaces another after a manifest change. It signals whenever an old worker
	// ends, so that a new worker may start. workerHandoff sends the same signals to this engine's replacement.
	predecessor   *workerHandoff
	workerHandoff *workerHandoff
	cfg           redeliver.Config
	handler       redeliver.Handler
	transport     Transport
	publisher     Publisher       // nil if the manifest publishes nothing
	probe         redeliver.Probe // nil without telemetry
	clock         Clock
	random        func() float64
	activity      activity
	log           *slog.Logger

	counters  counters
	health    *healthState
	failures  *failureLog
	scheduler *scheduler
	lanes     *lanes // nil if the topic is not sequenced

	orderWatch orderWatch
	// keyErrorLog and keyStallLog pace the log lines of Config.KeyLimit.
	keyErrorLog, keyStallLog logPace

	batches *batching.Host
	// isUnbatched is true once a batch handler has run without Config.Batch.
	isUnbatched atomic.Bool
	// noBodyWarnedAt is the Unix time of the last warning about a Redis entry without the body field.
	noBodyWarnedAt atomic.Int64

	// workers are the goroutines that call the handler.
	workers  sync.WaitGroup
	taskPool taskPool
	// pendingCopies counts the messages that were published to a hold, dead-letter or parked queue and await their
	// confirm. unconfirmedCopies lists them for the drain error.
	pendingCopies     sync.WaitGroup
	unconfirmedCopies strandedSet

	// handlerCtx is the handlers' context. It has the values of Run's context.
	handlerCtx     context.Context
	cancelHandlers context.CancelCauseFunc

	// current is the active session (a subscription to the queue), or nil. sessionCount counts the sessions so far.
	// Only Bind and then the goroutine of Run (or of a Close without Run) touch them.
	current         *session
	sessionCount    int
	closingSessions sync.WaitGroup // sessions that are being closed

	closing    context.Context //nolint:containedctx // it ends when Close is called
	beginClose context.CancelFunc
	draining   atomic.Bool // a shutdown has begun
	// pauseDrain is set before the engine is replaced because of a pause or a resume.
	pauseDrain atomic.Pointer[pauseDrain]
	// hasStoppedReceiving is true once a drain has cancelled the subscription.
	hasStoppedReceiving atomic.Bool

	mu     sync.Mutex
	state  state
	done   chan struct{} // closed when the consumer has ended; result is set then
	result error
}

// state is a stage in a consumer's lifecycle.
type state uint8

const (
	stateNew state = iota
	stateBound
	stateRunning
	stateClosed
)

// New makes a consumer. It connects to nothing.
func New(o Options) (*Consumer, error) {
	manifest := o.Manifest
	if manifest.Topic == "" {
		return nil, redeliver.ErrNoManifest
	}
	if o.Handler == nil {
		return nil, errors.New("there is no handler: set one, such as redeliver.HandlerFunc or redeliver.JSON")
	}
	if err := o.Config.Validate(); err != nil {
		return nil, err
	}
	policy := o.policy()
	if err := checkSequence(manifest.Topic, policy, o.Config.Sequence); err != nil {
		return nil, err
	}
	if err := checkKeyLimit(manifest.Topic, policy, o.Config.KeyLimit); err != nil {
		return nil, err
	}
	if wait := o.Config.Batch.Wait; wait > policy.MaxUnacked/2 && policy.MaxUnacked > 0 {
		return nil, fmt.Errorf("topic %q: Config.Batch.Wait is %s, which is near the broker's consumer timeout; "+
			"use at most %s", manifest.Topic, wait, policy.MaxUnacked/2)
	}
	if o.Queue.Name == "" {
		o.Queue = manifest.WorkQueue
	}
	c := &Consumer{
		manifest: manifest, queue: o.Queue, cfg: effectiveConfig(o.Config, policy), handler: o.Handler,
		poller: o.poller, paused: o.paused, hasDefaultWindow: o.Config.Prefetch == 0 && o.Config.MaxHeld == 0,
		pauseSwitch: o.pauseSwitch, isIdle: o.isIdle,
		budget: o.budget, clock: o.Clock, random: o.Random, activity: o.OnActivity,
		health: newHealthState(), failures: newFailureLog(), done: make(chan struct{}),
	}
	if broker, _ := brokers.All.Find(manifest.Broker); broker.AssignsIDs {
		c.handler = redeliver.HandlerFunc(func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			return o.Handler.Handle(dependency.WithAssignedIDs(ctx), m)
		})
	}
	c.closing, c.beginClose = context.WithCancel(context.Background())
	c.workerHandoff = &workerHandoff{make(chan struct{}, c.cfg.Workers), c.done}
	c.log = c.cfg.Logger.With("topic", manifest.Topic, "queue", c.queue.Name)
	if manifest.VHost != "" {
		c.log = c.log.With("vhost", manifest.VHost)
	}
	if c.clock == nil {
		c.clock = systemClock{}
	}
	if c.random == nil {
		c.random = rand.Float64
	}
	if policy.Sequenced {
		c.lanes = newLanes(sequenceOf(policy, o.Config.Sequence))
	}
	c.scheduler = c.newScheduler(o, &policy)
	c.batches = c.newBatchHost()
	var err error
	if c.transport, c.publisher, err = o.Connect(manifest, c.queue, policy.Targets()); err != nil {
		return nil, err
	}
	return c, nil
}

// Bind checks the manifest's publish targets, and subscribes to the work queue. The broker may then deliver up to
// Prefetch messages, but the handler is not called before Run. After an error the consumer is unusable and holds no
// resources.
func (c *Consumer) Bind(ctx context.Context) error {
	s, err := follow.OpenWhenUp(ctx, c.cfg.WaitForBroker, c.log, c.subscribe)
	if err != nil {
		if c.publisher != nil {
			ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
			defer cancel()
			if closeErr := c.publisher.Close(ctx); closeErr != nil {
				c.log.Debug("closing the publisher", "error", closeErr)
			}
		}
		return err
	}
	c.startTelemetry()
	c.activity.add(c.cfg.Workers) // each worker counts until Run has started it and it finds no task
	c.startSession(s)
	c.mu.Lock()
	c.state = stateBound
	c.mu.Unlock()
	return nil
}

func (c *Consumer) startTelemetry() {
	if c.cfg.Telemetry != nil {
		c.probe = c.cfg.Telemetry.Watch(redeliver.Watched{
			System: c.manifest.Broker, Topic: c.manifest.Topic, Queue: c.queue.Name, VHost: c.manifest.VHost,
			Stats: c.Stats, Health: c.Health,
		})
	}
}

func (c *Consumer) subscribe(ctx context.Context) (Session, error) {
	if targets := c.policy().Targets(); len(targets) > 0 && !c.isIdle {
		err := c.publisher.Check(ctx, targets)
		if errors.Is(err, redeliver.ErrExchangeNotFound) {
			// A change of the topic may have removed the hold queues. Check the other targets alone, because retries
			// can wait in this process instead.
			withoutHolds := *c.policy()
			withoutHolds.HoldTiers = nil
			err = c.publisher.Check(ctx, withoutHolds.Targets())
		}
		if err != nil {
			return nil, err
		}
	}
	return c.transport.Subscribe(ctx, c.scheduler.initialPrefetch())
}

var (
	errNotBound = errors.New("the consumer was not opened")
	errRunTwice = errors.New("Run was already called: open another consumer")
	errClosed   = errors.New("the consumer is closed: open another one")
)

// Run handles messages until ctx is done, Close is called, or connecting has failed too often. Then it shuts down
// within Config.DrainTimeout. It returns a *redeliver.DrainError if messages were unfinished, and nil after a clean
// shutdown.
func (c *Consumer) Run(ctx context.Context) error {
	if err := c.transitionTo(stateRunning); err != nil {
		return err
	}
	c.health.setPhase("")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.closing, cancel)()

	values := context.WithValue(context.WithoutCancel(ctx), drainingKey{}, ctx.Done())
	values = c.health.dependency.With(c.batches.With(values))
	c.handlerCtx, c.cancelHandlers = context.WithCancelCause(values)
	c.current.deriveHandlerContext(c.handlerCtx)

	c.scheduler.markStarted(c.budget)
	c.workers.Add(c.cfg.Workers)
	for i := range c.cfg.Workers {
		go func() {
			c.predecessor.await()
			c.work(i)
		}()
	}
	err := c.serve(ctx)
	if drainErr := c.drain(); err == nil {
		err = drainErr
	} else if drainErr != nil {
		err = errors.Join(err, drainErr)
	}
	c.markClosed(err)
	return err
}

// Close starts the same shutdown as cancelling Run's context, waits for it, and returns Run's result. It may be called
// at any time and more than once.
func (c *Consumer) Close() error {
	c.beginClose()
	c.mu.Lock()
	neverRan := c.state == stateNew || c.state == stateBound
	if neverRan {
		c.state = stateClosed
	}
	c.mu.Unlock()
	if neverRan {
		c.handlerCtx, c.cancelHandlers = context.WithCancelCause(context.Background())
		c.markClosed(c.drain())
	}
	<-c.done
	return c.result
}

// transitionTo moves from stateBound to next. It fails in any other state.
func (c *Consumer) transitionTo(next state) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.state {
	case stateBound:
		c.state = next
		return nil
	case stateNew:
		return errNotBound
	case stateRunning:
		return errRunTwice
	default:
		return errClosed
	}
}

// markClosed marks the consumer as closed and stores its result.
func (c *Consumer) markClosed(result error) {
	c.mu.Lock()
	c.state, c.result = stateClosed, result
	c.mu.Unlock()
	c.health.setPhase(phaseClosed)
	if c.probe != nil {
		c.probe.Close()
	}
	close(c.done)
}

// ResetSequence unblocks a key whose message failed permanently under redeliver.FailAll. It returns false if the key
// had not failed.
func (c *Consumer) ResetSequence(key string) bool { return c.lanes != nil && c.lanes.reset(key) }
