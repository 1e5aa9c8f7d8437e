package consumer

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// orders returns the two messages of n orders, as the publisher sends them.
func orders(n int) (msgs []redeliver.Message) {
	for i := range n {
		for step, routingKey := range []string{"order.created", "order.paid"} {
			msgs = append(msgs, redeliver.Message{
				ID: fmt.Sprint(i, "/", step), RoutingKey: routingKey,
				Headers: map[string]any{redeliver.OrderingKeyHeader: fmt.Sprint(i)},
			})
		}
	}
	return msgs
}

func TestDefaultSequenceKey(t *testing.T) {
	t.Parallel()
	fromOtherClients := orders(20)
	for i := range fromOtherClients {
		m := &fromOtherClients[i]
		m.RoutingKey, m.Headers = byKey(m), nil
	}
	for name, msgs := range map[string][]redeliver.Message{"ordering key": orders(20), "routing key": fromOtherClients} {
		for _, sequence := range []*redeliver.Sequence{nil, {OnFailure: redeliver.FailAll}} {
			synctest.Test(t, func(t *testing.T) {
				j := newJournal()
				c := run(t, setup{
					spec: sequenced, broker: newFakeBroker(msgs...), config: redeliver.Config{Sequence: sequence},
					handler: func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
						j.begin(m)
						defer j.end(m, true)
						if strings.HasSuffix(m.ID, "/0") {
							time.Sleep(time.Second)
						}
						return redeliver.Ack()
					},
				})
				pass(4 * time.Second) // enough only if the keys run in parallel
				if err := c.wait(); err != nil || len(j.wrong) > 0 || c.Stats().Acked != 40 {
					t.Errorf("by %s: %d acked, %v, %v", name, c.Stats().Acked, j.wrong, err)
				}
			})
		}
	}
}

func TestSequenceWarnings(t *testing.T) {
	t.Parallel()
	edited := func(edit func(i int, m *redeliver.Message)) []redeliver.Message {
		msgs := orders(100)
		for i := range msgs {
			edit(i, &msgs[i])
		}
		return msgs
	}
	sized := func(size int) []redeliver.Message {
		body := make([]byte, size)
		return edited(func(_ int, m *redeliver.Message) { m.Body = body })
	}
	prioritized := func(period int) []redeliver.Message {
		return edited(func(i int, m *redeliver.Message) { m.Priority = []uint8{9, 0}[i/period%2] })
	}
	keyed := func(key func(*redeliver.Message) string) redeliver.Config {
		return redeliver.Config{Sequence: &redeliver.Sequence{Key: key}}
	}
	for name, tc := range map[string]struct {
		config redeliver.Config
		msgs   []redeliver.Message
		want   string
	}{
		"a key that splits":       {keyed(redeliver.KeyFromRoutingKey), orders(100), "have different keys"},
		"an equivalent key":       {config: keyed(byKey), msgs: orders(100)},
		"a coarser key":           {config: keyed(redeliver.KeyFromHeader("tenant")), msgs: orders(100)},
		"priorities within a key": {msgs: prioritized(1), want: "different priorities"},
		"a priority for each key": {msgs: prioritized(2)},
		"bodies of 4 MiB":         {msgs: sized(4 << 20), want: "suggested_prefetch=24"},
		"bodies of 1 MiB":         {msgs: sized(1 << 20)},
		"a chosen prefetch":       {config: redeliver.Config{Prefetch: 100}, msgs: sized(4 << 20)},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log logBuffer
			tc.config.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			c := run(t, setup{
				spec: sequenced, broker: newFakeBroker(tc.msgs...), config: tc.config,
				handler: func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() },
			})
			pass(time.Second)
			lines := slices.Collect(strings.Lines(log.String()))
			if err := c.wait(); err != nil || len(lines) != min(1, len(tc.want)) || !strings.Contains(log.String(), tc.want) {
				t.Errorf("%s: the log is %q, want %q; %v", name, lines, tc.want, err)
			}
		})
	}
}

func TestSequenceBacklogIsHealthyWhileItMoves(t *testing.T) {
	t.Parallel()
	for _, keys := range []int{1, 5, 50} {
		synctest.Test(t, func(t *testing.T) {
			broker := newFakeBroker()
			for i := range 1000 {
				broker.publish(redeliver.Message{ID: fmt.Sprint(i), RoutingKey: fmt.Sprint(i % keys)})
			}
			c := run(t, setup{spec: sequenced, broker: broker, handler: func(
				ctx context.Context, m *redeliver.Message,
			) redeliver.Outcome {
				time.Sleep(10 * time.Millisecond)
				if m.ID == "500" {
					<-ctx.Done()
				}
				return redeliver.Ack()
			}})
			pass(305 * time.Millisecond)
			if h := c.Health(); h.Status != redeliver.HealthOK {
				t.Errorf("%d keys at full speed: %+v", keys, h)
			}
			pass(2 * time.Minute)
			if h := c.Health(); keys < 50 && !strings.Contains(fmt.Sprint(h.Reasons), "wait behind others") {
				t.Errorf("%d keys, of which one hangs and fills the window: %+v", keys, h)
			}
			if err := c.wait(); err != nil {
				t.Error(err)
			}
		})
	}
}
