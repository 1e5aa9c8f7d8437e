package consumersearch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// These are the numbers of docs/guarantees.md. They are repeated here, so that a change of the engine's fails the
// search.
const (
	// A consumer has at most maxWaiting messages and maxWaitingBytes of bodies, plus one message for each worker.
	maxWaiting, maxWaitingBytes = 10_000, 64 << 20
	// maxRetrying replaces maxWaiting if the broker delivers a retry again.
	maxRetrying = 100_000
	// maxPrefetched is how many messages a consumer prefetches beyond its workers. From a distant broker, it prefetches
	// up to boostPerWorker for each worker if that is more.
	maxPrefetched, boostPerWorker = 64, 4
	// maxBlockingCrashes is how often in a row one message may end the process while a healthy message waits.
	maxBlockingCrashes = 15
	// Health is not ok after failingCalls failures in a row and failingFor, until failureMemory after the last failure.
	failingCalls, failingFor, failureMemory = 5, 10 * time.Second, 5 * time.Minute
	// A call hangs after hangAfter and hangFactor times the usual handler time, or after firstHangAfter if none has
	// returned.
	hangAfter, hangFactor, firstHangAfter = time.Minute, 3, 3 * time.Minute
	// healthyGrace is how long a healthy message may wait beyond the time needed to handle each earlier message once.
	healthyGrace = 15 * time.Second
	// slowHandlerTime is a handler time at which a consumer should prefetch nothing.
	slowHandlerTime = 15 * time.Second
)

// recordViolation records the first example of a kind of violation. The parameter promise is the label that reports
// give the broken consumer guarantee, such as C3. r.mu is held.
func (r *run) recordViolation(promise, kind, format string, args ...any) {
	if key := promise + ": " + kind; r.violations[key] == "" {
		r.violations[key] = fmt.Sprintf("at %s: ", r.now()) + fmt.Sprintf(format, args...)
	}
}

// earlyCall is a handler call that came before its message's retry or deferral delay was over.
type earlyCall struct {
	entry
	at time.Duration
}

// recordIfEarly records a starting call if its message's wait is not over. r.mu is held.
func (r *run) recordIfEarly(e *entry, now time.Duration) {
	if now-e.lastCallEnd < e.minWait-r.slack/100 {
		r.earlyCalls = append(r.earlyCalls, earlyCall{*e, now})
	}
}

// judgeEarly checks that no retry comes early (C3). An early call is allowed if a consumer's session (its broker
// connection) ended around that time: the handler's outcome may not have reached the broker, and a message that waited
// in the consumer is redelivered at once.
func (r *run) judgeEarly(e earlyCall) {
	// Allow an early call if the message was requeued near the consumer timeout during this wait, and another instance
	// may have received it. Only the process that requeued it knows the rest of its wait. That process reports the
	// requeue afterwards, possibly after the call has begun, so read the final entry.
	isInWait := func(at time.Duration) bool { return at >= e.lastCallEnd && at <= e.at+r.slack/10 }
	if r.Instances > 1 && slices.ContainsFunc(r.byID[e.id].timeouts, isInWait) {
		return
	}
	// Once handovers have used half of the delivery limit, the retry policy's delay replaces the handler's.
	handovers := slices.IndexFunc(r.sessionEnds, func(at time.Duration) bool { return at > e.at })
	if r.hasFixedWindow() && handovers > r.deliveryLimit()/2 && e.at-e.lastCallEnd >= r.minDelay(0) {
		return
	}
	margin := time.Second + e.HandlerTime + r.slack/2
	from, to := e.lastCallEnd-redeliver.DefaultDrainTimeout-margin, e.at+redeliver.DefaultDrainTimeout+margin
	waitsInBroker := r.Version == "" && e.Kind != Defers || r.Topic.Strategy == "republish"
	if waitsInBroker && !r.areHoldQueuesRemoved && !r.Topic.Sequenced {
		from, to = e.lastCallEnd-margin, e.lastCallEnd+margin
	}
	isExcuse := func(at time.Duration) bool {
		// A fault during a call can lose the ack after the message was republished for its retry. That leaves two
		// messages, each with its own schedule.
		mayDuplicate := (r.Version != "" || r.Topic.Strategy != "") && r.Topic.Strategy != "in_place" &&
			slices.ContainsFunc(e.callEnds, func(end time.Duration) bool {
				return at >= end-e.HandlerTime-r.slack/10 && at <= end+r.slack/10
			})
		return from <= at && at <= to || mayDuplicate
	}
	if !slices.ContainsFunc(r.sessionEnds, isExcuse) || r.mustKeepWait(e) {
		r.recordViolation("C3", "a retry was early", "%s waited %s of %s; its calls ended at %v, and sessions at %v",
			e.id, e.at-e.lastCallEnd, e.minWait, e.callEnds, r.sessionEnds)
	}
}

