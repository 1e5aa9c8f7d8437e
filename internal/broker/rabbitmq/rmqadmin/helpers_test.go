package rmqadmin

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	testUser     = "terraform"
	testPassword = "pa55-word-that-must-not-show"
)

// fakeBroker is a management API that answers what a test says, and records what it was asked.
type fakeBroker struct {
	*httptest.Server
	mu   sync.Mutex
	seen []string
}

// fake starts a server.
func fake(t *testing.T, handle http.HandlerFunc) *fakeBroker {
	t.Helper()
	f := &fakeBroker{}
	f.Server = httptest.NewServer(f.recorded(handle))
	t.Cleanup(f.Close)
	return f
}

func (f *fakeBroker) recorded(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		f.seen = append(f.seen, r.Method+" "+r.RequestURI)
		f.mu.Unlock()
		handle(w, r)
	})
}

func (f *fakeBroker) requests() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string(nil), f.seen...)
}

// count is how many requests were seen.
func (f *fakeBroker) count() int { return len(f.requests()) }

// reply writes a JSON answer.
func reply(w http.ResponseWriter, status int, body string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = fmt.Fprint(w, body)
}

const objectNotFound = `{"error":"Object Not Found","reason":"Not Found"}`

// readableVHost answers the request that checks whether vhost "v" is readable, and reports whether r was that request.
func readableVHost(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodGet || r.URL.Path != "/api/exchanges/v/amq.direct" {
		return false
	}
	reply(w, http.StatusOK, `{"name":"amq.direct","vhost":"v","type":"direct"}`)
	return true
}

const queueJSON = `{"name":"q","vhost":"v","type":"quorum","durable":true,"auto_delete":false,"exclusive":false,"arguments":{"x-queue-type":"quorum","x-message-ttl":9007199254740993}}`

// newClient returns a client that records its pauses between tries instead of waiting.
func newClient(t *testing.T, change func(*Config), endpoints ...string) (*Client, *[]time.Duration) {
	t.Helper()
	cfg := Config{Endpoints: endpoints, Username: testUser, Password: testPassword, RequestTimeout: 5 * time.Second}
	if change != nil {
		change(&cfg)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	var mu sync.Mutex
	waits := &[]time.Duration{}
	c.pause = func(ctx context.Context, d time.Duration) error {
		mu.Lock()
		defer mu.Unlock()
		*waits = append(*waits, d)
		return ctx.Err()
	}
	return c, waits
}

// live returns a client of the real broker, and a new vhost.
func live(t *testing.T, change func(*Config)) (*Client, *rmqtest.Broker, string) {
	t.Helper()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	return liveClient(t, b, change), b, vhost
}

func liveClient(t *testing.T, b *rmqtest.Broker, change func(*Config)) *Client {
	t.Helper()
	cfg := Config{Endpoints: []string{b.ManagementURL()}, Username: b.Username(), Password: b.Password()}
	if change != nil {
		change(&cfg)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// beforeCountWait calls do each time that the client is about to wait for a queue's next count.
func beforeCountWait(c *Client, do func(context.Context)) {
	c.newCountInterval += time.Nanosecond // no other pause has this length

	pause := c.pause
	c.pause = func(ctx context.Context, d time.Duration) error {
		if d == c.newCountInterval {
			do(ctx)
		}
		return pause(ctx, d)
	}
}

// forbidCountWaits fails the test if the client waits for a queue's next count.
func forbidCountWaits(t *testing.T, c *Client) {
	t.Helper()
	report := sync.OnceFunc(func() { t.Error("the client waits for a new count") })
	beforeCountWait(c, func(context.Context) { report() })
}

// makeQueue creates a queue with args and the arguments that its type needs.
func makeQueue(t *testing.T, c *Client, vhost, name string, kind topology.QueueType, args topology.Arguments) {
	t.Helper()
	all := topology.Arguments{rmqtopology.ArgQueueType: string(kind)}
	for key, value := range args {
		all[key] = value
	}
	testkit.Must(t, c.CreateQueue(t.Context(), vhost, rmqtopology.Queue{Name: name, Type: kind, Arguments: all}))
}

func makeExchange(t *testing.T, c *Client, vhost, name, kind string) {
	t.Helper()
	testkit.Must(t, c.CreateExchange(t.Context(), vhost, LiveExchange{Name: name, Type: kind, Durable: true}))
}

func bindingTo(source, queue, key string) rmqtopology.Binding {
	return rmqtopology.Binding{Source: source, Destination: queue, DestinationType: toQueue, RoutingKey: key}
}

func bind(t *testing.T, c *Client, vhost string, bindings ...rmqtopology.Binding) {
	t.Helper()
	for _, b := range bindings {
		testkit.Must(t, c.Bind(t.Context(), vhost, b))
	}
}

func discardLog() *log.Logger { return log.New(io.Discard, "", 0) }
