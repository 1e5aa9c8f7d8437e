package compat_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

const (
	actionToken = "the-token-of-the-test"
	// actionRequest is what the command posts to /retries, with an action and a handle.
	actionRequest = `{"action":%q,"handles":[%q]}`
)

// checkRetries speaks the /retries protocol in both directions: the release's command asks this consumer, and this
// command asks the release's consumer.
func checkRetries(t *testing.T, env []string, broker *rmqtest.Broker, vhost string) {
	t.Helper()
	topic := latest.manifest("rabbitmq", "refunds")
	config := rabbitmq.Config{URL: broker.AMQPURL(vhost), Manifest: load(t, topic)}
	publishDue(t, config)
	askAsRelease(t, failingReplica(t, config))

	// The release's report lists one retry, which the command compares with the broker's statistics.
	publishDue(t, config)
	awaitOneRetry(t, broker, vhost)

	report := read(t, latest.fixture("retries", "report.json"))
	answers := map[string][]byte{"": report}
	for _, action := range []string{"retry", "dead_letter"} {
		request := fmt.Sprintf(actionRequest, action, waitingHandle(report))
		answers[request] = read(t, latest.fixture("retries", action+".json"))
	}
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		answer, isKnown := answers[string(body)]
		isAllowed := request.Method == http.MethodGet || request.Header.Get("Authorization") == "Bearer "+actionToken
		if !isKnown || !isAllowed || request.URL.Path != "/retries" {
			t.Errorf("the release's consumer refuses %s %s %s", request.Method, request.URL, body)
		}
		_, _ = w.Write(answer)
	}))
	defer old.Close()
	checkOutput(t, "retries.txt", append(env, "REDELIVER_ACTION_TOKEN="+actionToken), [][]string{
		{"retries", "summary", topic, "--replica", old.URL},
		{"retries", "inspect", topic, "--replica", old.URL},
		{"retries", "run", topic, "--replica", old.URL, "--reason", "boom"},
		{"retries", "dead-letter", topic, "--replica", old.URL, "--id", "m-0"},
	})
}

// askAsRelease lists, retries and dead-letters a replica's message, and compares the answers with the release's.
func askAsRelease(t *testing.T, replica http.Handler) {
	t.Helper()
	ask := func(method, body string) response {
		request := httptest.NewRequestWithContext(t.Context(), method, "/retries", strings.NewReader(body))
		request.Header.Set("Authorization", "Bearer "+actionToken)
		answer := httptest.NewRecorder()
		replica.ServeHTTP(answer, request)
		return response{answer.Code, answer.Header().Get("Content-Type"), answer.Body.Bytes()}
	}
	compare := func(name string, now response) {
		if latest.updating() {
			latest.keep(t, now.body, "retries", name+".json")
		}
		old := response{http.StatusOK, "application/json", read(t, latest.fixture("retries", name+".json"))}
		expectListed(t, name+".json", gone(old.describe(t), now.describe(t)))
	}
	for _, action := range []string{"retry", "dead_letter"} {
		var report response
		testkit.WaitFor(t, func() (bool, string) {
			report = ask(http.MethodGet, "")
			return waitingHandle(report.body) != "", string(report.body)
		})
		compare("report", report)
		answer := ask(http.MethodPost, fmt.Sprintf(actionRequest, action, waitingHandle(report.body)))
		if compare(action, answer); !strings.Contains(string(answer.body), `"status":"done"`) {
			t.Errorf("the release's action %q is answered with %s", action, answer.body)
		}
	}
}

// waitingHandle returns the handle of a report's only message, or "" if that message does not wait in the consumer.
func waitingHandle(text []byte) string {
	var report struct {
		Messages []struct {
			Handle string `json:"handle"`
			Place  string `json:"place"`
		} `json:"messages"`
	}
	if json.Unmarshal(text, &report) != nil || len(report.Messages) != 1 || report.Messages[0].Place != "consumer" {
		return ""
	}
	return report.Messages[0].Handle
}

// publishDue publishes a message that always fails in a [failingReplica].
func publishDue(t *testing.T, config rabbitmq.Config) {
	t.Helper()
	publisher, err := rabbitmq.OpenPublisher(t.Context(), config)
	testkit.Must(t, err)
	defer publisher.Close()

	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{ID: "m-0", Type: "due", RoutingKey: "refund.due"}))
}

// awaitOneRetry waits until the statistics show one consumer, which has the queue's only message.
func awaitOneRetry(t *testing.T, broker *rmqtest.Broker, vhost string) {
	t.Helper()
	type counts struct {
		Consumers int `json:"consumers"`
		Ready     int `json:"messages_ready"`
		Unacked   int `json:"messages_unacknowledged"`
	}

	testkit.WaitFor(t, func() (bool, string) {
		_, body := rmqtest.Request(t, broker, http.MethodGet, "/api/queues/"+vhost+"/refunds", nil)
		var got counts
		testkit.Must(t, json.Unmarshal(body, &got))
		return got == counts{Consumers: 1, Unacked: 1}, fmt.Sprintf("%+v", got)
	})
}

// failingReplica starts a consumer, and returns its probes.
func failingReplica(t *testing.T, config rabbitmq.Config) http.Handler {
	t.Helper()
	config.Consumer = redeliver.Config{
		Logger: slog.New(slog.DiscardHandler), ActionToken: func() (string, error) { return actionToken, nil },
	}
	config.Handler = redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.Type != "due" { // another check has left it
			return redeliver.Ack()
		}
		return redeliver.RetryAfter(2*time.Minute, errors.New("boom"))
	})

	consumer, err := rabbitmq.Open(t.Context(), config)
	testkit.Must(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = consumer.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return redeliver.HealthHandler(consumer)
}
