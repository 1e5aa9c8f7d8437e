package redelivertest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

const actionToken = "a token of this test"

// onCall is a topic whose handler fails until isFixed is set, and an operator's client for its consumer.
type onCall struct {
	*redelivertest.Broker
	t        *testing.T
	consumer *redelivertest.Consumer
	client   *retrying.Client
	isFixed  atomic.Bool

	mu        sync.Mutex
	succeeded []string
}

func newOnCall(t *testing.T, topic redelivertest.Topic, cfg redeliver.Config) *onCall {
	t.Helper()
	o := &onCall{t: t, Broker: redelivertest.New(t, redelivertest.Manifest(t, topic))}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.ActionToken = func() (string, error) { return actionToken, nil }
	o.consumer = o.Consume(cfg, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if !o.isFixed.Load() {
			return redeliver.Retry(fmt.Errorf("booking: %w", io.ErrUnexpectedEOF))
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.succeeded = append(o.succeeded, string(m.Body))
		return redeliver.Ack()
	}))
	o.client = clientOf(t, o.consumer)
	return o
}

func clientOf(t *testing.T, parts ...redeliver.HealthReporter) *retrying.Client {
	t.Helper()
	server := httptest.NewServer(redeliver.HealthHandler(parts...))
	t.Cleanup(server.Close)
	client, err := retrying.NewClient(server.URL + "/probes/readyz")
	testkit.Must(t, err)
	client.Token = func() (string, error) { return actionToken, nil }
	return client
}

func (o *onCall) list(wantCount int) []retrying.Message {
	o.t.Helper()
	o.Wait()
	report, err := o.client.List(o.t.Context())
	testkit.Must(o.t, err)
	total := 0
	for _, q := range report.Queues {
		total += q.Total
	}
	if len(report.Messages) != wantCount || total != wantCount {
		o.t.Fatalf("%d of %d messages are listed, want %d: %.600v", len(report.Messages), total, wantCount, report)
	}
	return report.Messages
}

func (o *onCall) act(action retrying.Action, want retrying.Status, messages ...retrying.Message) {
	o.t.Helper()
	var handles []string
	for _, m := range messages {
		handles = append(handles, m.Handle)
	}
	results, err := o.client.Act(o.t.Context(), actionToken, action, handles)
	testkit.Must(o.t, err)
	for _, r := range results {
		if r.Status != want || (r.Reason == "") != (want == retrying.Done) {
			o.t.Fatalf("%s: %+v, want %s", action, r, want)
		}
	}
	o.Wait()
}

func (o *onCall) wantSucceeded(want ...string) {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Equal(o.succeeded, want) {
		o.t.Fatalf("%q succeeded, want %q", o.succeeded, want)
	}
}

func (o *onCall) publish(ids ...string) {
	for _, id := range ids {
		o.Publish(redeliver.Message{ID: id, Body: []byte(id), RoutingKey: "key"})
	}
}

func numbered(n int) (ids []string) {
	for i := range n {
		ids = append(ids, strconv.Itoa(i))
	}
	return ids
}

