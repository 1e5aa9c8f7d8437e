package consumer

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/dependency"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// recheckMissingAfter is the time between two attempts to publish to a missing hold queue.
	recheckMissingAfter = time.Minute
	// degradedFor is how long a failure, such as a failed publish of a copy, degrades health. A copy is a message that
	// the consumer republishes to a hold, dead-letter or parked queue.
	degradedFor = 5 * time.Minute
	// maxBrokenRoutes is how many broken routes to one queue are logged. Each routing key can be a route of its own.
	maxBrokenRoutes = 10
)

const missingHoldFix = "deploy the current manifest, or apply the topic's ladder if that manifest has the queue"

// healthState is the state that [Consumer.Health] reports.
type healthState struct {
	mu sync.Mutex
	// connected is true while there is a session. The field since is the time of its last change, and lastErr is the
	// latest error.
	connected bool
	since     time.Time
	lastErr   error
	attempts  int
	// phase says why the consumer is not running: not started yet, shutting down or closed. It is "" while it runs.
	phase string
	// missingQueues maps each missing hold queue to the time of its next check.
	missingQueues map[string]time.Time
	// failedCopies has the publish failures of each target queue.
	failedCopies map[string]*copyFailures
	// brokenRoutes has the routes to each target queue that were logged as broken.
	brokenRoutes map[string]brokenRoutes
	// fullLoggedAt is when the limit of waiting messages was last logged.
	fullLoggedAt time.Time
	// dependency has the failures that middleware reports. They have real times, also under a test's clock.
	dependency dependency.Status
}

type copyFailures struct {
	count  uint64
	lastAt time.Time
	err    error
}

type brokenRoutes struct {
	// errorTexts describe the routes.
	errorTexts []string
	// lastAt is when a copy last reached no queue.
	lastAt time.Time
}

const (
	phaseOpened   = "the consumer is subscribed, but Run was not called yet"
	phaseDraining = "the consumer is shutting down"
	phaseClosed   = "the consumer is closed"
	phaseNew      = "the consumer is not subscribed yet"
)

func newHealthState() *healthState {
	return &healthState{
		phase: phaseNew, missingQueues: make(map[string]time.Time), failedCopies: make(map[string]*copyFailures),
		brokenRoutes: make(map[string]brokenRoutes),
	}
}

func (v *healthState) markConnected(now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.connected, v.since, v.lastErr, v.attempts = true, now, nil, 0
	if v.phase == phaseNew {
		v.phase = phaseOpened
	}
}

func (v *healthState) markDisconnected(now time.Time, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.connected, v.since, v.lastErr = false, now, err
}

func (v *healthState) markConnectFailed(attempt int, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.attempts, v.lastErr = attempt, err
}

// setPhase sets the phase. "" means running.
func (v *healthState) setPhase(phase string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.phase = phase
}

// markMissing records that a hold queue is missing. Further calls do not postpone the next check.
func (v *healthState) markMissing(queue string, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, known := v.missingQueues[queue]; !known {
		v.missingQueues[queue] = now.Add(recheckMissingAfter)
	}
}

// markHealthy clears the problems of a queue that accepted a copy. It keeps the failure count.
func (v *healthState) markHealthy(queue string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.missingQueues, queue)
	if failures := v.failedCopies[queue]; failures != nil {
		failures.lastAt = time.Time{}
	}
}

// shouldSkipMissing reports whether a hold queue is known to be missing. If a check is due, it returns false once,
// so that one message tests the queue.
func (v *healthState) shouldSkipMissing(queue string, now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	recheckAt, isKnown := v.missingQueues[queue]
	if !isKnown {
		return false
	}
	if now.Before(recheckAt) {
		return true
	}
	v.missingQueues[queue] = now.Add(recheckMissingAfter)
	return false
}

// countCopyFailure records that a copy could not be published to target.
func (v *healthState) countCopyFailure(target string, now time.Time, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	failures := v.failedCopies[target]
	if failures == nil {
		failures = &copyFailures{}
		v.failedCopies[target] = failures
	}
	failures.count++
	failures.lastAt, failures.err = now, err
}

// repeatsBrokenRoute records that no queue took a copy, and reports whether the log has said so already. It forgets
// the routes to a target after degradedFor without such a copy.
func (v *healthState) repeatsBrokenRoute(target string, err error, now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()

	routes := v.brokenRoutes[target]
	if now.Sub(routes.lastAt) >= degradedFor {
		routes.errorTexts = nil
	}
	routes.lastAt = now

	isRepeat := len(routes.errorTexts) == maxBrokenRoutes || slices.Contains(routes.errorTexts, err.Error())
	if !isRepeat {
		routes.errorTexts = append(routes.errorTexts, err.Error())
	}
	v.brokenRoutes[target] = routes
	return isRepeat
}

// copyFailureCounts returns the number of failures for each target, or nil if there are none.
func (v *healthState) copyFailureCounts() map[string]uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.failedCopies) == 0 {
		return nil
	}
	counts := make(map[string]uint64, len(v.failedCopies))
	for target, failures := range v.failedCopies {
		counts[target] = failures.count
	}
	return counts
}

