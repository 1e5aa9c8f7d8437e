package fake

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// These are the defaults and time limits of a queue.
const (
	defaultVisibility = 30 * time.Second
	defaultRetention  = 4 * 24 * time.Hour
	// maxInvisibility is how long a message may be invisible after ReceiveMessage has returned it.
	maxInvisibility = 12 * time.Hour
	// dedupWindow is how long a FIFO queue remembers deduplication ids and receive attempts.
	dedupWindow = 5 * time.Minute
)

// queue is the state of one SQS queue. It is guarded by the service's lock.
type queue struct {
	name                string
	url                 string
	attributes          map[string]string
	tags                map[string]string
	createdAt, purgedAt time.Time
	// dedupByGroup is true if DeduplicationScope was messageGroup at creation. In recordings of AWS, a later change had
	// no effect.
	dedupByGroup bool
	// messages are in the order in which they came.
	messages []*message
	// sendsByDedupID holds message ids by deduplication id, and attempts holds the results of ReceiveMessage by
	// ReceiveRequestAttemptId.
	sendsByDedupID map[string]sendRecord
	attempts       map[string]attempt
}

type sendRecord struct {
	id, sequence string
	at           time.Time
}

// message is a message in a queue.
type message struct {
	id, body   string
	attributes map[string]json.RawMessage // as the publisher sent them
	trace      string                     // AWSTraceHeader
	group      string
	dedupID    string
	sequence   string
	// source is the ARN of the queue that dead-lettered the message: DeadLetterQueueSourceArn.
	source          string
	sentAt          time.Time
	firstReceivedAt time.Time
	receiveCount    int
	// receivedAt is the time of the last receive, and visibleAt is the earliest time of the next.
	receivedAt, visibleAt time.Time
}

// inFlight reports whether the message was received and is still invisible.
func (m *message) inFlight(now time.Time) bool { return m.receiveCount > 0 && m.visibleAt.After(now) }

// handle returns the receipt handle of the message's last receive.
func (m *message) handle() string { return m.id + "#" + strconv.Itoa(m.receiveCount) }

func (q *queue) isFIFO() bool { return q.attributes["FifoQueue"] == "true" }

func (q *queue) seconds(attribute string, fallback time.Duration) time.Duration {
	n, err := strconv.Atoi(q.attributes[attribute])
	if err != nil {
		return fallback
	}
	return time.Duration(n) * time.Second
}

// redrivePolicy returns the target and the maxReceiveCount of the redrive policy. ok is false if the queue has no such
// policy.
func (q *queue) redrivePolicy() (arn string, maxReceives int, ok bool) {
	var policy struct {
		Target string      `json:"deadLetterTargetArn"`
		Most   json.Number `json:"maxReceiveCount"`
	}
	if err := json.Unmarshal([]byte(q.attributes["RedrivePolicy"]), &policy); err != nil {
		return "", 0, false
	}
	maxReceives, err := strconv.Atoi(policy.Most.String())
	return policy.Target, maxReceives, err == nil && policy.Target != ""
}

// remove takes a message out.
func (q *queue) remove(m *message) {
	q.messages = slices.DeleteFunc(q.messages, func(x *message) bool { return x == m })
}

// expire drops the messages that are older than the retention.
func (q *queue) expire(now time.Time) {
	oldest := now.Add(-q.seconds("MessageRetentionPeriod", defaultRetention))
	q.messages = slices.DeleteFunc(q.messages, func(m *message) bool { return m.sentAt.Before(oldest) })
}

// Message is a snapshot of a queued message, for tests to inspect.
type Message struct {
	ID, Body, Group string
	// Receives is the receive count, and Visible is the earliest time of the next receive.
	Receives int
	Visible  time.Time
	// Source is the ARN of the queue that dead-lettered the message.
	Source string
	// Attributes are the message attributes as they were sent.
	Attributes map[string]json.RawMessage
}

// Messages are the messages of a queue, in the order in which they came.
func (s *Service) Messages(name string) []Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[name]
	if q == nil {
		return nil
	}
	q.expire(time.Now())
	list := make([]Message, len(q.messages))
	for i, m := range q.messages {
		list[i] = Message{m.id, m.body, m.group, m.receiveCount, m.visibleAt, m.source, m.attributes}
	}
	return list
}

