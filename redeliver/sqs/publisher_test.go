package sqs_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

const sendBatch = "SendMessageBatch"

// enforce limits the double to a role's IAM policy.
func (w *world) enforce(role topology.AccessRole) {
	w.t.Helper()
	policy, _, err := sqstopology.IAMPolicy(w.doc, role)
	if err != nil {
		w.t.Fatal(err)
	}
	w.fake.Enforce(w.t, policy)
}

// publisher opens a publisher. On the double it has exactly the publisher's policy.
func (w *world) publisher() redeliver.Publisher {
	w.t.Helper()
	if w.fake != nil {
		w.enforce(topology.AccessPublisher)
	}
	p, err := sqs.OpenPublisher(w.t.Context(), sqs.Config{Client: w.client, Manifest: w.manifest})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() {
		if err := p.Close(); err != nil {
			w.t.Error(err)
		}
	})
	return p
}

func (w *world) mustPublish(p redeliver.Publisher, msgs ...redeliver.Outgoing) {
	w.t.Helper()
	if err := p.Publish(w.t.Context(), msgs...); err != nil {
		w.t.Fatal(err)
	}
}

// receive consumes the work queue until it has n messages, and checks that no more are left.
func (w *world) receive(n int) (got []redeliver.Message) {
	w.t.Helper()
	if w.fake != nil {
		w.enforce(topology.AccessConsumer)
	}
	var mu sync.Mutex
	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, *m)
		return redeliver.Ack()
	})
	l.until(func() bool { return len(l.of(redeliver.EventAcked)) >= n }, "all are handled")
	if w.fake != nil {
		pass(time.Minute)
	}
	l.mustStop()
	if len(got) != n {
		w.t.Fatalf("received %d messages, want %d", len(got), n)
	}
	return got
}

func TestPublisherBatchesAndResends(t *testing.T) {
	inFake(t, func(w *world) {
		p, want := w.publisher(), ids(100)
		w.fake.Fail(sendBatch, 2, fake.Throttled())
		w.fake.Fail(sendBatch, 1, fake.Internal())
		var callers sync.WaitGroup
		for _, id := range want {
			callers.Go(func() {
				if err := p.Publish(w.t.Context(), redeliver.Outgoing{ID: id, Body: []byte(id), Headers: map[string]any{"n": 1}}); err != nil {
					w.t.Error(err)
				}
			})
		}
		callers.Wait()
		if n := w.fake.Requests()[sendBatch]; n > 1+10+30 { // the check, the batches, and 30 resends that may go singly
			w.t.Errorf("%d requests", n)
		}
		var got []string
		for _, m := range w.receive(len(want)) {
			if got = append(got, string(m.Body)); m.Headers[redeliver.MessageIDHeader] != string(m.Body) || m.Headers["n"] != int64(1) || m.FirstSeen.IsZero() {
				w.t.Errorf("received %+v", m)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			w.t.Errorf("received %q", got)
		}
	})
}

func TestPublisherKeepsOrder(t *testing.T) {
	play := func(w *world) {
		p := w.publisher()
		if w.fake != nil { // deduplication hides the resends
			w.fake.DropResponses(sendBatch, 2)
		}
		var msgs []redeliver.Outgoing
		for n := range 15 {
			msgs = append(msgs, redeliver.Outgoing{OrderingKey: "key" + strconv.Itoa(n/5), Body: []byte(strconv.Itoa(n % 5))})
		}
		w.mustPublish(p, msgs...)
		byKey := map[string]string{}
		for _, m := range w.receive(len(msgs)) {
			byKey[m.RoutingKey] += string(m.Body)
		}
		for key, got := range byKey {
			if got != "01234" {
				w.t.Errorf("group %q has %s", key, got)
			}
		}
	}
	t.Parallel()
	t.Run("double", func(t *testing.T) { inFake(t, play, fifo) })
	t.Run("fauxqs", func(t *testing.T) { t.Parallel(); play(onFaux(t, fifo)) })
}

func TestPublisherKeepsContentDeduplication(t *testing.T) {
	inFake(t, func(w *world) {
		same := redeliver.Outgoing{OrderingKey: "key", Body: []byte("same")}
		named := same
		named.ID = "named"
		w.mustPublish(w.publisher(), same, same, named, named)
		w.receive(2)
	}, fifo, func(s *sqstopology.Spec) { s.ContentBasedDeduplication = true })
}

func TestPublisherKeepsDifferentMessagesWithOneID(t *testing.T) {
	play := func(w *world) {
		var events []redeliver.Outgoing
		for _, order := range ids(10) {
			events = append(events,
				redeliver.Outgoing{ID: order, OrderingKey: order, Body: []byte("created")},
				redeliver.Outgoing{ID: order, OrderingKey: order, Body: []byte("paid")},
				redeliver.Outgoing{ID: order, OrderingKey: order, Body: []byte("paid"), RoutingKey: "again"},
				redeliver.Outgoing{ID: order, OrderingKey: order, Body: []byte("paid"), Type: "receipt"},
				redeliver.Outgoing{ID: order, OrderingKey: "billing", Body: []byte("paid")})
		}
		p := w.publisher()
		w.mustPublish(p, events...)
		w.mustPublish(p, events...) // SQS drops an identical resend

		if n := len(w.fake.Messages(w.doc.WorkQueue.Name)); n != len(events) {
			w.t.Fatalf("the queue has %d of %d events", n, len(events))
		}
		for _, m := range w.receive(len(events)) {
			if id, _ := m.Headers[redeliver.MessageIDHeader].(string); !slices.Contains(ids(10), id) {
				w.t.Errorf("the handler sees the id %q", id)
			}
		}
	}
	t.Parallel()
	t.Run("double", func(t *testing.T) { inFake(t, play, fifo) })
	t.Run("by content", func(t *testing.T) { inFake(t, play, fifo, contentBased) })
}

func TestPublisherDelays(t *testing.T) {
	inFake(t, func(w *world) {
		p, start := w.publisher(), time.Now()
		w.mustPublish(p, redeliver.Outgoing{Body: []byte("10s"), Delay: time.Second}, redeliver.Outgoing{Body: []byte("21s"), Delay: 20100 * time.Millisecond})
		w.enforce(topology.AccessConsumer)
		l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if waited := time.Since(start).Truncate(time.Second); waited.String() != string(m.Body) {
				w.t.Errorf("handled after %s, want %s", waited, m.Body)
			}
			return redeliver.Ack()
		})
		l.until(func() bool { return len(l.of(redeliver.EventAcked)) == 2 }, "both are handled")
	}, func(s *sqstopology.Spec) { s.Delay = 10 * time.Second })
}

