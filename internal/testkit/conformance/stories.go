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
	// hasOldTimestamp gives the message a timestamp older than give_up_after. hasOldFirstSeen marks a message that has
	// no timestamp, and is that old by the convention's first-seen header. isOversized makes the body too large to
	// reach a handler.
	hasOldTimestamp, hasOldFirstSeen, isOversized bool
	// usesMilliseconds means that the publisher's timestamp counts milliseconds.
	usesMilliseconds bool
	// firstRetryCount returns the expected retry count of the first call, if the publisher forged a count.
	firstRetryCount func(v variant) int
	// hasVariableHops means that, on a real broker, the number of hold queues that the message passes depends on the load.
	hasVariableHops bool
	// variesBetweenRuns means that the dead-lettered or parked message records a remaining time, which differs between
	// runs.
	variesBetweenRuns bool
}

func (s story) outcomeOf(call int) redeliver.Outcome { return s.outcomes[min(call, len(s.outcomes)-1)] }

// storyID returns the id of a message's story. It reads the body, because not every broker keeps message ids.
func storyID(m *redeliver.Message) string {
	parts := strings.SplitN(string(m.Body), `"`, 3)
	return parts[min(1, len(parts)-1)]
}

// message builds the story's message with the properties that the broker supports.
func (s story) message(v variant, now time.Time) redeliver.Message {
	m := redeliver.Message{ID: s.id, Body: []byte(`"` + s.id + `"`), Headers: s.headers, Priority: s.priority}
	if isAMQP := v.queueType != ""; isAMQP { // on other brokers, package fields follows these properties
		m.ContentType, m.Type, m.CorrelationID, m.AppID = "application/json", "order", "correlation", "conformance"
	}
	if s.hasOldTimestamp {
		m.Timestamp = now.Add(-giveUpAfter - time.Hour)
	}
	if s.usesMilliseconds {
		m.Timestamp = time.Unix(m.Timestamp.UnixMilli(), 0)
	}
	if s.isOversized {
		m.Body = append(m.Body, strings.Repeat("x", maxSize+1)...)
	}
	if s.key != "" {
		m.Headers = map[string]any{keyHeader: s.key}
	}
	if v.fifo || v.capabilities.NativeOrderKey && s.key != "" {
		m.RoutingKey = cmp.Or(s.key, "group of "+s.id)
	}
	return m
}

func outcomeList(outcomes ...redeliver.Outcome) []redeliver.Outcome { return outcomes }

// stories returns test messages for every outcome.
func stories(v variant, doc topology.Manifest) []story {
	retry, ack := redeliver.Retry(errBoom), redeliver.Ack()
	tick := v.tick()
	all := []story{
		{id: "ack", outcomes: outcomeList(ack)},
		{id: "retried once", outcomes: outcomeList(retry, ack)},
		{id: "retried as often as may be", outcomes: outcomeList(retry, retry, retry, ack)},
		{id: "exhausted", outcomes: outcomeList(retry)},
		{id: "panic", outcomes: outcomeList(redeliver.Retry(errPanic), ack)},
		{id: "no outcome", outcomes: outcomeList(redeliver.Outcome{}, ack)},
		{id: "retry after", outcomes: outcomeList(redeliver.RetryAfter(5*tick, errBoom), ack)},
		{id: "retry soon after", outcomes: outcomeList(redeliver.RetryAfter(tick, errBoom), ack)},
		{id: "reject", outcomes: outcomeList(redeliver.Reject(errBoom))},
		{id: "retried, then rejected", outcomes: outcomeList(retry, redeliver.Reject(errBoom))},
		{id: "permanent", outcomes: outcomeList(redeliver.Retry(redeliver.Permanent(errBoom)))},
		{id: "defer", outcomes: outcomeList(redeliver.Defer(), redeliver.Defer(), ack)},
		{id: "retried, deferred, retried", outcomes: outcomeList(retry, redeliver.Defer(), retry, ack)},
		{id: "defer for", outcomes: outcomeList(redeliver.DeferFor(5*tick), ack)},
		{id: "park", outcomes: outcomeList(redeliver.Park(errBoom))},
		{id: "retried, then parked", outcomes: outcomeList(retry, redeliver.Park(errBoom))},
		{id: "undecodable", outcomes: outcomeList(redeliver.Park(&redeliver.DecodeError{Into: "order", Err: errBoom}))},
		{id: "oversized", isOversized: true, outcomes: outcomeList(ack)},
	}
	if v.hasHoldQueues() {
		all = append(all, story{
			id: "over the last tier", outcomes: outcomeList(redeliver.RetryAfter(15*tick, errBoom), ack), hasVariableHops: true,
		}, story{
			id: "deferred over the last tier", outcomes: outcomeList(redeliver.DeferFor(15*tick), ack), hasVariableHops: true,
		})
	}
	return append(all, v.brokerStories(doc)...)
}

