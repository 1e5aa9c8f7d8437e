package rabbitmq_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestPublisherKeepsIntegers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, strategies[topology.Republish])
	numbers := []any{
		3000000000, -3000000000, math.MaxInt32, math.MinInt64, int8(-128), uint8(255), int16(-32768), uint16(65535),
		int32(math.MinInt32), uint32(math.MaxUint32), int64(math.MaxInt64),
	}
	headers := map[string]any{
		"order": map[string]any{"cents": 3000000000, "all": numbers},
		"list":  []any{numbers, map[string]any{"cents": 3000000000}},
		"table": amqp091.Table{"cents": 3000000000, "inner": map[string]any{"cents": 3000000000}},
	}
	p := w.publisherAt(w.urlAs(topology.AccessPublisher))
	w.mustPublish(p, redeliver.Outgoing{ID: "all", Headers: headers})
	table := amqp091.Table{"cents": 3000000000}
	w.mustPublish(p, redeliver.Outgoing{ID: "table", Headers: map[string]any{"table": table}})
	w.mustFail(p, redeliver.Outgoing{Headers: map[string]any{"list": []any{uint64(math.MaxUint64)}}},
		redeliver.ErrInvalidMessage, "uint64")
	w.consume(redeliver.Config{}, failsOnceThenRejects).await(redeliver.EventDeadLettered, 2)
	for _, d := range w.drained(w.doc.DeadLetter.Name, "all", "table") {
		if d.MessageId == "table" {
			if got := fmt.Sprint(d.Headers["table"]); got != "map[cents:3000000000]" {
				t.Errorf("a table arrived as %s", got)
			}
			continue
		}
		for name, want := range headers {
			if got := d.Headers[name]; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("header %q arrived as %v, want %v", name, got, want)
			}
		}
	}
}

func failsOnceThenRejects(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	if m.RetryCount == 0 {
		return redeliver.Retry(errBoom)
	}
	return redeliver.Reject(errBoom)
}

// An oversized message closes its channel. It fails alone, and no other message is lost or duplicated.
func TestOversizedMessageFailsAlone(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	w := newWorldOn(t, rmqtest.Dedicated(t, rmqtest.Options{
		Version: rmqtest.Series(rmqtest.Shared(t)), Config: []string{fmt.Sprint("max_message_size = ", limit)},
	}))
	p := w.publisherWith(w.urlAs(topology.AccessPublisher), redeliver.PublisherConfig{RetryTimeout: -1})
	want := ids(8 * 40)
	var senders sync.WaitGroup
	for part := range slices.Chunk(outgoing(want), 40) {
		senders.Go(func() {
			for _, msg := range part {
				if err := p.Publish(t.Context(), msg); err != nil {
					t.Error(err)
				}
			}
		})
	}
	over := make([]byte, limit+1)
	err := p.Publish(t.Context(), redeliver.Outgoing{ID: "first"}, redeliver.Outgoing{Body: over},
		redeliver.Outgoing{ID: "largest", Body: over[:limit]}, redeliver.Outgoing{Body: over},
		redeliver.Outgoing{ID: "last"})
	senders.Wait()
	failed, _ := errors.AsType[*redeliver.PublishError](err)
	if failed == nil || len(failed.Failed) != 2 || errors.Is(err, redeliver.ErrUnconfirmed) {
		t.Fatalf("got %v, want two invalid messages", err)
	}
	for _, f := range failed.Failed {
		if !errors.Is(f.Err, redeliver.ErrInvalidMessage) || !strings.Contains(f.Err.Error(), "max_message_size") {
			t.Errorf("message %d: %v", f.Index, f.Err)
		}
	}
	w.drained("orders", append(want, "first", "largest", "last")...)
}
