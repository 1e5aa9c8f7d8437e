package rmqadmin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

func TestRetries(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		statuses   []int // one after the other, then 200
		maxRetries int
		requests   int
		succeeds   bool
	}{
		"at once":               {nil, 0, 1, true},
		"500":                   {[]int{500}, 0, 2, true},
		"502, 503, 504, 429":    {[]int{502, 503, 504, 429}, 0, 5, true},
		"one more than allowed": {[]int{500, 500, 500, 500, 500}, 0, 5, false},
		"none allowed":          {[]int{500}, -1, 1, false},
		"two allowed":           {[]int{503, 503, 503}, 2, 3, false},
		"400":                   {[]int{400}, 0, 1, false},
		"401":                   {[]int{401}, 0, 1, false},
		"403":                   {[]int{403}, 0, 1, false},
		"405":                   {[]int{405}, 0, 1, false},
		"408":                   {[]int{408}, 0, 1, false},
		"409":                   {[]int{409}, 0, 1, false},
		"412":                   {[]int{412}, 0, 1, false},
		"302":                   {[]int{302}, 0, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var n atomic.Int64
			f := fake(t, func(w http.ResponseWriter, _ *http.Request) {
				if i := int(n.Add(1)); i <= len(tc.statuses) {
					reply(w, tc.statuses[i-1], `{"error":"some_error","reason":"some reason"}`)
					return
				}
				reply(w, http.StatusOK, queueJSON)
			})
			c, waits := newClient(t, func(cfg *Config) { cfg.MaxRetries = tc.maxRetries }, f.URL)
			_, err := c.Queue(t.Context(), "v", "q")
			if (err == nil) != tc.succeeds || f.count() != tc.requests || len(*waits) != tc.requests-1 {
				t.Fatalf("after %d requests and %d waits: %v", f.count(), len(*waits), err)
			}
			var e *Error
			if err != nil && (!errors.As(err, &e) || e.Status != tc.statuses[len(tc.statuses)-1]) {
				t.Errorf("error: %#v", err)
			}
			for i, wait := range *waits {
				if limit := min(maxBackoff, initialBackoff<<i); wait < limit/2 || wait > limit {
					t.Errorf("wait %d is %s, want %s to %s", i, wait, limit/2, limit)
				}
			}
		})
	}
}

func TestDeclarationOutlastsAStalledNode(t *testing.T) {
	t.Parallel()
	var declarations atomic.Int64
	f := fake(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && declarations.Add(1) == 1 {
			reply(w, http.StatusBadRequest, `{"error":"bad_request","reason":"Cannot declare quorum queue 'q' in vhost 'v' `+
				`on node 'n1@localhost' with leader on node 'n1@localhost': cluster_not_formed"}`)
			return
		}
		w.WriteHeader(http.StatusCreated)
	})

	c, _ := newClient(t, nil, f.URL)
	outcome, err := c.DeclareQueue(t.Context(), "v", rmqtopology.Queue{Name: "q", Type: rmqtopology.Quorum})
	if err != nil || outcome != Created || declarations.Load() != 2 {
		t.Errorf("got %v and %v after %d declarations", outcome, err, declarations.Load())
	}
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]struct {
		atLeast, atMost time.Duration
		givesUp         bool
	}{
		"7":     {7 * time.Second, 7 * time.Second, false},
		"30":    {30 * time.Second, 30 * time.Second, false},
		"31":    {0, 0, true},
		"0":     {initialBackoff / 2, initialBackoff, false},
		"-5":    {initialBackoff / 2, initialBackoff, false},
		"later": {initialBackoff / 2, initialBackoff, false},
		time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat): {initialBackoff / 2, initialBackoff, false},
		time.Now().Add(time.Hour).UTC().Format(http.TimeFormat):  {0, 0, true},
	} {
		t.Run(header, func(t *testing.T) {
			t.Parallel()
			first := true
			f := fake(t, func(w http.ResponseWriter, _ *http.Request) {
				if first {
					first = false
					w.Header().Set("Retry-After", header)
					reply(w, http.StatusTooManyRequests, "{}")
					return
				}
				reply(w, http.StatusOK, queueJSON)
			})
			c, waits := newClient(t, nil, f.URL)
			_, err := c.Queue(t.Context(), "v", "q")
			if want.givesUp {
				if err == nil || len(*waits) != 0 || !strings.Contains(err.Error(), "asks for a pause") {
					t.Fatalf("waits %v, error %v", *waits, err)
				}
				return
			}
			if err != nil || len(*waits) != 1 || (*waits)[0] < want.atLeast || (*waits)[0] > want.atMost {
				t.Fatalf("waits %v, error %v", *waits, err)
			}
		})
	}
}

