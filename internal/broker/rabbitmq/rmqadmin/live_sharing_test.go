package rmqadmin

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestLiveSafeDeletesShareReads: many deletions of one run wait once, and read once.
func TestLiveSafeDeletesShareReads(t *testing.T) {
	t.Parallel()
	const n = 12
	var lists, unbinds atomic.Int64
	unbound := make(chan struct{})
	c, _, vhost := live(t, func(cfg *Config) {
		cfg.Logf = func(ctx context.Context, _ string, fields map[string]any) {
			if address, ok := fields["url"].(string); ok && strings.Contains(address, "enable_queue_totals") {
				lists.Add(1)
			}
			// A count must follow its unbind, so deletions that a slow broker unbinds one by one have nothing to share.
			if fields["method"] == http.MethodDelete {
				if unbinds.Add(1) == n {
					close(unbound)
				}
				select {
				case <-unbound:
				case <-ctx.Done():
				}
			}
		}
	})
	deleteTogether(t, c, vhost, n, n)
	if got := lists.Load(); got > n { // each needs two
		t.Errorf("%d deletions read %d lists", n, got)
	}
}

// deleteTogether binds n queues to the given number of exchanges, and deletes them concurrently.
func deleteTogether(t *testing.T, c *Client, vhost string, n, exchanges int) {
	t.Helper()
	withoutAMQP(c)
	exchange := func(i int) string { return fmt.Sprint("e", i%exchanges) }
	for i := range exchanges {
		makeExchange(t, c, vhost, exchange(i), "direct")
	}
	for i := range n {
		queue := fmt.Sprint("q", i)
		makeQueue(t, c, vhost, queue, rmqtopology.Quorum, nil)
		bind(t, c, vhost, bindingTo(exchange(i), queue, queue))
	}
	waitKnown(t, c, vhost, fmt.Sprint("q", n-1))

	// No deletion continues before all of them wait for a count, so deletions that wait in turn time out.
	var waits atomic.Int64
	allWait := make(chan struct{})
	beforeCountWait(c, func(ctx context.Context) {
		if waits.Add(1) == int64(n) {
			close(allWait)
		}
		select {
		case <-allWait:
		case <-ctx.Done():
			t.Error("the deletions did not wait together")
		}
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			queue := fmt.Sprint("q", i)
			own := []rmqtopology.Binding{bindingTo(exchange(i), queue, queue)}
			result, err := c.SafeDelete(ctx, SafeDelete{VHost: vhost, Queues: []string{queue}, OwnBindings: own})
			if err != nil || len(result.Deleted) != 1 {
				t.Errorf("%s: %+v, %v", queue, result, err)
			}
		})
	}
	wg.Wait()
}

func TestLiveSafeDeletesOnOneExchange(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	deleteTogether(t, c, vhost, 12, 1)
}

func TestLiveSafeDeleteRequests(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	makeExchange(t, c, vhost, "e", "direct")
	var requests int64
	for _, queue := range []string{"first", "second"} { // the first also finds AMQP and reads the policies
		makeQueue(t, c, vhost, queue, rmqtopology.Quorum, nil)
		own := bindingTo("e", queue, "order.paid-v_2")
		bind(t, c, vhost, own)
		before := c.Requests()
		request := SafeDelete{VHost: vhost, Queues: []string{queue}, OwnBindings: []rmqtopology.Binding{own}}
		_, err := c.SafeDelete(t.Context(), request)
		testkit.Must(t, err)
		requests = c.Requests() - before
	}
	if requests > 6 {
		t.Errorf("%d requests, want two lists, the queue, its bindings and two deletes", requests)
	}
}

func TestLiveUnbindWithoutReading(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, nil)
	own, other := bindingTo("amq.direct", "q", "k"), bindingTo("amq.direct", "q", "k")
	other.Arguments = topology.Arguments{"team": "other"}
	bind(t, c, vhost, own, other)
	for _, want := range []bool{true, false} {
		if was, err := c.unbind(t.Context(), vhost, own, true); was != want || err != nil {
			t.Errorf("removed: %t, %v; want %t", was, err, want)
		}
	}
	wantBindings(t, c, vhost, "q", other)
}

func TestLiveUnbindExistingTakesOneRequest(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, nil)
	var bindings []rmqtopology.Binding
	for _, key := range []string{"", "#", "%7E", "-_.!'()", "a b", "a%20b", "a+b", "a.*", "a/b?c=d&e", "~", "ü日"} {
		bindings = append(bindings, bindingTo("amq.topic", "q", key))
	}
	bind(t, c, vhost, bindings...)
	for i, b := range bindings {
		before := c.Requests()
		testkit.Must(t, c.UnbindExisting(t.Context(), vhost, b))
		if n := c.Requests() - before; n != 1 {
			t.Errorf("key %q took %d requests", b.RoutingKey, n)
		}
		wantBindings(t, c, vhost, "q", bindings[i+1:]...)
	}
}

func TestLiveReusedListsShowOwnWrites(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	want := func(sources int) {
		t.Helper()
		for range 3 * bulkCallThreshold {
			if by, err := c.DeadLetterSources(t.Context(), vhost, "dlq"); len(by) != sources || err != nil {
				t.Fatalf("%q, %v; want %d queues", by, err, sources)
			}
		}
	}
	makeQueue(t, c, vhost, "dlq", rmqtopology.Classic, nil)
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, deadLettersTo("amq.direct", "k"))
	want(0)
	bind(t, c, vhost, bindingTo("amq.direct", "dlq", "k"))
	want(1)
	_, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"q"}})
	testkit.Must(t, err)
	want(0)
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, deadLettersTo("amq.direct", "k"))
	want(1)
}

func TestLiveLeaderKeepsALateMessage(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
	_, err := c.exactDepths(t.Context(), vhost, []string{"q"}) // opens the connection
	testkit.Must(t, err)
	rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})
	if empty, err := c.leaderConfirmsEmpty(t.Context(), vhost, "q"); empty || err != nil {
		t.Errorf("empty: %t, %v", empty, err)
	}
	testkit.WaitFor(t, func() (bool, string) { return rmqtest.Depth(t, b, vhost, "q") == 1, "it is not requeued" })
}
