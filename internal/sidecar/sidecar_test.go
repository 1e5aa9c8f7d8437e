package sidecar

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func configured(t testing.TB, change func(*Config)) (*Sidecar, error) {
	t.Helper()
	m, err := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: "shop"}, DeadLetterQueue: "orders-dlq",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Second}},
	}.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{
		URL: "http://127.0.0.1:8080/?key=hunter2", Timeout: time.Second, OrderingHeader: redeliver.OrderingKeyHeader,
		RejectOn: []int{422}, ParkOn: []int{415}, Consumer: consumer.WithDefaults(redeliver.Config{}),
	}
	change(&cfg)
	g, err := New(cfg, m)
	if err != nil {
		return nil, err
	}
	return g[0], nil
}

func valid(t testing.TB) *Sidecar {
	t.Helper()
	s, err := configured(t, func(*Config) {})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestBadSettingsAreRefused(t *testing.T) {
	t.Parallel()
	to := func(url string) func(*Config) { return func(c *Config) { c.URL = url } }
	for _, c := range []struct {
		want   string
		change func(*Config)
	}{
		{"--url contains credentials", to("http://user:hunter2@127.0.0.1/")},
		{"--url contains credentials", to("http://user:hunter2/#@127.0.0.1/")},
		{"--url is not an HTTP URL", to("127.0.0.1:8080/hunter2")},
		{"--url is not an HTTP URL", to("http://127.0.0.1:hunter2/")},
		{"--url is not an HTTP URL", to("http://127.0.0.1:99999/")},
		{"--url is not an HTTP URL", to("")},
		{"--url is not a loopback address", to("http://localhost.invalid/?key=hunter2")},
		{"--ready-url is not a loopback address", func(c *Config) { c.ReadyURL = "http://app.invalid/" }},
		{"--secret-file does not contain", func(c *Config) { c.Secret = secret.Fixed("hunter2") }},
		{"--secret-file does not contain", func(c *Config) { c.Secret = secret.Fixed("") }},
		{"cannot have 404", func(c *Config) { c.RejectOn = []int{404} }},
		{"cannot have 500", func(c *Config) { c.ParkOn = []int{500} }},
		{"both have 422", func(c *Config) { c.ParkOn = []int{422} }},
		{"--timeout is 1h0m0s", func(c *Config) { c.Timeout = time.Hour }},
		{"--content-type is", func(c *Config) { c.ContentType = "json" }},
		{"--content-type is", func(c *Config) { c.ContentType = "a/b\r\nHost: other" }},
		{"contradicts", func(c *Config) { c.AllowMissingID, c.RequireID = true, true }},
		{"invalid name", func(c *Config) { c.Headers = []Header{{Name: "Bearer hunter2"}} }},
		{"not one line", func(c *Config) { c.Headers = []Header{{Name: "Key", Value: "hunter2\r\nHost: other"}} }},
		{"set for each message", func(c *Config) { c.Headers = []Header{{Name: "redeliver-attempt", Value: "1"}} }},
		{"--workers is 0", func(c *Config) { c.Consumer.Workers = 0 }},
		{"add --workers-per-key", func(c *Config) { c.KeyHeader = "customer" }},
		{"add --key-header", func(c *Config) { c.Consumer.KeyLimit.Workers = 1 }},
		{"--workers-per-key is 99", func(c *Config) { c.KeyHeader, c.Consumer.KeyLimit.Workers = "customer", 99 }},
		{"--ordering-header has no effect", func(c *Config) { c.OrderingHeader = "customer" }},
	} {
		_, err := configured(t, c.change)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q and no secret", err, c.want)
		}
	}
}

func TestOutcome(t *testing.T) {
	t.Parallel()
	s := valid(t)
	for r, want := range map[response]string{
		{status: 204}:                   "ack",
		{status: 200, outcome: "ack"}:   "ack",
		{status: 500, outcome: "ack"}:   "retry: HTTP 500 Internal Server Error",
		{status: 200, outcome: "retry"}: "retry: HTTP 200 OK",
		{status: 200, outcome: "drop"}:  "retry: HTTP 200 OK (Redeliver-Outcome is not retry, defer, reject or park)",
		{status: 422, outcome: "defer"}: "defer",
		{status: 422}:                   "reject: HTTP 422 Unprocessable Entity",
		{status: 415}:                   "park: HTTP 415 Unsupported Media Type",
		{status: 400}:                   "retry: HTTP 400 Bad Request",
		{status: 429, retryAfter: "7"}:  "defer after 7s",
		{status: 599, retryAfter: "7"}:  "retry after 7s: HTTP 599",
		{status: 599, retryAfter: "-7"}: "retry: HTTP 599",

		{status: 599, retryAfter: "99999999999999999999"}:          "retry after 24h0m0s: HTTP 599",
		{status: 599, retryAfter: "Fri, 31 Dec 9999 23:59:59 GMT"}: "retry after 24h0m0s: HTTP 599",
		{status: 599, retryAfter: "Sun, 06 Nov 1994 08:49:37 GMT"}: "retry: HTTP 599",
		{status: 599, body: "\x1b[0m a\r\n\xff /?key=hunter2"}:     "retry: HTTP 599: [0m a ? /?...",
	} {
		if got := s.outcome(r).String(); got != want {
			t.Errorf("%+v: got %q, want %q", r, got, want)
		}
	}
}

