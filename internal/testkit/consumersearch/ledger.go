package consumersearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// idHeader identifies a message. SQS assigns message ids itself.
const idHeader = "search-id"

var errFailed = errors.New("the handler failed")

// entry is the record of one message. A call is one invocation of the handler, and a run is one execution of a test
// scenario. run.mu guards the entry.
type entry struct {
	Burst
	id    string
	index int
	// publishedAt, firstCallStart and lastCallEnd are measured from the start of the run.
	publishedAt, firstCallStart, lastCallEnd time.Duration
	calls                                    int
	// failures counts the calls that returned a retry, and waits counts the calls that returned a retry or a deferral.
	failures, waits int
	// callEnds has the end time of each handler call.
	callEnds []time.Duration
	// timeouts has the times at which the message was requeued because the consumer timeout was near.
	timeouts []time.Duration
	// minWait is the least time that must follow the last call.
	minWait time.Duration
	// dueAt is the latest time at which the next call is due. During a call and after the last call, it holds the
	// sentinel value [never].
	dueAt time.Duration
	// lastDueAt is the value that dueAt had before the latest call.
	lastDueAt time.Duration
	// faultsAtPublish and faultsAtDeadLetter are the run's fault counts when the message was published, and when it was
	// found in the dead-letter queue.
	faultsAtPublish, faultsAtDeadLetter              faultCounts
	isAcked, isRejected, isExhausted, crashesOrHangs bool
}

const never = time.Duration(math.MaxInt64)

// call is a handler call that has ended.
type call struct {
	start, end       time.Duration
	isFirst, isAcked bool
}

// publish sends a group of messages of one kind, and adds an entry for each.
func (r *run) publish(b Burst) error {
	body := make([]byte, max(1, b.Size))
	for i := range body {
		body[i] = 'x'
	}
	messages := make([]redeliver.Message, b.N)
	r.mu.Lock()
	for i := range messages {
		e := &entry{
			Burst: b, id: fmt.Sprint(b.Kind, "-", len(r.entries)), index: len(r.entries), publishedAt: r.now(),
			faultsAtPublish: r.faultCounts,
		}
		// Treat shutdowns in progress as later than the publish, because a stopping consumer can still receive the
		// message.
		e.faultsAtPublish.shutdowns -= r.activeShutdowns
		r.entries, r.byID[e.id] = append(r.entries, e), e
		messages[i] = redeliver.Message{ID: e.id, Body: body, Headers: map[string]any{idHeader: e.id}}
		e.dueAt = e.publishedAt
		if r.WorkersPerKey > 0 {
			messages[i].Headers[keyHeader] = string(b.Kind)
		}
		if r.Topic.Sequenced {
			messages[i].RoutingKey = cmp.Or(b.Key, e.id)
		}
	}
	r.mu.Unlock()
	return r.broker.Publish(messages...)
}