func TestFailingMessagesOnEveryBroker(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		topic redelivertest.Topic
		place retrying.Place
	}{
		{redelivertest.Topic{}, retrying.InConsumer},
		{redelivertest.Topic{QueueType: "classic", Convention: "rabbitkit"}, retrying.InConsumer},
		{redelivertest.Topic{Strategy: "hybrid", HoldFrom: time.Minute}, retrying.InConsumer},
		{redelivertest.Topic{Strategy: "republish"}, retrying.InHoldQueue},
		{redelivertest.Topic{Strategy: "dead_letter_loop"}, retrying.InHoldQueue},
		{redelivertest.Topic{Strategy: "broker_delayed"}, retrying.InBroker},
		{redelivertest.Topic{Broker: "sqs"}, retrying.InBroker},
		{redelivertest.Topic{Broker: "nats"}, retrying.InBroker},
		{redelivertest.Topic{Broker: "redis"}, retrying.InBroker},
		{redelivertest.Topic{Broker: "kafka"}, retrying.InConsumer},
		{redelivertest.Topic{Broker: "kafka", Strategy: "republish"}, retrying.InHoldQueue},
	} {
		t.Run(c.topic.Broker+c.topic.Strategy+c.topic.QueueType, func(t *testing.T) {
			t.Parallel()
			o := newOnCall(t, c.topic, redeliver.Config{})
			o.list(0)
			start := o.Now()
			o.publish("a")
			first := o.list(1)[0]
			o.Advance(first.DueAt.Sub(start))
			m := o.list(1)[0]
			if m.Handle != first.Handle || m.Attempts != 2 || m.MaxAttempts != 11 || m.Place != c.place ||
				m.Error != "booking: unexpected EOF" || m.ErrorType != "*errors.errorString" || m.Topic != "orders" ||
				!m.FirstFailedAt.Equal(start) || !m.LastFailedAt.Equal(o.Now()) ||
				(m.HoldQueue != "") != (c.place == retrying.InHoldQueue) ||
				(m.CannotRetry == "") != c.place.IsInProcess() || m.CannotDeadLetter != m.CannotRetry {
				t.Fatalf("after %+v\ncame %+v", first, m)
			}
			o.isFixed.Store(true)
			if c.place.IsInProcess() {
				o.act(retrying.Retry, retrying.Done, first)
			} else {
				o.act(retrying.Retry, retrying.Left, m)
				o.act(retrying.DeadLetter, retrying.Left, m)
				o.Advance(m.DueAt.Sub(o.Now()) - time.Millisecond)
				o.list(1)
				o.wantSucceeded()
				o.Advance(time.Millisecond)
			}
			o.list(0)
			o.wantSucceeded("a")
			o.act(retrying.DeadLetter, retrying.Gone, m)
		})
	}
}