// mustKeepWait reports whether a message can only have returned to the process that held it, whose lost connections
// must not end its wait.
func (r *run) mustKeepWait(e earlyCall) bool {
	// An outcome that met a lost connection may have been dropped, or may have left a second copy.
	isDuringCall := func(at time.Duration) bool {
		return slices.ContainsFunc(e.callEnds, func(end time.Duration) bool {
			return at >= end-e.HandlerTime-r.slack/10 && at <= end+r.RoundTrip+r.slack/10
		})
	}
	return r.hasOneProcess() && r.Version != "" && !slices.ContainsFunc(r.sessionEnds, isDuringCall)
}

// hasOneProcess reports whether one process gets all messages from the start of the run to its end.
func (r *run) hasOneProcess() bool {
	endsProcess := func(f Fault) bool { return f.Kind == Deploy || f.Kind == Kill }
	return r.Instances == 1 && !slices.ContainsFunc(r.Faults, endsProcess) && !r.hasKind(Crashes, Hangs, Deaf)
}

// sample checks each instance's resource limits (C5), health (C6) and idle workers (C7).
func (r *run) sample() {
	for index := range r.Instances {
		r.mu.Lock()
		p := r.processes[index]
		r.mu.Unlock()
		if p == nil {
			continue
		}
		sampledAt := r.now()
		health, stats := p.instance.Health(), p.instance.Stats()
		var messages, bytes int
		if holder, ok := p.instance.(UnackedReporter); ok {
			messages, bytes = holder.Unacked()
		}
		r.mu.Lock()
		if !p.hasExited {
			r.judgeHealth(p, health, sampledAt)
			r.judgeBounds(messages, messages-stats.Held, bytes)
			r.judgeIdle(p)
		}
		r.mu.Unlock()
	}
}

// judgeHealth checks the health that a process reported at the time now, or later.
func (r *run) judgeHealth(p *process, health redeliver.Health, now time.Duration) {
	margin := r.slack / 100
	isFailing := p.failures >= 64 ||
		p.failures >= failingCalls && now-p.failingSince >= failingFor+margin
	hangLimit := firstHangAfter
	if p.longestCall > 0 {
		hangLimit = max(hangAfter, hangFactor*p.longestCall) // the usual handler time is at most the longest
	}
	switch {
	case health.Status != redeliver.HealthOK:
	case isFailing && now > p.lastFailure+margin && now-p.lastFailure < failureMemory:
		r.recordViolation("C6", "health is ok while nothing succeeds", "%d failures since %s", p.failures, p.failingSince)
	case p.runningCalls > 0 && now-p.lastActivity > hangLimit+margin &&
		(p.runningCalls == redeliver.DefaultWorkers || r.hasBacklog(now-hangLimit)):
		r.recordViolation("C6", "health is ok while the backlog does not move", "since %s", p.lastActivity)
	}
}

// hasBacklog reports whether a message has waited for its first call since a time, with only one instance to take it.
// A message behind a waiting retry of its key is not due.
func (r *run) hasBacklog(since time.Duration) bool {
	return r.Instances == 1 && slices.ContainsFunc(r.entries, func(e *entry) bool {
		isBehindRetry := e.Key != "" && slices.ContainsFunc(r.entries[:e.index], func(head *entry) bool {
			return head.Key == e.Key && head.dueAt != never && head.dueAt > r.now()
		})
		return e.calls == 0 && !r.deadLetterIDs[e.id] && e.publishedAt < since && !isBehindRetry
	})
}