// Handle implements redeliver.Handler.
func (p *process) Handle(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
	r := p.run
	e, start := p.beginCall(m)
	if e == nil {
		// The process is exiting. Wait until its connections are cut, so that the outcome does not reach the broker.
		<-p.exited
		return redeliver.Defer()
	}
	workDone, stop := r.after(e.HandlerTime)
	defer stop()
	if e.Kind == Hangs || e.Kind == Deaf {
		workDone = nil
	}
	cancelled := ctx.Done()
	if e.Kind == Deaf {
		cancelled = nil
	}
	var interruptErr error
	select {
	case <-workDone:
	case <-cancelled:
		interruptErr = ctx.Err()
	case <-p.exited:
		interruptErr = context.Canceled
	}
	if interruptErr == nil && e.Kind == Crashes {
		p.kill()
		interruptErr = context.Canceled
	}
	if interruptErr != nil {
		r.sleep(time.Duration(1 + e.index)) // interrupted calls end after their cause, and in a fixed order
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if p.runningCalls == redeliver.DefaultWorkers {
		p.freeSince = r.now()
	}
	p.runningCalls--
	if p.runningByKind[e.Kind] == r.WorkersPerKey {
		p.keyFreeSince[e.Kind] = r.now()
	}
	p.runningByKind[e.Kind]--
	p.lastActivity, e.lastCallEnd, e.minWait = r.now(), r.now(), 0
	e.callEnds = append(e.callEnds, e.lastCallEnd)
	if !errors.Is(interruptErr, context.Canceled) {
		p.longestCall = max(p.longestCall, r.now()-start)
	}
	if interruptErr != nil {
		return redeliver.Retry(interruptErr)
	}
	failures := e.failures
	outcome := r.outcome(e, m)
	switch isProbe := m.RetryCount >= r.maxRetries() && !m.LastAttempt; {
	case isProbe && e.failures > failures:
		// A probe in an outage spends no attempt, and does not extend the wait for the last attempt.
		e.failures, e.minWait, e.dueAt = failures, 0, e.lastDueAt
	case e.minWait > 0 && m.RetryCount < r.maxRetries():
		e.dueAt = r.now() + r.longestDelay(e, outcome)
	case outcome.Kind() == redeliver.OutcomeRetry:
		// Require no delay after the last failure: SQS may deliver the message to another instance before
		// dead-lettering it.
		e.minWait, e.isExhausted = 0, true
	}
	r.calls = append(r.calls, call{start: start, end: r.now(), isFirst: start == e.firstCallStart, isAcked: e.isAcked})
	switch outcome.Kind() {
	case redeliver.OutcomeAck:
		p.noteAck()
	case redeliver.OutcomeDefer:
	default:
		if start < p.lastDisconnect || ctx.Err() != nil {
			break
		}
		p.failures++
		if p.failures == 1 {
			p.failingSince = r.now()
		}
		p.lastFailure = r.now()
		if p.failures >= redeliver.DefaultWorkers {
			r.lastAllFailing = r.now()
			p.acksOwed = manyAcks
		}
	}
	return outcome
}

// noteAck records a success. r.mu is held.
func (p *process) noteAck() {
	p.failures = 0
	p.acksOwed--

	if now := p.run.now(); now-p.lastSpacedAck >= ackSpacing {
		p.lastSpacedAck = now
		p.acksOwed -= manyAcks/steadyAcks - 1
	}
}

// beginCall records the start of a call. It returns nil in a dead process.
func (p *process) beginCall(m *redeliver.Message) (*entry, time.Duration) {
	r := p.run
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.hasExited {
		return nil, 0
	}
	e, now := r.byID[fmt.Sprint(m.Headers[idHeader])], r.now()
	e.calls++
	if e.calls == 1 {
		e.firstCallStart = now
	}
	e.crashesOrHangs = e.Kind == Crashes || e.Kind == Hangs || e.Kind == Deaf
	p.runningCalls++
	if p.runningCalls > redeliver.DefaultWorkers {
		r.recordViolation("C5", "more handlers ran than there are workers", "%d", p.runningCalls)
	}
	p.runningByKind[e.Kind]++
	if n := p.runningByKind[e.Kind]; r.WorkersPerKey > 0 && n > r.WorkersPerKey && !p.isDraining && r.ctx.Err() == nil {
		r.recordViolation("C5", "more handlers ran than a key has workers", "%d for %s", n, e.Kind)
	}
	if e.isAcked && r.hasOnlyCleanExits() {
		r.recordViolation("C8", "an acked message was repeated", "%s", e.id)
	}
	e.lastDueAt = e.dueAt
	p.lastActivity, e.dueAt = now, never
	r.recordIfEarly(e, now)
	r.judgeOrder(e)
	return e, now
}

// outcome returns and records the outcome of a call that ran to its end. r.mu is held.
func (r *run) outcome(e *entry, m *redeliver.Message) redeliver.Outcome {
	switch {
	case e.Kind == Invalid:
		e.isRejected = true
		return redeliver.Reject(errFailed)
	case r.now() < r.outageEnd && e.Kind != Ignored, e.Kind == Bad, e.Kind == Flaky && e.waits < e.Times:
		e.failures, e.waits, e.minWait = e.failures+1, e.waits+1, r.minDelay(m.RetryCount)
		return redeliver.Retry(errFailed)
	case e.Kind == Asks && e.waits < e.Times:
		e.failures, e.waits, e.minWait = e.failures+1, e.waits+1, e.Delay
		return redeliver.RetryAfter(e.Delay, errFailed)
	case e.Kind == Defers && e.waits < e.Times:
		e.waits, e.minWait = e.waits+1, e.Delay
		if r.broker.Counts().Deferrals {
			e.failures++
		}
		return redeliver.DeferFor(e.Delay)
	default:
		e.isAcked = true
		return redeliver.Ack()
	}
}

// minDelay is the topic's delay for a retry count, less the jitter.
func (r *run) minDelay(retryCount int) time.Duration {
	delays := r.Topic.Delays
	if len(delays) == 0 {
		return r.Topic.DelayMin
	}
	return delays[min(retryCount, len(delays)-1)] * 8 / 10
}