func TestDeadLetterNow(t *testing.T) {
	t.Parallel()
	for _, topic := range []redelivertest.Topic{{DeadLetterVia: "publish"}, {Broker: "kafka"}} {
		var log strings.Builder
		o := newOnCall(t, topic, redeliver.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		o.publish("a")
		m := o.list(1)[0]
		o.publish("later")
		o.act(retrying.DeadLetter, retrying.Done, m)
		dead := o.Dead()
		if len(dead) != 1 || dead[0].ID != "a" || dead[0].Cause != "dead-lettered by an operator" ||
			!strings.HasSuffix(dead[0].LastError, ": booking: unexpected EOF") || o.list(1)[0].ID != "later" {
			t.Errorf("dead letters: %+v", dead)
		}
		testkit.Must(t, o.consumer.Close())
		if !strings.Contains(log.String(), "action=dead_letter message_id=a") || strings.Contains(log.String(), actionToken) {
			t.Errorf("log: %s", &log)
		}
	}
}

func TestDeadLetterNowRecordsTheAttemptsMade(t *testing.T) {
	t.Parallel()
	o := newOnCall(t, redelivertest.Topic{DeadLetterVia: "publish"}, redeliver.Config{Outage: redeliver.Outage{After: 5}})
	o.publish(numbered(40)...)
	o.Advance(7 * time.Second)
	listed, attempts, places := o.list(40), map[string]int{}, map[retrying.Place]bool{}
	for _, m := range listed {
		attempts[m.ID], places[m.Place] = m.Attempts, true
	}
	o.act(retrying.DeadLetter, retrying.Done, listed...)
	dead := o.Dead()
	if len(dead) != 40 || !places[retrying.Postponed] || !places[retrying.InConsumer] {
		t.Fatalf("%d dead letters, from %v", len(dead), places)
	}
	for _, m := range dead {
		if m.Attempts != attempts[m.ID] {
			t.Fatalf("dead letter %s records %d attempts, want %d", m.ID, m.Attempts, attempts[m.ID])
		}
	}
}

func TestDeadLetterNowDiscardsNothing(t *testing.T) {
	t.Parallel()
	o := newOnCall(t, redelivertest.Topic{NoDeadLetterQueue: true}, redeliver.Config{})
	o.publish("a")
	o.act(retrying.DeadLetter, retrying.Left, o.list(1)...)
	o.act(retrying.Retry, retrying.Done, o.list(1)...)
	if m := o.list(1)[0]; m.Attempts != 2 {
		t.Errorf("after a retry that failed: %+v", m)
	}
}

func TestRetryNowKeepsOrder(t *testing.T) {
	t.Parallel()
	for _, topic := range []redelivertest.Topic{
		{}, {Convention: "shove", Shards: 2}, {Broker: "kafka"}, {Broker: "sqs"},
	} {
		topic.Sequenced, topic.MaxRetries = true, 3
		o := newOnCall(t, topic, redeliver.Config{})
		o.publish("1", "2", "3")
		m := o.list(1)[0]
		if topic.Broker != "sqs" && m.Behind != 2 { // SQS keeps the successors until it is asked again
			t.Errorf("%+v: %+v", topic, m)
		}
		o.isFixed.Store(true)
		o.act(retrying.Retry, retrying.Done, m)
		o.wantSucceeded("1", "2", "3")
	}
}

func TestRetryNowEndsAWaitBeyondTheConsumerTimeout(t *testing.T) {
	t.Parallel()
	for _, topic := range []redelivertest.Topic{{}, {Sequenced: true, MaxRetries: 3}, {Strategy: "broker_delayed"}} {
		b := redelivertest.New(t, redelivertest.Manifest(t, topic))
		cfg := redeliver.Config{ActionToken: func() (string, error) { return actionToken, nil }}
		c := b.Consume(cfg, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.RetryCount == 0 {
				return redeliver.RetryAfter(2*time.Hour, errors.New("closed"))
			}
			return redeliver.Ack()
		}))
		o := &onCall{t: t, Broker: b, client: clientOf(t, c)}
		o.publish("a")
		m := o.list(1)[0]
		o.act(retrying.Retry, retrying.Done, m)
		if stats := c.Stats(); m.DueAt.Sub(b.Now()) != 2*time.Hour || stats.Acked != 1 || stats.SessionsLost != 0 {
			t.Errorf("%+v: %+v, %+v", topic, m, stats)
		}
	}
}

func TestActionsInAnOutage(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "kafka", "redis"} {
		o := newOnCall(t, redelivertest.Topic{Broker: broker}, redeliver.Config{Outage: redeliver.Outage{After: 5}})
		o.publish(numbered(40)...)
		o.Advance(7 * time.Second)
		postponed := slices.DeleteFunc(o.list(40), func(m retrying.Message) bool { return m.Place != retrying.Postponed })
		if len(postponed) < 20 || postponed[0].Error != "booking: unexpected EOF" {
			t.Fatalf("%s: postponed: %+v", broker, postponed)
		}
		o.act(retrying.DeadLetter, retrying.Done, postponed[0])
		if dead := o.Dead(); len(dead) != 1 || dead[0].ID != postponed[0].ID {
			t.Errorf("%s: dead letters: %+v", broker, dead)
		}
		// Each retry runs although the others still fail, and although the broker may deliver it again first.
		all := slices.DeleteFunc(o.list(39), func(m retrying.Message) bool { return m.CannotRetry != "" })
		before := o.consumer.Stats().Handled
		o.act(retrying.Retry, retrying.Done, all...)
		if calls := o.consumer.Stats().Handled - before; calls != uint64(len(all)) {
			t.Errorf("%s: %d calls for %d retries", broker, calls, len(all))
		}
	}
}

func TestIdenticalMessagesAreCounted(t *testing.T) {
	t.Parallel()
	o := newOnCall(t, redelivertest.Topic{Strategy: "republish"}, redeliver.Config{})
	o.publish("", "", "")
	o.Advance(time.Second)
	o.publish("")
	o.Advance(4 * time.Second)
	var attempts []int
	for _, m := range o.list(4) {
		attempts = append(attempts, m.Attempts)
	}
	if !slices.Equal(attempts, []int{1, 2, 2, 2}) {
		t.Errorf("attempts: %v", attempts)
	}
}