// judgeBounds checks the number and total size of an instance's messages, and the number of those that are active: that
// do not wait for a retry.
func (r *run) judgeBounds(messages, active, bytes int) {
	largest := slices.MaxFunc(r.Bursts, func(a, b Burst) int { return cmp.Compare(a.Size, b.Size) }).Size
	extra := redeliver.DefaultWorkers
	if slices.ContainsFunc(r.Bursts, func(b Burst) bool { return b.Size < largest }) {
		extra += maxPrefetched // large messages can fill a prefetch that was sized for smaller ones
	}
	if bytes > maxWaitingBytes+extra*largest {
		r.recordViolation("C5", "a consumer has more than its bound of bodies", "%d KiB", bytes>>10)
	}
	if messages > maxMessages(r.redeliversRetries())+redeliver.DefaultWorkers {
		r.recordViolation("C5", "a consumer has more than its bound of messages", "%d", messages)
	}
	areAllSlow := !slices.ContainsFunc(r.Bursts, func(b Burst) bool {
		return b.Kind != Healthy || b.HandlerTime < slowHandlerTime
	})
	hasKeys := r.Topic.Sequenced || r.WorkersPerKey > 0
	if areAllSlow && r.outageEnd == 0 && !hasKeys && active > 2*redeliver.DefaultWorkers {
		r.recordViolation("C2", "a consumer prefetches for slow handlers", "it has %d messages", active)
	}
}

// judge checks at the end of a run that no message was lost (C1), dead-lettered too soon (C2), retried early (C3) or
// held up (C4).
func (r *run) judge() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		switch {
		case r.deadLetterIDs[e.id]:
			r.judgeDeadLetter(e)
		case !e.isAcked:
			r.recordViolation("C1", "a message is lost or stuck", "%s after %d calls", e.id, e.calls)
		}
	}
	for _, e := range r.earlyCalls {
		r.judgeEarly(e)
	}
	if r.WorkersPerKey == 0 {
		r.judgeFlow()
	}
	r.judgeCrashesOverLimit()
}

// judgeDeadLetter checks that a message was dead-lettered only for its own failures, as far as the broker allows.
func (r *run) judgeDeadLetter(e *entry) {
	if e.isRejected || e.crashesOrHangs {
		return
	}
	if r.Topic.Sequenced && e.calls == 0 && r.hasOnlyCleanExits() && !r.mayOutlastShutdowns() {
		r.recordViolation("C8", "handovers dead-lettered a message that no handler saw", "%s", e.id)
	}
	if r.mustSurviveOutage() && len(r.deadLetterIDs) > strayAckCost*r.strayAcks() {
		r.recordViolation("C2", "an outage dead-lettered a message", "%s after %d calls, and %d in all",
			e.id, e.calls, len(r.deadLetterIDs))
	}
	counts := r.broker.Counts()
	// If a dead process can still receive a message, also count the kills and disconnections from before the message
	// was published.
	if counts.LateLosses {
		e.faultsAtPublish.losses = 0
	}
	losses := e.faultsAtDeadLetter.losses - e.faultsAtPublish.losses
	shutdowns := e.faultsAtDeadLetter.shutdowns - e.faultsAtPublish.shutdowns
	// A lost connection costs nothing if the message returns to the same process, within the broker's delivery limit. A
	// real broker also has deliveries in transit, which the process never sees.
	if r.hasOneProcess() && r.slack == 0 && !counts.NoHeadroom && r.DeliveryLimit == 0 {
		losses = 0
	}
	// faultCost is how much injected faults may have added to the message's delivery count. A shutdown that has to
	// abandon a handler costs as much as a lost connection.
	faultCost := losses*counts.Losses + shutdowns*max(counts.Shutdowns, r.interruptionCost(counts))
	isSlow := func(b Burst) bool { return b.HandlerTime >= 2*time.Second || b.Delay >= 15*time.Minute }
	if slices.ContainsFunc(r.Bursts, isSlow) {
		// With slow handlers or long delays, the message may have been requeued untried near the consumer timeout. Each
		// such requeue costs as much as a shutdown.
		faultCost += len(e.timeouts) * counts.Shutdowns
	}
	// neighbourCost is the number of deliveries that other messages in the same consumer may have cost it, by crashing
	// the process or by hanging until the consumer timeout. Each such event costs as much as a lost connection.
	neighbourCost := (e.faultsAtDeadLetter.crashes - e.faultsAtPublish.crashes) * counts.Losses
	if r.hasKind(Hangs, Deaf) {
		neighbourCost += (e.faultsAtDeadLetter.timeouts - e.faultsAtPublish.timeouts) * counts.Losses
	}
	// A sequenced consumer also hands its messages over when the consumer timeout is near.
	handovers := shutdowns + e.faultsAtDeadLetter.timeouts - e.faultsAtPublish.timeouts
	switch limit := r.maxRetries(); {
	case r.hasFixedWindow() && e.failures > 0 && handovers >= r.deliveryLimit()-spareHandovers:
		// This is allowed: the next handovers would dead-letter the message and its successors.
	case e.failures+faultCost+neighbourCost <= limit:
		r.recordViolation("C2", "a message was dead-lettered after too few failures", "%s after %d", e.id, e.failures)
	case e.failures > 0:
	case counts.NoHeadroom && (r.hasKind(Bad, Flaky, Asks) || r.outageEnd > 0) && faultCost+neighbourCost > limit:
	case counts.NoHeadroom && faultCost+min(neighbourCost, 3) > limit:
		// This is allowed: the broker's delivery limit is reached before the consumer can isolate the message twice. To
		// isolate a message is to handle it alone, which shows whether it causes the crashes.
	case faultCost < limit+topology.DeliveryHeadroom-deliveriesBeforeIsolation:
		r.recordViolation("C2", "a message that never failed was dead-lettered", "%s after %d calls", e.id, e.calls)
	}
}