// Health returns the consumer's status and the reasons for it.
func (c *Consumer) Health() redeliver.Health {
	now := c.clock.Now()
	h := redeliver.Health{
		Status: redeliver.HealthOK, Topic: c.manifest.Topic, Policy: c.policy().digest, Paused: c.paused,
	}
	reportDown := func(format string, args ...any) {
		h.Status = redeliver.HealthDown
		h.Reasons = append(h.Reasons, fmt.Sprintf(format, args...))
	}
	reportDegraded := func(format string, args ...any) {
		if h.Status == redeliver.HealthOK {
			h.Status = redeliver.HealthDegraded
		}
		h.Reasons = append(h.Reasons, fmt.Sprintf(format, args...))
	}
	addError := func(err error) {
		if err != nil {
			h.Errors = append(h.Errors, connerr.RedactError(err))
		}
	}
	c.pauseSwitch.Degrade(&h)
	isPausedByOperator := c.pauseSwitch.IsOn()

	v := c.health
	v.mu.Lock()
	defer v.mu.Unlock()
	h.Since = v.since
	if c.pauseDrain.Load() != nil && v.phase == "" {
		// The engine only finishes its calls. Its successor reports the topic's problems.
		return redeliver.Health{Status: redeliver.HealthOK, Topic: h.Topic, Policy: h.Policy, Since: h.Since}
	}
	if v.phase != "" {
		reportDown("%s", v.phase)
	}
	if !v.connected && v.phase != phaseClosed && v.phase != phaseNew {
		reportDown("the consumer is not subscribed to queue %q and is reconnecting (failed attempts: %d)",
			c.queue.Name, v.attempts)
		addError(v.lastErr)
	}
	for queue, recheckAt := range v.missingQueues {
		if now.Sub(recheckAt) > degradedFor { // no message has needed the queue recently
			delete(v.missingQueues, queue)
			continue
		}
		reportDegraded("hold queue %q is missing or not bound, so its retries wait in the consumer; "+missingHoldFix, queue)
	}
	for target, failures := range v.failedCopies {
		if now.Sub(failures.lastAt) < degradedFor {
			reportDegraded("messages could not be published to queue %q (%d so far)", target, failures.count)
			addError(failures.err)
		}
	}
	if failure := v.dependency.Failure(); failure != nil && time.Since(failure.At) < degradedFor {
		reportDegraded("the duplicate guard's store fails, so messages wait; check the store")
		addError(failure.Err)
	}
	if c.isUnbatched.Load() {
		reportDegraded(unbatchedWarning)
	}
	switch resumeError := c.poller.ResumeError(); {
	case !c.paused:
		c.poller.Degrade(&h)
	case resumeError != nil:
		h.Paused = isPausedByOperator
		reportDown(cannotResume)
		addError(resumeError)
	case c.poller.Manifest().PollInterval() == 0:
		reportDegraded("the manifest pauses the topic, and is not followed; to resume, remove paused and deploy the manifest")
	default:
		c.poller.Degrade(&h)
		reportDegraded("the manifest pauses the topic; to resume, remove paused and apply")
	}
	if c.isIdle && !c.paused && !isPausedByOperator {
		if err := c.pauseSwitch.resumeError(); err != nil {
			reportDown(cannotResume)
			addError(err)
		} else {
			reportDegraded("the operator's pause has ended, and the consumer is subscribing")
		}
	}
	if finding := c.policy().staleFinding(); finding != "" {
		reportDegraded("the manifest is out of date: queue %q %s; deploy the consumer with the current manifest",
			c.queue.Name, finding)
	}
	c.scheduler.reportProblems(now, c.cfg.MaxHeld, c.fullRemedy(), reportDegraded)
	if c.lanes != nil {
		if n := c.lanes.failedKeys(); n > 0 {
			reportDegraded("%d keys failed: their messages are dead-lettered until the keys are reset", n)
		}
	}
	m := c.monitorReport()
	for _, reason := range m.Down {
		reportDown("%s", reason)
	}
	for _, reason := range m.Degraded {
		reportDegraded("%s", reason)
	}
	h.Errors = append(h.Errors, m.Errors...)
	if c.publisher != nil {
		if reason, blocked := c.publisher.Blocked(); blocked {
			reportDegraded("the broker blocks publishing (%s): messages that must be republished wait", reason)
		}
	}
	return h
}

// fullRemedy says what to do if too many messages wait. The topic's retry policy does not apply to dead letters.
func (c *Consumer) fullRemedy() string {
	if c.policy().NeverGivesUp {
		return "check why they fail"
	}
	return brokers.RetryBacklogAdvice(c.manifest)
}

// noteFull counts that the limit of waiting messages is reached, and logs it once a minute.
func (c *Consumer) noteFull() {
	c.counters.heldFull.Add(1)
	now := c.clock.Now()
	c.health.mu.Lock()
	shouldLog := now.Sub(c.health.fullLoggedAt) >= time.Minute
	if shouldLog {
		c.health.fullLoggedAt = now
	}
	c.health.mu.Unlock()
	if !shouldLog {
		return
	}
	if !c.scheduler.hasAdaptiveWindow() {
		c.log.Warn("the limit of waiting messages is reached: new messages are delivered only as these finish, "+
			"and deferred messages may depend on messages behind them in the queue; check why they fail, or shorten "+
			"their delays",
			"max_held", c.cfg.MaxHeld, "deferred", c.scheduler.load().deferred)
	} else if text, err := c.scheduler.describeFull(0, c.fullRemedy()); text != "" {
		c.log.Error(text, "error", err)
	}
}