func TestRetryAfterAsADate(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	header := http.Header{"Retry-After": {"Mon, 04 May 2026 12:00:20 GMT"}}
	if got := retryAfter(header, now); got != 20*time.Second {
		t.Error(got)
	}
	if got := retryAfter(header, now.Add(time.Minute)); got != 0 {
		t.Error(got)
	}
}

// queueReads counts the requests for queues, without those that look for the majority.
func (f *fakeBroker) queueReads() int {
	return strings.Count(strings.Join(f.requests(), " "), "/api/queues/")
}

func TestFailover(t *testing.T) {
	t.Parallel()
	dead := "http://" + testproc.DeadAddress(t)
	broken := fake(t, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusServiceUnavailable, "<html>no backend</html>")
	})
	good := fake(t, func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, queueJSON) })
	c, waits := newClient(t, nil, dead, broken.URL, good.URL)
	for range 3 {
		if _, err := c.Queue(t.Context(), "v", "q"); err != nil {
			t.Fatal(err)
		}
	}
	if len(*waits) != 0 {
		t.Errorf("waited before trying another endpoint: %v", *waits)
	}
	if broken.queueReads() != 1 || good.queueReads() != 3 {
		t.Errorf("requests to the broken one: %q (want 1), to the good one: %q (want 3, it is remembered)",
			broken.requests(), good.requests())
	}
}

func TestFailoverEndsWithTheFirstRealAnswer(t *testing.T) {
	t.Parallel()
	refusing := fake(t, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusUnauthorized, `{"error":"not_authorized","reason":"Login failed"}`)
	})
	other := fake(t, func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, queueJSON) })
	c, _ := newClient(t, nil, refusing.URL, other.URL)
	if _, err := c.Queue(t.Context(), "v", "q"); !errors.Is(err, ErrCredentials) || other.count() != 0 {
		t.Errorf("other endpoint asked %d times, error %v", other.count(), err)
	}
}

func TestTooManyRequestsDoesNotMoveOn(t *testing.T) {
	t.Parallel()
	limited := fake(t, func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusTooManyRequests, "") })
	other := fake(t, func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, queueJSON) })
	c, waits := newClient(t, func(cfg *Config) { cfg.MaxRetries = 2 }, limited.URL, other.URL)
	_, err := c.Queue(t.Context(), "v", "q")
	if err == nil || limited.queueReads() != 3 || other.count() != 0 || len(*waits) != 2 {
		t.Errorf("limited %d, other %d, waits %v, error %v", limited.count(), other.count(), *waits, err)
	}
}

func TestUnreachable(t *testing.T) {
	t.Parallel()
	dead := "http://" + testproc.DeadAddress(t)
	c, waits := newClient(t, nil, dead, "http://host.invalid:15672/prefix/")
	_, err := c.Queue(t.Context(), "v", "q")
	var e *UnreachableError
	if !errors.As(err, &e) || len(e.Causes) != 2 || e.Tries != 1+DefaultMaxRetries || len(*waits) != DefaultMaxRetries {
		t.Fatalf("error %#v, waits %v", err, *waits)
	}
	for _, want := range []string{
		dead, "http://host.invalid:15672/prefix", "nothing listens on this port",
		`read queue "q" in vhost "v"`, "5 tries",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in the error: %v", want, err)
		}
	}
}

