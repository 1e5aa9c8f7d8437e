package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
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
	start := time.Now()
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
	if took := time.Since(start); took > 30*time.Second { // one waits 10 s at most
		t.Errorf("they took %s: they did not wait together", took)
	}
}

func TestLiveSafeDeletesOnOneExchange(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	deleteTogether(t, c, vhost, 12, 1)
}
