package admin

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/brokertest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testtier"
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

// TestLiveSafeDeleteIsQuick: an exact count is there at once, at the configured AMQP endpoint and beside the management API.
func TestLiveSafeDeleteIsQuick(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	b := brokertest.Dedicated(t, brokertest.Options{DefaultStatistics: true, Settings: []string{"quorum_tick_interval 60000"}})
	for name, change := range map[string]func(*Config){"configured": withAMQP(t, b), "found": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, vhost := liveClient(t, b, change), brokertest.VHost(t, b)
			makeQueue(t, c, vhost, "dlq", rmqtopology.Quorum, nil)
			makeQueue(t, c, vhost, "work", rmqtopology.Quorum, keepsDeadLetters("dlq"))
			makeQueue(t, c, vhost, "hold", rmqtopology.Quorum, keepsDeadLetters("work"))
			start := time.Now()
			must(t, second(c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"work"}, AlsoEmpty: []string{"hold"}})))
			must(t, second(c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"hold"}})))
			must(t, second(c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"dlq"}})))
			if took := time.Since(start); took > 20*time.Second { // of the 60 that counts take
				t.Errorf("it took %s", took)
			}
		})
	}
}
