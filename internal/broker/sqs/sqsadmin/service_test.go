package sqsadmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// answer is what the scripted service says to a request.
type answer struct {
	// code is the error code, or "" for success.
	code, message string
	body          any
	// server is the header Server.
	server string
}

// service is a scripted SQS, for behaviour that no emulator has. The last answer of an operation repeats.
type service struct {
	*httptest.Server
	t       *testing.T
	mu      sync.Mutex
	scripts map[string][]answer
	calls   []string
	inputs  map[string][]map[string]any
}

func newService(t *testing.T, scripts map[string][]answer) *service {
	t.Helper()
	s := &service{t: t, scripts: scripts, inputs: map[string][]map[string]any{}}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
	var input map[string]any
	switch err := json.NewDecoder(r.Body).Decode(&input); {
	case errors.Is(err, io.ErrUnexpectedEOF): // the client cancelled the request
		return
	case err != nil:
		s.t.Errorf("%s: %v", operation, err)
	}
	s.mu.Lock()
	s.calls = append(s.calls, operation)
	s.inputs[operation] = append(s.inputs[operation], input)
	next := answer{body: map[string]any{}}
	if script := s.scripts[operation]; len(script) > 0 {
		next = script[0]
		if len(script) > 1 {
			s.scripts[operation] = script[1:]
		}
	}
	s.mu.Unlock()
	w.Header().Set("Content-Type", "application/x-amz-json-1.0")
	w.Header().Set("Server", next.server)
	if next.code != "" {
		if next.code == "QueueDoesNotExist" {
			w.Header().Set("X-Amzn-Query-Error", "AWS.SimpleQueueService.NonExistentQueue;Sender")
		}
		w.WriteHeader(http.StatusBadRequest)
		next.body = map[string]any{"__type": "com.amazonaws.sqs#" + next.code, "message": next.message}
	}
	if err := json.NewEncoder(w).Encode(next.body); err != nil {
		s.t.Error(err)
	}
}

// count is how often an operation was called.
func (s *service) count(operation string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, call := range s.calls {
		if call == operation {
			n++
		}
	}
	return n
}

// client returns a client of the scripted service, with very short pauses.
func (s *service) client(log *lines) *Client {
	s.t.Helper()
	once := 0
	c, err := New(s.t.Context(), Config{Region: "eu-west-1", Endpoint: s.URL, AccessKey: "key", SecretKey: "secret", Account: "123456789012", MaxRetries: &once, Progressf: log.add})
	if err != nil {
		s.t.Fatal(err)
	}
	c.timing = timing{
		initialPause: time.Millisecond, maxPause: time.Millisecond, recreatePause: time.Millisecond,
		countPause:  time.Millisecond,
		propagation: time.Minute,
	}
	return c
}

// orders is a queue at the scripted service.
func (s *service) orders() Address {
	id := sqstopology.Identity{Topic: "orders", Region: "eu-west-1", Account: "123456789012"}
	return Address{Name: "orders", URL: id.URL("orders", s.URL), ARN: id.ARN("orders")}
}

// lines are a log.
type lines struct {
	mu   sync.Mutex
	text []string
}

func (l *lines) add(_ context.Context, msg string, fields map[string]any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, fmt.Sprint(msg, fields))
}

// has reports whether a line has all of the texts in it.
func (l *lines) has(texts ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.text, func(line string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) })
	})
}

// attributes is the answer to GetQueueAttributes.
func attributes(pairs ...string) answer {
	return answer{body: map[string]any{"Attributes": mapped(pairs)}}
}

// tagged is the answer to ListQueueTags.
func tagged(pairs ...string) answer { return answer{body: map[string]any{"Tags": mapped(pairs)}} }

func mapped(pairs []string) map[string]string {
	values := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		values[pairs[i]] = pairs[i+1]
	}
	return values
}

// missing is the response to any request for a missing queue.
func missing() answer {
	return answer{code: "QueueDoesNotExist", message: "The specified queue does not exist."}
}

// mentions fails the test unless an error has all of the texts in it.
func mentions(t *testing.T, err error, texts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want %q", texts)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q is not in: %v", text, err)
		}
	}
}
