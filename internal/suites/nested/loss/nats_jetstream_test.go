package loss_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// stream is a work-queue stream with one durable consumer. A delivered message has no ack deadline.
type stream struct {
	name                   string
	config, consumerConfig json.RawMessage
	messages               []*storedMessage
	lastSequence           int
	// sequenceByID has the messages whose duplicates the stream drops.
	sequenceByID map[string]int
	pulls        []*pull
	refusal      refusal
}

type storedMessage struct {
	Subject  string    `json:"subject"`
	Sequence int       `json:"seq"`
	Header   []byte    `json:"hdrs"`
	Data     []byte    `json:"data"`
	Time     time.Time `json:"time"`

	deliveries int
	// isPending is true from a delivery until the delay of its nak has passed.
	isPending bool
}

// pull is a consumer's request for messages.
type pull struct {
	inbox, consumer string
	wanted          int
}

// jetStreamRequest has the fields of all requests.
type jetStreamRequest struct {
	Config   json.RawMessage `json:"config"`
	Subjects []string        `json:"subjects"`
	Sequence int             `json:"seq"`
	Batch    int             `json:"batch"`
	Expires  time.Duration   `json:"expires"`
	Delay    time.Duration   `json:"delay"`
}

// parseRequest returns no fields for a body that is not JSON.
func parseRequest(body []byte) (r jetStreamRequest) {
	_ = json.Unmarshal(body, &r)
	return r
}

func jetStreamError(status, code int, description string) string {
	return fmt.Sprintf(`{"error":{"code":%d,"err_code":%d,"description":%q}}`, status, code, description)
}

// handle answers a client's message. s.mu is held.
func (s *natsServer) handle(m natsMessage) {
	reply := func(body string) { s.send(m.reply, natsMessage{subject: m.reply, data: []byte(body)}) }
	defer s.deliver()
	switch tokens := strings.Split(m.subject, "."); {
	case strings.HasPrefix(m.subject, "$JS.ACK."):
		sequence, _ := strconv.Atoi(tokens[5])
		s.settle(s.streams[tokens[2]], sequence, m.data)
		reply("")
	case strings.HasPrefix(m.subject, "$JS.API.CONSUMER.MSG.NEXT."):
		s.addPull(s.streams[tokens[5]], tokens[6], m)
	case strings.HasPrefix(m.subject, "$JS.API."):
		reply(s.call(tokens[2:], m.data))
	default:
		for _, st := range s.streams {
			if natstopology.OverlapsAny(parseRequest(st.config).Subjects, m.subject) {
				reply(st.store(m))
				return
			}
		}
		s.sendStatus(m.reply, "503")
	}
}

// call answers a request of the API, such as STREAM.INFO.orders.
func (s *natsServer) call(tokens []string, body []byte) string {
	if len(tokens) <= 2 { // the account's limits, or a list of streams
		return `{"limits":{"max_memory":-1,"max_storage":-1,"max_streams":-1,"max_consumers":-1}}`
	}
	if tokens[1] == "MSG" {
		tokens = append([]string{"MSG"}, tokens[2:]...)
	}
	operation, request := tokens[0]+"."+tokens[1], parseRequest(body)
	// A plan learns the server's limits from requests that are invalid on purpose.
	if slices.Contains(request.Subjects, "..") || bytes.Contains(request.Config, []byte("by_start_sequence")) {
		return jetStreamError(400, 10052, "the configuration is invalid")
	}
	if operation == "STREAM.CREATE" {
		s.streams[tokens[2]] = &stream{name: tokens[2], sequenceByID: map[string]int{}}
	}
	st := s.streams[tokens[2]]
	if st == nil {
		return jetStreamError(404, 10059, "stream not found")
	}
	switch operation {
	case "STREAM.CREATE", "STREAM.UPDATE":
		st.config = body
		return st.info()
	case "STREAM.INFO":
		return st.info()
	case "STREAM.DELETE":
		delete(s.streams, st.name)
		return `{"success":true}`
	case "CONSUMER.CREATE":
		st.consumerConfig = request.Config
		return st.consumerInfo(tokens[3])
	case "CONSUMER.INFO":
		return st.consumerInfo(tokens[3])
	case "CONSUMER.LIST":
		return "{}"
	case "MSG.GET":
		for _, m := range st.messages {
			if m.Sequence >= request.Sequence {
				text, _ := json.Marshal(m)
				return fmt.Sprintf(`{"message":%s}`, text)
			}
		}
		return jetStreamError(404, 10037, "no message found")
	case "MSG.DELETE":
		st.remove(request.Sequence)
		return `{"success":true}`
	}
	return jetStreamError(400, 10003, "the fake does not know "+operation)
}

