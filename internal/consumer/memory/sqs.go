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
	// dead names the dead-letter queue, or is empty. most is maxReceiveCount: one more receive moves a message to dead.
	dead string
	most int64
}

// newSQS builds a queue from a manifest. Attributes that the manifest omits for a dead-letter or parked queue get the
// provider's defaults.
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

// dispatch delivers messages to consumers that have capacity.
func (q *sqs) dispatch() {
	q.expire()
	for len(q.ready) > 0 {
		s := q.receiver()
		if s == nil || !q.receive(s) {
			return
		}
	}
}

// receive emulates one ReceiveMessage call, and reports whether it took any message.
func (q *sqs) receive(s *session) bool {
	most := min(sqstopology.MaxReceiveBatch, s.free())
	if q.fifo && len(s.client.rejected) > 0 {
		most = 1 // do not use up the receives of a rejected message's successors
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
		case q.broker.queues[q.dead] == nil: // no dead-letter queue: it is redelivered for ever, so add a delay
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

// lose redelivers a message when its visibility timeout is over.
func (q *sqs) lose(m *message) { q.hide(m, q.visibility) }
