package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/prom"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// initialProbePause is the first pause while the application is down. It doubles up to probeInterval.
	initialProbePause = 50 * time.Millisecond
	probeInterval     = time.Second
	loginTimeout      = 10 * time.Second
	maxWorkers        = 10_000
)

// Consumer is a consumer of the library, on any broker.
type Consumer interface {
	redeliver.Runner
	Stats() redeliver.Stats
	Manifest() redeliver.Manifest
	Pause()
	Resume()
}

// Open opens a consumer of one topic.
type Open func(context.Context, redeliver.Config, redeliver.Handler) (Consumer, error)

// Login connects to a broker and disconnects. It receives no message. It returns the same errors as [Open].
type Login func(context.Context) error

// Broker is the broker of one topic.
type Broker struct {
	Open  Open
	Login Login
	// Publisher opens a publisher with the same connection settings.
	Publisher func(context.Context) (redeliver.Publisher, error)
}

// Config has the flags of "redeliver consume", whose help describes them.
type Config struct {
	URL, ReadyURL, Socket         string
	AllowRemote                   bool
	AllowMissingID, RequireID     bool
	KeepEncoding, KeepUnderscores bool
	// AdaptsConcurrency makes the number of concurrent requests adapt to the application. It is true unless --workers
	// is set.
	AdaptsConcurrency bool
	Headers           []Header
	// Secret signs the requests, unless it is nil.
	Secret           secret.Source
	RejectOn, ParkOn []int
	OrderingHeader   string
	KeyHeader        string
	ContentType      string
	// Timeout bounds a request. ReleaseAfter is how long the consumer stays open while the application is down; 0 is
	// forever. Closing the consumer releases its messages to other replicas.
	Timeout, ReleaseAfter time.Duration
	Consumer              redeliver.Config
}

// Sidecar posts the messages of one topic to an application.
type Sidecar struct {
	cfg          Config
	manifest     topology.Manifest
	policy       atomic.Pointer[policy]
	app          *application
	url          *url.URL
	querySecrets []string                        // no error quotes these
	orderingKey  func(*redeliver.Message) string // nil unless the topic is sequenced
	log          *slog.Logger

	// limiterGate lets only one worker of this topic at a time wait for a request slot. All topics share the slots, and
	// so get them in rotation.
	limiterGate chan struct{}
	// hasEchoedID is true once the application has echoed a request's id in a response header.
	hasEchoedID atomic.Bool
	// openRequests counts the requests that wait for their answers.
	openRequests atomic.Int64
	// lastAttempts counts the interrupted requests whose messages have no retry left.
	lastAttempts atomic.Int64
	timeoutCount atomic.Uint64
	durations    prometheus.Histogram
	labels       prom.Labels
	// group is the topic's consumer group, or "".
	group string
	// downSignal wakes [Sidecar.watch] when the application goes down.
	downSignal chan struct{}
	// pauseSwitch is the operator's pause. Each new consumer takes it over.
	pauseSwitch *consumer.PauseSwitch

	mu sync.Mutex
	// downErr is why the application gets no requests, or nil. The consumer is paused while it is set. upSignal is
	// closed when the application is ready again.
	downErr  error
	upSignal chan struct{}
	// consumer is nil while no consumer is open. The field pastStats has the counters of the earlier consumers.
	consumer  Consumer
	pastStats redeliver.Stats
}

func newSidecar(m topology.Manifest, cfg Config, app *application) (*Sidecar, error) {
	if group := m.Group(); group != "" {
		cfg.Consumer.Logger = consumer.WithDefaults(cfg.Consumer).Logger.With("consumer_group", group)
	}

	s := &Sidecar{
		cfg: cfg, manifest: m, log: consumer.WithDefaults(cfg.Consumer).Logger.With("topic", m.Topic),
		app:         app,
		group:       m.Group(),
		limiterGate: make(chan struct{}, 1),
		downSignal:  make(chan struct{}, 1), downErr: errors.New("it was not probed yet"), upSignal: make(chan struct{}),
	}
	s.pauseSwitch = consumer.NewPauseSwitch(s.log)
	s.setPolicy(m)
	err := s.validate()
	if err == nil {
		name := strings.ReplaceAll(url.QueryEscape(m.Topic), "+", "%20")
		s.url, err = parseURL("--url", strings.ReplaceAll(cfg.URL, TopicPlaceholder, name), true)
	}
	if err == nil {
		s.querySecrets = strings.FieldsFunc(s.url.RawQuery, func(r rune) bool { return r == '&' })
	}
	switch {
	case s.policy.Load().Sequenced && s.policy.Load().NativeOrderKey:
		s.orderingKey = redeliver.KeyFromRoutingKey
	case s.policy.Load().Sequenced:
		s.orderingKey = redeliver.KeyFromHeader(cfg.OrderingHeader)
		s.cfg.Consumer.Sequence = &redeliver.Sequence{Key: s.orderingKey}
	}
	return s, err
}