func (st *stream) info() string {
	var oldest time.Time
	if len(st.messages) > 0 {
		oldest = st.messages[0].Time
	}

	return fmt.Sprintf(
		`{"config":%s,"state":{"messages":%d,"first_seq":1,"first_ts":%q,"last_seq":%d,"consumer_count":%d}}`,
		st.config, len(st.messages), oldest.Format(time.RFC3339Nano), st.lastSequence, min(1, len(st.consumerConfig)))
}

func (st *stream) consumerInfo(name string) string {
	if st.consumerConfig == nil {
		return jetStreamError(404, 10014, "consumer not found")
	}
	unacked := 0
	for _, m := range st.messages {
		unacked += min(1, m.deliveries)
	}
	return fmt.Sprintf(`{"stream_name":%q,"name":%q,"config":%s,"num_ack_pending":%d,"num_pending":%d}`,
		st.name, name, st.consumerConfig, unacked, len(st.messages)-unacked)
}

// store answers a publish.
func (st *stream) store(m natsMessage) string {
	var header nats.Header
	if len(m.header) > 0 {
		header, _ = nats.DecodeHeadersMsg(m.header)
	}
	id, expectedStream := header.Get(nats.MsgIdHdr), header.Get(nats.ExpectedStreamHdr)
	switch {
	case expectedStream != "" && expectedStream != st.name:
		return jetStreamError(400, 10060, "expected stream does not match")
	case st.refusal == refuseUnconfirmed && bytes.Contains(m.data, []byte(refusedMark)):
		return fmt.Sprintf(`{"stream":%q,"seq":0,"duplicate":true}`, st.name)
	case st.refusal == refuseSome && bytes.Contains(m.data, []byte(refusedMark)):
		return jetStreamError(503, 10077, "maximum messages exceeded")
	case id != "" && st.sequenceByID[id] > 0:
		return fmt.Sprintf(`{"stream":%q,"seq":%d,"duplicate":true}`, st.name, st.sequenceByID[id])
	}
	st.lastSequence++
	st.sequenceByID[id] = st.lastSequence
	st.messages = append(st.messages, &storedMessage{
		Subject: m.subject, Sequence: st.lastSequence, Header: m.header, Data: m.data, Time: time.Now(),
	})
	return fmt.Sprintf(`{"stream":%q,"seq":%d}`, st.name, st.lastSequence)
}

func (st *stream) remove(sequence int) {
	st.messages = slices.DeleteFunc(st.messages, func(m *storedMessage) bool { return m.Sequence == sequence })
}

// settle carries out an ack or a nak. As in NATS, an empty body is an ack.
func (s *natsServer) settle(st *stream, sequence int, body []byte) {
	if st == nil {
		return
	}
	i := slices.IndexFunc(st.messages, func(m *storedMessage) bool { return m.Sequence == sequence })
	switch verb, options, _ := strings.Cut(string(body), " "); {
	case i < 0, verb == "+WPI":
	case verb == "-NAK":
		m := st.messages[i]
		time.AfterFunc(parseRequest([]byte(options)).Delay, func() {
			s.locked(func() {
				m.isPending = false
				s.deliver()
			})
		})
	default:
		st.remove(sequence)
	}
}

func (s *natsServer) addPull(st *stream, consumer string, m natsMessage) {
	request := parseRequest(m.data)
	if st == nil || request.Batch == 0 {
		s.sendStatus(m.reply, "400 Bad Request")
		return
	}
	p := &pull{m.reply, consumer, request.Batch}
	st.pulls = append(st.pulls, p)
	time.AfterFunc(request.Expires, func() {
		s.locked(func() {
			if p.wanted > 0 {
				s.sendStatus(p.inbox, fmt.Sprintf("408 Request Timeout\r\nNats-Pending-Messages: %d", p.wanted))
			}
			p.wanted = 0
		})
	})
}

// deliver sends the messages that are ready to the open pulls.
func (s *natsServer) deliver() {
	for _, st := range s.streams {
		for _, p := range st.pulls {
			for _, m := range st.messages {
				if m.isPending || p.wanted == 0 {
					continue
				}
				receipt := fmt.Sprintf("$JS.ACK.%s.%s.%d.%d.1.%d.0",
					st.name, p.consumer, m.deliveries+1, m.Sequence, m.Time.UnixNano())
				if s.send(p.inbox, natsMessage{m.Subject, receipt, m.Header, m.Data}) {
					m.isPending, m.deliveries, p.wanted = true, m.deliveries+1, p.wanted-1
				}
			}
		}
	}
}
