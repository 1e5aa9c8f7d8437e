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
	// deadQueue names the dead-letter queue, or is empty. maxReceives is maxReceiveCount: one more receive moves a
	// message to deadQueue.
	deadQueue   string
	maxReceives int64
}

// newSQS builds a queue from a manifest. Attributes that the manifest omits for a dead-letter or parked queue get the
// provider's defaults.
func newSQS(q *queue, spec topology.ManifestQueue) model {
	attributes := sqstopology.Attributes(spec.Attributes)
	s := &sqs{
		queue: q, arn: spec.ARN, fifo: spec.Type == sqstopology.FIFO, delay: attributes.Delay(),
		visibility: cmp.Or(attributes.VisibilityTimeout(), sqstopology.DefaultVisibilityTimeout),
	}
	q.retention = sqstopology.MaxRetention
	if len(attributes) > 0 {
		q.retention = attributes.Retention()
	}
	if arn, maxReceives, ok := attributes.RedriveTarget(); ok {
		if _, name, err := sqstopology.ParseARN(arn); err == nil {
			s.deadQueue, s.maxReceives = name, int64(maxReceives)
		}
	}
	return s
}

func (q *sqs) enqueue(m *message) {
	delay := max(q.delay, m.delay)
	if m.count > 0 {
		delay = 0
	}
	// Set the sent time of a new message. A redrive resets it on a FIFO queue, and keeps it on a standard queue.
	if m.count == 0 || q.fifo {
		m.sentAt = q.broker.clock.Now()
	}
	m.expiresAt = m.sentAt.Add(q.retention)
	q.hide(m, delay)
	q.dispatch()
}

// dispatch delivers messages to consumers that have capacity.
func (q *sqs) dispatch() {
	q.expire()
	for len(q.ready) > 0 {
		s := q.nextReceiver()
		if s == nil || !q.receive(s) {
			return
		}
	}
}

// receive emulates one ReceiveMessage call, and reports whether it took any message.
func (q *sqs) receive(s *session) bool {
	limit := min(sqstopology.MaxReceiveBatch, s.freeCapacity())
	if q.fifo && len(s.client.rejectedMessages) > 0 {
		limit = 1 // do not use up the receives of a rejected message's successors
	}
	tookAny, receivedCount := false, 0
	for _, m := range q.receivableMessages() {
		if receivedCount == limit {
			break
		}
		tookAny = true
		q.ready = slices.DeleteFunc(q.ready, func(x *message) bool { return x == m })
		if q.deadQueue != "" && m.count >= q.maxReceives && q.redrive(m) {
			continue
		}
		m.count++
		receivedCount++
		switch {
		case !s.client.rejectedMessages[m]:
			s.deliver(m)
		case q.broker.queues[q.deadQueue] == nil:
			// The message was rejected, but there is no dead-letter queue, so it is redelivered forever. Hide it for a
			// while to avoid a busy loop.
			q.hide(m, q.visibility)
		default:
			// The message was rejected. Its consumer makes it visible again at once, until the redrive policy moves it.
			q.insert(m)
		}
	}
	return tookAny
}

// receivableMessages returns the messages that a receive can get, in order. A FIFO queue delivers a whole group before
// the next, up to the group's first message in flight. It begins with the group whose first message has been visible
// longest.
func (q *sqs) receivableMessages() []*message {
	if !q.fifo {
		return slices.Clone(q.ready)
	}
	firstInFlight := make(map[string]*message)
	for _, m := range q.inFlight() {
		if first := firstInFlight[m.RoutingKey]; first == nil || m.arrival < first.arrival {
			firstInFlight[m.RoutingKey] = m
		}
	}
	var groups [][]*message
	index := make(map[string]int)
	for _, m := range q.ready {
		blocker := firstInFlight[m.RoutingKey]
		// Skip a message behind an in-flight message of its group. Also skip a rejected message while any of its group
		// is in flight, because a real consumer keeps it invisible until it has settled the rest of the group.
		hasRejected := func(s *session) bool { return s.client.rejectedMessages[m] }
		if blocker != nil && (blocker.arrival < m.arrival || slices.ContainsFunc(q.sessions, hasRejected)) {
			firstInFlight[m.RoutingKey] = m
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
		return cmp.Or(a[0].visibleAt.Compare(b[0].visibleAt), cmp.Compare(a[0].count, b[0].count))
	})
	return slices.Concat(groups...)
}

func (q *sqs) hide(m *message, delay time.Duration) {
	m.visibleAt = q.broker.clock.Now().Add(delay)
	q.queue.hide(m, delay)
}

// redrive moves a message to the dead-letter queue, with its receive count.
func (q *sqs) redrive(m *message) bool {
	target := q.broker.queues[q.deadQueue]
	if target == nil {
		return false
	}
	for _, s := range q.sessions {
		delete(s.client.rejectedMessages, m)
	}
	m.sourceARN = q.arn
	q.broker.enqueue(target, m)
	return true
}

func (q *sqs) settle(s *session, m *message, verb consumer.Verb, after time.Duration) {
	switch verb {
	case consumer.VerbRequeue, consumer.VerbHandBack:
		q.hide(m, after)
	case consumer.VerbDeadLetter:
		s.client.rejectedMessages[m] = true
		q.hide(m, 0)
	}
}

// lose redelivers a message when its visibility timeout is over.
func (q *sqs) lose(m *message) { q.hide(m, q.visibility) }
