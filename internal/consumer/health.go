package consumer

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/dependency"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// recheckMissingAfter is the time between two attempts to publish to a missing hold queue.
	recheckMissingAfter = time.Minute
	// degradedFor is how long a failure, such as a failed publish of a copy, degrades health. A copy is a message that
	// the consumer republishes to a hold, dead-letter or parked queue.
	degradedFor = 5 * time.Minute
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
	// staleReason describes how the work queue contradicts the manifest. It is "" if this session has seen no
	// difference.
	staleReason string
	// fullLoggedAt is when the max_held warning was last logged.
	fullLoggedAt time.Time
	// dependency has the failures that middleware reports. They have real times, also under a test's clock.
	dependency dependency.Status
}

type copyFailures struct {
	count  uint64
	lastAt time.Time
	err    error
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
	}
}

func (v *healthState) markConnected(now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.connected, v.since, v.lastErr, v.attempts, v.staleReason = true, now, nil, 0, ""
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

func (v *healthState) markStale(finding string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.staleReason = finding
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
	v := c.health
	v.mu.Lock()
	defer v.mu.Unlock()
	h.Since = v.since
	if v.phase != "" {
		reportDown("%s", v.phase)
	}
	if !v.connected && v.phase != phaseClosed && v.phase != phaseNew {
		reportDown("the consumer is not subscribed to queue %q and is reconnecting (failed attempts: %d): %v",
			c.queue.Name, v.attempts, v.lastErr)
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
			reportDegraded("messages could not be published to queue %q (%d so far): %v", target, failures.count, failures.err)
		}
	}
	if failure := v.dependency.Failure(); failure != nil && time.Since(failure.At) < degradedFor {
		reportDegraded("%v", failure.Err)
	}
	if c.isUnbatched.Load() {
		reportDegraded(unbatchedWarning)
	}
	switch resumeError := c.poller.ResumeError(); {
	case !c.paused:
		c.poller.Degrade(&h)
	case resumeError != "":
		h.Paused = false
		reportDown("the pause has ended, but the consumer cannot subscribe: %s", resumeError)
	case c.poller.Manifest().PollInterval() == 0:
		reportDegraded("the manifest pauses the topic, and is not followed; to resume, remove paused and deploy the manifest")
	default:
		c.poller.Degrade(&h)
		reportDegraded("the manifest pauses the topic; to resume, remove paused and apply")
	}
	if v.staleReason != "" {
		reportDegraded("the manifest is out of date: queue %q %s; deploy the consumer with the current manifest",
			c.queue.Name, v.staleReason)
	}
	c.scheduler.read(func() { c.intakeHealth(now, reportDegraded) })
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
	if c.publisher != nil {
		if reason, blocked := c.publisher.Blocked(); blocked {
			reportDegraded("the broker blocks publishing (%s): messages that must be republished wait", reason)
		}
	}
	return h
}

// stuckAfter is the minimum time for which all workers must be busy, with no handler returning, before health is
// degraded. initialStuckAfter applies instead until the first handler call has returned.
const stuckAfter, initialStuckAfter = time.Minute, 3 * time.Minute

// intakeHealth reports why messages do not flow. The scheduler's lock is held.
func (c *Consumer) intakeHealth(now time.Time, reportDegraded func(format string, args ...any)) {
	in := &c.scheduler.intake
	if in.paused {
		reportDegraded("the consumer is paused: no message is handled until Resume is called")
	}
	switch u := &in.outage; {
	case u.active && (u.isFailing(now) || in.postponed.len()+in.held.len() > 0 || now.Sub(u.lastFailedAt) < degradedFor):
		reportDegraded("every message has failed since %s, so retries are slowed down; check the handler's dependencies (%v)",
			u.failingSince.Format(time.RFC3339), u.lastError)
	case u.isFailing(now):
		reportDegraded("every message has failed since %s (%d calls); check the handler and its dependencies (%v)",
			u.failingSince.Format(time.RFC3339), u.failedCalls, u.lastError)
	}
	stuckLimit := initialStuckAfter
	if in.hasMeasured {
		stuckLimit = max(stuckAfter, 3*in.handlerTime)
	}
	if in.busy == in.workers && now.Sub(in.lastProgress) > stuckLimit {
		reportDegraded("no handler has returned since %s, and all %d workers are busy; "+
			"check whether they hang, and set HandlerTimeout",
			in.lastProgress.Format(time.RFC3339), in.workers)
	}
	isStuck := func(t *task) bool { return t != nil && now.Sub(t.startedAt) > stuckLimit+in.batchWait }
	// A hung batch also blocks idle workers, so report it even if not all workers are busy.
	if in.batchWait > 0 && in.busy < in.workers && slices.ContainsFunc(in.running, isStuck) {
		reportDegraded("a batch has not ended for %s; check whether its handler hangs, and set HandlerTimeout", stuckLimit)
	}
	if t := in.suspects.running; in.suspects.isolates(t) && !in.policy.countsHandovers() {
		reportDegraded("message %q may have crashed a consumer, so it has been isolated since %s; check why consumers ended",
			t.Message.ID, t.startedAt.Format(time.RFC3339))
	}
	if !in.isAdaptive && in.lanes != nil {
		if n := in.blockedInLanes(now.Add(-stuckLimit)); n > c.cfg.Prefetch/2 {
			reportDegraded("%d of %d prefetched messages wait behind others with the same key, which blocks delivery "+
				"for other keys; check why the first ones fail or hang, or raise Prefetch on all replicas", n, c.cfg.Prefetch)
		}
	}
	waiting, deferred := in.held.len()+in.postponed.len(), in.held.deferred
	isAtLimit := !in.isAdaptive && in.held.len() >= cmp.Or(c.cfg.MaxHeld, in.workers)
	switch {
	case in.isFull() && c.policy().delaysRequeue() && deferred > 0:
		reportDegraded("%d deferred messages wait in the consumer, which is the limit: "+
			"new messages are delivered only as these finish; "+
			"use RetryAfter, which waits in the broker, or Reject messages that wait too long", deferred)
	case in.isFull():
		reportDegraded("%d messages wait for a retry, which is the limit (%d deferred): "+
			"new messages are delivered only as these finish; %s", waiting, deferred, c.fullRemedy())
	case isAtLimit && c.cfg.MaxHeld == 0:
		reportDegraded("waiting messages fill the prefetch of %d, and block the others; set NoPrefetch instead",
			c.cfg.Prefetch)
	case isAtLimit && deferred > 0:
		reportDegraded("the limit of waiting messages is reached (max_held %d), %d of them deferred: "+
			"they may depend on messages behind them in the queue; raise MaxHeld, or Reject messages that wait too long", c.cfg.MaxHeld, deferred)
	case isAtLimit:
		reportDegraded("the limit of waiting messages is reached (max_held %d): further retries block workers; "+
			"raise MaxHeld, or check why messages fail", c.cfg.MaxHeld)
	}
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
	limit, deferred := c.cfg.MaxHeld, 0
	if c.scheduler.isAdaptive {
		limit = redeliver.DefaultMaxWaiting
	}
	c.scheduler.read(func() { deferred = c.scheduler.held.deferred })
	c.log.Warn("the limit of waiting messages is reached: new messages are delivered only as these finish, "+
		"and deferred messages may depend on messages behind them in the queue; check why they fail, or shorten their delays",
		"max_held", limit, "deferred", deferred)
}
