package consumer

import (
	"cmp"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxRequeues bounds how many requeued messages a session remembers. Messages that go to other consumers never return.
const maxRequeues = 4096

// staleCheck notices that the work queue no longer does what the manifest says, because it was changed while the
// consumer ran. It compares a redelivery with the requeue before it. After a mismatch, the consumer delays or counts
// retries itself.
type staleCheck struct {
	mu       sync.Mutex
	requeues map[requeueKey]requeueRecord
}

// requeueKey identifies a message by its content, since an id is optional, and by the delivery count that it should
// return with. A requeue under an earlier manifest is no evidence, because the queue may match the new manifest.
type requeueKey struct {
	declared *Policy
	sum      uint64
	count    int64
}

type requeueRecord struct {
	at time.Time
	// delay is how long the broker should wait before the redelivery.
	delay time.Duration
	// hasDuplicate is true if identical messages were requeued at the same time, so a redelivery says nothing about
	// either.
	hasDuplicate bool
}

// reliesOnBroker reports whether retries depend on the broker to count or delay a requeue.
func (p *Policy) reliesOnBroker() bool {
	return p.Counts == topology.CountsRequeues && !p.Sequenced && !p.NeverGivesUp && p.Strategy != topology.Republish
}

// recordRequeue remembers a message that is about to be requeued.
func (c *Consumer) recordRequeue(t *task, a Action) {
	p := c.policy()
	if !p.reliesOnBroker() || a.IsEarly {
		return
	}
	s, next, count := &t.session.staleCheck, requeueRecord{at: c.clock.Now()}, t.Count
	if a.Verb == VerbRequeue {
		count++
	}
	if p.Strategy == topology.BrokerDelayed {
		next.delay = a.Delay - a.Hold
	} else if count != 1 {
		// Record only the first retry, which is enough to detect a queue that does not count deliveries.
		return
	}
	key := requeueKey{p.asDeclared(), t.key(), count}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requeues == nil || len(s.requeues) >= maxRequeues {
		s.requeues = make(map[requeueKey]requeueRecord)
	}
	last, found := s.requeues[key]
	next.hasDuplicate = found && (last.hasDuplicate || next.at.Before(last.at.Add(last.delay)))
	s.requeues[key] = next
}

// checkRedelivery compares a redelivered message with its recorded requeue. It restores a retry count that the broker
// lost, and returns how much of the message's delay is left.
func (c *Consumer) checkRedelivery(t *task) (remaining time.Duration) {
	s, p := &t.session.staleCheck, c.policy()
	key := requeueKey{p.asDeclared(), t.key(), t.Count}
	s.mu.Lock()
	defer s.mu.Unlock()
	last, found := s.requeues[key]
	failedToCount := false
	if !found && t.Count == 0 && t.Message.Headers[topology.HeaderAcquiredCount] == nil {
		// The redelivery has no delivery count. If it was expected back with a count of 1, the queue did not count the
		// requeue.
		key.count = 1
		last, found = s.requeues[key]
		failedToCount = found
	}
	if !found || last.hasDuplicate && !failedToCount {
		return 0
	}
	delete(s.requeues, key)
	if failedToCount {
		t.setRetries(min(t.retries()+1, p.MaxRetries))
	}

	// The consumer waits for whatever is left of the delay. Only a large shortfall proves that the queue does not delay,
	// because the broker's clock may differ from ours.
	waited := c.clock.Now().Sub(last.at)
	remaining = max(0, last.delay-waited)
	failedToDelay := waited < last.delay/2

	if failedToCount && !p.failsToCount || failedToDelay && !p.failsToDelay {
		if next := p.takingOver(failedToCount, failedToDelay); c.scheduler.replacePolicy(p, next) {
			c.log.Error("the manifest is out of date: the queue " + next.staleFinding() +
				"; deploy the consumer with the current manifest")
		}
	}
	return remaining
}

// takingOver returns a policy that counts or delays retries itself, because the queue does not.
func (p *Policy) takingOver(counting, delaying bool) *Policy {
	next := *p
	next.declared = p.asDeclared()
	next.failsToCount, next.failsToDelay = p.failsToCount || counting, p.failsToDelay || delaying
	if p.Strategy == topology.BrokerDelayed {
		next.Strategy, next.Jitter, next.Delays = topology.InPlace, 0, nil
		for n := range max(1, p.MaxRetries) {
			next.Delays = append(next.Delays, p.brokerDelay(n+1))
		}
	}
	return &next
}

func (p *Policy) asDeclared() *Policy { return cmp.Or(p.declared, p) }

// staleFinding says how the queue contradicts the manifest, or is "".
func (p *Policy) staleFinding() string {
	switch {
	case p.failsToCount:
		return "does not count deliveries, so retries are counted in the consumer"
	case p.failsToDelay:
		return "does not delay requeued messages, so retries wait in the consumer"
	default:
		return ""
	}
}
