package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// sqs is the model of a queue of Amazon SQS.
type sqs struct {
	*queue
	arn               string
	fifo              bool
	visibility, delay time.Duration
	// dead is the queue that messages are moved to on the receive after the most-th; "" is none.
	dead string
	most int64
}

// newSQS makes a queue of what a manifest says. What it does not say of a dead-letter or parked queue is the provider's
// default.
func newSQS(q *queue, from topology.ManifestQueue) model {
	attributes := sqstopology.Attributes(from.Attributes)
	s := &sqs{
		queue: q, arn: from.ARN, fifo: from.Type == sqstopology.FIFO, delay: attributes.Delay(),
		visibility: cmp.Or(attributes.VisibilityTimeout(), sqstopology.DefaultVisibilityTimeout),
	}
	if q.retention = sqstopology.MaxRetention; len(attributes) > 0 {
		q.retention = attributes.Retention()
	}
	if arn, most, ok := attributes.RedriveTarget(); ok {
		if _, name, err := sqstopology.ParseARN(arn); err == nil {
			s.dead, s.most = name, int64(most)
		}
	}
	return s
}

func (q *sqs) arrive(m *message) {
	delay := max(q.delay, m.delay)
	if m.count > 0 {
		delay = 0
	}
	if m.count == 0 || q.fifo { // a standard queue's message keeps the time at which it was sent when it is moved
		m.sent = q.broker.clock.Now()
	}
	m.due = m.sent.Add(q.retention)
	q.hide(m, delay)
	q.dispatch()
}

// dispatch has consumers receive that have room.
func (q *sqs) dispatch() {
	q.expire()
	for len(q.ready) > 0 {
		s := q.receiver()
		if s == nil || !q.receive(s) {
			return
		}
	}
}

// receive is one receive, and says whether anything came of it.
func (q *sqs) receive(s *session) bool {
	most := min(sqstopology.MaxReceiveBatch, s.free())
	if q.fifo && len(s.client.rejected) > 0 {
		most = 1 // its successors are not to be received each time
	}
	blocked, some, received := q.blocked(), false, 0
	for _, m := range slices.Clone(q.ready) {
		if received == most {
			break
		}
		if blocked[m.RoutingKey] {
			continue
		}
		some = true
		q.ready = slices.DeleteFunc(q.ready, func(x *message) bool { return x == m })
		if q.dead != "" && m.count >= q.most && q.redrive(m) {
			continue
		}
		m.count++
		received++
		switch {
		case !s.client.rejected[m]:
			s.deliver(m)
		case q.broker.queues[q.dead] == nil: // it cannot be moved: it comes back for ever, which takes time
			q.hide(m, q.visibility)
		default: // its consumer made it visible again at once, for the redrive policy to move it
			q.insert(m)
		}
	}
	return some
}

// blocked are the message groups of a FIFO queue of which a message is in flight: nothing else of them is received.
func (q *sqs) blocked() map[string]bool {
	if !q.fifo {
		return nil
	}
	groups := make(map[string]bool)
	for _, m := range q.away() {
		groups[m.RoutingKey] = true
	}
	return groups
}

// redrive moves a message to the dead-letter queue, with its receive count.
func (q *sqs) redrive(m *message) bool {
	target := q.broker.queues[q.dead]
	if target == nil {
		return false
	}
	for _, s := range q.sessions {
		delete(s.client.rejected, m)
	}
	m.source = q.arn
	q.broker.arrive(target, m)
	return true
}

func (q *sqs) settle(s *session, m *message, verb consumer.Verb, after time.Duration) {
	switch verb {
	case consumer.VerbRequeue, consumer.VerbHandBack:
		q.hide(m, after)
	case consumer.VerbDeadLetter:
		s.client.rejected[m] = true
		q.hide(m, 0)
	}
}

// lose has a message come back when its visibility timeout is over.
func (q *sqs) lose(m *message) { q.hide(m, q.visibility) }
