package batching_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

type (
	items    = []redeliver.Item[int]
	outcomes = []redeliver.Outcome
)

var errSink = errors.New("the sink failed")

// world has a backlog of numbers, and records the calls of its batch handler.
type world struct {
	*redelivertest.Broker
	*redelivertest.Consumer

	mu    sync.Mutex
	sizes []int
}

func start(t *testing.T, topic redelivertest.Topic, cfg redeliver.Config, n int, f redeliver.BatchFunc[int]) *world {
	t.Helper()
	topic.MaxRetries, topic.Delays = 2, []time.Duration{time.Minute}
	w := &world{Broker: redelivertest.New(t, redelivertest.Manifest(t, topic))}
	for i := range n {
		m := redeliver.Message{ID: fmt.Sprint(i), Body: fmt.Appendf(nil, "%10d", i)}
		if topic.Sequenced {
			m.RoutingKey = fmt.Sprint(i % 5)
		}
		w.Publish(m)
	}
	cfg.Logger = slog.New(slog.DiscardHandler)
	handler := redeliver.JSONBatch(func(ctx context.Context, batch items) (outcomes, error) {
		w.mu.Lock()
		w.sizes = append(w.sizes, len(batch))
		w.mu.Unlock()
		return f(ctx, batch)
	})
	w.Consumer = w.Consume(cfg, redeliver.UnwrapSNS(handler)) // middleware hides the handler's type
	w.Wait()
	return w
}

func sized(n int) redeliver.Config { return redeliver.Config{Batch: redeliver.BatchConfig{Size: n}} }

func ackAll(_ context.Context, batch items) (outcomes, error) {
	return redeliver.AckAll(len(batch)), nil
}

func has(batch items, n int) bool {
	return slices.ContainsFunc(batch, func(item redeliver.Item[int]) bool { return item.Value == n })
}

func onEveryBroker(t *testing.T, test func(*testing.T, redelivertest.Topic)) {
	t.Helper()
	for _, broker := range []string{"rabbitmq", "sqs", "nats", "redis", "kafka"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			test(t, redelivertest.Topic{Broker: broker})
		})
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		w := start(t, topic, sized(500), 1030, ackAll)
		if !slices.Equal(w.sizes, []int{500, 500}) {
			t.Errorf("before the wait: %v", w.sizes)
		}
		w.Advance(redeliver.DefaultBatchWait)
		if !slices.Equal(w.sizes, []int{500, 500, 30}) || w.Stats().Acked != 1030 {
			t.Errorf("after the wait: %v", w.sizes)
		}
		for limit, want := range map[int][]int{35: {3, 1}, 5: {1, 1, 1, 1}} {
			w = start(t, topic, redeliver.Config{Batch: redeliver.BatchConfig{Size: 100, Bytes: limit}}, 4, ackAll)
			w.Finish()
			if !slices.Equal(w.sizes, want) {
				t.Errorf("within %d bytes: %v", limit, w.sizes)
			}
		}
	})
}

func TestOnlyTheBadMessageIsCharged(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		for name, fail := range map[string]func(items) (outcomes, error){
			"error":        func(b items) (outcomes, error) { return redeliver.AckAll(len(b)), errSink },
			"panic":        func(items) (outcomes, error) { panic(errSink) },
			"exit":         func(items) (outcomes, error) { runtime.Goexit(); return nil, nil },
			"wrong length": func(b items) (outcomes, error) { return redeliver.AckAll(len(b) - 1), nil },
			"an outcome after a sort": func(b items) (outcomes, error) {
				slices.SortFunc(b, func(x, y redeliver.Item[int]) int { return y.Value - x.Value })
				return append(redeliver.AckAll(len(b)-1), redeliver.Retry(errSink)), nil
			},
		} {
			w := start(t, topic, sized(100), 100, func(ctx context.Context, batch items) (outcomes, error) {
				if has(batch, 0) {
					return fail(batch)
				}
				return ackAll(ctx, batch)
			})
			w.Finish()
			s, dead := w.Stats(), w.Dead()
			if s.Acked != 99 || s.Retried != 2 || len(dead) != 1 || len(w.sizes) > 15+2 ||
				strings.TrimSpace(string(dead[0].Body)) != "0" {
				t.Errorf("%s: calls %v, %d dead letters, %+v", name, w.sizes, len(dead), s)
			}
		}
	})
}

func TestOutageCostsEachMessageOneRetry(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		err := errSink
		w := start(t, topic, sized(100), 300, func(_ context.Context, batch items) (outcomes, error) {
			return redeliver.AckAll(len(batch)), err
		})
		w.Advance(time.Second)
		if len(w.sizes) > 35 {
			t.Errorf("%d calls", len(w.sizes))
		}
		err = nil
		w.Finish()
		if s := w.Stats(); s.Acked != 300 || s.Retried != 300 {
			t.Errorf("%+v", s)
		}
	})
}

