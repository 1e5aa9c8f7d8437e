package consumer

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// customerOf is the part of a message's id before the dash.
func customerOf(m *redeliver.Message) string {
	customer, _, _ := strings.Cut(m.ID, "-")
	return customer
}

func perCustomer(workers int) redeliver.Config {
	return redeliver.Config{KeyLimit: redeliver.KeyLimit{Key: customerOf, Workers: workers}}
}

func (b *fakeBroker) publishFor(customer string, n int) {
	for i := range n {
		b.publish(message(fmt.Sprint(customer, "-", i)))
	}
}

// customerCalls is a handler that acks after a second, and counts by customer.
type customerCalls struct {
	mu                   sync.Mutex
	running, peak, acked map[string]int
}

func newCustomerCalls() *customerCalls {
	return &customerCalls{running: map[string]int{}, peak: map[string]int{}, acked: map[string]int{}}
}

func (c *customerCalls) handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	customer := customerOf(m)
	c.mu.Lock()
	c.running[customer]++
	c.peak[customer] = max(c.peak[customer], c.running[customer])
	c.mu.Unlock()

	time.Sleep(time.Second)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.running[customer]--
	c.acked[customer]++
	return redeliver.Ack()
}

func (c *customerCalls) want(t *testing.T, customer string, acked, peak int) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.acked[customer] != acked || c.peak[customer] != peak {
		t.Errorf("customer %q has %d acks and a peak of %d calls, want %d and %d",
			customer, c.acked[customer], c.peak[customer], acked, peak)
	}
}

func hangUntilCancelled(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
	<-ctx.Done()
	return redeliver.Retry(ctx.Err())
}

func TestKeyLimitLetsOthersPass(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, calls := newFakeBroker(), newCustomerCalls()
		b.publishFor("big", 8000)
		b.publishFor("small", 10)
		r := run(t, setup{broker: b, config: perCustomer(2), handler: calls.handle})

		pass(5 * time.Second)
		calls.want(t, "small", 10, 2)
		calls.want(t, "big", 10, 2)

		b.publishFor("", 6)
		pass(time.Second)
		calls.want(t, "", 6, 6)

		s, h := r.Stats(), r.Health()
		if s.Waiting < 7980 || s.Retried+s.Deferred > 0 || h.Status != redeliver.HealthOK {
			t.Errorf("stats %+v, health %+v", s, h)
		}
		r.mustStop(t)
	})
}

func TestKeysTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, calls := newFakeBroker(), newCustomerCalls()
		customers := strings.Split("abcdefgh", "")
		for _, customer := range customers {
			b.publishFor(customer, 500)
		}
		r := run(t, setup{broker: b, config: perCustomer(2), handler: calls.handle})
		pass(100 * time.Second)
		r.mustStop(t)

		for _, customer := range customers {
			if n := calls.acked[customer]; n < 90 || n > 110 || calls.peak[customer] > 2 {
				t.Errorf("after 800 calls, the customers have these acks: %v, and peaks: %v", calls.acked, calls.peak)
				return
			}
		}
	})
}

func TestARetryHoldsNoSlotAndSkipsItsKeysBacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newFakeBroker()
		b.publishFor("big", 100)

		var order callOrder
		handle := func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			order.handle(ctx, m)
			if m.ID == "big-0" && m.RetryCount == 0 {
				return redeliver.RetryAfter(1050*time.Millisecond, errBoom)
			}
			return redeliver.Ack()
		}
		r := run(t, setup{broker: b, config: perCustomer(1), handler: handle})
		pass(time.Minute)
		r.mustStop(t)

		// Each call takes 100 ms, so eleven others start before the retry is due.
		if len(order.ids) != 101 || slices.Index(order.ids[1:], "big-0") != 11 {
			t.Errorf("calls: %v", order.ids)
		}
	})
}

