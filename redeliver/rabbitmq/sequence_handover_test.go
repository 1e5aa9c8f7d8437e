package rabbitmq_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestPriorityDoesNotOvertakeInASequence(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sequenced)
	var msgs []redeliver.Outgoing
	for i := range 20 {
		msgs = append(msgs, redeliver.Outgoing{OrderingKey: fmt.Sprint(i / 2), Priority: uint8(i % 2 * 9)})
	}
	if err := w.publisherAt(w.urlAs(topology.AccessPublisher)).Publish(t.Context(), msgs...); err != nil {
		t.Fatal(err)
	}
	key := redeliver.KeyFromHeader(redeliver.OrderingKeyHeader)
	l := w.consume(redeliver.Config{Workers: 1, Sequence: &redeliver.Sequence{Key: key}},
		func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() })
	priorities := map[string][]uint8{}
	for _, e := range l.await(redeliver.EventAcked, len(msgs)) {
		priorities[key(e.Message)] = append(priorities[key(e.Message)], e.Message.Priority)
	}
	for key, got := range priorities {
		if !slices.Equal(got, []uint8{0, 9}) {
			t.Errorf("key %s had the priorities %v", key, got)
		}
	}
}

func TestHandoversDeadLetterOnlyTheFailingMessages(t *testing.T) {
	t.Parallel()
	const keys, each, limit = 3, 15, 12
	w := newWorld(t, sequenced, func(s *rmqtopology.Spec) {
		s.Retry.Delays, s.Retry.MaxRetries, s.DeliveryLimit = []time.Duration{time.Minute}, 3, limit
	})
	w.sequence("", keys, each)
	var mu sync.Mutex
	var counts []int
	handled := map[string][]int{}
	handle := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		mu.Lock()
		defer mu.Unlock()
		key, n := placeOf(m)
		if m.ID == "k0/0" {
			counts = append(counts, m.RetryCount)
		}
		if n == 0 {
			return redeliver.Retry(errBoom)
		}
		handled[key] = append(handled[key], n)
		return redeliver.Ack()
	}
	cfg := redeliver.Config{Sequence: &redeliver.Sequence{Key: redeliver.KeyFromHeader("key")}}
	for i := 0; i <= limit && len(handled) == 0; i++ {
		l := w.consume(cfg, handle)
		l.await(redeliver.EventRetried, keys)
		l.mustStop()
		if log := l.log.String(); strings.Contains(log, "crash") {
			t.Errorf("the log of consumer %d blames a crash", i)
		}
	}
	for k := range keys {
		if got := handled[fmt.Sprint("k", k)]; len(got) != each-1 || !slices.IsSorted(got) {
			t.Errorf("key %d was handled in the order %v", k, got)
		}
	}
	if !slices.IsSorted(counts) || counts[1] != 1 || counts[len(counts)-1] != 3 {
		t.Errorf("the failing message had the retry counts %v", counts)
	}
	w.drained("orders-dlq", "k0/0", "k1/0", "k2/0")
	if depth := rmqtest.Depth(t, w.broker, w.vhost, w.doc.WorkQueue.Name); depth != 0 {
		t.Errorf("%d messages are left", depth)
	}
}
