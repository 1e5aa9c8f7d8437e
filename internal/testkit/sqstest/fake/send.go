package fake

import (
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// sending is one message to send: a whole request or an entry of a batch.
type sending struct {
	ID                      string `json:"Id"`
	MessageBody             string
	DelaySeconds            *int
	MessageAttributes       map[string]json.RawMessage
	MessageSystemAttributes map[string]struct{ StringValue string }
	MessageGroupID          *string `json:"MessageGroupId"`
	MessageDeduplicationID  *string `json:"MessageDeduplicationId"`
}

// sent is the response for an accepted message.
type sent struct {
	ID               string `json:"Id,omitempty"`
	MessageID        string `json:"MessageId"`
	MD5OfMessageBody string
	SequenceNumber   string `json:",omitempty"`
}

func (s *Service) send(c *call) (any, *Error) {
	var in sending
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	s.script.handled[c.action]++
	return s.take(q, in)
}

func (s *Service) sendBatch(c *call) (any, *Error) {
	var in struct{ Entries []sending }
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	size := 0
	for _, e := range in.Entries {
		if err := q.checkFIFO(e); err != nil {
			return nil, invalid("%s", err.Message)
		}
		size += e.size()
	}
	if size > maxBytes {
		return nil, modelled("BatchRequestTooLong", "BatchRequestTooLong",
			fmt.Sprintf("Batch requests cannot be longer than %d bytes. You have sent %d bytes.", maxBytes, size))
	}
	return batch(s, c, in.Entries, func(e sending) (string, string) { return e.ID, e.MessageBody },
		func(e sending) (any, *Error) { return s.take(q, e) })
}

// take puts a message into a queue. s.mu is held.
func (s *Service) take(q *queue, in sending) (any, *Error) {
	if err := cmp.Or(q.checkFIFO(in), checkToken("MessageGroupId", in.MessageGroupID),
		checkToken("MessageDeduplicationId", in.MessageDeduplicationID), q.checkMessage(in)); err != nil {
		return nil, err
	}
	now := time.Now()
	m := &message{
		body: in.MessageBody, attributes: in.MessageAttributes, trace: in.MessageSystemAttributes["AWSTraceHeader"].StringValue,
		group: aws.ToString(in.MessageGroupID), sent: now, visible: now.Add(q.seconds("DelaySeconds", 0)),
	}
	m.id, m.sequence = s.name()
	answer := sent{ID: in.ID, MessageID: m.id, MD5OfMessageBody: sum(m.body)}
	if !q.fifo() {
		if in.DelaySeconds != nil {
			m.visible = now.Add(time.Duration(*in.DelaySeconds) * time.Second)
		}
		q.messages = append(q.messages, m)
		s.notify()
		return answer, nil
	}
	if m.dedup = aws.ToString(in.MessageDeduplicationID); m.dedup == "" {
		hash := sha256.Sum256([]byte(m.body))
		m.dedup = hex.EncodeToString(hash[:])
	}
	key := m.dedup
	if q.dedupByGroup {
		key += " " + m.group
	}
	if before, ok := q.sent[key]; ok && now.Sub(before.at) < remembered {
		answer.MessageID, answer.SequenceNumber = before.id, before.sequence
		return answer, nil
	}
	q.sent[key] = duplicate{m.id, m.sequence, now}
	answer.SequenceNumber = m.sequence
	q.messages = append(q.messages, m)
	s.notify()
	return answer, nil
}

// name makes an id and a sequence number. s.mu is held.
func (s *Service) name() (id, sequence string) {
	s.number++
	return fmt.Sprintf("00000000-0000-4000-8000-%012x", s.number), fmt.Sprintf("%020d", s.number)
}

func sum(body string) string {
	hash := md5.Sum([]byte(body)) // the protocol requires MD5, and the SDK checks it
	return hex.EncodeToString(hash[:])
}