func TestAKeyFillsTheConsumer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		cfg := perCustomer(2)
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

		b := newFakeBroker()
		b.publishFor("acme", redeliver.DefaultMaxWaiting+500)
		r := run(t, setup{broker: b, config: cfg, handler: newCustomerCalls().handle})
		pass(10 * time.Second)

		health := fmt.Sprint(r.Health().Reasons)
		if !strings.Contains(health, "consumer is full") || strings.Contains(health, "fail") ||
			strings.Contains(health, "acme") {
			t.Errorf("health: %s", health)
		}
		if strings.Count(log.String(), "key=acme") != 1 {
			t.Errorf("the log does not name the key once:\n%s", &log)
		}
		if s := r.Stats(); s.Waiting > redeliver.DefaultMaxWaiting+redeliver.DefaultWorkers || s.HeldFull == 0 {
			t.Errorf("stats: %+v", s)
		}

		pass(10 * time.Minute)
		if h := r.Health(); h.Status != redeliver.HealthOK {
			t.Errorf("once the backlog fits: %+v", h)
		}
		r.mustStop(t)
	})
}

func TestHealthReportsAKeyWhoseCallsHang(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newFakeBroker()
		b.publishFor("acme", 3)
		r := run(t, setup{broker: b, config: perCustomer(2), handler: hangUntilCancelled})

		pass(initialStuckAfter + time.Second)
		if health := fmt.Sprint(r.Health().Reasons); !strings.Contains(health, "HandlerTimeout") {
			t.Errorf("health: %s", health)
		}
		r.mustStop(t)
	})
}

func TestAPausedConsumerDoesNotReadPastKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newFakeBroker()
		b.publishFor("big", 100)
		r := run(t, setup{broker: b, config: perCustomer(2), handler: newCustomerCalls().handle})
		pass(time.Millisecond)

		r.Pause()
		b.publishFor("big", 1000)
		pass(time.Minute)
		if s := r.Stats(); s.Handled != 2 || s.Waiting+s.Prefetched > 100 {
			t.Errorf("while paused: %+v", s)
		}

		r.Resume()
		pass(10 * time.Minute)
		if s := r.Stats(); s.Acked != 1100 {
			t.Errorf("afterwards: %+v", s)
		}
		r.mustStop(t)
	})
}

func TestAFixedPrefetchBoundsTheWaitForKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		cfg := perCustomer(2)
		cfg.Prefetch = 50
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

		b, calls := newFakeBroker(), newCustomerCalls()
		b.publishFor("big", 100)
		r := run(t, setup{broker: b, config: cfg, handler: calls.handle})
		pass(time.Second - time.Millisecond)
		if s := r.Stats(); s.Delivered != 50 || !strings.Contains(log.String(), "fill the prefetch of 50") {
			t.Errorf("stats %+v, log:\n%s", s, &log)
		}

		pass(time.Minute)
		calls.want(t, "big", 100, 2)
		r.mustStop(t)
	})
}

func TestAPanicOfTheKeyFunctionLosesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		cfg := perCustomer(1)
		cfg.KeyLimit.Key = func(*redeliver.Message) string { panic("no customer") }
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

		r := run(t, setup{broker: backlog(20), config: cfg, handler: newCustomerCalls().handle})
		pass(3 * time.Second)
		if s := r.Stats(); s.Acked != 20 || strings.Count(log.String(), "no customer") != 1 {
			t.Errorf("stats %+v, log:\n%s", s, &log)
		}
		r.mustStop(t)
	})
}

func TestKeyLimitRefusals(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*Options){
		"has no Key":           func(o *Options) { o.Config.KeyLimit.Key = nil },
		"Workers is 0":         func(o *Options) { o.Config.KeyLimit.Workers = 0 },
		"1 to Workers (8)":     func(o *Options) { o.Config.KeyLimit.Workers = 9 },
		"cannot limit a batch": func(o *Options) { o.Config.Batch.Size = 10 },
		"is sequenced":         func(o *Options) { o.Manifest.Sequence = &topology.ManifestSequence{} },
	} {
		o := Options{
			Manifest: topology.Manifest{Topic: "orders", Broker: rmqtopology.Name},
			Handler:  redeliver.HandlerFunc(hangUntilCancelled),
			Config:   perCustomer(2),
		}
		spoil(&o)
		if _, err := New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
