package natstransfer

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// source reads a stream from the sequence nextSeq to lastSeq.
type source struct {
	conn             *natsapi.Conn
	stream           string
	nextSeq, lastSeq uint64
	// batchSize is the number of requests in one read. It shrinks if the stream has gaps, because all requests in a gap
	// return the same message.
	batchSize uint64
	// maxMessageSize is the size of the largest message so far.
	maxMessageSize int
}

// maxReadBytes bounds the total size of the messages that one read asks for. The server drops a client that lags by 64
// MiB.
const maxReadBytes = 16 << 20

func (s *source) done() bool { return s.nextSeq > s.lastSeq }

// read returns up to n of the next messages, in order. Each request asks for the first message at or after a sequence.
func (s *source) read(n int) ([]*Message, error) {
	requests := make([]*nats.Msg, min(uint64(max(0, n)), s.batchSize, s.lastSeq-s.nextSeq+1))
	seq := s.nextSeq
	for i := range requests {
		requests[i] = &nats.Msg{
			Subject: s.conn.API("STREAM.MSG.GET." + s.stream),
			Data:    fmt.Appendf(nil, `{"seq":%d,"next_by_subj":">"}`, seq),
		}
		seq++
	}
	var messages []*Message
	for _, a := range pipeline(s.conn, requests) {
		switch stored := a.Message; {
		case errors.Is(a.err, jetstream.ErrMsgNotFound), stored != nil && stored.Sequence > s.lastSeq:
			s.nextSeq = s.lastSeq + 1
		case stored == nil:
			return nil, fmt.Errorf("reading stream %q: %w", s.stream, a.err)
		case stored.Sequence >= s.nextSeq:
			m := &Message{Stream: s.stream, Sequence: stored.Sequence, Time: stored.Time, Subject: stored.Subject, Data: stored.Data}
			if len(stored.Header) > 0 {
				var err error
				if m.Header, err = nats.DecodeHeadersMsg(stored.Header); err != nil {
					m.Header = nats.Header{natstopology.HeaderUnreadable: {strconv.Quote(string(stored.Header))}}
				}
			}
			s.maxMessageSize = max(s.maxMessageSize, len(stored.Header)+len(stored.Data))
			messages, s.nextSeq = append(messages, m), stored.Sequence+1
		}
	}
	// Next time, ask for about twice as many messages as this read found, within Window and maxReadBytes.
	s.batchSize = uint64(max(1, min(Window, 2*len(messages)+1, maxReadBytes/(s.maxMessageSize+1))))
	return messages, nil
}

// remove deletes messages, and returns an error or nil for each. A message that is already gone counts as deleted.
func (s *source) remove(messages []*Message) []error {
	requests := make([]*nats.Msg, len(messages))
	for i, m := range messages {
		requests[i] = &nats.Msg{
			Subject: s.conn.API("STREAM.MSG.DELETE." + s.stream),
			Data:    fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, m.Sequence),
		}
	}
	errs := make([]error, len(messages))
	for i, a := range pipeline(s.conn, requests) {
		if a.err != nil && !isAlreadyDeleted(a.Error) {
			errs[i] = fmt.Errorf("deleting from stream %q: %w", s.stream, a.err)
		}
	}
	return errs
}

// The codes of a failed delete. codeDeleteFailed has many causes.
const (
	codeSequenceNotFound jetstream.ErrorCode = 10043
	codeDeleteFailed     jetstream.ErrorCode = 10057
)

func isAlreadyDeleted(err *jetstream.APIError) bool {
	return err != nil && (err.ErrorCode == codeSequenceNotFound || errors.Is(err, jetstream.ErrMsgNotFound) ||
		err.ErrorCode == codeDeleteFailed && strings.Contains(err.Description, "no message found"))
}