func TestRequestTimeout(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	stuck := fake(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	defer close(release)
	good := fake(t, func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, queueJSON) })
	quick := func(cfg *Config) { cfg.RequestTimeout, cfg.MaxRetries = 200*time.Millisecond, 1 }
	c, _ := newClient(t, quick, stuck.URL)
	_, err := c.Queue(t.Context(), "v", "q")
	var e *UnreachableError
	if !errors.As(err, &e) || e.Tries != 2 || !strings.Contains(err.Error(), "no answer within 200ms") {
		t.Errorf("error: %v", err)
	}
	c, _ = newClient(t, func(cfg *Config) { cfg.RequestTimeout = 200 * time.Millisecond }, stuck.URL, good.URL)
	if _, err := c.Queue(t.Context(), "v", "q"); err != nil {
		t.Errorf("with another endpoint: %v", err)
	}
}

// TestTimeoutIncludesTheBody: a server that sends headers and then hangs.
func TestTimeoutIncludesTheBody(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	stuck := fake(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "1000")
		w.WriteHeader(http.StatusOK)
		w.(http.Flusher).Flush()
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	defer close(release)
	c, _ := newClient(t, func(cfg *Config) { cfg.RequestTimeout, cfg.MaxRetries = 50*time.Millisecond, -1 }, stuck.URL)
	if _, err := c.Queue(t.Context(), "v", "q"); err == nil || !strings.Contains(err.Error(), "no answer within 50ms") {
		t.Error(err)
	}
}

func TestCancellationIsPrompt(t *testing.T) {
	t.Parallel()
	started, release := make(chan struct{}, 100), make(chan struct{})
	defer close(release)
	f := fake(t, func(_ http.ResponseWriter, r *http.Request) {
		started <- struct{}{}
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	failing := fake(t, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusInternalServerError, "")
	})
	for name, server := range map[string]*fakeBroker{"while a request runs": f, "between tries": failing} {
		// A request and a pause last for an hour, so only the cancellation can end the call.
		c, _ := newClient(t, func(cfg *Config) { cfg.RequestTimeout = time.Hour }, server.URL, server.URL)
		c.pause = func(ctx context.Context, _ time.Duration) error {
			started <- struct{}{}
			return sleep.For(ctx, time.Hour)
		}

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			_, err := c.Queue(ctx, "v", "q")
			done <- err
		}()
		<-started
		cancel()
		testkit.WaitFor(t, func() (bool, string) { return len(done) > 0, name + ": the call continues" })

		err := <-done
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
		var e *Error
		if !errors.As(err, &e) || e.Object != `queue "q"` {
			t.Errorf("%s: %#v", name, err)
		}
	}
}

func TestDeadlineIsNotSpentOnWaiting(t *testing.T) {
	t.Parallel()
	f := fake(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "20")
		reply(w, http.StatusServiceUnavailable, "")
	})
	c, waits := newClient(t, nil, f.URL)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := c.Queue(ctx, "v", "q")
	var e *Error
	if !errors.As(err, &e) || e.Status != http.StatusServiceUnavailable || len(*waits) != 0 {
		t.Errorf("waits %v, error %v", *waits, err)
	}
}

func TestConnectionsAreKept(t *testing.T) {
	t.Parallel()
	addresses := make(chan string, 100)
	f := fake(t, func(w http.ResponseWriter, r *http.Request) {
		addresses <- r.RemoteAddr
		if r.Close {
			t.Error("the client asks to close the connection")
		}
		reply(w, http.StatusOK, queueJSON)
	})
	// The clock stands still, because net/http drops a connection if its writing goroutine is 50 ms late.
	synctest.Test(t, func(t *testing.T) {
		c, _ := newClient(t, nil, f.URL)
		for range 20 {
			testkit.Must(t, second(c.Queue(t.Context(), "v", "q")))
		}
	})
	first := <-addresses
	for range 19 {
		if got := <-addresses; got != first {
			t.Fatalf("a second connection: %s, %s", first, got)
		}
	}
}