func TestShutdownFlushes(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		w := start(t, topic, sized(100), 30, ackAll)
		if err := w.Close(); err != nil || !slices.Equal(w.sizes, []int{30}) || w.Stats().Acked != 30 {
			t.Errorf("calls %v: %v", w.sizes, err)
		}
	})
}

func TestCancelledBatchIsNeitherSplitNorCharged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := start(t, redelivertest.Topic{}, sized(100), 30, func(ctx context.Context, _ items) (outcomes, error) {
			<-ctx.Done()
			return nil, errSink
		})
		if err := w.Close(); err != nil || len(w.sizes) != 1 || w.Stats().HandedBack != 30 {
			t.Errorf("calls %v, %+v: %v", w.sizes, w.Stats(), err)
		}
	})
}

func TestTimeoutAppliesToEachCall(t *testing.T) {
	t.Parallel()
	cfg := sized(8)
	cfg.HandlerTimeout, cfg.TimeoutOutcome = 10*time.Millisecond, redeliver.Reject(nil)
	w := start(t, redelivertest.Topic{}, cfg, 8, func(ctx context.Context, batch items) (outcomes, error) {
		if has(batch, 0) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return ackAll(ctx, batch)
	})
	if s := w.Stats(); s.Acked != 7 || s.DeadLettered != 1 || s.Retried != 0 {
		t.Errorf("%+v", s)
	}
}

func TestOrderByKeyHoldsWithoutWaiting(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "sqs", "kafka"} {
		cfg, next := sized(100), []int{0, 1, 2, 3, 4}
		if broker == "rabbitmq" {
			cfg.Sequence = &redeliver.Sequence{Key: redeliver.KeyFromRoutingKey}
		}
		topic := redelivertest.Topic{Broker: broker, Sequenced: true}
		w := start(t, topic, cfg, 300, func(ctx context.Context, batch items) (outcomes, error) {
			for _, item := range batch {
				if item.Value == 7 && item.Message.RetryCount == 0 {
					return nil, errSink
				}
			}
			for _, item := range batch {
				if item.Value != next[item.Value%5] {
					t.Errorf("%s: %d came before %d", broker, item.Value, next[item.Value%5])
				}
				next[item.Value%5] += 5
			}
			return ackAll(ctx, batch)
		})
		w.Advance(30 * redeliver.DefaultBatchWait)
		early := w.Stats().Acked
		w.Finish()
		if all := w.Stats().Acked; early != 241 || all != 300 {
			t.Errorf("%s: %d acks before the retry, and %d after it", broker, early, all)
		}
	}
}

func TestNoSettingCapsABatchSilently(t *testing.T) {
	t.Parallel()
	w := start(t, redelivertest.Topic{}, redeliver.Config{}, 3, ackAll)
	if h := w.Health(); w.Stats().Acked != 3 || !strings.Contains(fmt.Sprint(h.Reasons), "Batch.Size") {
		t.Errorf("%+v", h)
	}
	for _, cfg := range []redeliver.Config{{Workers: 4}, {Prefetch: 99}} {
		cfg.Batch.Size = 100
		if err := cfg.Validate(); !strings.Contains(fmt.Sprint(err), "full batches need 100") {
			t.Error(err)
		}
	}
	for _, cfg := range []redeliver.Config{{Workers: 100}, {Prefetch: 100}, {NoPrefetch: true}, {MaxHeld: 1}} {
		cfg.Batch.Size = 100
		if w := start(t, redelivertest.Topic{}, cfg, 200, ackAll); !slices.Equal(w.sizes, []int{100, 100}) {
			t.Errorf("%+v: %v", cfg, w.sizes)
		}
	}
}

// The broker delivers the messages again, so a call would repeat them, and a failure would cost them a retry.
func TestLostConnectionEndsAnOpenBatch(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		for range 3 { // the handlers' contexts end one after the other
			w := start(t, topic, sized(100), 10, ackAll)
			w.Disconnect()
			w.Wait()

			if stats := w.Stats(); len(w.sizes) > 0 || stats.Retried > 0 {
				t.Fatalf("calls %v, %d retries", w.sizes, stats.Retried)
			}
		}
	})
}

// Messages that may have crashed a process run one at a time, so no other message could join their batches.
func TestSuspectsDoNotWait(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, topic redelivertest.Topic) {
		cfg := sized(100)
		cfg.Batch.Wait = 5 * time.Minute
		w := start(t, topic, cfg, 10, ackAll)
		for range 5 {
			w.Disconnect()
			w.Advance(time.Minute)
		}
		if w.Advance(cfg.Batch.Wait); w.Stats().Acked != 10 {
			t.Fatalf("calls %v, %+v", w.sizes, w.Stats())
		}
		w.sizes = nil
		w.Publish(slices.Repeat([]redeliver.Message{{Body: []byte("1")}}, 10)...)
		if w.Finish(); !slices.Equal(w.sizes, []int{10}) {
			t.Errorf("later calls: %v", w.sizes)
		}
	})
}
