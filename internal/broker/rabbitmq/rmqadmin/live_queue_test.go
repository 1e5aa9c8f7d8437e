package rmqadmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestLivePing(t *testing.T) {
	t.Parallel()
	c, b, _ := live(t, nil)
	got, err := c.Ping(t.Context())
	testkit.Must(t, err)
	if got.Version != b.Version() || got.ClusterName == "" || got.Node == "" || got.StatisticsDisabled || !slices.Contains(got.ExchangeTypes, "direct") {
		t.Errorf("%+v", got)
	}
}

func TestLiveQueue(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	for _, kind := range bothTypes {
		makeQueue(t, c, vhost, string(kind), kind, topology.Arguments{rmqtopology.ArgMessageTTL: int64(3_600_000)})
		q, err := c.Queue(t.Context(), vhost, string(kind))
		testkit.Must(t, err)
		if q.Type != kind || !q.Durable || q.AutoDelete || q.Exclusive || q.Arguments[rmqtopology.ArgMessageTTL] != int64(3_600_000) {
			t.Errorf("%+v", q)
		}
		rmqtest.Publish(t, b, vhost, "", string(kind), amqp091.Publishing{}, amqp091.Publishing{})
		_, err = rmqtest.Channel(t, b, vhost).Consume(string(kind), "", true, false, false, false, nil)
		testkit.Must(t, err)
		testkit.WaitFor(t, func() (bool, string) {
			q, err := c.Queue(t.Context(), vhost, string(kind))
			testkit.Must(t, err)
			return q.Messages != nil && *q.Messages == 0 && q.Ready != nil && q.Unacknowledged != nil && q.Consumers == 1, fmt.Sprintf("%+v", q)
		})
	}
	_, err := rmqtest.Channel(t, b, vhost).QueueDeclare("exclusive", false, true, true, false, nil)
	testkit.Must(t, err)
	q, err := c.Queue(t.Context(), vhost, "exclusive")
	if err != nil || !q.Exclusive || !q.AutoDelete {
		t.Errorf("%+v, %v", q, err)
	}
	var e *InequivalentError
	_, err = c.DeclareQueue(t.Context(), vhost, rmqtopology.Queue{Name: "quorum", Arguments: topology.Arguments{rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgMessageTTL: int64(1)}})
	if !errors.As(err, &e) || !strings.Contains(e.Reason, "x-message-ttl") {
		t.Errorf("another TTL: %v", err)
	}
	makeExchange(t, c, vhost, "e", "direct")
	makeExchange(t, c, vhost, "e", "direct")
	if err := c.CreateExchange(t.Context(), vhost, LiveExchange{Name: "e", Type: "fanout", Durable: true}); !errors.As(err, &e) || e.Exchange != "e" {
		t.Errorf("another type: %v", err)
	}
}

// TestLiveListsThatAreNotPaged shows why [listRequest] is used only for queues and exchanges.
func TestLiveListsThatAreNotPaged(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, nil)
	for i := range 3 {
		bind(t, c, vhost, bindingTo("amq.direct", "q", fmt.Sprint(i)))
	}
	for kind, paged := range map[string]bool{"queues": true, "exchanges": true, "bindings": false, "consumers": false, "policies": false} {
		status, answer := rmqtest.Request(t, b, http.MethodGet, "/api/"+kind+"/"+url.PathEscape(vhost)+"?page=1&page_size=1", nil)
		var page page[json.RawMessage]
		if err := json.Unmarshal(answer, &page); status != http.StatusOK || (err == nil) != paged {
			t.Errorf("%s: %d %s, paged %v", kind, status, answer, paged)
		}
	}
}

// TestLiveManyExchanges: one request for few exchanges, two for many, pages for very many.
func TestLiveManyExchanges(t *testing.T) {
	testtier.Full(t) // it tests scale
	t.Parallel()
	c, b, vhost := live(t, nil)
	const n = 503
	var group errgroup.Group
	group.SetLimit(8)
	for i := range n {
		group.Go(func() error {
			return c.CreateExchange(t.Context(), vhost, LiveExchange{Name: fmt.Sprintf("e-%04d", i), Type: "topic", Durable: true})
		})
	}
	testkit.Must(t, group.Wait())
	check := func(what string, c *Client, want int64) {
		t.Helper()
		before := c.Requests()
		got, err := c.Exchanges(t.Context(), vhost)
		testkit.Must(t, err)
		seen := map[string]LiveExchange{}
		for _, e := range got {
			seen[e.Name] = e
		}
		const builtIn = 7
		if made := c.Requests() - before; len(got) != n+builtIn || len(seen) != n+builtIn || made != want {
			t.Errorf("%s: %d exchanges, %d names, %d requests (want %d)", what, len(got), len(seen), made, want)
		}
		if e := seen["e-0500"]; e.Type != "topic" || !e.Durable || e.VHost != vhost {
			t.Errorf("%s: %+v", what, e)
		}
	}
	check("the first time", c, 2)
	check("again", c, 1)
	paged := liveClient(t, b, nil)
	paged.pagingThreshold = 400
	check("by page", paged, 2)
	told := liveClient(t, b, nil)
	_, err := told.Ping(t.Context())
	testkit.Must(t, err)
	check("told how many there are", told, 1)
}

