package consume

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The application knows its attempt and the last one, only the manifest's policy retries, and an invalid message is
// not retried.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		f := newFixture(t, on, spec{retries: 2})
		f.publish("good", "flaky", "busy", "broken", "invalid", "unprocessable", "unreadable")
		if f.seal != nil {
			f.seal()
		}
		f.serve(func(w http.ResponseWriter, r request) {
			switch first := len(f.attempts(r.body)) == 1; {
			case r.body == "broken", r.body == "flaky" && first:
				http.Error(w, "no\r\nstock", http.StatusInternalServerError)
			case r.body == "busy" && first:
				w.WriteHeader(http.StatusTooManyRequests)
			case r.body == "invalid":
				w.Header().Set("Redeliver-Outcome", "reject")
			case r.body == "unprocessable":
				w.WriteHeader(http.StatusUnprocessableEntity)
			case r.body == "unreadable":
				w.Header().Set("Redeliver-Outcome", "park")
			}
		})
		f.start("--reject-on", "422")
		f.untilMetric("acked_total", 3)
		f.untilDead("broken", "invalid", "unprocessable")
		f.until("a message is parked", func() bool { return slices.Equal(f.parked(), []string{"unreadable"}) })
		f.stop()
		for _, body := range []string{"good", "invalid", "unprocessable", "unreadable"} {
			f.wantAttempts(body, 1)
		}
		f.wantAttempts("flaky", 1, 2)
		f.wantAttempts("broken", 1, 2, 3)
		f.wantAttempts("busy", 1, 1)
		isSQS := strings.HasSuffix(t.Name(), "sqs")
		for _, r := range f.seen() {
			h, id := r.header, r.header.Get("Redeliver-Message-Id")
			if isSQS && id != "" { // it assigns ids of its own
				id = h.Get("Redeliver-Header-X-Message-Id")
			}
			if isLast := h.Get("Redeliver-Attempt") == "3"; isLast != (h.Get("Redeliver-Last-Attempt") == "true") {
				t.Errorf("the last attempt is not marked exactly: %v", h)
			}
			if h.Get("Redeliver-Max-Attempts") != "3" || id != r.body || h.Get("Redeliver-Topic") != f.manifest.Topic() {
				t.Errorf("the headers of %q are %v", r.body, h)
			}
			if group := topology.ManifestOf(f.manifest).Group(); h.Get("Redeliver-Consumer-Group") != group {
				t.Errorf("the headers do not name the group %q: %v", group, h)
			}
		}
		group := topology.ManifestOf(f.manifest).Group()
		if strings.Contains(f.log(), `"consumer_group":"`+group+`"`) != (group != "") {
			t.Errorf("the log does not name exactly the group %q:\n%s", group, f.log())
		}
		if log := f.log(); f.left() != 0 || !strings.Contains(log, "HTTP 500 Internal Server Error: no stock") {
			t.Errorf("%d messages are left, or the log lacks the answer:\n%s", f.left(), log)
		}
	})
}

func TestSequencedTopicKeepsOrder(t *testing.T) {
	t.Parallel()
	for name, on := range map[string]broker{"rabbitmq": onRabbitMQ, "kafka": onKafka} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, on, spec{retries: 2, sequenced: true})
			for _, body := range []string{"a", "b", "c"} {
				testkit.Must(t, f.publisher.Publish(t.Context(), redeliver.Outgoing{Body: []byte(body), OrderingKey: "customer 1"}))
			}
			f.serve(func(w http.ResponseWriter, _ request) {
				switch len(f.seen()) {
				case 1:
					w.WriteHeader(http.StatusInternalServerError)
				case 3:
					panic(http.ErrAbortHandler)
				}
			})
			f.start()
			f.untilMetric("acked_total", 3)
			f.stop()
			order := ""
			for _, r := range f.seen() {
				if order += r.body; r.header.Get("Redeliver-Ordering-Key") != "customer%201" {
					t.Errorf("the headers are %v", r.header)
				}
			}
			if order != "aabbc" {
				t.Errorf("the order is %s", order)
			}
		})
	}
}

// No answer that every message gets may empty the queue or cause a hot loop.
func TestWrongAnswersKeepTheBacklog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		on            broker
		status        int
		header, value string
	}{
		"a wrong route":          {onRedis, http.StatusNotFound, "Server", "test"},
		"a server error":         {onNATS, http.StatusInternalServerError, "Server", "test"},
		"a redirect":             {onRedis, http.StatusMovedPermanently, "Location", "/elsewhere"},
		"429 where defers count": {onSQS, http.StatusTooManyRequests, "Retry-After", "600"},
		"a maintenance page":     {onRabbitMQ, http.StatusServiceUnavailable, "Retry-After", "86400"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const backlog = 200
			// Slowing down begins after 64 different failures. Many retries keep that independent of the machine's speed.
			f := newFixture(t, c.on, spec{retries: 70})
			f.publish(numbers(0, backlog)...)
			f.serve(func(w http.ResponseWriter, r request) {
				if r.attempt == 0 {
					t.Error("a redirect was followed")
				}
				w.Header().Set(c.header, c.value)
				w.WriteHeader(c.status)
			})
			f.start()
			f.untilLog("every message fails: retries are slowed down")
			_, health := f.get("/readyz")
			if acked := f.metric("acked_total"); acked != 0 || len(f.dead()) > 0 || !strings.Contains(health, "degraded") {
				t.Errorf("%d acked, %d dead letters, health %s", acked, len(f.dead()), health)
			}
			f.stop()
		})
	}
}