// policy is the retry policy of the manifest in use.
type policy struct {
	consumer.Policy
	digest string
}

func (s *Sidecar) setPolicy(m topology.Manifest) {
	p := consumer.NewPolicy(m, brokers.All.Capabilities(m, topology.RoleWork), s.cfg.Consumer)
	s.policy.Store(&policy{p, m.PolicyDigest()})
}

func (s *Sidecar) validate() error {
	cfg, c := s.cfg, s.cfg.Consumer
	switch {
	case c.Workers < 1 || c.Workers > maxWorkers:
		return fmt.Errorf("--workers is %d: use 1 to %d", c.Workers, maxWorkers)
	case cfg.Timeout <= 0 || cfg.Timeout > s.policy.Load().MaxUnacked:
		return fmt.Errorf("--timeout is %s: use more than 0 and at most %s, the time that topic %q may keep a message",
			cfg.Timeout, topology.FormatDuration(s.policy.Load().MaxUnacked), s.manifest.Topic)
	case cfg.ReleaseAfter < 0 || c.WaitForBroker < 0:
		return errors.New("--release-after or --wait-for-broker is negative: use 0 or more")
	case !(c.RateLimit >= 0):
		return fmt.Errorf("--rate is %v: use a number from 0", c.RateLimit)
	case c.DrainTimeout <= 0 || c.MaxMessageSize <= 0:
		return errors.New("--drain-timeout or --max-message-size is not positive: use more than 0")
	case cfg.ContentType != "" && (!isPrintable(cfg.ContentType) || !strings.Contains(cfg.ContentType, "/")):
		return fmt.Errorf("--content-type is %q: use a media type, such as application/json", cfg.ContentType)
	case cfg.AllowMissingID && cfg.RequireID:
		return errors.New("--allow-missing-id contradicts --require-request-id: remove one")
	}
	return cmp.Or(s.checkKeyLimit(), checkFinalStatuses(cfg.RejectOn, cfg.ParkOn))
}

// Run consumes while the application is ready. It returns nil only if ctx has ended and no message was left unfinished.
func (s *Sidecar) Run(ctx context.Context, b Broker) error {
	defer s.app.client.closeIdle()
	if err := s.awaitStart(ctx, b.Login); err != nil || ctx.Err() != nil {
		return err
	}
	for {
		wasReleased, err := s.consume(ctx, b.Open)
		if !wasReleased {
			return err
		}
		if !s.awaitReady(ctx, 0, func() bool { return false }) {
			return nil
		}
	}
}

// awaitStart waits for the application. Meanwhile it logs in to the broker, so that wrong credentials show at once. It
// returns an error only if the broker refuses the login, or the connection fails permanently.
func (s *Sidecar) awaitStart(ctx context.Context, login Login) (refusal error) {
	var loggedIn, hasWarned bool
	s.awaitReady(ctx, 0, func() bool {
		if loggedIn {
			return false
		}
		loginCtx, cancel := context.WithTimeout(ctx, loginTimeout)
		defer cancel()
		switch err := login(loginCtx); {
		case ctx.Err() != nil:
		case err == nil:
			loggedIn = true
		case loginCtx.Err() == nil && (!errors.Is(err, redeliver.ErrUnreachable) || connerr.IsPermanent(err)):
			refusal = err
		case !hasWarned:
			hasWarned = true
			s.log.Warn("the broker cannot be reached; will try again", "error", err)
		}
		return refusal != nil
	})
	return refusal
}

// errReleased ends a consumer whose application stays down.
var errReleased = errors.New("the application is down")

// consume runs one consumer. wasReleased is true if it was closed because the application stayed down.
func (s *Sidecar) consume(ctx context.Context, open Open) (wasReleased bool, err error) {
	runCtx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var c Consumer
	handler := func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if manifest := c.Manifest(); manifest.Policy() != s.policy.Load().digest {
			s.setPolicy(topology.ManifestOf(manifest))
		}
		if m.LastAttempt && s.policy.Load().Polls() {
			return s.handleLastDelivery(ctx, m, runCtx.Done())
		}
		return s.handle(ctx, m, consumer.Draining(ctx))
	}
	c, err = open(consumer.WithPauseSwitch(ctx, s.pauseSwitch), s.cfg.Consumer, redeliver.HandlerFunc(handler))
	if err != nil {
		if ctx.Err() != nil {
			err = nil // it was stopped before it had a message
		}
		return false, err
	}
	s.setConsumer(c)
	defer s.setConsumer(nil)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		s.watch(runCtx, c)
		stop(errReleased)
	})
	err = c.Run(runCtx)
	stop(nil)
	watcher.Wait()
	return errors.Is(context.Cause(runCtx), errReleased), err
}

