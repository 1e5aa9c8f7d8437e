package rmqadmin

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

const allTries = 1 + DefaultMaxRetries

// restartingBroker drops requests without an answer while it is down.
type restartingBroker struct {
	t      *testing.T
	client *Client
	// downFor is how many further requests get no answer, and startingFor how many then get a 500.
	downFor, startingFor atomic.Int64
}

func newRestartingBroker(t *testing.T) *restartingBroker {
	t.Helper()
	b := &restartingBroker{t: t}
	f := fake(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // net/http resends a request that fails on a reused connection
		switch {
		case b.downFor.Add(-1) >= 0:
			panic(http.ErrAbortHandler)
		case b.startingFor.Add(-1) >= 0:
			reply(w, http.StatusInternalServerError, "")
		default:
			reply(w, http.StatusOK, queueJSON)
		}
	})
	b.client, _ = newClient(t, nil, f.URL)
	return b
}

// expect makes calls one after the other. Each must send this many requests, and have this result.
func (b *restartingBroker) expect(calls int, requests int64, succeeds bool) {
	b.t.Helper()
	for i := range calls {
		before := b.client.Requests()
		_, err := b.client.Queue(b.t.Context(), "v", "q")
		if sent := b.client.Requests() - before; sent != requests || (err == nil) != succeeds {
			b.t.Fatalf("call %d has sent %d requests, want %d; its error is %v", i+1, sent, requests, err)
		}
	}
}

func TestClosedPortIsTriedOnceByLaterCalls(t *testing.T) {
	t.Parallel()
	c, _ := newClient(t, nil, "http://"+testproc.DeadAddress(t))
	const calls = 100
	for range calls {
		if _, err := c.Queue(t.Context(), "v", "q"); err == nil {
			t.Fatal("a closed port has answered")
		}
	}

	if want := int64(startupCalls*DefaultMaxRetries + calls); c.Requests() != want {
		t.Errorf("%d calls have sent %d requests, want %d", calls, c.Requests(), want)
	}
}

func TestStartingBrokerIsAwaited(t *testing.T) {
	t.Parallel()
	b := newRestartingBroker(t)
	b.downFor.Store(3*allTries - 1)

	// These are the provider's ping, a check that may fail, and the first request that a resource needs.
	b.expect(2, allTries, false)
	b.expect(1, allTries, true)
}

func TestConcurrentCallsFailAsOne(t *testing.T) {
	t.Parallel()
	const workers = 10
	b := newRestartingBroker(t)
	b.downFor.Store((workers + 1) * allTries)

	var started, calls sync.WaitGroup
	started.Add(workers)
	var pauses atomic.Int64
	b.client.pause = func(context.Context, time.Duration) error {
		if pauses.Add(1) <= workers {
			started.Done()
		}
		started.Wait()
		return nil
	}
	for range workers {
		calls.Go(func() { _, _ = b.client.Queue(t.Context(), "v", "q") })
	}
	calls.Wait()

	b.expect(1, allTries, false)
}

func TestRestartIsRiddenOut(t *testing.T) {
	t.Parallel()
	b := newRestartingBroker(t)
	b.client.restartTimeout = time.Hour
	b.expect(1, 1, true)

	b.downFor.Store(11*allTries - 1)
	b.expect(10, allTries, false)
	b.expect(1, allTries, true)
}

func TestRetriesResumeAfterAnAnswer(t *testing.T) {
	t.Parallel()
	b := newRestartingBroker(t)
	b.client.restartTimeout = 0
	b.expect(1, 1, true)

	b.downFor.Store(allTries + 10)
	b.expect(1, allTries, false)
	b.expect(10, 1, false)

	// A node answers with 500 until its management plugin has started.
	b.startingFor.Store(2)
	b.expect(1, 3, true)

	b.downFor.Store(allTries - 1)
	b.expect(1, allTries, true)
}
