package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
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
	some, received := false, 0
	for _, m := range q.inTurn() {
		if received == most {
			break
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

// inTurn returns the messages that a receive can get, in order. A FIFO queue delivers a whole group before the next, up
// to the group's first message in flight. It begins with the group whose first message has been visible longest.
func (q *sqs) inTurn() []*message {
	if !q.fifo {
		return slices.Clone(q.ready)
	}
	firstAway := make(map[string]*message)
	for _, m := range q.away() {
		if first := firstAway[m.RoutingKey]; first == nil || m.arrival < first.arrival {
			firstAway[m.RoutingKey] = m
		}
	}
	var groups [][]*message
	index := make(map[string]int)
	for _, m := range q.ready {
		away := firstAway[m.RoutingKey]
		// A consumer keeps a rejected message until it has settled the rest of the group.
		keeps := func(s *session) bool { return s.client.rejected[m] }
		if away != nil && (away.arrival < m.arrival || slices.ContainsFunc(q.sessions, keeps)) {
			firstAway[m.RoutingKey] = m
			continue
		}
		i, ok := index[m.RoutingKey]
		if !ok {
			i = len(groups)
			index[m.RoutingKey], groups = i, append(groups, nil)
		}
		groups[i] = append(groups[i], m)
	}
	slices.SortStableFunc(groups, func(a, b []*message) int {
		return cmp.Or(a[0].visible.Compare(b[0].visible), cmp.Compare(a[0].count, b[0].count))
	})
	return slices.Concat(groups...)
}

func (q *sqs) hide(m *message, while time.Duration) {
	m.visible = q.broker.clock.Now().Add(while)
	q.queue.hide(m, while)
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
