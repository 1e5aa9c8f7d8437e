package admin

import (
	"context"
	"fmt"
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
	var lists atomic.Int64
	c, _, vhost := live(t, func(cfg *Config) {
		cfg.Logf = func(_ context.Context, _ string, fields map[string]any) {
			if address, ok := fields["url"].(string); ok && strings.Contains(address, "enable_queue_totals") {
				lists.Add(1)
			}
		}
	})
	withoutAMQP(c)
	makeExchange(t, c, vhost, "e", "direct")
	const n = 12
	for i := range n {
		queue := fmt.Sprint("q", i)
		makeQueue(t, c, vhost, queue, rmqtopology.Quorum, nil)
		bind(t, c, vhost, bindingTo("e", queue, queue))
	}
	waitKnown(t, c, vhost, fmt.Sprint("q", n-1))
	start := time.Now()
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			queue := fmt.Sprint("q", i)
			result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{queue}, OwnBindings: []rmqtopology.Binding{bindingTo("e", queue, queue)}})
			if err != nil || len(result.Deleted) != 1 {
				t.Errorf("%s: %+v, %v", queue, result, err)
			}
		})
	}
	wg.Wait()
	if got := lists.Load(); got > n { // each needs two
		t.Errorf("%d deletions read %d lists", n, got)
	}
	if took := time.Since(start); took > 30*time.Second { // one waits 10 s at most
		t.Errorf("they took %s: they did not wait together", took)
	}
}