func second[T any](_ T, err error) error { return err }

// TestLostAnswers checks a declaration's outcome if the response to its first try was lost.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		first   string
		answers []int
		want    Outcome
	}{
		"nothing lost, made":           {"", []int{201}, Created},
		"nothing lost, there before":   {"", []int{204}, Existed},
		"connection broken, then 204":  {"hangup", []int{204}, Unknown},
		"connection broken, then 201":  {"hangup", []int{201}, Created},
		"gateway timeout, then 204":    {"504", []int{204}, Unknown},
		"too many requests, then 204":  {"429", []int{204}, Existed},
		"connection refused, then 204": {"refused", []int{204}, Existed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			f := fake(t, func(w http.ResponseWriter, _ *http.Request) {
				first := requests.Add(1) == 1
				switch {
				case first && tc.first == "hangup":
					panic(http.ErrAbortHandler)
				case first && tc.first != "" && tc.first != "refused":
					status, _ := strconv.Atoi(tc.first)
					w.WriteHeader(status)
				default:
					w.WriteHeader(tc.answers[0])
				}
			})
			endpoints := []string{f.URL}
			if tc.first == "refused" {
				dead := "http://" + testproc.DeadAddress(t)
				endpoints = []string{dead, f.URL}
			}
			c, _ := newClient(t, nil, endpoints...)
			got, err := c.DeclareQueue(t.Context(), "v", rmqtopology.Queue{Name: "q"})
			if err != nil || got != tc.want {
				t.Errorf("got %v, %v; want %v", got, err, tc.want)
			}
		})
	}
}

// TestRetriedDeleteIsSuccess: the first try deleted, its answer was lost, and the second finds nothing.
func TestRetriedDeleteIsSuccess(t *testing.T) {
	t.Parallel()
	var deletes atomic.Int32
	f := fake(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case readableVHost(w, r):
		case deletes.Add(1) == 1:
			panic(http.ErrAbortHandler)
		default:
			reply(w, http.StatusNotFound, objectNotFound)
		}
	})
	c, _ := newClient(t, nil, f.URL)
	testkit.Must(t, c.DeleteQueue(t.Context(), "v", "q"))
	if want := []string{"DELETE /api/queues/v/q", "DELETE /api/queues/v/q", "GET /api/exchanges/v/amq.direct"}; !slices.Equal(f.requests(), want) {
		t.Errorf("requests: %q", f.requests())
	}
}

func TestVHostDeletedWhileListed(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/vhosts" {
			_, _ = w.Write([]byte(`[[],{"name":"/"}]`))
		} else {
			_, _ = w.Write([]byte(`{"name":"admin","tags":["administrator"]}`))
		}
	}))
	defer server.Close()
	c, _ := newClient(t, nil, server.URL)
	if live, err := c.LiveVHosts(t.Context()); err != nil || len(live) != 1 {
		t.Errorf("got %v, %v", live, err)
	}
	if all, err := c.listVHosts(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("got %v, %v", all, err)
	}
}

func TestOnlyATokenThatCanChangeIsTriedAgain(t *testing.T) {
	t.Parallel()
	for isFixed, wantPauses := range map[bool]int{true: 0, false: DefaultMaxRetries} {
		f := fake(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/q") {
				reply(w, http.StatusOK, queueJSON)
			} else {
				reply(w, http.StatusUnauthorized, `{"error":"not_authorized"}`)
			}
		})
		c, pauses := newClient(t, func(cfg *Config) {
			cfg.Username, cfg.Password = "", ""
			cfg.Token, cfg.IsTokenFixed = func() (string, error) { return "token", nil }, isFixed
		}, f.URL)
		if _, err := c.Queue(t.Context(), "v", "q"); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Queue(t.Context(), "v", "later"); err == nil || len(*pauses) != wantPauses {
			t.Errorf("fixed %t: %d pauses, error %v", isFixed, len(*pauses), err)
		}
	}
}