func TestOnlyFailuresAreListed(t *testing.T) {
	t.Parallel()
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	entered, release := make(chan struct{}), make(chan struct{})
	var calls atomic.Int32
	cfg := redeliver.Config{ActionToken: func() (string, error) { return actionToken, nil }}
	c := b.Consume(cfg, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		if calls.Add(1) == 1 {
			return redeliver.Retry(errors.New("not yet"))
		}
		close(entered)
		<-release
		return redeliver.Defer()
	}))
	o := &onCall{t: t, Broker: b, client: clientOf(t, c)}
	o.publish("a")
	handles := []string{o.list(1)[0].Handle}
	_, err := o.client.Act(t.Context(), actionToken, retrying.Retry, handles)
	testkit.Must(t, err)
	<-entered
	results, err := o.client.Act(t.Context(), actionToken, retrying.DeadLetter, handles)
	close(release)
	if err != nil || results[0].Status != retrying.Left || !strings.Contains(results[0].Reason, "is running") {
		t.Errorf("dead-lettering a running message: %+v, %v", results, err)
	}
	o.list(0)
}

// runner makes a test's consumer a member of a group.
type runner struct{ *redelivertest.Consumer }

func (runner) Run(context.Context) error { return nil }

func TestActionsNeedTheToken(t *testing.T) {
	t.Parallel()
	on := newOnCall(t, redelivertest.Topic{}, redeliver.Config{})
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{Name: "refunds"}))
	fail := func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errors.New("closed"))
	}
	off := b.Consume(redeliver.Config{}, redeliver.HandlerFunc(fail))
	on.publish("a")
	b.Publish(redeliver.Message{Body: []byte("private"), Headers: map[string]any{"card": "private"}})
	on.Wait()
	b.Wait()
	group := redeliver.NewGroup(runner{on.consumer}, runner{off})
	answer := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/retries", nil)
	redeliver.HealthHandler(group).ServeHTTP(answer, request)
	if text := answer.Body.String(); !strings.Contains(text, `"withheld":1`) || !strings.Contains(text, `"messages":[]`) {
		t.Errorf("without the token, the report is %s", text)
	}
	client := clientOf(t, group, off)
	report, err := client.List(t.Context())
	if err != nil || len(report.Messages) != 1 || !report.Queues[0].AcceptsActions || report.Queues[1].AcceptsActions {
		t.Fatalf("%+v, %v", report, err)
	}
	if q := report.Queues[1]; report.Queues[0].NeedsToken || !q.NeedsToken || q.Total != 1 {
		t.Errorf("one consumer's token must not list the messages of another: %+v", report)
	}
	_, private := retrying.SourcesOf(off)[0].Failing()
	handles := []string{report.Messages[0].Handle, private[0].Handle, report.Messages[0].Handle}
	for _, token := range []string{"", actionToken + "x"} {
		_, err := client.Act(t.Context(), token, retrying.DeadLetter, handles)
		if !strings.Contains(fmt.Sprint(err), "wrong") {
			t.Errorf("token %q: %v", token, err)
		}
		_, err = clientOf(t, off).Act(t.Context(), token, retrying.DeadLetter, handles)
		if !strings.Contains(fmt.Sprint(err), "Config.ActionToken") {
			t.Errorf("token %q, with actions off: %v", token, err)
		}
	}
	if _, err := client.Act(t.Context(), actionToken, "purge", handles); !strings.Contains(fmt.Sprint(err), "not valid") {
		t.Errorf("an unknown action: %v", err)
	}
	on.list(1)
	results, err := client.Act(t.Context(), actionToken, retrying.DeadLetter, handles)
	if err != nil || results[0].Status != retrying.Done || results[1].Status != retrying.Left ||
		results[2].Status != retrying.Gone || len(on.Dead()) != 1 || len(b.Dead()) != 0 {
		t.Errorf("%+v, %v", results, err)
	}
}
