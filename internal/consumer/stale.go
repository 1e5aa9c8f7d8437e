package consumer

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxRequeues bounds how many requeued messages a session remembers. Those that go to other consumers never return.
const maxRequeues = 4096

// staleCheck notices that the work queue no longer does what the manifest says, because it was changed while the
// consumer ran. It compares a redelivery with the requeue before it. The consumer then waits or counts by itself.
type staleCheck struct {
	mu       sync.Mutex
	seed     maphash.Seed
	requeues map[requeueKey]requeue
	// uncounted and undelayed are true once the queue has failed to count or to delay a requeue.
	uncounted, undelayed bool
}

// requeueKey identifies a message by its content, since an id is optional, and by the count that it should return with.
type requeueKey struct {
	sum   uint64
	count int64
}

type requeue struct {
	at time.Time
	// delay is how long the broker should wait before the redelivery.
	delay time.Duration
	// twins: identical messages were requeued at the same time, so a redelivery says nothing about either.
	twins bool
}

// trustsBroker reports whether retries depend on the broker to count or delay a requeue.
func (p *Policy) trustsBroker() bool {
	return p.Counts == topology.CountsRequeues && !p.Sequenced && !p.NeverGivesUp && p.Strategy != topology.Republish
}

func (s *staleCheck) key(d *Delivery, count int64) requeueKey {
	return requeueKey{maphash.String(s.seed, d.Message.ID) ^ maphash.Bytes(s.seed, d.Message.Body), count}
}

// expect remembers a message that is about to be requeued.
func (c *Consumer) expect(t *task, a Action) {
	if !c.policy().trustsBroker() || a.Early {
		return
	}
	s, next, count := &t.session.stale, requeue{at: c.clock.Now()}, t.Count
	if a.Verb == VerbRequeue {
		count++
	}
	if c.policyOf(t).Strategy == topology.BrokerDelayed {
		next.delay = a.Delay - a.Hold
	} else if count != 1 {
		return // a queue that counts nothing shows it at the first retry
	}
	key := s.key(&t.Delivery, count)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requeues == nil || len(s.requeues) >= maxRequeues {
		s.requeues = make(map[requeueKey]requeue)
	}
	last, known := s.requeues[key]
	next.twins = known && (last.twins || next.at.Before(last.at.Add(last.delay)))
	s.requeues[key] = next
}

// checkRedelivery looks at a redelivered message. It restores a retry count that the broker lost, and returns how much
// of the message's delay is left.
func (c *Consumer) checkRedelivery(t *task) (remaining time.Duration) {
	s := &t.session.stale
	key := s.key(&t.Delivery, t.Count)
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known := s.requeues[key]
	uncounted := false
	if !known && t.Count == 0 && t.Message.Headers[topology.HeaderAcquiredCount] == nil {
		key.count = 1
		last, known = s.requeues[key]
		uncounted = known
	}
	if !known || last.twins && !uncounted {
		return 0
	}
	delete(s.requeues, key)
	if uncounted {
		t.setRetries(min(t.retries()+1, c.policy().MaxRetries))
	}
	if waited := c.clock.Now().Sub(last.at); waited < last.delay/2 {
		remaining = last.delay - waited
	}
	if uncounted && !s.uncounted || remaining > 0 && !s.undelayed {
		s.uncounted, s.undelayed = s.uncounted || uncounted, s.undelayed || remaining > 0
		c.distrust(t.session)
	}
	return remaining
}

// distrust makes a session count or delay retries itself, because its queue does not. The session's stale.mu is held.
func (c *Consumer) distrust(s *session) {
	p, finding := *c.policy(), "does not delay requeued messages, so retries wait in the consumer"
	if s.stale.uncounted {
		p.Counts, finding = topology.CountsNothing, "does not count deliveries, so retries are counted in the consumer"
	}
	if p.Strategy == topology.BrokerDelayed {
		p.Strategy, p.Jitter, p.Delays = topology.InPlace, 0, nil
		for n := range max(1, p.MaxRetries) {
			p.Delays = append(p.Delays, p.brokerDelay(n+1))
		}
	}
	s.policy.Store(&p)
	c.health.markStale(finding)
	c.log.Error("the manifest is out of date: the queue " + finding + "; deploy the consumer with the current manifest")
}

// policyOf returns the policy that settles a task.
func (c *Consumer) policyOf(t *task) *Policy {
	if p := t.session.policy.Load(); p != nil {
		return p
	}
	return c.policy()
}
