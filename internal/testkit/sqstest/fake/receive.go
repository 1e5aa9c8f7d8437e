package fake

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxWait bounds a long poll.
const maxWait = 20 * time.Second

// receiveRequest holds the parameters of ReceiveMessage.
type receiveRequest struct {
	queueParameter
	MaxNumberOfMessages         int
	VisibilityTimeout           *int
	WaitTimeSeconds             *int
	MessageSystemAttributeNames []string
	AttributeNames              []string
	MessageAttributeNames       []string
	ReceiveRequestAttemptID     string `json:"ReceiveRequestAttemptId"`
}

// receivedMessage is a message in the response of ReceiveMessage.
type receivedMessage struct {
	MessageID         string `json:"MessageId"`
	ReceiptHandle     string
	Body              string
	MD5OfBody         string
	Attributes        map[string]string          `json:",omitempty"`
	MessageAttributes map[string]json.RawMessage `json:",omitempty"`
}

// attempt records the result of a ReceiveMessage call on a FIFO queue, so that a retry with the same
// ReceiveRequestAttemptId gets the same messages.
type attempt struct {
	at       time.Time
	messages []*message
	handles  []string
}

func (s *Service) receive(c *call) (any, *Error) {
	in := receiveRequest{MaxNumberOfMessages: 1}
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	if in.MaxNumberOfMessages < 1 || in.MaxNumberOfMessages > 10 {
		return nil, invalidParameter(
			"Value %d for parameter MaxNumberOfMessages is invalid. Reason: Must be between 1 and 10, if provided.",
			in.MaxNumberOfMessages)
	}
	wait := q.seconds("ReceiveMessageWaitTimeSeconds", 0)
	if in.WaitTimeSeconds != nil {
		wait = time.Duration(*in.WaitTimeSeconds) * time.Second
	}
	if wait < 0 || wait > maxWait {
		return nil, invalidParameter("Value %d for parameter WaitTimeSeconds is invalid. Reason: Must be >= 0 and <= 20, "+
			"if provided.", wait/time.Second)
	}
	if q.isAttemptOutdated(in.ReceiveRequestAttemptID, time.Now()) {
		return nil, invalidParameter("Value %s for parameter ReceiveRequestAttemptId is invalid. "+
			"Reason: Its messages have been modified.", in.ReceiveRequestAttemptID)
	}
	deadline := time.Now().Add(wait)
	if s.consumeEmptyReceive() {
		s.wait(c, deadline)
		return nil, nil
	}
	for {
		// The queue may have been deleted during the wait.
		if q, err = s.find(in.QueueURL); err != nil {
			return nil, err
		}
		s.serveAbandoned() // older polls receive first
		now := time.Now()
		messages, isAtLimit := s.receiveAvailable(q, &in, now)
		switch {
		case len(messages) > 0:
			s.script.entryCounts[c.action] += len(messages)
			return map[string]any{"Messages": s.toResponse(q, messages, &in)}, nil
		case isAtLimit && wait == 0:
			return nil, OverLimit()
		case !now.Before(deadline):
			return nil, nil
		case c.isAbandoned():
			s.abandoned = append(s.abandoned, abandonedPoll{&in, deadline})
			return nil, nil
		}
		s.wait(c, q.nextVisibleAt(now, deadline))
	}
}

// isAbandoned reports whether the client has cancelled the request.
func (c *call) isAbandoned() bool { return c.ctx.Err() != nil }

// wait releases s.mu until a queue changes, the deadline passes or the request is cancelled. The caller holds s.mu.
func (s *Service) wait(c *call, deadline time.Time) {
	changed := s.changed
	s.mu.Unlock()
	defer s.mu.Lock()
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-c.ctx.Done():
	}
}

// nextVisibleAt returns the time at which the next message becomes visible, or limit if that is earlier.
func (q *queue) nextVisibleAt(now, limit time.Time) time.Time {
	for _, m := range q.messages {
		if m.visibleAt.After(now) && m.visibleAt.Before(limit) {
			limit = m.visibleAt
		}
	}
	return limit
}

// receiveAvailable receives the available messages. isAtLimit reports that the in-flight limit is reached. s.mu is
// held.
func (s *Service) receiveAvailable(q *queue, in *receiveRequest, now time.Time) (messages []*message, isAtLimit bool) {
	q.expire(now)
	timeout := q.seconds("VisibilityTimeout", defaultVisibility)
	if in.VisibilityTimeout != nil {
		timeout = time.Duration(*in.VisibilityTimeout) * time.Second
	}
	if earlierMessages := q.messagesOfAttempt(in.ReceiveRequestAttemptID, now); earlierMessages != nil {
		for _, m := range earlierMessages {
			m.visibleAt = now.Add(timeout)
		}
		return earlierMessages, false
	}
	inFlight, blockedGroups := 0, make(map[string]bool)
	for _, m := range q.messages {
		if m.inFlight(now) {
			inFlight++
		}
	}
	for _, m := range q.deliveryOrder() {
		switch {
		case len(messages) == in.MaxNumberOfMessages:
			return q.recordAttempt(in, messages, now), false
		case q.isFIFO() && blockedGroups[m.group]:
			continue
		// The message is in flight or delayed. In a FIFO queue, that blocks the later messages of its group.
		case m.visibleAt.After(now):
			blockedGroups[m.group] = true
			continue
		case s.redrive(q, m):
			continue
		case !q.isFIFO() && inFlight >= s.inFlightLimit:
			return messages, true
		}
		inFlight++
		m.receiveCount++
		m.receivedAt, m.visibleAt = now, now.Add(timeout)
		if m.receiveCount == 1 {
			m.firstReceivedAt = now
		}
		messages = append(messages, m)
	}
	return q.recordAttempt(in, messages, now), false
}

