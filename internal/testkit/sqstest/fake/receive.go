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

// receiving are the parameters of ReceiveMessage.
type receiving struct {
	onQueue
	MaxNumberOfMessages         int
	VisibilityTimeout           *int
	WaitTimeSeconds             *int
	MessageSystemAttributeNames []string
	AttributeNames              []string
	MessageAttributeNames       []string
	ReceiveRequestAttemptID     string `json:"ReceiveRequestAttemptId"`
}

// received is a message as it is received.
type received struct {
	MessageID         string `json:"MessageId"`
	ReceiptHandle     string
	Body              string
	MD5OfBody         string
	Attributes        map[string]string          `json:",omitempty"`
	MessageAttributes map[string]json.RawMessage `json:",omitempty"`
}

// attempt records the result of a receive from a FIFO queue.
type attempt struct {
	at       time.Time
	messages []*message
	handles  []string
}

func (s *Service) receive(c *call) (any, *Error) {
	in := receiving{MaxNumberOfMessages: 1}
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	if in.MaxNumberOfMessages < 1 || in.MaxNumberOfMessages > 10 {
		return nil, invalid("Value %d for parameter MaxNumberOfMessages is invalid. Reason: Must be between 1 and 10, if provided.", in.MaxNumberOfMessages)
	}
	wait := q.seconds("ReceiveMessageWaitTimeSeconds", 0)
	if in.WaitTimeSeconds != nil {
		wait = time.Duration(*in.WaitTimeSeconds) * time.Second
	}
	if wait < 0 || wait > maxWait {
		return nil, invalid("Value %d for parameter WaitTimeSeconds is invalid. Reason: Must be >= 0 and <= 20, "+
			"if provided.", wait/time.Second)
	}
	until := time.Now().Add(wait)
	if s.receivesNothing() {
		s.wait(c, until)
		return nil, nil
	}
	for {
		// The queue may have been deleted during the wait.
		if q, err = s.find(in.QueueURL); err != nil {
			return nil, err
		}
		s.serveAbandoned() // older polls receive first
		now := time.Now()
		got, full := s.pick(q, &in, now)
		switch {
		case len(got) > 0:
			s.script.handled[c.action] += len(got)
			return map[string]any{"Messages": s.show(q, got, &in)}, nil
		case full && wait == 0:
			return nil, OverLimit()
		case !now.Before(until):
			return nil, nil
		case c.abandoned():
			s.abandoned = append(s.abandoned, abandonedPoll{&in, until})
			return nil, nil
		}
		s.wait(c, q.next(now, until))
	}
}

// abandoned reports whether the client has cancelled the request.
func (c *call) abandoned() bool { return c.ctx.Err() != nil }

// wait releases s.mu until a queue changes, the deadline passes or the request is cancelled. The caller holds s.mu.
func (s *Service) wait(c *call, until time.Time) {
	changed := s.changed
	s.mu.Unlock()
	defer s.mu.Lock()
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-c.ctx.Done():
	}
}

// next returns the time at which the next message becomes visible, or limit if that is earlier.
func (q *queue) next(now, limit time.Time) time.Time {
	for _, m := range q.messages {
		if m.visible.After(now) && m.visible.Before(limit) {
			limit = m.visible
		}
	}
	return limit
}

// pick receives the available messages. full reports that the in-flight limit is reached. s.mu is held.
func (s *Service) pick(q *queue, in *receiving, now time.Time) (got []*message, full bool) {
	q.expire(now)
	timeout := q.seconds("VisibilityTimeout", defaultVisibility)
	if in.VisibilityTimeout != nil {
		timeout = time.Duration(*in.VisibilityTimeout) * time.Second
	}
	if again := q.repeated(in.ReceiveRequestAttemptID, now); again != nil {
		for _, m := range again {
			m.visible = now.Add(timeout)
		}
		return again, false
	}
	away, blocked := 0, make(map[string]bool)
	for _, m := range q.messages {
		if m.inFlight(now) {
			away++
		}
	}
	for _, m := range q.inTurn() {
		switch {
		case len(got) == in.MaxNumberOfMessages:
			return q.remember(in, got, now), false
		case q.fifo() && blocked[m.group]:
			continue
		case m.visible.After(now): // in flight, or delayed: its successors wait
			blocked[m.group] = true
			continue
		case s.redrive(q, m):
			continue
		case !q.fifo() && away >= s.inFlight:
			return got, true
		}
		away++
		m.count++
		m.received, m.visible = now, now.Add(timeout)
		if m.count == 1 {
			m.first = now
		}
		got = append(got, m)
	}
	return q.remember(in, got, now), false
}

