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

// entry is the record of one message. The run's lock guards it.
type entry struct {
	Burst
	id string
	// published, started and ended are since the start of the run. ended is that of its last handler call.
	published, started, ended time.Duration
	calls                     int
	// failures counts the calls that returned a retry, and waits those that returned a retry or a deferral.
	failures, waits int
	// ends has the ends of all its calls.
	ends []time.Duration
	// timeouts counts its requeues because the consumer timeout was near.
	timeouts int
	// wait is the least time that must follow the last call.
	wait time.Duration
	// due is the latest time at which its next call is due. It is never while it runs, and after its last call.
	due time.Duration
	// before and after count the faults until it was published, and until it was seen to be dead-lettered.
	before, after          faultCounts
	acked, rejected, fatal bool
}

const never = time.Duration(math.MaxInt64)

// call is a handler call that has ended.
type call struct {
	from, to     time.Duration
	first, acked bool
}

// publish sends a burst.
func (r *run) publish(b Burst) error {
	body := make([]byte, max(1, b.Size))
	for i := range body {
		body[i] = 'x'
	}
	messages := make([]redeliver.Message, b.N)
	r.mu.Lock()
	for i := range messages {
		e := &entry{Burst: b, id: fmt.Sprint(b.Kind, "-", len(r.entries)), published: r.now(), before: r.faultCounts}
		e.before.shutdowns -= r.stopping
		r.entries, r.byID[e.id] = append(r.entries, e), e
		messages[i] = redeliver.Message{ID: e.id, Body: body, Headers: map[string]any{idHeader: e.id}}
		if e.due = e.published; r.Topic.Sequenced {
			messages[i].RoutingKey = cmp.Or(b.Key, e.id)
		}
	}
	r.mu.Unlock()
	return r.broker.Publish(messages...)
}

// Handle implements redeliver.Handler.
func (p *process) Handle(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
	r := p.run
	e, from := p.begin(m)
	if e == nil {
		<-p.dead // its connections are cut then, so the outcome does not reach the broker
		return redeliver.Defer()
	}
	takes, cancelled := time.NewTimer(e.Takes), ctx.Done()
	defer takes.Stop()
	if e.Kind == Hangs || e.Kind == Deaf {
		takes.Stop()
	}
	if e.Kind == Deaf {
		cancelled = nil
	}
	var interrupted error
	select {
	case <-takes.C:
	case <-cancelled:
		interrupted = ctx.Err()
	case <-p.dead:
		interrupted = context.Canceled
	}
	if interrupted == nil && e.Kind == Crashes {
		p.kill()
		interrupted = context.Canceled
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if p.running == redeliver.DefaultWorkers {
		p.freeSince = r.now()
	}
	p.running--
	p.moved, e.ended, e.wait = r.now(), r.now(), 0
	e.ends = append(e.ends, e.ended)
	if interrupted != nil {
		return redeliver.Retry(interrupted)
	}
	outcome := r.outcome(e, m)
	if e.wait > 0 && m.RetryCount < r.maxRetries() {
		e.due = r.now() + r.longestDelay(e, outcome)
	} else if outcome.Kind() == redeliver.OutcomeRetry {
		e.wait = 0 // on its way to the dead-letter queue, SQS may deliver it to another instance
	}
	r.calls = append(r.calls, call{from: from, to: r.now(), first: from == e.started, acked: e.acked})
	switch outcome.Kind() {
	case redeliver.OutcomeAck:
		p.failures = 0
	case redeliver.OutcomeDefer:
	default:
		if from < p.disconnected {
			break
		}
		if p.failures++; p.failures == 1 {
			p.failingSince = r.now()
		}
		if p.failed = r.now(); p.failures >= redeliver.DefaultWorkers {
			r.failing = r.now()
		}
	}
	return outcome
}

// begin records the start of a call. It returns nil in a dead process.
func (p *process) begin(m *redeliver.Message) (*entry, time.Duration) {
	r := p.run
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.killed {
		return nil, 0
	}
	e, now := r.byID[fmt.Sprint(m.Headers[idHeader])], r.now()
	if e.calls++; e.calls == 1 {
		e.started = now
	}
	e.fatal = e.Kind == Crashes || e.Kind == Hangs || e.Kind == Deaf
	if p.running++; p.running > redeliver.DefaultWorkers {
		r.violate("C5", "more handlers ran than there are workers", "%d", p.running)
	}
	if e.acked && r.isOrdinary() {
		r.violate("C8", "an acked message was repeated", "%s", e.id)
	}
	p.moved, e.due = now, never
	r.noteWait(e, now)
	return e, now
}

// outcome decides a call that ran to its end. r.mu is held.
func (r *run) outcome(e *entry, m *redeliver.Message) redeliver.Outcome {
	switch {
	case e.Kind == Invalid:
		e.rejected = true
		return redeliver.Reject(errFailed)
	case r.now() < r.outageEnd, e.Kind == Bad, e.Kind == Flaky && e.waits < e.Times:
		e.failures, e.waits, e.wait = e.failures+1, e.waits+1, r.leastDelay(m.RetryCount)
		return redeliver.Retry(errFailed)
	case e.Kind == Asks && e.waits < e.Times:
		e.failures, e.waits, e.wait = e.failures+1, e.waits+1, e.Delay
		return redeliver.RetryAfter(e.Delay, errFailed)
	case e.Kind == Defers && e.waits < e.Times:
		if e.waits, e.wait = e.waits+1, e.Delay; r.broker.Counts().Deferrals {
			e.failures++
		}
		return redeliver.DeferFor(e.Delay)
	default:
		e.acked = true
		return redeliver.Ack()
	}
}

// leastDelay is the topic's delay for a retry count, less the jitter.
func (r *run) leastDelay(retryCount int) time.Duration {
	delays := r.Topic.Delays
	if len(delays) == 0 {
		return r.Topic.DelayMin
	}
	return delays[min(retryCount, len(delays)-1)] * 8 / 10
}
