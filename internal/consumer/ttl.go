package consumer

import (
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// RabbitMQ expires no unacked message, but its TTL keeps running. A requeue after the TTL deletes the message if the
// queue has no dead-letter exchange. Any wait in this process can end in a requeue, if only at a shutdown.

// expiry describes a work queue that deletes its expired messages, although the topic has a dead-letter queue.
type expiry struct {
	// deletes is false for any other queue.
	deletes bool
	// queueTTL is 0 if the manifest states none.
	queueTTL time.Duration
}

// shortestTTL stands for a TTL of 0, which allows one delivery.
const shortestTTL = time.Nanosecond

func expiryOf(m topology.Manifest) expiry {
	_, hasRoute := m.WorkQueue.Arguments[rmqtopology.ArgDeadLetterExchange]
	// Consumers that reject their dead letters or retries rely on a route, which a policy may set.
	reliesOnRoute := m.Final != topology.FinalPublish || m.Retry.Strategy == topology.DeadLetterLoop
	if m.DeadLetter == nil || hasRoute || reliesOnRoute {
		return expiry{}
	}

	e := expiry{deletes: true}
	if ms, ok := m.WorkQueue.Arguments[rmqtopology.ArgMessageTTL].(int64); ok {
		e.queueTTL = ttlOf(ms)
	}
	return e
}

func ttlOf(ms int64) time.Duration {
	return max(shortestTTL, time.Duration(min(ms, topology.MaxDelay.Milliseconds()))*time.Millisecond)
}

// ttl returns how long after its arrival the queue deletes a message; 0 is never.
func (e expiry) ttl(m *redeliver.Message) time.Duration {
	if !e.deletes || m.Expiration == "" {
		return e.queueTTL
	}

	ms, err := strconv.ParseInt(m.Expiration, 10, 64)
	if err != nil || e.queueTTL > 0 && e.queueTTL < ttlOf(ms) {
		return e.queueTTL
	}
	return ttlOf(ms)
}

// withinTTL returns a, or a final action if the message's TTL would end during the wait.
func (p *Policy) withinTTL(f Facts, a Action) Action {
	// A copy in a hold queue has no TTL of its own, and the queue's TTL starts again when it returns.
	if f.TTL == 0 || !a.Fate.waits() || a.Verb == VerbPublish {
		return a
	}

	age, isKnown := p.timeInQueue(f)
	if age+a.Delay+a.RemainingDelay > topology.MaxWaitAge(f.TTL) {
		return p.finalAction(CauseRetention, a.Reason)
	}

	// A backlog may have used up a short TTL unnoticed. Retry such a message in this process, where it cannot expire.
	isShort := f.TTL <= p.MaxUnacked
	waitsHere := a.Verb == VerbRequeue && a.Hold == a.Delay && !a.IsEarly
	if !isKnown && isShort && waitsHere {
		a.Verb = VerbAgain
	}
	return a
}

// ttlDeadline returns when a task must stop waiting, or zero if no TTL deletes it. isKnown is
// that of [Policy.timeInQueue].
func (p *Policy) ttlDeadline(t *task) (deadline time.Time, isKnown bool) {
	f := Facts{RetryCount: t.retries(), Count: t.Count, TTL: p.expiry.ttl(&t.Message)}
	if f.TTL == 0 {
		return time.Time{}, false
	}
	f.UnackedFor = t.queuedAt.Sub(t.Received)
	f.Age, f.AgeKnown = t.Message.Age(t.queuedAt)

	age, isKnown := p.timeInQueue(f)
	return t.queuedAt.Add(topology.MaxWaitAge(f.TTL) - age), isKnown
}

// timeInQueue estimates how much of its TTL a message has used, which the broker does not tell. isKnown is false if the
// result leaves out the time in a backlog.
func (p *Policy) timeInQueue(f Facts) (age time.Duration, isKnown bool) {
	// The broker delivers no expired message, so an older timestamp is not the time of its arrival. A replayed message
	// has such a timestamp. AMQP rounds timestamps down to a second.
	isPlausible := f.Age > 0 && f.Age-f.UnackedFor < f.TTL+time.Second
	wasCopied := p.republishes() && int64(f.RetryCount) > f.Count
	if f.AgeKnown && isPlausible && !wasCopied {
		return max(f.Age, f.UnackedFor), true
	}

	const longestJitter = 1
	age = f.UnackedFor
	for retry := range int(clamp(f.Count, f.RetryCount)) {
		age = min(age+p.delay(retry, longestJitter), f.TTL)
	}
	return age, false
}
