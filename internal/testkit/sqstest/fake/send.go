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

// sendRequest is one message to send: a whole request or an entry of a batch.
type sendRequest struct {
	ID                      string `json:"Id"`
	MessageBody             string
	DelaySeconds            *int
	MessageAttributes       map[string]json.RawMessage
	MessageSystemAttributes map[string]struct{ StringValue string }
	MessageGroupID          *string `json:"MessageGroupId"`
	MessageDeduplicationID  *string `json:"MessageDeduplicationId"`
}

// sendResult is the response for an accepted message.
type sendResult struct {
	ID               string `json:"Id,omitempty"`
	MessageID        string `json:"MessageId"`
	MD5OfMessageBody string
	SequenceNumber   string `json:",omitempty"`
}

func (s *Service) send(c *call) (any, *Error) {
	var in sendRequest
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	s.script.entryCounts[c.action]++
	return s.enqueue(q, in)
}

func (s *Service) sendBatch(c *call) (any, *Error) {
	var in struct{ Entries []sendRequest }
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	size := 0
	for _, e := range in.Entries {
		if err := q.checkFIFO(e); err != nil {
			return nil, invalidParameter("%s", err.Message)
		}
		size += e.size()
	}
	if size > maxBytes {
		return nil, errorWithLegacyCode("BatchRequestTooLong", "BatchRequestTooLong",
			fmt.Sprintf("Batch requests cannot be longer than %d bytes. You have sent %d bytes.", maxBytes, size))
	}
	return runBatch(s, c, in.Entries, func(e sendRequest) (string, string) { return e.ID, e.MessageBody },
		func(e sendRequest) (any, *Error) { return s.enqueue(q, e) })
}

// enqueue puts a message into a queue. s.mu is held.
func (s *Service) enqueue(q *queue, in sendRequest) (any, *Error) {
	if err := cmp.Or(q.checkFIFO(in), checkToken("MessageGroupId", in.MessageGroupID),
		checkToken("MessageDeduplicationId", in.MessageDeduplicationID), q.checkMessage(in)); err != nil {
		return nil, err
	}
	now := time.Now()
	m := &message{
		body: in.MessageBody, attributes: in.MessageAttributes, trace: in.MessageSystemAttributes["AWSTraceHeader"].StringValue,
		group: aws.ToString(in.MessageGroupID), sentAt: now, visibleAt: now.Add(q.seconds("DelaySeconds", 0)),
	}
	m.id, m.sequence = s.nextID()
	result := sendResult{ID: in.ID, MessageID: m.id, MD5OfMessageBody: md5Hex(m.body)}
	if !q.isFIFO() {
		if in.DelaySeconds != nil {
			m.visibleAt = now.Add(time.Duration(*in.DelaySeconds) * time.Second)
		}
		q.messages = append(q.messages, m)
		s.notify()
		return result, nil
	}
	m.dedupID = aws.ToString(in.MessageDeduplicationID)
	if m.dedupID == "" {
		hash := sha256.Sum256([]byte(m.body))
		m.dedupID = hex.EncodeToString(hash[:])
	}
	key := m.dedupID
	if q.dedupByGroup {
		key += " " + m.group
	}
	if earlierSend, ok := q.sendsByDedupID[key]; ok && now.Sub(earlierSend.at) < dedupWindow {
		result.MessageID, result.SequenceNumber = earlierSend.id, earlierSend.sequence
		return result, nil
	}
	q.sendsByDedupID[key] = sendRecord{m.id, m.sequence, now}
	result.SequenceNumber = m.sequence
	q.messages = append(q.messages, m)
	s.notify()
	return result, nil
}

// nextID makes an id and a sequence number. s.mu is held.
func (s *Service) nextID() (id, sequence string) {
	s.lastID++
	return fmt.Sprintf("00000000-0000-4000-8000-%012x", s.lastID), fmt.Sprintf("%020d", s.lastID)
}

func md5Hex(body string) string {
	hash := md5.Sum([]byte(body)) // the protocol requires MD5, and the SDK checks it
	return hex.EncodeToString(hash[:])
}