// TestPagesThatChangeAreReadAgain: a concurrent deletion moves objects to another page, or removes the last page.
func TestPagesThatChangeAreReadAgain(t *testing.T) {
	t.Parallel()
	for name, second := range map[string]http.HandlerFunc{
		"another total": func(w http.ResponseWriter, _ *http.Request) {
			reply(w, http.StatusOK, `{"items":[{"name":"c","vhost":"v"}],"page":2,"page_count":2,"total_count":2}`)
		},
		"no such page": func(w http.ResponseWriter, _ *http.Request) {
			reply(w, http.StatusBadRequest, `{"error":"page_out_of_range","reason":"Page out of range, page: 2 page size: 500, len: 1"}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			changed := false
			f := fake(t, func(w http.ResponseWriter, r *http.Request) {
				switch page := r.URL.Query().Get("page"); {
				case page == "2" && !changed:
					changed = true
					second(w, r)
				case page == "2":
					reply(w, http.StatusOK, `{"items":[{"name":"c","vhost":"v"}],"page":2,"page_count":2,"total_count":2}`)
				case changed:
					reply(w, http.StatusOK, `{"items":[{"name":"a","vhost":"v"}],"page":1,"page_count":2,"total_count":2}`)
				default:
					reply(w, http.StatusOK, `{"items":[{"name":"a","vhost":"v"},{"name":"b","vhost":"v"}],"page":1,"page_count":2,"total_count":3}`)
				}
			})
			c, _ := newClient(t, nil, f.URL)
			c.pagingThreshold = 1
			got, err := c.Exchanges(t.Context(), "v")
			if err != nil || len(got) != 2 || got[0].Name != "a" || got[1].Name != "c" {
				t.Errorf("%+v, %v, after\n%s", got, err, strings.Join(f.requests(), "\n"))
			}
		})
	}
}

// TestLiveManyQueues: one request for few queues, two for many, pages for very many.
func TestLiveManyQueues(t *testing.T) {
	testtier.Full(t) // it tests scale
	t.Parallel()
	var requests atomic.Int64
	c, b, vhost := live(t, func(cfg *Config) {
		cfg.Logf = func(context.Context, string, map[string]any) { requests.Add(1) }
	})
	const n = 1103
	var wg sync.WaitGroup
	names := make(chan string)
	for range 8 {
		wg.Go(func() {
			for name := range names {
				if err := c.CreateQueue(t.Context(), vhost, rmqtopology.Queue{Name: name, Arguments: topology.Arguments{rmqtopology.ArgQueueType: "classic"}}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for i := range n {
		names <- fmt.Sprintf("q-%04d", i)
	}
	close(names)
	wg.Wait()

	// Policies show in lists at once.
	putPolicy(t, b, vhost, "some", `{"pattern":"^q-0000$","apply-to":"queues","definition":{"max-length":5}}`)
	check := func(what string, c *Client, want int64) {
		t.Helper()
		requests.Store(0)
		got, err := c.Queues(t.Context(), vhost)
		testkit.Must(t, err)
		seen := map[string]LiveQueue{}
		for _, q := range got {
			seen[q.Name] = q
		}
		if len(got) != n || len(seen) != n || requests.Load() != want {
			t.Errorf("%s: %d queues, %d names, %d requests (want %d)", what, len(got), len(seen), requests.Load(), want)
		}
		if q := seen["q-0000"]; q.Policy != "some" || q.Arguments[rmqtopology.ArgQueueType] != "classic" || q.Messages != nil || q.VHost != vhost {
			t.Errorf("%s: %+v", what, q)
		}
	}
	check("the first time", c, 2)
	check("again", c, 1)
	paged := liveClient(t, b, func(cfg *Config) { cfg.Logf = c.cfg.Logf })
	paged.pagingThreshold = 1000
	check("by page", paged, 3)
	depths, err := paged.Depths(t.Context(), vhost, []string{"q-0000", "q-1102", "q-9999"})
	testkit.Must(t, err)
	if !depths[0].Exists || !depths[0].Known || !depths[1].Exists || depths[2].Exists {
		t.Errorf("depths by page: %+v", depths)
	}
}

// TestLiveDelayedRetries: a message that waits to be redelivered is counted only in the total.
func TestLiveDelayedRetries(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	if !rmqtest.HasVersion(b, "4.3") {
		t.Skip("delayed retries came with 4.3")
	}
	makeQueue(t, c, vhost, "q", rmqtopology.Quorum, topology.Arguments{"x-delayed-retry-type": "all", "x-delayed-retry-min": int64(600_000), "x-delayed-retry-max": int64(600_000)})
	rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})
	d, ok, err := rmqtest.Channel(t, b, vhost).Get("q", false)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	testkit.Must(t, d.Reject(true))
	testkit.WaitFor(t, func() (bool, string) {
		depths, err := c.Depths(t.Context(), vhost, []string{"q"})
		testkit.Must(t, err)
		d := depths[0]
		return d.Total == 1 && d.Ready == 0, fmt.Sprintf("%+v", d)
	})
	result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"q"}})
	_ = wantRefused(t, result, err, "q")
}
