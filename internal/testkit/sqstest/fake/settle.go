package fake

import (
	"strconv"
	"strings"
	"time"
)

// settleRequest identifies one message to delete, or whose visibility to change. It is a whole request or an entry of a
// batch.
type settleRequest struct {
	ID                string `json:"Id"`
	ReceiptHandle     string
	VisibilityTimeout *int
}

func (s *Service) deleteOne(c *call) (any, *Error) { return s.settleOne(c, s.deleteMessage) }

func (s *Service) changeOne(c *call) (any, *Error) { return s.settleOne(c, s.changeVisibility) }

func (s *Service) deleteBatch(c *call) (any, *Error) { return s.settleBatch(c, s.deleteMessage) }

func (s *Service) changeBatch(c *call) (any, *Error) { return s.settleBatch(c, s.changeVisibility) }

func (s *Service) settleOne(c *call, settle func(*queue, settleRequest) *Error) (any, *Error) {
	var in settleRequest
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	s.script.entryCounts[c.action]++
	return nil, settle(q, in)
}

func (s *Service) settleBatch(c *call, settle func(*queue, settleRequest) *Error) (any, *Error) {
	var in struct{ Entries []settleRequest }
	q, err := s.findQueue(c, &in)
	if err != nil {
		return nil, err
	}
	describe := func(e settleRequest) (string, string) {
		if m := q.byHandle(e.ReceiptHandle); m != nil {
			return e.ID, m.body
		}
		return e.ID, ""
	}
	return runBatch(s, c, in.Entries, describe, func(e settleRequest) (any, *Error) {
		return map[string]string{"Id": e.ID}, settle(q, e)
	})
}

// runBatch carries out the entries of a batch one by one. s.mu is held.
func runBatch[E any](
	s *Service, c *call, entries []E, describe func(E) (id, body string), do func(E) (any, *Error),
) (any, *Error) {
	switch {
	case len(entries) == 0:
		return nil, errorWithLegacyCode("EmptyBatchRequest", "EmptyBatchRequest",
			"There should be at least one entry in the request.")
	case len(entries) > 10:
		return nil, errorWithLegacyCode("TooManyEntriesInBatchRequest", "TooManyEntriesInBatchRequest",
			"Maximum number of entries per request are 10. You have sent "+strconv.Itoa(len(entries))+".")
	}
	s.script.entryCounts[c.action] += len(entries)
	ids := make(map[string]bool)
	for _, e := range entries {
		id, _ := describe(e)
		if !validEntryID.MatchString(id) {
			return nil, errorWithLegacyCode("InvalidBatchEntryId", "InvalidBatchEntryId", "A batch entry id can only contain "+
				"alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.")
		}
		if ids[id] {
			return nil, errorWithLegacyCode("BatchEntryIdsNotDistinct", "BatchEntryIdsNotDistinct", "Id "+id+" repeated.")
		}
		ids[id] = true
	}
	response := struct {
		Successful []any        `json:",omitempty"`
		Failed     []entryError `json:",omitempty"`
	}{}
	for _, e := range entries {
		id, body := describe(e)
		err := s.injectedEntryError(c.action, body)
		var result any
		if err == nil {
			result, err = do(e)
		}
		if err != nil {
			response.Failed = append(response.Failed, err.asEntryError(id))
		} else {
			response.Successful = append(response.Successful, result)
		}
	}
	return response, nil
}

// byHandle returns the message of a receipt handle, even an outdated handle, or nil if the message is gone.
func (q *queue) byHandle(handle string) *message {
	id, _, _ := strings.Cut(handle, "#")
	for _, m := range q.messages {
		if m.id == id {
			return m
		}
	}
	return nil
}

// messageToSettle returns the message that a receipt handle may delete or change, or nil if the message is gone or was
// received again. On a FIFO queue, an outdated or expired handle is an error.
func (q *queue) messageToSettle(handle string) (*message, *Error) {
	if !strings.Contains(handle, "#") {
		return nil, malformedHandle(handle)
	}
	q.expire(time.Now())
	m := q.byHandle(handle)
	if m == nil {
		return nil, nil
	}
	if isCurrent := m.handle() == handle; q.isFIFO() && (!isCurrent || !m.inFlight(time.Now())) {
		return nil, invalidParameter(
			"Value %s for parameter ReceiptHandle is invalid. Reason: The receipt handle has expired.", handle)
	} else if !isCurrent {
		return nil, nil
	}
	return m, nil
}

// deleteMessage deletes a message. On a standard queue an expired handle still works, and deleting twice succeeds.
func (s *Service) deleteMessage(q *queue, in settleRequest) *Error {
	m, err := q.messageToSettle(in.ReceiptHandle)
	if err != nil || m == nil {
		return err
	}
	q.remove(m)
	s.notify() // the next message of its group can be received
	return nil
}

// changeVisibility sets a message's visibility timeout, which must end within 12 hours of its receive.
func (s *Service) changeVisibility(q *queue, in settleRequest) *Error {
	if in.VisibilityTimeout == nil {
		return missingParameter("VisibilityTimeout")
	}
	timeout := time.Duration(*in.VisibilityTimeout) * time.Second
	if timeout < 0 || timeout > maxInvisibility {
		return invalidParameter("Value %d for parameter VisibilityTimeout is invalid. Reason: Must be between 0 and 43200.",
			*in.VisibilityTimeout)
	}
	m, err := q.messageToSettle(in.ReceiptHandle)
	if err != nil {
		return err
	}
	if m == nil {
		return invalidParameter("Value %s for parameter ReceiptHandle is invalid. "+
			"Reason: Message does not exist or is not available for visibility timeout change.", in.ReceiptHandle)
	}
	now := time.Now()
	if now.Add(timeout).After(m.receivedAt.Add(maxInvisibility)) {
		return invalidParameter("Value %d for parameter VisibilityTimeout is invalid. "+
			"Reason: Total VisibilityTimeout for the message is beyond the limit [43200 seconds].", *in.VisibilityTimeout)
	}
	m.visibleAt = now.Add(timeout)
	s.notify()
	return nil
}
