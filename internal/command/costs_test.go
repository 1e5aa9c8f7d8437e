package command_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// countListings sends the command through a proxy, which counts the requests for all queues of the vhost.
func (b *bundle) countListings() *atomic.Int64 {
	var listings atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(b.broker.ManagementURL()))(b.t))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/queues/"+b.vhost {
			listings.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	b.t.Cleanup(server.Close)
	b.setenv("endpoints", server.URL)
	return &listings
}

// awaitStatistics waits until the broker reports n ready messages in a queue.
func (b *bundle) awaitStatistics(queue string, n int) {
	b.t.Helper()
	testkit.WaitFor(b.t, func() (bool, string) {
		_, body := rmqtest.Request(b.t, b.broker, http.MethodGet,
			"/api/queues/"+url.PathEscape(b.vhost)+"/"+queue+"?columns=messages_ready", nil)
		return string(body) == fmt.Sprintf(`{"messages_ready":%d}`, n), queue + ": " + string(body)
	})
}

func TestAllTopicsDoesNotListTheVHostForEachQueue(t *testing.T) {
	b := setup(t)
	topics := numbered("topic", 12)
	for i, topic := range topics {
		b.provision(b.spec(func(s *rmqtopology.Spec) {
			s.Topic = topic
			s.DeadLetterQueue = topic + "-dlq"
		}))
		if i%2 == 1 {
			b.publish(topic+"-dlq", "a")
		}
	}
	// An empty queue with a low limit is not read, so the management API must confirm that it is empty.
	rmqtest.Request(t, b.broker, http.MethodPut, "/api/policies/"+url.PathEscape(b.vhost)+"/limit", map[string]any{
		"pattern": "[02468]-dlq$", "apply-to": "queues", "definition": map[string]int{"delivery-limit": 5},
	})
	for i, topic := range topics {
		b.awaitStatistics(topic+"-dlq", i%2)
	}

	listings := b.countListings()
	b.run("dlq", "summary", "--all-topics", ".", "--output", "json").exits(0).says(`"matched": 6`)
	if n := listings.Load(); n > 0 {
		t.Errorf("the summary listed the vhost %d times", n)
	}

	// A report of the broker can catch a scan's unacked message, which then takes a listing.
	b.run("dlq", "replay", "--all-topics", ".", "--yes", "--output", "json").exits(0).says(`"moved": 6`)
	if n := listings.Load(); n > int64(len(topics)) {
		t.Errorf("the replay listed the vhost %d times", n)
	}
}

func TestInspectPrintsMoreThanItKeepsInMemory(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	var messages []amqp091.Publishing
	for _, id := range numbered("m", 30) {
		messages = append(messages, amqp091.Publishing{MessageId: id, Body: bytes.Repeat([]byte("x"), 300_000)})
	}
	b.send("orders-dlq", messages...)

	for _, tempDir := range []string{t.TempDir(), filepath.Join(b.dir, "missing")} {
		b.env = append(b.env, "TMPDIR="+tempDir)
		out := b.run("dlq", "inspect", "orders.json", "--limit", "0", "--full", "--output", "json").exits(0).out

		var indented bytes.Buffer
		if err := json.Indent(&indented, []byte(out), "", "  "); err != nil || indented.String() != out {
			t.Errorf("with TMPDIR=%s, the output is not one indented document: %v", tempDir, err)
		}
		if n := strings.Count(out, string(messages[0].Body)); n != len(messages) {
			t.Errorf("with TMPDIR=%s, the output has %d bodies", tempDir, n)
		}
		if left := must(filepath.Glob(filepath.Join(tempDir, "*")))(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	}
}

func TestImportStopsSoonAfterAFailure(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.declare(rmqtopology.Objects{Queues: []rmqtopology.Queue{{
		Name: "small", Arguments: map[string]any{"x-max-length": 300, "x-overflow": "reject-publish"},
	}}})
	b.write("backup.jsonl", bytes.Repeat([]byte(`{"broker":"rabbitmq","body":"x"}`+"\n"), 1500))

	b.run("dlq", "import", "orders.json", "backup.jsonl", "--to", "small").exits(2).
		says("resume with --from-line 301, which may duplicate up to 200 messages")
}
