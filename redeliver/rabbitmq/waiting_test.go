package rabbitmq_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// consumeQuietly runs a consumer that keeps no log and no events, because it has very many messages.
func (w *world) consumeQuietly(handler redeliver.HandlerFunc) *rabbitmq.Consumer {
	w.t.Helper()
	c, err := rabbitmq.Open(w.t.Context(), w.config(handler, redeliver.Config{Logger: slog.New(slog.DiscardHandler)}))
	testkit.Must(w.t, err)

	go func() { _ = c.Run(context.Background()) }() // Close returns its result
	w.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (w *world) awaitStats(c *rabbitmq.Consumer, isDone func(redeliver.Stats) bool) {
	w.t.Helper()
	testkit.WaitFor(w.t, func() (bool, string) { return isDone(c.Stats()), fmt.Sprintf("%+v", c.Stats()) })
}

func TestHealthyMessagesOvertakeInheritedRetries(t *testing.T) {
	t.Parallel()
	const healthy = 20
	w := newWorld(t, func(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{10 * time.Minute} })

	// Only RabbitMQ 4.3 lets the consumer read past more than it may keep.
	failing := 3000
	if rmqtest.HasVersion(w.broker, "4.3") {
		failing = testtier.Size(7000, 100_000)
	}
	w.publish(ids(failing)...)
	old := w.consumeQuietly(func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errBoom)
	})
	w.awaitStats(old, func(s redeliver.Stats) bool { return s.Held == failing })

	var isFixed atomic.Bool
	next := w.consumeQuietly(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if isFixed.Load() || strings.HasPrefix(m.ID, "healthy") {
			return redeliver.Ack()
		}
		time.Sleep(100 * time.Millisecond)
		return redeliver.Retry(errBoom)
	})
	deployedAt := time.Now()
	testkit.Must(t, old.Close())
	for _, id := range ids(healthy) {
		w.publish("healthy-" + id)
	}

	w.awaitStats(next, func(s redeliver.Stats) bool { return s.Acked == healthy })
	retried := int(next.Stats().Retried)
	t.Logf("the healthy messages were done %s after the deploy, and %d of %d retries",
		time.Since(deployedAt), retried, failing)
	if retried > failing/2 {
		t.Errorf("%d of %d inherited retries ran before the healthy messages", retried, failing)
	}

	// No retry begins its wait again without a call.
	isFixed.Store(true)
	w.awaitStats(next, func(s redeliver.Stats) bool { return int(s.Acked+s.Retried) == failing+healthy })
	testkit.Must(t, next.Close())
	w.waitDepth("orders", int(next.Stats().Retried))
	w.drained("orders-dlq")
}

func TestLostConnectionsSpendNoRetry(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ messages, losses, maxRetries int }{
		"five losses":    {messages: 500, losses: 5, maxRetries: 5},
		"one retry":      {messages: 200, losses: 1, maxRetries: 1},
		"without bodies": {messages: testtier.Size(6000, 100_000), losses: 2, maxRetries: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, func(s *rmqtopology.Spec) {
				s.Retry.MaxRetries = tt.maxRetries
				s.Retry.Delays = []time.Duration{10 * time.Minute}
			})
			w.publish(ids(tt.messages)...)
			proxy := tcpproxy.New(t, w.broker.Address(), nil)
			w.via = proxy.Rewrite(w.url())

			// Each message fails until its last attempt, and only its first delay is long.
			var mu sync.Mutex
			calls := map[string]int{}
			c := w.consumeQuietly(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				mu.Lock()
				defer mu.Unlock()
				if m.RetryCount != calls[m.ID] && !t.Failed() {
					t.Errorf("%s has the retry count %d after %d calls", m.ID, m.RetryCount, calls[m.ID])
				}
				calls[m.ID]++

				switch m.RetryCount {
				case tt.maxRetries:
					return redeliver.Ack()
				case 0:
					return redeliver.Retry(nil)
				default:
					return redeliver.RetryAfter(time.Millisecond, nil)
				}
			})

			for loss := range tt.losses + 1 {
				startedAt := time.Now()
				w.awaitStats(c, func(s redeliver.Stats) bool { return int(s.Reconnects) == loss && s.Held == tt.messages })
				t.Logf("%d messages wait after %s", tt.messages, time.Since(startedAt))
				if loss < tt.losses {
					proxy.Cut()
				}
			}
			if handled := int(c.Stats().Handled); handled != tt.messages {
				t.Fatalf("%d calls for %d messages before their delay ended", handled, tt.messages)
			}

			for int(c.Stats().Acked) < tt.messages {
				before := c.Stats().Acked
				retried := uint64(len(actOnListed(t, &live{Consumer: c}, retrying.Retry)))
				w.awaitStats(c, func(s redeliver.Stats) bool { return retried > 0 && s.Acked == before+retried })
			}
			testkit.Must(t, c.Close())
			w.waitDepth("orders", 0)
			w.drained("orders-dlq")
		})
	}
}

// Either of two identical messages may be the one that has failed before.
func TestIdenticalMessagesKeepTheBrokersCount(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{10 * time.Minute} })
	w.send(amqp091.Publishing{Body: []byte("twin")}, amqp091.Publishing{Body: []byte("twin")})
	w.send(amqp091.Publishing{Body: []byte("single")})

	c := w.consumeQuietly(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount == 0 {
			return redeliver.Retry(errBoom)
		}
		return redeliver.Ack()
	})
	w.awaitStats(c, func(s redeliver.Stats) bool { return s.Held == 3 })
	w.closeConnections()
	w.awaitStats(c, func(s redeliver.Stats) bool { return s.Acked == 2 && s.Held == 1 })
}