// agedStories returns messages whose age is in a timestamp or a header.
func agedStories(doc topology.Manifest) []story {
	retry, ack := redeliver.Retry(errBoom), redeliver.Ack()
	all := []story{
		{id: "too old", outcomes: outcomeList(retry), hasOldTimestamp: true},
		{id: "too old, in milliseconds", outcomes: outcomeList(retry), hasOldTimestamp: true, usesMilliseconds: true},
	}
	if doc.Headers.FirstSeen != "" {
		headers := map[string]any{doc.Headers.FirstSeen: int64(1_600_000_000_000)} // in 2020
		all = append(all, story{
			id: "first seen long ago", hasOldFirstSeen: true, headers: headers, outcomes: outcomeList(retry, ack),
		})
	}
	return all
}

// attributeStories returns Amazon SQS messages with attributes. No attribute overrides the service's receive count.
func attributeStories(doc topology.Manifest) []story {
	all := map[string]any{
		"text": "ä", "whole": int64(-1), "half": 0.5, "bytes": []byte{0, 255}, "long": redeliver.Attribute{Type: "Number", Text: "12345678901234567890"},
		"typed": redeliver.Attribute{Type: "String.uuid", Text: "x"}, topology.HeaderDeliveryCount: int64(2),
	}
	if doc.Headers.RetryCount != "" {
		all[doc.Headers.RetryCount] = int64(2)
	}
	return []story{
		{id: "attributes", headers: all, outcomes: outcomeList(redeliver.Retry(errBoom), redeliver.Ack())},
		{id: "attributes, rejected", headers: all, outcomes: outcomeList(redeliver.Reject(errBoom))},
	}
}

// forgedCountStories returns messages whose publisher claims that they were delivered before.
func forgedCountStories(doc topology.Manifest) []story {
	forgeHeaders := func(count, deliveryCount any) map[string]any {
		h := map[string]any{
			topology.HeaderDeliveryCount: deliveryCount, topology.HeaderAcquiredCount: deliveryCount, "kept": "yes",
			"nested": map[string]any{"list": []any{int32(1), "two", map[string]any{"deep": "er"}}},
		}
		if doc.Headers.RetryCount != "" {
			h[doc.Headers.RetryCount] = count
		}
		return h
	}
	countBase := int64(doc.Headers.RetryCountFrom)
	// wantCount returns the retry count that the first handler call should see. If the topic has hold queues and a
	// retry count header, that is the header's value, up to maxRetries. Otherwise it is 0, because the broker's
	// delivery count is trusted only on a redelivery.
	wantCount := func(header int) func(variant) int {
		return func(v variant) int {
			if v.hasHoldQueues() && doc.Headers.RetryCount != "" {
				return min(header, maxRetries)
			}
			return 0
		}
	}
	ack, reject := outcomeList(redeliver.Ack()), outcomeList(redeliver.Reject(errBoom))
	return []story{
		{id: "forged", headers: forgeHeaders(2+countBase, int64(1)), firstRetryCount: wantCount(2), outcomes: ack},
		{
			id: "forged, retried", headers: forgeHeaders(countBase, int64(maxRetries)), firstRetryCount: wantCount(0),
			outcomes: outcomeList(redeliver.Retry(errBoom), redeliver.Ack()),
		},
		{
			id: "forged, rejected", headers: forgeHeaders(2+countBase, int64(1)), firstRetryCount: wantCount(2),
			outcomes: reject,
		},
		{
			id: "forged, negative", headers: forgeHeaders(-5+countBase, int64(-5)), firstRetryCount: wantCount(0), outcomes: ack,
		},
		{
			id: "forged, large", headers: forgeHeaders(int64(math.MaxInt64), int64(math.MaxInt64)),
			firstRetryCount: wantCount(maxRetries), outcomes: ack,
		},
		{id: "forged, malformed", headers: forgeHeaders("many", "many"), firstRetryCount: wantCount(0), outcomes: ack},
	}
}

// outcomeScenes returns the test cases in which every outcome happens.
func outcomeScenes() []scene {
	runAll := func(w *world) { w.runStories(redeliver.Config{}, stories(w.v, w.manifest)...) }
	runFew := func(cfg redeliver.Config) func(w *world) {
		return func(w *world) {
			retry := redeliver.Retry(errBoom)
			w.runStories(cfg,
				story{id: "retry", outcomes: outcomeList(retry)},
				story{id: "reject", outcomes: outcomeList(redeliver.Reject(errBoom))},
				story{id: "park", outcomes: outcomeList(redeliver.Park(errBoom))},
				story{id: "ack", outcomes: outcomeList(redeliver.Ack())})
		}
	}
	return []scene{
		{name: "outcomes", run: runAll, configure: func(s *rmqtopology.Spec) {
			if s.Convention.HasParkedQueue() {
				s.ParkedQueue, s.Park = s.ParkedQueueName(), topology.ParkPublish
			}
		}},
		{name: "nothing to park in", run: runFew(redeliver.Config{})},
		{
			name: "no retries", run: runFew(redeliver.Config{}), configure: func(s *rmqtopology.Spec) { s.Retry.MaxRetries = 0 },
		},
		{name: "fewer retries", run: runFew(redeliver.Config{MaxRetries: 1})},
		{
			name: "no dead-letter queue", run: runFew(redeliver.Config{}),
			configure: func(s *rmqtopology.Spec) { s.AllowMessageLoss = true },
		},
	}
}
