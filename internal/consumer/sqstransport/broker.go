package sqstransport

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Config has the settings for consuming one queue.
type Config struct {
	// Client makes the requests. Its own retries are not used.
	Client *sqs.Client
	// Topic and Queue are the manifest's.
	Topic string
	Queue topology.ManifestQueue
	// Headers are the manifest's.
	Headers topology.Headers
	// MaxReceives is the maxReceiveCount that the manifest states; 0 if the queue has no redrive policy.
	MaxReceives int
	// AckEach deletes every message by itself and at once.
	AckEach bool
	// DrainTimeout is the consumer's shutdown timeout.
	DrainTimeout time.Duration
	// Log receives warnings and errors for operators.
	Log *slog.Logger
}

// Broker is one queue of Amazon SQS. It implements consumer.Transport and
// consumer.Monitor.
type Broker struct {
	cfg        Config
	fifo       bool
	visibility time.Duration
	redrives   *pendingRedrives
	// waitingRetries counts the released messages that are not due yet. Their timers keep only this counter alive.
	waitingRetries *atomic.Int64
	// maxReceives starts as Config.MaxReceives. SetRetryLimit changes it.
	maxReceives atomic.Int64

	leaseCount                                      atomic.Int64
	leasesLost, throttledCount, requestsFailed      atomic.Uint64
	healthMu                                        sync.Mutex
	throttleFailures, limitFailures, settleFailures failureStreak
	pollFailures                                    failureStreak
	// redriveWarning says why the redrive policy has not moved a failed message. Health shows it until
	// redriveWarningUntil.
	redriveWarning      string
	redriveWarningUntil time.Time
}

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Monitor   = (*Broker)(nil)
)

// minVisibility is the shortest visibility timeout that the consumer requests: a shorter timeout could not be extended
// in time.
const minVisibility = 5 * time.Second

// NewBroker returns the transport for a queue. It makes no request.
func NewBroker(cfg Config) *Broker {
	visibility := sqstopology.Attributes(cfg.Queue.Attributes).VisibilityTimeout()
	visibility = cmp.Or(visibility, sqstopology.DefaultVisibilityTimeout)
	b := &Broker{
		cfg: cfg, fifo: cfg.Queue.Type == sqstopology.FIFO, visibility: max(visibility, minVisibility),
		redrives: newPendingRedrives(), waitingRetries: new(atomic.Int64),
	}
	b.maxReceives.Store(int64(cfg.MaxReceives))
	return b
}

// SetRetryLimit implements consumer.RetryLimiter.
func (b *Broker) SetRetryLimit(m topology.Manifest) {
	b.maxReceives.Store(int64(sqstopology.MaxReceiveCount(m)))
	b.healthMu.Lock()
	defer b.healthMu.Unlock()
	b.redriveWarningUntil = time.Time{}
}

// failureStreak records a run of failed requests of one kind.
type failureStreak struct {
	since, last time.Time
	count       uint64
	err         error
}

const (
	// reportFailuresFor is how long Monitor reports a problem after its last failure.
	reportFailuresFor = time.Minute
	// downAfter is how long ReceiveMessage requests must keep failing before the consumer is reported as down.
	downAfter = 30 * time.Second
)

// recordFailure notes that a request failed.
func (b *Broker) recordFailure(p *failureStreak, err error) {
	if sqsapi.Throttled(err) {
		b.throttledCount.Add(1)
	} else {
		b.requestsFailed.Add(1)
	}
	b.healthMu.Lock()
	defer b.healthMu.Unlock()
	now := time.Now()
	for _, p := range b.streaksFor(p, err) {
		if p.since.IsZero() || now.Sub(p.last) > reportFailuresFor {
			p.since, p.count = now, 0
		}
		p.last, p.err = now, sqsapi.ServiceError(err)
		p.count++
	}
}

func (b *Broker) streaksFor(p *failureStreak, err error) []*failureStreak {
	switch {
	case sqsapi.Throttled(err):
		return []*failureStreak{p, &b.throttleFailures}
	case sqsapi.OverLimit(err):
		return []*failureStreak{&b.limitFailures}
	default:
		return []*failureStreak{p}
	}
}

// recordSuccess notes that a request succeeded.
func (b *Broker) recordSuccess(p *failureStreak) {
	b.healthMu.Lock()
	defer b.healthMu.Unlock()
	*p = failureStreak{}
}

// Monitor implements consumer.Monitor.
func (b *Broker) Monitor() consumer.MonitorReport {
	now := time.Now()
	waiting := int(b.waitingRetries.Load())
	m := consumer.MonitorReport{
		InFlight: int(b.leaseCount.Load()) + waiting, LeasesLost: b.leasesLost.Load(),
		Throttled: b.throttledCount.Load(), RequestsFailed: b.requestsFailed.Load(),
	}
	b.healthMu.Lock()
	defer b.healthMu.Unlock()
	isRecent := func(p failureStreak) bool { return !p.since.IsZero() && now.Sub(p.last) < reportFailuresFor }
	switch p := b.pollFailures; {
	case isRecent(p) && now.Sub(p.since) >= downAfter:
		m.Down = append(m.Down, fmt.Sprintf("no receive from queue %q has succeeded for %s",
			b.cfg.Queue.Name, now.Sub(p.since).Round(time.Second)))
		m.Errors = append(m.Errors, p.err)
	case isRecent(p) && p.count > 1:
		m.Degraded = append(m.Degraded, fmt.Sprintf("receives from queue %q fail (%d in a row)", b.cfg.Queue.Name, p.count))
		m.Errors = append(m.Errors, p.err)
	}
	if now.Before(b.redriveWarningUntil) {
		m.Degraded = append(m.Degraded, b.redriveWarning)
	}
	if p := b.settleFailures; isRecent(p) {
		m.Degraded = append(m.Degraded, fmt.Sprintf(
			"messages of queue %q could not be deleted or released at once (%d requests)", b.cfg.Queue.Name, p.count))
		m.Errors = append(m.Errors, p.err)
	}
	if p := b.throttleFailures; isRecent(p) {
		m.Degraded = append(m.Degraded, fmt.Sprintf("SQS is throttling requests for queue %q (%d in the last %s); "+
			"request a quota increase, or spread the load",
			b.cfg.Queue.Name, p.count, now.Sub(p.since).Round(time.Second)))
	}
	// At the in-flight limit, a long poll returns no messages instead of an error.
	if waiting > sqstopology.MaxInFlight*9/10 && !isRecent(b.limitFailures) {
		m.Degraded = append(m.Degraded, fmt.Sprintf("this process released %d messages of queue %q to wait for a "+
			"retry, and they count as in flight, as do those of other processes; SQS stops delivering at %d in flight; "+
			"shorten the delays, or Reject messages that keep failing", waiting, b.cfg.Queue.Name, sqstopology.MaxInFlight))
	}
	if p := b.limitFailures; isRecent(p) {
		m.Degraded = append(m.Degraded, fmt.Sprintf("queue %q reached its limit of messages in flight (%d) and "+
			"delivers no more; this consumer has %d in flight, %d of them waiting for a retry; shorten the delays, "+
			"or Reject messages that keep failing", b.cfg.Queue.Name, sqstopology.MaxInFlight, m.InFlight, waiting))
		m.Errors = append(m.Errors, p.err)
	}
	return m
}