// inTurn returns the messages in the order of a receive. A FIFO queue delivers a whole group before the next, and
// begins with the group whose first message has been visible longest.
func (q *queue) inTurn() []*message {
	if !q.fifo() {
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
		return cmp.Or(a[0].visible.Compare(b[0].visible), cmp.Compare(a[0].count, b[0].count))
	})
	return slices.Concat(groups...)
}

// asksFor reports whether a receive selects a message attribute.
func (in *receiving) asksFor(name string) bool {
	return slices.ContainsFunc(in.MessageAttributeNames, func(asked string) bool {
		prefix, wild := strings.CutSuffix(asked, ".*")
		return asked == "All" || asked == "*" || asked == name || wild && strings.HasPrefix(name, prefix)
	})
}

// redrive moves a message that was received too often. s.mu is held.
func (s *Service) redrive(q *queue, m *message) bool {
	arn, most, ok := q.redrive()
	if !ok || m.count < most {
		return false
	}
	dead, err := s.find(arn)
	if err != nil {
		return false
	}
	q.remove(m)
	m.source = QueueARN(q.name)
	m.visible = time.Now()
	if dead.fifo() {
		m.sent = time.Now() // a standard queue keeps the time at which it was sent first
	}
	dead.messages = append(dead.messages, m)
	s.notify()
	return true
}

// remember stores the result of a receive under its attempt id.
func (q *queue) remember(in *receiving, got []*message, now time.Time) []*message {
	if !q.fifo() || in.ReceiveRequestAttemptID == "" || len(got) == 0 {
		return got
	}
	a := attempt{at: now, messages: got}
	for _, m := range got {
		a.handles = append(a.handles, m.handle())
	}
	q.attempts[in.ReceiveRequestAttemptID] = a
	return got
}

// repeated returns the messages of an earlier receive with this attempt id, if all are still in flight from that
// receive.
func (q *queue) repeated(id string, now time.Time) []*message {
	a, ok := q.attempts[id]
	if !ok || now.Sub(a.at) >= remembered {
		return nil
	}
	for i, m := range a.messages {
		if !slices.Contains(q.messages, m) || !m.inFlight(now) || m.handle() != a.handles[i] {
			return nil
		}
	}
	return a.messages
}

// show converts messages to the response of ReceiveMessage.
func (s *Service) show(q *queue, got []*message, in *receiving) []received {
	asked := append(slices.Clone(in.MessageSystemAttributeNames), in.AttributeNames...)
	list := make([]received, len(got))
	for i, m := range got {
		all := map[string]string{
			"ApproximateReceiveCount": strconv.Itoa(m.count), "SenderId": "AIDATEST",
			"SentTimestamp":                    strconv.FormatInt(m.sent.UnixMilli(), 10),
			"ApproximateFirstReceiveTimestamp": strconv.FormatInt(m.first.UnixMilli(), 10),
			"MessageGroupId":                   m.group, "AWSTraceHeader": m.trace, "DeadLetterQueueSourceArn": m.source,
		}
		if q.fifo() {
			all["MessageDeduplicationId"], all["SequenceNumber"] = m.dedup, m.sequence
		}
		for name, value := range all {
			if value == "" || !slices.Contains(asked, "All") && !slices.Contains(asked, name) {
				delete(all, name)
			}
		}
		list[i] = received{m.id, m.handle(), m.body, sum(m.body), all, nil}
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