func TestPublisherRefusesInvalidMessages(t *testing.T) {
	inFake(t, func(w *world) {
		body, ten := []byte("order"), map[string]any{}
		for _, name := range ids(10) {
			ten[name] = 1
		}
		msgs := []redeliver.Outgoing{
			{},
			{Body: []byte{0xff}},
			{Body: []byte{0}},
			{Body: []byte(strings.Repeat("x", 1<<20))},
			{Body: body, Headers: ten},
			{Body: body, Headers: map[string]any{"a b": 1}},
			{Body: body, Headers: map[string]any{"aws.a": 1}},
			{Body: body, Headers: map[string]any{"a": struct{}{}}},
			{Body: body},
		}
		failed, ok := errors.AsType[*redeliver.PublishError](w.publisher().Publish(w.t.Context(), msgs...))
		if !ok || len(failed.Failed) != len(msgs)-1 {
			w.t.Fatalf("got %v", failed)
		}
		for i, f := range failed.Failed {
			if f.Index != i || !errors.Is(f.Err, redeliver.ErrInvalidMessage) {
				w.t.Errorf("message %d: %v", f.Index, f.Err)
			}
		}
		w.receive(1)
	})
}

func TestPublisherReportsFailures(t *testing.T) {
	inFake(t, func(w *world) {
		p := w.publisher()
		failsAtOnce := func(kind error) {
			w.t.Helper()
			start := time.Now()
			err := p.Publish(w.t.Context(), redeliver.Outgoing{Body: []byte("order")})
			if !errors.Is(err, kind) || errors.Is(err, redeliver.ErrUnconfirmed) || time.Since(start) > time.Second {
				w.t.Errorf("got %v after %s, want %v", err, time.Since(start), kind)
			}
		}
		w.enforce(topology.AccessConsumer)
		failsAtOnce(redeliver.ErrPermission)
		if _, err := sqs.OpenPublisher(w.t.Context(), sqs.Config{Client: w.client, Manifest: w.manifest}); !errors.Is(err, redeliver.ErrPermission) {
			w.t.Errorf("opening without permission: %v", err)
		}
		for code, kind := range map[string]error{"QueueDoesNotExist": redeliver.ErrUnroutable, "InvalidParameterValue": redeliver.ErrRefused} {
			w.between = func(*http.Request, send) (*http.Response, error) {
				return says(http.StatusBadRequest, `{"__type": "com.amazonaws.sqs#`+code+`"}`)
			}
			failsAtOnce(kind)
		}
	})
}

func TestPublisherKeepsIntegers(t *testing.T) {
	inFake(t, func(w *world) {
		headers := map[string]any{
			"int": 3000000000, "int8": int8(-128), "uint8": uint8(255), "int16": int16(-32768), "uint16": uint16(65535),
			"uint32": uint32(4000000000),
		}
		w.mustPublish(w.publisher(), redeliver.Outgoing{Body: []byte("order"), Headers: headers})
		got := w.receive(1)[0].Headers
		for name, value := range headers {
			if want, _ := topology.HeaderInteger(value); got[name] != want {
				w.t.Errorf("header %q arrived as %v, want %v", name, got[name], value)
			}
		}
	})
}