// Too few messages fail to slow the consumer down, so each follows its schedule.
func TestWrongRouteGivesAShortQueueItsSchedule(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 2})
	bodies := numbers(0, 5)
	f.publish(bodies...)
	var previous sync.Map
	f.serve(func(w http.ResponseWriter, r request) {
		if at, retry := previous.Swap(r.body, time.Now()); retry && time.Since(at.(time.Time)) < delay/2 {
			t.Errorf("attempt %d of message %s did not wait", r.attempt, r.body)
		}
		w.WriteHeader(http.StatusNotFound)
	})
	f.start()
	f.untilDead(bodies...)
	f.untilLog("HTTP 404 Not Found")
	f.stop()
	for _, body := range bodies {
		f.wantAttempts(body, 1, 2, 3)
	}
}

func TestTimedOutRequestRunsOncePerAttempt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 1})
	f.publish("silent", "trickling")
	f.serve(func(w http.ResponseWriter, r request) {
		if r.body == "trickling" { // a 200 that never ends is no answer
			_ = http.NewResponseController(w).Flush()
		}
		<-t.Context().Done()
	})
	f.start("--timeout", "2s")
	f.untilDead("silent", "trickling")
	if n := f.metric("timed_out_total"); n != 4 {
		t.Errorf("%d requests timed out", n)
	}
	f.stop()
	f.wantAttempts("silent", 1, 2)
	f.wantAttempts("trickling", 1, 2)
	if log := f.log(); !strings.Contains(log, "lower --workers") {
		t.Errorf("a timeout has no advice: %s", log)
	}
	if log := f.log(); !strings.Contains(log, "the body of its HTTP 200 OK did not end") {
		t.Errorf("the log does not name the open body:\n%s", tail(log))
	}
}

func TestEndlessResponseIsCut(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	f.publish("body", "headers")
	f.serve(func(w http.ResponseWriter, r request) {
		chunk := strings.Repeat("x", 1<<20)
		if r.body == "headers" {
			w.Header().Set("Padding", chunk)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
		for err := error(nil); err == nil; {
			_, err = w.Write([]byte(chunk))
		}
	})
	f.start("--timeout", "1h")
	f.untilDead("body", "headers")
	f.stop()
	if log := f.log(); strings.Contains(log, strings.Repeat("x", 513)) {
		t.Errorf("the log has %d bytes", len(log))
	}
}

func TestPublishersCannotSetOurHeaders(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRabbitMQ, spec{retries: 1})
	const text, parent = "a\r\nRedeliver-Attempt: 9\x00\xff%é ", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	testkit.Must(t, f.publisher.Publish(t.Context(), redeliver.Outgoing{
		ID: "a\nb", Body: []byte("\x00\xff"), ContentType: "text/plain\r\nHost: other", ContentEncoding: "gzip",
		Headers: map[string]any{
			"note": []byte(text), "Redeliver-Attempt": "9", "two\r\nlines": "x", "huge": strings.Repeat("x", 50_000),
			"count": int32(7), "traceparent": parent,
		},
	}))
	f.serve(accept)
	f.start()
	f.untilMetric("acked_total", 1)
	f.stop()
	f.wantAttempts("\x00\xff", 1)
	h := f.seen()[0].header
	for name, want := range map[string]string{
		"Redeliver-Message-Id": "a%0Ab", "Content-Type": "application/octet-stream", "Content-Encoding": "",
		"Redeliver-Content-Encoding": "gzip", "Redeliver-Header-Redeliver-Attempt": "9", "Redeliver-Header-Count": "7",
		"Redeliver-Attempt": "1", "Redeliver-Headers-Omitted": "3", "Traceparent": parent,
	} {
		if got := strings.Join(h.Values(name), ","); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if got, _ := url.PathUnescape(h.Get("Redeliver-Header-Note")); got != text {
		t.Errorf("the note is %q", got)
	}
	for _, name := range []string{"Redeliver-Deadline", "Redeliver-First-Seen"} {
		if _, err := time.Parse(time.RFC3339, h.Get(name)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Only RabbitMQ has a property for it, and frameworks parse no JSON without it.
func TestContentTypeComesFromAHeader(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		f := newFixture(t, on, spec{})
		for _, name := range []string{"content-type", "Content-Type", "contentType", "content_type"} {
			out := redeliver.Outgoing{Body: []byte(name), Headers: map[string]any{name: "application/json"}}
			testkit.Must(t, f.publisher.Publish(t.Context(), out))
		}
		f.publish("none")
		f.serve(accept)
		f.start("--content-type", "text/csv")
		f.untilMetric("acked_total", 5)
		f.stop()
		for _, r := range f.seen() {
			want := "application/json"
			if r.body == "none" {
				want = "text/csv"
			}
			if got := r.header.Get("Content-Type"); got != want {
				t.Errorf("the header %s gave the type %q", r.body, got)
			}
		}
	})
}

func TestSignedRequestsOverASocket(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	key := []byte(strings.Repeat("k", 32))
	testkit.Must(t, os.WriteFile(filepath.Join(f.dir, "key"), []byte("whsec_"+base64.StdEncoding.EncodeToString(key)),
		0o600))
	short, err := os.MkdirTemp("", "") //nolint:usetesting // a socket's path has at most 104 bytes
	testkit.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(short) })
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", filepath.Join(short, "s"))
	testkit.Must(t, err)
	f.serveOn(listener, func(w http.ResponseWriter, _ request) {
		http.Error(w, "Cannot POST /orders?token=hunter2", http.StatusNotFound)
	})
	f.publish("a")
	f.start("--url", "http://app/orders?token=hunter2", "--unix-socket", listener.Addr().String(), "--secret-file", "key")
	f.untilDead("a")
	f.stop()
	h, mac := f.seen()[0].header, hmac.New(sha256.New, key)
	mac.Write([]byte("a." + h.Get("Webhook-Timestamp") + ".a"))
	if h.Get("Webhook-Id") != "a" || h.Get("Webhook-Signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
		t.Errorf("the headers are %v", h)
	}
	if log := f.log(); strings.Contains(log, "hunter2") || !strings.Contains(log, "Cannot POST /orders") {
		t.Errorf("the log has the token, or lacks the answer:\n%s", log)
	}
}