// deliveryOrder returns the messages in the order of a receive. A FIFO queue delivers a whole group before the next,
// and begins with the group whose first message has been visible longest.
func (q *queue) deliveryOrder() []*message {
	if !q.isFIFO() {
		return slices.Clone(q.messages)
	}
	var groups [][]*message
	index := make(map[string]int)
	for _, m := range q.messages {
		i, ok := index[m.group]
		if !ok {
			i = len(groups)
			index[m.group], groups = i, append(groups, nil)
		}
		groups[i] = append(groups[i], m)
	}
	slices.SortStableFunc(groups, func(a, b []*message) int {
		return cmp.Or(a[0].visibleAt.Compare(b[0].visibleAt), cmp.Compare(a[0].receiveCount, b[0].receiveCount))
	})
	return slices.Concat(groups...)
}

// asksFor reports whether a receive selects a message attribute.
func (in *receiveRequest) asksFor(name string) bool {
	return slices.ContainsFunc(in.MessageAttributeNames, func(pattern string) bool {
		prefix, isWildcard := strings.CutSuffix(pattern, ".*")
		return pattern == "All" || pattern == "*" || pattern == name || isWildcard && strings.HasPrefix(name, prefix)
	})
}

// redrive moves a message that was received too often to the dead-letter queue, and reports whether it did. s.mu is
// held.
func (s *Service) redrive(q *queue, m *message) bool {
	arn, maxReceives, ok := q.redrivePolicy()
	if !ok || m.receiveCount < maxReceives {
		return false
	}
	deadLetterQueue, err := s.find(arn)
	if err != nil {
		return false
	}
	q.remove(m)
	m.source = QueueARN(q.name)
	m.visibleAt = time.Now()
	// A FIFO dead-letter queue resets the sent time, and a standard queue keeps the original.
	if deadLetterQueue.isFIFO() {
		m.sentAt = time.Now()
	}
	deadLetterQueue.messages = append(deadLetterQueue.messages, m)
	s.notify()
	return true
}

// recordAttempt stores the result of a receive under its attempt id.
func (q *queue) recordAttempt(in *receiveRequest, messages []*message, now time.Time) []*message {
	if !q.isFIFO() || in.ReceiveRequestAttemptID == "" || len(messages) == 0 {
		return messages
	}
	a := attempt{at: now, messages: messages}
	for _, m := range messages {
		a.handles = append(a.handles, m.handle())
	}
	q.attempts[in.ReceiveRequestAttemptID] = a
	return messages
}

// messagesOfAttempt returns the messages of an earlier receive with this attempt id, if all are still in flight from
// that receive.
func (q *queue) messagesOfAttempt(id string, now time.Time) []*message {
	a, ok := q.attempts[id]
	if !ok || now.Sub(a.at) >= dedupWindow {
		return nil
	}
	for i, m := range a.messages {
		if !slices.Contains(q.messages, m) || !m.inFlight(now) || m.handle() != a.handles[i] {
			return nil
		}
	}
	return a.messages
}

// isAttemptOutdated reports whether a message of an earlier receive with this attempt id has since been deleted or
// received again. SQS refuses such an id.
func (q *queue) isAttemptOutdated(id string, now time.Time) bool {
	a, ok := q.attempts[id]
	if !ok || now.Sub(a.at) >= dedupWindow {
		return false
	}
	for i, m := range a.messages {
		if !slices.Contains(q.messages, m) || m.handle() != a.handles[i] {
			return true
		}
	}
	return false
}

// toResponse converts messages to the response of ReceiveMessage.
func (s *Service) toResponse(q *queue, messages []*message, in *receiveRequest) []receivedMessage {
	requestedNames := append(slices.Clone(in.MessageSystemAttributeNames), in.AttributeNames...)
	list := make([]receivedMessage, len(messages))
	for i, m := range messages {
		all := map[string]string{
			"ApproximateReceiveCount": strconv.Itoa(m.receiveCount), "SenderId": "AIDATEST",
			"SentTimestamp":                    strconv.FormatInt(m.sentAt.UnixMilli(), 10),
			"ApproximateFirstReceiveTimestamp": strconv.FormatInt(m.firstReceivedAt.UnixMilli(), 10),
			"MessageGroupId":                   m.group, "AWSTraceHeader": m.trace, "DeadLetterQueueSourceArn": m.source,
		}
		if q.isFIFO() {
			all["MessageDeduplicationId"], all["SequenceNumber"] = m.dedupID, m.sequence
		}
		for name, value := range all {
			if value == "" || !slices.Contains(requestedNames, "All") && !slices.Contains(requestedNames, name) {
				delete(all, name)
			}
		}
		list[i] = receivedMessage{m.id, m.handle(), m.body, md5Hex(m.body), all, nil}
		for name, value := range m.attributes {
			if in.asksFor(name) {
				if list[i].MessageAttributes == nil {
					list[i].MessageAttributes = make(map[string]json.RawMessage)
				}
				list[i].MessageAttributes[name] = value
			}
		}
	}
	return list
}
