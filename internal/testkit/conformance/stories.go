package conformance

import (
	"cmp"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var (
	errBoom = errors.New("boom")
	// errPanic marks an outcome whose handler panics instead of returning it.
	errPanic = errors.New("at the disco")
)

const (
	// maxSize is the size of the largest body that is handed to a handler.
	maxSize = 1000
)

// story is one message and the outcomes that the handler returns for it.
type story struct {
	// id is the message id.
	id string
	// outcomes are the handler's results, one for each call. The last outcome repeats.
	outcomes []redeliver.Outcome
	headers  map[string]any
	priority uint8
	key      string
	// old gives the message a timestamp older than give_up_after. seen marks a message that has no timestamp, and is
	// that old by the convention's first-seen header. oversized makes the body too large to reach a handler.
	old, seen, oversized bool
	// millis: the publisher's timestamp counts milliseconds.
	millis bool
	// firstCount returns the expected retry count of the first call, if the publisher forged a count.
	firstCount func(v variant) int
	// hops means that, on a real broker, the number of hold queues that the message passes depends on the load.
	hops bool
	// loose means that the dead-lettered or parked message records a remaining time, which differs between runs.
	loose bool
}

func (s story) says(call int) redeliver.Outcome { return s.outcomes[min(call, len(s.outcomes)-1)] }

// storyOf returns the id of a message's story. It reads the body, because not every broker keeps message ids.
func storyOf(m *redeliver.Message) string {
	parts := strings.SplitN(string(m.Body), `"`, 3)
	return parts[min(1, len(parts)-1)]
}

// message builds the story's message with the properties that the broker supports.
func (s story) message(v variant, now time.Time) redeliver.Message {
	m := redeliver.Message{
		ID: s.id, Body: []byte(`"` + s.id + `"`), Headers: s.headers, Priority: s.priority, ContentType: "application/json",
		Type: "order", CorrelationID: "correlation", AppID: "conformance",
	}
	if s.old {
		m.Timestamp = now.Add(-giveUpAfter - time.Hour)
	}
	if s.millis {
		m.Timestamp = time.Unix(m.Timestamp.UnixMilli(), 0)
	}
	if s.oversized {
		m.Body = append(m.Body, strings.Repeat("x", maxSize+1)...)
	}
	if s.key != "" {
		m.Headers = map[string]any{keyHeader: s.key}
	}
	if v.fifo || v.can.NativeOrderKey && s.key != "" {
		m.RoutingKey = cmp.Or(s.key, "group of "+s.id)
	}
	return m
}

func says(outcomes ...redeliver.Outcome) []redeliver.Outcome { return outcomes }

// stories are messages for every outcome.
func stories(v variant, doc topology.Manifest) []story {
	retry, ack := redeliver.Retry(errBoom), redeliver.Ack()
	tick := v.tick()
	all := []story{
		{id: "ack", outcomes: says(ack)},
		{id: "retried once", outcomes: says(retry, ack)},
		{id: "retried as often as may be", outcomes: says(retry, retry, retry, ack)},
		{id: "exhausted", outcomes: says(retry)},
		{id: "panic", outcomes: says(redeliver.Retry(errPanic), ack)},
		{id: "no outcome", outcomes: says(redeliver.Outcome{}, ack)},
		{id: "retry after", outcomes: says(redeliver.RetryAfter(5*tick, errBoom), ack)},
		{id: "retry soon after", outcomes: says(redeliver.RetryAfter(tick, errBoom), ack)},
		{id: "reject", outcomes: says(redeliver.Reject(errBoom))},
		{id: "retried, then rejected", outcomes: says(retry, redeliver.Reject(errBoom))},
		{id: "permanent", outcomes: says(redeliver.Retry(redeliver.Permanent(errBoom)))},
		{id: "defer", outcomes: says(redeliver.Defer(), redeliver.Defer(), ack)},
		{id: "retried, deferred, retried", outcomes: says(retry, redeliver.Defer(), retry, ack)},
		{id: "defer for", outcomes: says(redeliver.DeferFor(5*tick), ack)},
		{id: "park", outcomes: says(redeliver.Park(errBoom))},
		{id: "retried, then parked", outcomes: says(retry, redeliver.Park(errBoom))},
		{id: "undecodable", outcomes: says(redeliver.Park(&redeliver.DecodeError{Into: "order", Err: errBoom}))},
		{id: "oversized", oversized: true, outcomes: says(ack)},
	}
	if v.holds() {
		all = append(all, story{id: "over the last tier", outcomes: says(redeliver.RetryAfter(15*tick, errBoom), ack), hops: true},
			story{id: "deferred over the last tier", outcomes: says(redeliver.DeferFor(15*tick), ack), hops: true})
	}
	return append(all, v.own(doc)...)
}

// aged are messages whose age is in a timestamp or a header.
func aged(doc topology.Manifest) []story {
	retry, ack := redeliver.Retry(errBoom), redeliver.Ack()
	all := []story{{id: "too old", outcomes: says(retry), old: true}, {id: "too old, in milliseconds", outcomes: says(retry), old: true, millis: true}}
	if doc.Headers.FirstSeen != "" {
		long := map[string]any{doc.Headers.FirstSeen: int64(1_600_000_000_000)} // in 2020
		all = append(all, story{id: "first seen long ago", seen: true, headers: long, outcomes: says(retry, ack)})
	}
	return all
}

// attributes are Amazon SQS messages with attributes. No attribute overrides the service's receive count.
func attributes(doc topology.Manifest) []story {
	all := map[string]any{
		"text": "ä", "whole": int64(-1), "half": 0.5, "bytes": []byte{0, 255}, "long": redeliver.Attribute{Type: "Number", Text: "12345678901234567890"},
		"typed": redeliver.Attribute{Type: "String.uuid", Text: "x"}, topology.HeaderDeliveryCount: int64(2),
	}
	if doc.Headers.RetryCount != "" {
		all[doc.Headers.RetryCount] = int64(2)
	}
	return []story{
		{id: "attributes", headers: all, outcomes: says(redeliver.Retry(errBoom), redeliver.Ack())},
		{id: "attributes, rejected", headers: all, outcomes: says(redeliver.Reject(errBoom))},
	}
}

// forgeries are messages whose publisher claims that they were delivered before.
func forgeries(doc topology.Manifest) []story {
	claim := func(count, delivered any) map[string]any {
		h := map[string]any{
			topology.HeaderDeliveryCount: delivered, topology.HeaderAcquiredCount: delivered, "kept": "yes",
			"nested": map[string]any{"list": []any{int32(1), "two", map[string]any{"deep": "er"}}},
		}
		if doc.Headers.RetryCount != "" {
			h[doc.Headers.RetryCount] = count
		}
		return h
	}
	from := int64(doc.Headers.RetryCountFrom)
	// counted returns the first retry count: the header's value, clamped. The broker's count is trusted only on a
	// redelivery.
	counted := func(header int) func(variant) int {
		return func(v variant) int {
			if v.holds() && doc.Headers.RetryCount != "" {
				return min(header, maxRetries)
			}
			return 0
		}
	}
	ack, reject := says(redeliver.Ack()), says(redeliver.Reject(errBoom))
	return []story{
		{id: "forged", headers: claim(2+from, int64(1)), firstCount: counted(2), outcomes: ack},
		{id: "forged, retried", headers: claim(from, int64(maxRetries)), firstCount: counted(0), outcomes: says(redeliver.Retry(errBoom), redeliver.Ack())},
		{id: "forged, rejected", headers: claim(2+from, int64(1)), firstCount: counted(2), outcomes: reject},
		{id: "forged, negative", headers: claim(-5+from, int64(-5)), firstCount: counted(0), outcomes: ack},
		{id: "forged, large", headers: claim(int64(math.MaxInt64), int64(math.MaxInt64)), firstCount: counted(maxRetries), outcomes: ack},
		{id: "forged, malformed", headers: claim("many", "many"), firstCount: counted(0), outcomes: ack},
	}
}

// outcomes are scenes in which every outcome happens.
func outcomes() []scene {
	everything := func(w *world) { w.tell(redeliver.Config{}, stories(w.v, w.doc)...) }
	few := func(cfg redeliver.Config) func(w *world) {
		return func(w *world) {
			retry := redeliver.Retry(errBoom)
			w.tell(cfg, story{id: "retry", outcomes: says(retry)}, story{id: "reject", outcomes: says(redeliver.Reject(errBoom))},
				story{id: "park", outcomes: says(redeliver.Park(errBoom))}, story{id: "ack", outcomes: says(redeliver.Ack())})
		}
	}
	return []scene{
		{name: "outcomes", act: everything, topic: func(s *rmqtopology.Spec) {
			if s.Convention.HasParkedQueue() {
				s.ParkedQueue, s.Park = s.ParkedQueueName(), topology.ParkPublish
			}
		}},
		{name: "nothing to park in", act: few(redeliver.Config{})},
		{name: "no retries", act: few(redeliver.Config{}), topic: func(s *rmqtopology.Spec) { s.Retry.MaxRetries = 0 }},
		{name: "fewer retries", act: few(redeliver.Config{MaxRetries: 1})},
		{name: "no dead-letter queue", act: few(redeliver.Config{}), topic: func(s *rmqtopology.Spec) { s.AllowMessageLoss = true }},
	}
}
