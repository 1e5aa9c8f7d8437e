package exporter_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/exporter"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// broker has 7 messages in each queue, except that it hides the queue "denied". Its drift checks are slow and fail.
type broker struct {
	t       *testing.T
	handler http.Handler
	// takes is the duration of a poll.
	takes atomic.Int64
}

func (b *broker) Statuses(ctx context.Context, manifests []topology.Manifest) (all []ops.Status, _ error) {
	for _, m := range manifests {
		q, unseen := ops.QueuesOf(m)[0], []string{"no permission"}
		if q.Name != "denied" {
			q.Messages, q.Due, unseen = new(int64(7)), new(int64(7)), nil
		}
		all = append(all, ops.Status{Queues: []ops.Queue{q}, Unchecked: unseen})
	}
	return all, sleep.For(ctx, time.Duration(b.takes.Load()))
}

func (*broker) Open(ctx context.Context, _ topology.Manifest) (ops.Topic, error) {
	return nil, errors.Join(sleep.For(ctx, time.Hour), errors.ErrUnsupported)
}

func manifest(vhost, topic, queue string) topology.Manifest {
	return topology.Manifest{VHost: vhost, Topic: topic, WorkQueue: topology.ManifestQueue{Name: queue}}
}

func run(t *testing.T, takes time.Duration, test func(*broker), manifests ...topology.Manifest) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &broker{t: t}
		e := &exporter.Exporter{
			Topics:  func(context.Context) (ops.Discovered, error) { return ops.Discovered{Manifests: manifests}, nil },
			Brokers: b, Interval: 15 * time.Second, Log: slog.New(slog.DiscardHandler),
		}
		b.handler = e.Handler()
		b.takes.Store(int64(takes))
		go func() { _ = e.Run(t.Context()) }()
		synctest.Wait()
		test(b)
	})
}

// want checks an answer's status, and how often it has each text.
func (b *broker) want(path string, status int, counts map[string]int) {
	b.t.Helper()
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, httptest.NewRequestWithContext(b.t.Context(), http.MethodGet, path, nil))
	if w.Code != status {
		b.t.Fatalf("%s answers %d, want %d: %s", path, w.Code, status, w.Body)
	}
	for text, n := range counts {
		if strings.Count(w.Body.String(), text) != n {
			b.t.Errorf("%s does not have %q %d times:\n%s", path, text, n, w.Body)
		}
	}
}

func TestAHungBrokerMakesCountsStaleUntilItAnswers(t *testing.T) {
	t.Parallel()
	run(t, 0, func(b *broker) {
		b.takes.Store(int64(time.Hour))
		time.Sleep(44 * time.Second)
		b.want("/backlog/orders", 200, map[string]int{`"backlog":7`: 1})
		time.Sleep(2 * time.Second)
		b.want("/backlog/orders", 503, nil)
		b.want("/livez", 200, nil)
		b.want("/metrics", 200, map[string]int{"orders": 0, "_up 0\n": 1, "\nredeliver_status_last_success": 1})
		b.takes.Store(0)
		time.Sleep(2 * time.Minute)
		b.want("/metrics", 200, map[string]int{"messages{": 1, "_up 1\n": 1, "failures_total 1\n": 1})
	}, manifest("/", "orders", "orders"))
}

func TestASlowBrokerIsNotStale(t *testing.T) {
	t.Parallel()
	run(t, time.Minute, func(b *broker) {
		b.want("/backlog/orders", 503, nil)
		b.want("/metrics", 200, map[string]int{"last_success": 0})
		time.Sleep(time.Minute)
		for range 600 {
			time.Sleep(time.Second)
			b.want("/backlog/orders", 200, nil)
		}
	}, manifest("/", "orders", "orders"))
}

func TestUnknownValuesAreAbsent(t *testing.T) {
	t.Parallel()
	run(t, 0, func(b *broker) {
		time.Sleep(5 * time.Minute)
		b.want("/metrics", 200, map[string]int{"denied": 0, "messages{": 1, "ready{": 0, "objects{": 0, "unchecked 3\n": 1})
		b.want("/backlog/denied", 503, nil)
		b.want("/backlog/orders", 200, nil)
	}, manifest("/", "denied", "denied"), manifest("/", "orders", "orders"))
}

func TestNames(t *testing.T) {
	t.Parallel()
	billing, edited := manifest("/", "events", "billing"), manifest("/", "events", "audit")
	edited.Retry.MaxRetries = 1
	run(t, 0, func(b *broker) {
		for name, status := range map[string]int{
			"orders": 409, "orders?vhost=/": 200, "orders?vhost=other": 404, "events": 409, "billing": 200, "audit": 409,
			"a/b": 200, "a%2Fb": 200, "": 404,
		} {
			b.want("/backlog/"+name, status, nil)
		}
		b.want("/metrics", 200, map[string]int{"messages{": 6, `subscription="2"} 7`: 1, `queue="\"\\\n` + "\uFFFD": 1})
	}, manifest("/", "orders", "orders"), manifest("shop", "orders", "orders"), billing, billing,
		manifest("/", "events", "audit"), edited, manifest("/", "a/b", "\"\\\n\xff"))
}