// spareHandovers is how many deliveries may be left when a sequenced topic gives up on a failing message.
const spareHandovers = 5

func (r *run) deliveryLimit() int {
	return cmp.Or(int(r.DeliveryLimit), topology.DefaultDeliveryLimit(r.maxRetries()))
}

// mayOutlastShutdowns reports whether a shutdown can be too short to handle the messages on their last delivery.
func (r *run) mayOutlastShutdowns() bool {
	return slices.ContainsFunc(r.Bursts, func(b Burst) bool { return b.HandlerTime >= 2*time.Second })
}

// judgeOrder checks a starting call against the later messages of its key (M2). A message whose end may not have
// reached the broker can come again. r.mu is held.
func (r *run) judgeOrder(e *entry) {
	mayHaveEnded := e.isAcked || e.isRejected || e.isExhausted || e.calls > 1 && !r.hasOnlyCleanExits()
	if !r.Topic.Sequenced || e.Key == "" || mayHaveEnded {
		return
	}
	for _, later := range r.entries[e.index+1:] {
		if later.Key == e.Key && later.calls > 0 {
			r.recordViolation("M2", "a message ran after a later one of its key", "%s after %s", e.id, later.id)
			return
		}
	}
}

// deliveriesBeforeIsolation is how many deliveries a message can lose to another message that crashes the process,
// before it is isolated.
const deliveriesBeforeIsolation = 6

// interruptionCost returns how many deliveries a shutdown costs a message if it has to interrupt or abandon handlers.
func (r *run) interruptionCost(counts Counts) int {
	if r.hasKind(Deaf) {
		return counts.Losses
	}
	return 0
}

// judgeCrash checks that a message that ends the process lets healthy messages pass (C4). r.mu is held.
func (r *run) judgeCrash() {
	// The crashes count from the last complete call, and only while a healthy message waits.
	isWaiting := func(e *entry) bool {
		return e.Kind == Healthy && e.Key == "" && !e.isAcked && !r.deadLetterIDs[e.id] && e.failures == 0
	}
	if len(r.calls) > r.callsAtLastCrash || !slices.ContainsFunc(r.entries, isWaiting) {
		r.blockingCrashes = 0
	}
	r.blockingCrashes++
	r.callsAtLastCrash = len(r.calls)

	limit := 0
	for _, b := range r.Bursts {
		if b.Kind == Crashes {
			limit += b.N * maxBlockingCrashes
		}
	}
	if r.blockingCrashes > limit {
		r.crashesOverLimit = append(r.crashesOverLimit, r.now())
	}
}

// judgeCrashesOverLimit reports such a crash, unless another process was in a slow call that it then completed.
func (r *run) judgeCrashesOverLimit() {
	for _, at := range r.crashesOverLimit {
		isRunning := func(c call) bool { return c.start <= at && at <= c.end }
		if !slices.ContainsFunc(r.calls, isRunning) {
			r.recordViolation("C4", "a crashing message stops the others", "too many crashes in a row at %s", at)
			return
		}
	}
}

