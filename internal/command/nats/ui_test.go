package nats_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// uiAnswer has the fields of the page's API that the test reads.
type uiAnswer struct {
	ID, State, Error string
	Count            int
	Topics           []struct{ ID string }
	Messages         []struct{ Key string }
	Topic            struct {
		Audit struct {
			Value *struct{ Findings []struct{ ID string } }
		}
		Drift struct {
			Value *struct{ Objects []struct{ Status string } }
		}
	}
}

func TestUI(t *testing.T) {
	f := setup(t)
	f.discovering(f.m)
	f.dead("orders-dlq", "orders", "a", "b", "c")
	_, err := f.js.UpdateConsumer(t.Context(), "orders", jetstream.ConsumerConfig{Durable: "orders-consumer", MaxDeliver: 3})
	f.must(err)
	cmd := f.command("ui orders.json --allow-writes")
	out, err := cmd.StdoutPipe()
	f.must(err)
	f.must(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
	link, err := bufio.NewReader(out).ReadString('\n')
	f.must(err)
	address, token, _ := strings.Cut(strings.TrimSpace(link), "#token=")
	ask := func(method, path, body string) (a uiAnswer) {
		r, err := http.NewRequestWithContext(t.Context(), method, address+"api/"+path, strings.NewReader(body))
		f.must(err)
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(r)
		f.must(err)
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(&a); err != nil || a.Error != "" {
			t.Fatalf("%s: %v %s", path, err, a.Error)
		}
		return a
	}
	await := func(path string, done func(uiAnswer) bool) uiAnswer {
		for deadline := time.Now().Add(2 * time.Minute); ; f.must(sleep.For(t.Context(), 20*time.Millisecond)) {
			if a := ask(http.MethodGet, path, ""); done(a) {
				return a
			} else if time.Now().After(deadline) {
				t.Fatalf("%s: %+v", path, a)
			}
		}
	}
	job := func(path, body string) uiAnswer {
		return await("jobs/"+ask(http.MethodPost, path, body).ID, func(a uiAnswer) bool { return a.State == "done" })
	}

	id := await("overview", func(a uiAnswer) bool { return len(a.Topics) > 0 }).Topics[0].ID
	topic := await("topics/"+id, func(a uiAnswer) bool { return a.Topic.Audit.Value != nil && a.Topic.Drift.Value != nil }).Topic
	if got := fmt.Sprint(topic.Audit.Value, topic.Drift.Value); !strings.Contains(got, "nats-max-deliver:orders/orders-consumer") || !strings.Contains(got, "drifted") {
		t.Errorf("audit and drift: %s", got)
	}
	queue := fmt.Sprintf(`"topic":%q,"role":"dead_letter"`, id)
	messages := job("jobs", `{`+queue+`,"action":"messages"}`).Messages
	if len(messages) != 3 {
		t.Fatalf("%d messages", len(messages))
	}
	for i, action := range []string{"replay", "purge"} {
		preview := job("jobs", fmt.Sprintf(`{%s,"action":%q,"keys":[%q]}`, queue, action, messages[i].Key))
		if done := job("jobs/"+preview.ID+"/confirm", ""); done.Count != 1 {
			t.Errorf("%s: %+v", action, done)
		}
	}
	f.has("orders", "a")
	f.has("orders-dlq", "c")
}
