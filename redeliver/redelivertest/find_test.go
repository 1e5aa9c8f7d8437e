package redelivertest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// searchedBroker has a topic of its own, because the memory of outcomes belongs to the process.
func searchedBroker(t *testing.T) (*redelivertest.Broker, redeliver.Config) {
	t.Helper()
	topic := redelivertest.Topic{Name: "orders-" + strings.ToLower(rand.Text()), MaxRetries: 1}
	return redelivertest.New(t, redelivertest.Manifest(t, topic)), redeliver.Config{
		Logger: slog.New(slog.DiscardHandler), ActionToken: func() (string, error) { return actionToken, nil },
	}
}

func ask(t *testing.T, client *retrying.Client, query retrying.Query) retrying.Report {
	t.Helper()
	client.Query = query
	report, err := client.List(t.Context())
	testkit.Must(t, err)
	return report
}

func byID(id string) retrying.Query { return retrying.Query{IDs: []string{id}} }

func TestOutcomesOutlastTheirConsumer(t *testing.T) {
	t.Parallel()
	b, cfg := searchedBroker(t)
	handler := redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.ID == "bad" || m.ID == "flaky" && m.RetryCount == 0 {
			return redeliver.Retry(errors.New("cannot reach https://shop:hunter2@bank.example"))
		}
		return redeliver.Ack()
	})
	first := b.Consume(cfg, handler)
	for _, id := range []string{"good", "flaky", "bad"} {
		b.Publish(redeliver.Message{ID: id, Body: []byte("a private body")})
	}
	b.Wait()
	b.Advance(time.Hour)
	testkit.Must(t, first.Close())

	client := clientOf(t, b.Consume(cfg, handler))
	for id, want := range map[string][]retrying.Fate{
		"good": {retrying.Acked}, "flaky": {retrying.Retried, retrying.Acked},
		"bad": {retrying.Retried, retrying.DeadLettered}, "other": nil,
	} {
		report := ask(t, client, byID(id))
		var fates []retrying.Fate
		for i, o := range report.Queues[0].History.Outcomes {
			fates = append(fates, o.Fate)
			if o.Attempt != i+1 || strings.Contains(o.Error, "bank.example") == (o.Fate == retrying.Acked) {
				t.Errorf("%s: %+v", id, o)
			}
		}

		text, _ := json.Marshal(report)
		leaks := strings.Contains(string(text), "hunter2") || strings.Contains(string(text), "private")
		if !slices.Equal(fates, want) || leaks {
			t.Errorf("%s: %s, want %v", id, text, want)
		}
	}
}

func TestAConsumerWithoutATokenRemembersNothing(t *testing.T) {
	t.Parallel()
	b, cfg := searchedBroker(t)
	ack := redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() })
	first := b.Consume(redeliver.Config{Logger: cfg.Logger}, ack)
	b.Publish(redeliver.Message{ID: "good"})
	b.Wait()
	testkit.Must(t, first.Close())

	if h := ask(t, clientOf(t, b.Consume(cfg, ack)), byID("good")).Queues[0].History; len(h.Outcomes) > 0 {
		t.Errorf("history: %+v", h)
	}
}

func TestRunningAndPrefetchedMessagesAreFound(t *testing.T) {
	t.Parallel()
	b, cfg := searchedBroker(t)
	cfg.Workers = 1
	cfg.Prefetch = 5
	started, release := make(chan struct{}, 2), make(chan struct{})
	defer close(release)
	handler := redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		started <- struct{}{}
		<-release
		return redeliver.Ack()
	})
	client := clientOf(t, b.Consume(cfg, handler))
	b.Publish(redeliver.Message{ID: "order-1"})
	b.Publish(redeliver.Message{ID: "order-2"})
	<-started

	for id, want := range map[string]retrying.Place{"order-1": retrying.Running, "order-2": retrying.Due} {
		testkit.WaitFor(t, func() (bool, string) {
			found := ask(t, client, byID(id)).Messages
			return len(found) == 1 && found[0].ID == id && found[0].Place == want, id + " is not " + string(want)
		})
	}
	calls := ask(t, client, retrying.Query{OnlyCalls: true}).Queues[0].Calls
	if calls.Count != 1 || len(calls.Oldest) != 1 || calls.Oldest[0].ID != "order-1" || calls.Oldest[0].Attempt != 1 {
		t.Errorf("calls: %+v", calls)
	}

	client.Token = func() (string, error) { return "typo", nil }
	for _, query := range []retrying.Query{{}, {OnlyCalls: true}, byID("order-1")} {
		report := ask(t, client, query)
		text, _ := json.Marshal(report)
		calls := report.Queues[0].Calls
		if calls.Count != 1 || !calls.NeedsToken || strings.Contains(string(text), "order-1") {
			t.Errorf("%+v without the token: %s", query, text)
		}
	}
}