func TestRequestsOverTLS(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("needs SSL_CERT_FILE")
	}
	f := newFixture(t, onRedis, spec{retries: 0})
	server := httptest.NewTLSServer(http.HandlerFunc(echoID))
	defer server.Close()
	f.publish(numbers(0, 20)...)
	f.start("--url", server.URL)
	f.untilLog("certificate signed by unknown authority")
	f.stop()

	file := filepath.Join(f.dir, "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	testkit.Must(t, os.WriteFile(file, certificate, 0o600))
	f.env = append(slices.Clone(f.env), "SSL_CERT_FILE="+file)
	f.start("--url", server.URL, "--ready-url", "/ready")
	f.untilMetric("acked_total", 20)
	f.stop()
}

func TestAlertRulesFindTheirMetrics(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{})
	f.start()
	f.untilReadiness(http.StatusServiceUnavailable)
	_, metrics := f.get("/metrics")
	rules, err := os.ReadFile("../../../monitoring/prometheus.rules.yml")
	testkit.Must(t, err)
	names := regexp.MustCompile(`\b(redeliver|messaging)_[a-z_]+`).FindAllString(string(rules), -1)
	for _, name := range names {
		needsConsumer := name == "redeliver_target" || name == "redeliver_policy"
		if !needsConsumer && !strings.Contains(metrics, "# TYPE "+name+" ") &&
			!strings.Contains(metrics, ","+name+`="`) {
			t.Errorf("%s is not in:\n%s", name, metrics)
		}
	}
	if len(names) == 0 {
		t.Error("the rules have no metrics")
	}
	f.stop()
}

func TestExamples(t *testing.T) {
	t.Parallel()
	for program, file := range map[string]string{"python3": "handler.py", "node": "handler.mjs"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, onNATS, spec{retries: 3})
			for _, body := range []string{`{"id":"17"}`, `{"id":`, `[]`} {
				testkit.Must(t, f.publisher.Publish(t.Context(), redeliver.Outgoing{Body: []byte(body)}))
			}
			f.start()
			_, port, _ := net.SplitHostPort(f.address)
			example := "../../../examples/sidecar/" + file
			app, err := testproc.Start(filepath.Join(f.dir, "app"), "env", "PORT="+port, program, example)
			testkit.Must(t, err)
			t.Cleanup(func() { app.Stop(os.Kill) })
			testkit.Must(t, app.AwaitLog(t.Context(), "order 17, attempt 1", 1))
			f.untilDead(`{"id":`, `[]`)
			f.untilMetric("acked_total", 1)
			if n := f.metric("retried_total"); n != 0 {
				t.Errorf("%d retries:\n%s", n, app.Log())
			}
			f.stop()
		})
	}
}