func (s *Service) createQueue(c *call) (any, *Error) {
	var in struct {
		QueueName        string
		Attributes, Tags map[string]string
	}
	if err := c.read(&in); err != nil {
		return nil, err
	}
	isFIFO := in.Attributes["FifoQueue"] == "true"
	if !validQueueName.MatchString(in.QueueName) || isFIFO != strings.HasSuffix(in.QueueName, ".fifo") {
		return nil, invalidParameter("Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length")
	}
	if time.Since(s.deletedAt[in.QueueName]) < time.Minute {
		return nil, errorWithLegacyCode("QueueDeletedRecently", "QueueDeletedRecently",
			"You must wait 60 seconds after deleting a queue before you can create another with the same name.")
	}
	newQueue := &queue{
		name: in.QueueName, url: c.host + "/" + Account + "/" + in.QueueName, createdAt: time.Now(),
		attributes: defaultAttributes(isFIFO), dedupByGroup: in.Attributes["DeduplicationScope"] == "messageGroup",
		tags: make(map[string]string), sendsByDedupID: make(map[string]sendRecord), attempts: make(map[string]attempt),
	}
	maps.Copy(newQueue.tags, in.Tags)
	if err := newQueue.applyAttributes(in.Attributes); err != nil {
		return nil, err
	}
	q := cmp.Or(s.queues[in.QueueName], newQueue)
	s.queues[in.QueueName] = q
	for _, name := range slices.Sorted(maps.Keys(in.Attributes)) {
		if q.attributes[name] != newQueue.attributes[name] {
			return nil, &Error{
				Shape: "com.amazonaws.sqs#QueueNameExists", Query: "QueueAlreadyExists",
				Message: "A queue already exists with the same name and a different value for attribute " + name,
			}
		}
	}
	return map[string]string{"QueueUrl": q.url}, nil
}

// queueParameter is the QueueUrl parameter that most requests have.
type queueParameter struct {
	QueueURL string `json:"QueueUrl"`
}

// findQueue reads a request and finds its queue. s.mu is held.
func (s *Service) findQueue(c *call, into any) (*queue, *Error) {
	var parameter queueParameter
	if err := c.read(&parameter); err != nil {
		return nil, err
	}
	if err := c.read(into); err != nil {
		return nil, err
	}
	return s.find(parameter.QueueURL)
}

func (s *Service) deleteQueue(c *call) (any, *Error) {
	q, err := s.findQueue(c, &struct{}{})
	if err != nil {
		return nil, err
	}
	delete(s.queues, q.name)
	s.deletedAt[q.name] = time.Now()
	s.notify()
	return nil, nil
}

func (s *Service) purge(c *call) (any, *Error) {
	q, err := s.findQueue(c, &struct{}{})
	if err != nil {
		return nil, err
	}
	if time.Since(q.purgedAt) < time.Minute {
		return nil, errorWithLegacyCode("PurgeQueueInProgress", "PurgeQueueInProgress",
			"Only one PurgeQueue operation on "+q.name+" is allowed every 60 seconds.").withStatus(http.StatusForbidden)
	}
	q.messages, q.purgedAt = nil, time.Now()
	return nil, nil
}

func (s *Service) getQueueURL(c *call) (any, *Error) {
	var in struct{ QueueName string }
	if err := c.read(&in); err != nil {
		return nil, err
	}
	q, err := s.find(in.QueueName)
	if err != nil {
		return nil, err
	}
	return map[string]string{"QueueUrl": q.url}, nil
}

func (s *Service) setAttributes(c *call) (any, *Error) {
	var in struct{ Attributes map[string]string }
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	s.notify()
	return nil, q.applyAttributes(in.Attributes)
}

func (s *Service) getAttributes(c *call) (any, *Error) {
	var in struct{ AttributeNames []string }
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	q.expire(now)
	var ready, inFlight, delayed int
	for _, m := range q.messages {
		switch {
		case m.inFlight(now):
			inFlight++
		case m.visibleAt.After(now):
			delayed++
		default:
			ready++
		}
	}
	all := map[string]string{
		"QueueArn": QueueARN(q.name), "CreatedTimestamp": strconv.FormatInt(q.createdAt.Unix(), 10),
		"ApproximateNumberOfMessages":           strconv.Itoa(ready),
		"ApproximateNumberOfMessagesNotVisible": strconv.Itoa(inFlight),
		"ApproximateNumberOfMessagesDelayed":    strconv.Itoa(delayed),
	}
	maps.Copy(all, q.attributes)
	maps.DeleteFunc(all, func(name, _ string) bool {
		return !slices.Contains(in.AttributeNames, name) && !slices.Contains(in.AttributeNames, "All")
	})
	return map[string]any{"Attributes": all}, nil
}
