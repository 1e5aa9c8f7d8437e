package consumer

import (
	"sync"
	"time"
)

// A shed retry has no message to publish as a dead letter. If RabbitMQ dead-letters it safely, an operator's request
// rejects it. Otherwise it is requeued, and dead-lettered when it returns. On RabbitMQ, it can go to another instance
// instead.

// returnTimeout is how long an operator's request applies to a message that has not returned.
const returnTimeout = time.Minute

// returnKey identifies a message across a requeue: by its entry on Kafka, and by its content on RabbitMQ.
type returnKey struct {
	entry   any
	content uint64
}

func returnKeyOf(t *task) returnKey {
	if t.session.retryStore != nil {
		return returnKey{entry: t.Entry}
	}
	return returnKey{content: t.key()}
}

// pendingDeadLetter is an operator's request for a message that is on its way back.
type pendingDeadLetter struct {
	failure   *failure
	retries   int
	action    Action
	expiresAt time.Time
}

// pendingDeadLetters are the requests of a session.
type pendingDeadLetters struct {
	mu       sync.Mutex
	requests map[returnKey]pendingDeadLetter
	// expiresAt is that of the newest request.
	expiresAt time.Time
}

func (p *pendingDeadLetters) add(key returnKey, request pendingDeadLetter, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.After(p.expiresAt) {
		p.requests = map[returnKey]pendingDeadLetter{}
	}

	request.expiresAt = now.Add(returnTimeout)
	p.requests[key] = request
	p.expiresAt = request.expiresAt
}

// take removes and returns the request for a delivery.
func (p *pendingDeadLetters) take(t *task, now time.Time) (request pendingDeadLetter, isFound bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.requests) == 0 {
		return request, false
	}

	key := returnKeyOf(t)
	request, isFound = p.requests[key]
	delete(p.requests, key)
	return request, isFound && now.Before(request.expiresAt)
}

// withoutMessage returns the action that takes the place of an operator's action on a shed retry.
func (c *Consumer) withoutMessage(x *heldTask, a Action) Action {
	requeue := Action{Fate: x.next.Fate, Verb: x.next.Verb, RetryCount: x.next.RetryCount}
	if a.Fate.waits() {
		return requeue
	}
	if p := c.policy(); p.NativeDeadLetter && !p.DropsDeadLetters {
		return p.reject(a.Cause, a.Reason)
	}

	request := pendingDeadLetter{failure: x.failure, retries: x.retries(), action: a}
	x.session.pendingDeadLetters.add(returnKeyOf(x.task), request, c.clock.Now())
	x.failure = nil // it belongs to the request now
	return requeue
}

// finishDeadLetter dead-letters a delivery if an operator asked for that while it was shed. It reports whether it did.
func (c *Consumer) finishDeadLetter(t *task) bool {
	request, isFound := t.session.pendingDeadLetters.take(t, c.clock.Now())
	if !isFound {
		return false
	}

	t.failure = request.failure
	t.setRetries(request.retries)
	c.perform(t, request.action)
	return true
}