// watch resumes the consumer after each outage of the application. It returns when the consumer should close.
func (s *Sidecar) watch(ctx context.Context, c Consumer) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			// Probe only an idle application. A busy application may be too slow for a probe, and its responses show
			// better whether it is up.
			if s.app.queue.isIdleFor(probeInterval) {
				s.checkReady(ctx, probeInterval/2)
			}
		case <-s.downSignal:
			downSince := time.Now()
			shouldRelease := func() bool {
				return s.cfg.ReleaseAfter > 0 && time.Since(downSince) >= s.cfg.ReleaseAfter && s.mayClose(c)
			}
			if s.awaitReady(ctx, initialProbePause, shouldRelease) {
				continue
			}
			if ctx.Err() == nil {
				s.log.Warn("the application is still down; closing the consumer, so that other instances get its messages")
			}
			return
		}
	}
}

// mayClose reports whether closing a consumer would neither interrupt a request nor dead-letter a message. Closing can
// dead-letter a message that is waiting for the application on its last allowed delivery.
func (s *Sidecar) mayClose(c Consumer) bool {
	return s.openRequests.Load() == 0 && s.lastAttempts.Load() == 0 && c.Stats().LastDeliveries == 0
}

// awaitReady probes until the application is ready, beginning after a pause. It returns false if it gives up first.
func (s *Sidecar) awaitReady(ctx context.Context, pause time.Duration, giveUp func() bool) bool {
	backoff := sleep.Backoff{Initial: initialProbePause, Max: probeInterval}
	for loggedErrorType := ""; sleep.For(ctx, pause) == nil; pause = backoff.After(pause) {
		err := s.app.probeWithin(ctx, pause/2)
		switch {
		case ctx.Err() != nil:
			return false
		case err == nil:
			s.markUp()
			return true
		case loggedErrorType != redeliver.ErrorType(err):
			loggedErrorType = redeliver.ErrorType(err)
			s.log.Info("waiting for the application", "url", s.app.String(), "error", err)
		}
		s.mu.Lock()
		s.downErr = err
		s.mu.Unlock()
		if giveUp() {
			return false
		}
	}
	return false
}

// checkReady probes the application once, and pauses the consumer unless it is ready.
func (s *Sidecar) checkReady(ctx context.Context, maxAge time.Duration) (ready bool) {
	start := time.Now()
	err := s.app.probeWithin(ctx, maxAge)
	// The probe may have timed out only because it waited behind other requests.
	isQueued := errors.Is(err, context.DeadlineExceeded) && !s.app.queue.isIdleFor(time.Since(start))
	if err == nil || isQueued || ctx.Err() != nil {
		return true
	}
	s.markDown(err)
	return false
}

func (s *Sidecar) markDown(reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.downErr != nil {
		return
	}
	s.downErr, s.upSignal = reason, make(chan struct{})
	if s.consumer != nil { // a request can outlive its consumer
		s.consumer.Pause()
	}
	s.app.client.closeIdle()
	s.log.Warn("the application is down; messages wait and keep their attempts", "error", reason)
	select {
	case s.downSignal <- struct{}{}:
	default:
	}
}

func (s *Sidecar) markUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.downErr == nil {
		return
	}
	select {
	case <-s.downSignal: // that outage is over
	default:
	}
	s.downErr = nil
	close(s.upSignal)
	if s.consumer != nil {
		s.consumer.Resume()
	}
	s.log.Info("the application is ready", "url", s.app.String())
}

func (s *Sidecar) downReason() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.downErr
}

// whenUp returns a channel that is closed while the application is ready.
func (s *Sidecar) whenUp() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.upSignal
}

func (s *Sidecar) setConsumer(c Consumer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.consumer != nil {
		s.pastStats = s.pastStats.Add(consumer.CountersOf(s.consumer.Stats()))
	}
	s.consumer = c
	if c != nil && s.downErr != nil {
		c.Pause()
	}
}

// Health is down unless the application is ready and the consumer is subscribed.
func (s *Sidecar) Health() redeliver.Health {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := redeliver.Health{Status: redeliver.HealthDown, Topic: s.manifest.Topic}
	switch {
	case s.downErr != nil:
		h.Reasons = []string{"the application is not ready"}
		h.Errors = []error{s.downErr}
		s.pauseSwitch.Degrade(&h)
	case s.consumer == nil:
		h.Reasons = []string{"the consumer is not connected to the broker"}
		s.pauseSwitch.Degrade(&h)
	default:
		h = s.consumer.Health()
		s.app.logins.degrade(&h)
	}
	return h
}

// Stats returns the counters of all consumers so far, and the gauges of the current consumer.
func (s *Sidecar) Stats() redeliver.Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := s.pastStats
	if s.consumer != nil {
		stats = stats.Add(s.consumer.Stats())
	}
	stats.TimedOut += s.timeoutCount.Load()
	return stats
}
