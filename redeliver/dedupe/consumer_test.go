package dedupe_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func onEachBroker(t *testing.T, maxRetries int, test func(*testing.T, *redelivertest.Broker)) {
	t.Helper()
	t.Parallel()
	for name, topic := range map[string]redelivertest.Topic{
		"in_place": {}, "republish": {Strategy: "republish"},
		"sqs": {Broker: "sqs"}, "nats": {Broker: "nats"}, "redis": {Broker: "redis"}, "kafka": {Broker: "kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			topic.MaxRetries = maxRetries
			test(t, redelivertest.New(t, redelivertest.Manifest(t, topic)))
		})
	}
}

var order = redeliver.Message{ID: "1", Body: []byte("order")}

func TestRetriesAndReplaysReachTheHandler(t *testing.T) {
	onEachBroker(t, 3, func(t *testing.T, b *redelivertest.Broker) {
		var calls atomic.Int32
		b.Consume(redeliver.Config{}, newGuard(t, new(dedupe.MemoryStore), "billing")(redeliver.HandlerFunc(
			func(context.Context, *redeliver.Message) redeliver.Outcome {
				if calls.Add(1) <= 4 {
					return redeliver.Retry(errBoom)
				}
				return redeliver.Ack()
			})))
		for _, want := range []int32{4, 5, 5} { // it is dead-lettered, replayed and duplicated
			b.Publish(order)
			b.Finish()
			if calls.Load() != want || len(b.Dead()) != 1 {
				t.Fatalf("got %d calls and %d dead letters, want %d and 1", calls.Load(), len(b.Dead()), want)
			}
		}
	})
}

// watchedStore signals each claim that does not succeed.
type watchedStore struct {
	flakyStore
	refused chan struct{}
}

func (s *watchedStore) Claim(ctx context.Context, key, owner string, lease time.Duration) (dedupe.State, error) {
	state, err := s.flakyStore.Claim(ctx, key, owner, lease)
	if err != nil || state == dedupe.Busy {
		select {
		case s.refused <- struct{}{}:
		default:
		}
	}
	return state, err
}

// Without retries, a single counted deferral would dead-letter the message on Amazon SQS.
func TestOutageDeadLettersNothing(t *testing.T) {
	onEachBroker(t, redeliver.NoRetries, func(t *testing.T, b *redelivertest.Broker) {
		store := &watchedStore{refused: make(chan struct{})}
		store.down.Store(true)
		go func() {
			for range 5 {
				<-store.refused
			}
			store.down.Store(false)
		}()
		var calls atomic.Int32
		c := b.Consume(redeliver.Config{}, newGuard(t, store, "billing")(redeliver.HandlerFunc(
			func(context.Context, *redeliver.Message) redeliver.Outcome {
				calls.Add(1)
				return redeliver.Ack()
			})))
		b.Publish(order, order, order)
		b.Finish()
		if acked := c.Stats().Acked; calls.Load() != 1 || acked != 3 || len(b.Dead()) != 0 {
			t.Errorf("got %d calls, %d acks and %d dead letters, want 1, 3 and 0", calls.Load(), acked, len(b.Dead()))
		}
	})
}

func TestShutdownInAnOutageKeepsTheMessage(t *testing.T) {
	onEachBroker(t, 3, func(t *testing.T, b *redelivertest.Broker) {
		store := &watchedStore{refused: make(chan struct{})}
		store.down.Store(true)
		var calls atomic.Int32
		handler := newGuard(t, store, "billing")(redeliver.HandlerFunc(
			func(context.Context, *redeliver.Message) redeliver.Outcome {
				calls.Add(1)
				return redeliver.Ack()
			}))
		c := b.Consume(redeliver.Config{DrainTimeout: time.Second, Logger: slog.New(slog.DiscardHandler)}, handler)
		b.Publish(order)
		<-store.refused
		_ = c.Close() // on a busy machine, it reports the waiting message
		if s := c.Stats(); s.Acked+s.Retried+s.Deferred != 0 {
			t.Errorf("the message was settled: %+v", s)
		}
		store.down.Store(false)
		b.Consume(redeliver.Config{}, handler)
		b.Finish()
		if calls.Load() != 1 {
			t.Errorf("got %d calls, want 1", calls.Load())
		}
	})
}

func TestHealthNamesAStoreThatIsDown(t *testing.T) {
	onEachBroker(t, 3, func(t *testing.T, b *redelivertest.Broker) {
		store := new(flakyStore)
		store.down.Store(true)
		cfg := redeliver.Config{HandlerTimeout: 20 * time.Millisecond} // Health waits until no handler runs
		c := b.Consume(cfg, newGuard(t, store, "billing")(redeliver.HandlerFunc(
			func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() })))
		b.Publish(order)
		if h := c.Health(); h.Status != redeliver.HealthDegraded || !errors.Is(errors.Join(h.Errors...), errDown) {
			t.Errorf("while the store is down, health is %+v", h)
		}
		store.down.Store(false)
		b.Finish()
		if h := c.Health(); h.Status != redeliver.HealthOK {
			t.Errorf("after the store has returned, health is %+v", h)
		}
	})
}

func TestAResentMessageIsADuplicate(t *testing.T) {
	onEachBroker(t, 3, func(t *testing.T, b *redelivertest.Broker) {
		var calls []*redeliver.Message
		handler := newGuard(t, new(dedupe.MemoryStore), "billing")(redeliver.HandlerFunc(
			func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				calls = append(calls, m)
				return redeliver.Ack()
			}))
		b.Consume(redeliver.Config{Workers: 1}, handler)
		p := b.Publisher(redeliver.PublisherConfig{})
		for _, id := range []string{"resent", "resent", "other"} {
			testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{ID: id, Body: order.Body}))
			b.Finish()
		}
		if len(calls) != 2 {
			t.Errorf("got %d calls, want 2", len(calls))
		}
	})
}