// The consumer dead-letters a message that would expire while it waits.
func TestRetryAfterFitsTheRetention(t *testing.T) {
	t.Parallel()
	spec := sqstopology.Spec{
		Identity:        sqstopology.Identity{Topic: "orders", Region: "us-east-1", Account: "123456789012"},
		Retry:           topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Second}},
		DeadLetterQueue: "orders-dlq", Endpoint: "http://127.0.0.1:1",
	}
	spec.Retention = time.Hour
	m, err := spec.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSidecar(m, valid(t).cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	for f := (consumer.Facts{AgeKnown: true}); f.RetryCount < m.Retry.MaxRetries; f.RetryCount++ {
		a := s.policy.Load().Decide(f, s.outcome(response{status: 503, retryAfter: "3600"}))
		if a.Fate != consumer.FateRetried {
			t.Fatalf("after %d retries, the message is %s: %s", f.RetryCount, a.Fate, a.Cause)
		}
		f.Age += a.Delay
	}
}

func FuzzOutcome(f *testing.F) {
	f.Add(503, "Retry", "120", "a\r\nb\xff")
	s := valid(f)
	f.Fuzz(func(t *testing.T, status int, outcome, retryAfter, body string) {
		o := s.outcome(response{status: status, outcome: outcome, retryAfter: retryAfter, body: body})
		text := o.String()
		if o.Kind() == redeliver.OutcomeAck && (status < 200 || status > 299) || o.Delay() > maxRetryAfter ||
			len(text) > maxErrorText+200 || !utf8.ValidString(text) || strings.ContainsAny(text, "\r\n\x1b") {
			t.Errorf("the outcome is %q", text)
		}
	})
}

// FuzzHeader checks that any message makes a request that common servers accept.
func FuzzHeader(f *testing.F) {
	f.Add("note", "a b", 1)
	f.Add("a\r\nb", "\r\nHost: x\x00\xff", 3)
	f.Add("many", "", 500)
	f.Add("large", strings.Repeat("\n", 3000), 2)
	f.Add("huge", strings.Repeat("\n", 7000), 1)
	s := valid(f)
	standard := []string{"User-Agent", "Accept", "Content-Length", "Content-Type", "Traceparent", "Tracestate"}
	f.Fuzz(func(t *testing.T, name, value string, count int) {
		m := &redeliver.Message{
			ID: value, ContentType: value, ContentEncoding: value, OriginalRoutingKey: value,
			Headers: map[string]any{"traceparent": value, "tracestate": value},
		}
		for i := range min(count, 500) {
			m.Headers[name+strings.Repeat("x", i)] = value
		}
		var written bytes.Buffer
		if err := s.request(t.Context(), m, s.app.credentials(), time.Now()).Write(&written); err != nil {
			t.Fatal(err)
		}
		wire := written.Bytes()
		request, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(wire)))
		if err != nil {
			t.Fatalf("%v:\n%s", err, wire)
		}
		// The request line, Host and the blank line are the others.
		h, lines := request.Header, 3
		for name, values := range h {
			if lines += len(values); bytes.Count(wire, []byte("\r\n"+name+": ")) != len(values) {
				t.Errorf("the lines of %q are not canonical:\n%s", name, wire)
			}
			if !strings.HasPrefix(name, "Redeliver-") && !slices.Contains(standard, name) {
				t.Errorf("the message has set the header %q", name)
			}
		}
		if len(wire) > 7<<10 || lines > 90 || bytes.Count(wire, []byte("\n")) != lines || h.Get("Content-Type") == "" {
			t.Errorf("the headers are:\n%s", wire)
		}
		for name, values := range h {
			if !headerName.MatchString(name) || name != http.CanonicalHeaderKey(name) ||
				strings.ContainsFunc(strings.Join(values, ""), func(r rune) bool { return r < ' ' || r > '~' }) {
				t.Errorf("%q is %q", name, values)
			}
			got, _ := url.PathUnescape(values[0])
			if strings.HasPrefix(name, "Redeliver-Header-") && got != value {
				t.Errorf("%s decodes as %q", name, got)
			}
		}
	})
}

func TestAnswerDuringAnUploadCounts(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
		_ = conn.Close()
	}))
	defer server.Close()
	s, err := configured(t, func(c *Config) { c.URL = server.URL })
	if err != nil {
		t.Fatal(err)
	}
	m := &redeliver.Message{Body: make([]byte, 5<<20)}
	for range 30 {
		if r, _, err := s.app.client.do(s.request(t.Context(), m, s.app.credentials(), time.Now())); r.status != 413 {
			t.Fatalf("got status %d and %v", r.status, err)
		}
	}
}