// judgeFlow checks how long healthy messages waited for their first call, if nothing else held them up.
func (r *run) judgeFlow() {
	if r.hasKind(Crashes, Hangs, Deaf) || r.maxRetries() == 0 {
		return
	}
	var longestCall time.Duration
	waiting, waitingBytes := 0, 0
	for _, b := range r.Bursts {
		longestCall = max(longestCall, b.HandlerTime)
		if b.Kind != Invalid && (b.Kind != Healthy || r.outageEnd > 0) || r.Topic.Sequenced && b.Key != "" {
			waiting, waitingBytes = waiting+b.N, waitingBytes+b.N*b.Size
		}
	}
	hasTooManyBytes := waitingBytes > maxWaitingBytes && !r.dropsBodies()
	if waiting > maxMessages(r.dropsBodies()) || hasTooManyBytes || r.hasFixedWindow() && waiting >= fixedWindow {
		return // the guarantee ends when waiting messages fill the consumer
	}
	for i, e := range r.entries {
		lastOfBurst := i+1 == len(r.entries) || r.entries[i+1].Burst != e.Burst
		// The end of a session holds up the messages that it had, and a shutdown waits for its handlers.
		interrupted := slices.ContainsFunc(r.sessionEnds, func(at time.Duration) bool {
			return at >= e.publishedAt-r.slack/10 && at <= e.firstCallStart
		})
		if e.Kind != Healthy || e.Key != "" || !lastOfBurst || interrupted {
			continue
		}
		// Add up the time of the first calls and of the retries while the message waited. Retries extend the limit only if
		// some calls succeeded meanwhile or the scenario has deferrals, because retries are then ordinary work.
		var workTime, retryTime time.Duration
		for _, earlier := range r.entries[:i] {
			if earlier.calls == 0 || earlier.firstCallStart+earlier.HandlerTime > e.publishedAt {
				workTime += earlier.HandlerTime
			}
		}
		// A partition that moves to another instance may find the later records of other partitions there.
		if r.Instances > 1 && r.Topic.Sequenced && r.broker.Counts().Partitions {
			for _, later := range r.entries[i+1:] {
				if later.Kind == Healthy && later.calls > 0 && later.firstCallStart < e.firstCallStart {
					workTime += later.HandlerTime
				}
			}
		}
		succeeded := false
		for _, c := range r.calls {
			if c.end > e.publishedAt && c.start < e.firstCallStart {
				succeeded = succeeded || c.isAcked
				if !c.isFirst {
					retryTime += c.end - c.start
				}
			}
		}
		if !succeeded && !r.hasKind(Defers) && !r.keepsInheritedInPlace() {
			retryTime = 0
		}
		// Divide the work by the workers of a single instance, which may have prefetched the message. Add one call, which
		// may have been running.
		limit := (workTime+retryTime)/redeliver.DefaultWorkers + longestCall + healthyGrace + r.slack
		if waited := e.firstCallStart - e.publishedAt; waited > limit {
			r.recordViolation("C4", "a healthy message waited too long", "%s waited %s, and the limit is %s",
				e.id, waited, limit)
		}
	}
}

// keepsInheritedInPlace reports whether a deploy leaves the waiting retries too few retries to be overtaken. That
// happens on a quorum queue before RabbitMQ 4.3, where the next handover would cost them one.
func (r *run) keepsInheritedInPlace() bool {
	const spareRetries = 3
	countsShutdowns := r.Version != "" && r.broker.Counts().Shutdowns > 0
	return countsShutdowns && r.shutdowns > 0 && r.maxRetries()-1 < spareRetries
}

// hasFixedWindow reports whether the topic is sequenced on RabbitMQ, where a consumer prefetches fixedWindow messages.
func (r *run) hasFixedWindow() bool { return r.Topic.Sequenced && r.Version != "" }

// redeliversRetries reports whether a quorum queue or Kafka can deliver a waiting retry again.
func (r *run) redeliversRetries() bool {
	isQuorum := r.Version != "" && r.Topic.QueueType != "classic"
	return (isQuorum || r.broker.Counts().Partitions) && !r.Topic.Sequenced
}

// dropsBodies reports whether all that waits is a retry that the broker delivers again.
func (r *run) dropsBodies() bool {
	isInPlace := r.Topic.Convention == "" && (r.Topic.Strategy == "" || r.Topic.Strategy == "in_place")
	hasDeferrals := slices.ContainsFunc(r.Bursts, func(b Burst) bool { return b.Kind == Defers })
	return r.redeliversRetries() && isInPlace && !hasDeferrals
}

func maxMessages(dropsBodies bool) int {
	if dropsBodies {
		return maxRetrying
	}
	return maxWaiting
}

const fixedWindow = 72
