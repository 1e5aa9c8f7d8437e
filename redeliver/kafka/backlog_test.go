package kafka_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// fetched counts the bytes that a client has handed to the consumer.
type fetched struct{ bytes atomic.Int64 }

func (f *fetched) OnFetchRecordUnbuffered(r *kgo.Record, isPolled bool) {
	if isPolled {
		f.bytes.Add(int64(len(r.Value)))
	}
}

const batchRecords, recordBytes = 90, 10_000

// produceBatch writes a batch of 900 KB that compresses well.
func (o *topic) produceBatch(partition int32) {
	o.t.Helper()
	batch := make([]*kgo.Record, batchRecords)
	for i := range batch {
		batch[i] = &kgo.Record{Topic: o.work, Partition: partition, Value: []byte(strings.Repeat("x", recordBytes))}
	}
	testkit.Must(o.t, o.client.ProduceSync(o.t.Context(), batch...).FirstErr())
}

// arrivals notes how many records were handled when each partition's only batch was last polled. The client also
// reports the batches of paused partitions as polled, although it discards them and fetches them again.
type arrivals struct {
	handled   atomic.Int64
	handledAt []atomic.Int64
}

func (a *arrivals) OnFetchRecordUnbuffered(r *kgo.Record, _ bool) {
	a.handledAt[r.Partition].Store(a.handled.Load())
}

// peakBytes returns the largest size of the records that had arrived and were not handled.
func (a *arrivals) peakBytes() (peak int64) {
	counts := make([]int64, len(a.handledAt))
	for i := range counts {
		counts[i] = a.handledAt[i].Load()
	}
	slices.Sort(counts)

	for i, handled := range counts {
		peak = max(peak, (int64(i+1)*batchRecords-handled)*recordBytes)
	}
	return peak
}

func TestACompressedBacklogIsFetchedInParts(t *testing.T) {
	t.Parallel()
	const n = 48
	o := newTopic(t, partitions(n))
	for partition := range int32(n) {
		o.produceBatch(partition)
	}
	a := arrivals{handledAt: make([]atomic.Int64, n)}
	o.consume(redeliver.Config{Workers: 1}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		a.handled.Add(1)
		time.Sleep(time.Millisecond)
		return redeliver.Ack()
	}, kgo.WithHooks(&a))
	o.untilEmpty()
	if a.handled.Load() != n*batchRecords || a.peakBytes() > 20<<20 {
		t.Errorf("%d records were handled, and up to %d MiB were buffered", a.handled.Load(), a.peakBytes()>>20)
	}
}

func TestABacklogDelaysNoQuietPartition(t *testing.T) {
	t.Parallel()
	const busy = 6
	o := newTopic(t, partitions(busy+1))
	var f fetched
	o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		<-t.Context().Done()
		return redeliver.Ack()
	}, kgo.WithHooks(&f))
	for i := range int32(3 * busy) {
		o.produceBatch(i % busy)
	}
	const full = batchRecords * recordBytes // one batch exceeds the read-ahead of a stalled consumer
	testkit.WaitFor(t, func() (bool, string) { return f.bytes.Load() >= full, "the buffers are not full" })
	o.produce(busy, "q")
	testkit.WaitFor(t, func() (bool, string) { return f.bytes.Load()%recordBytes == 1, "the quiet partition waits" })
}

// Sarama's default clients offer only the balancer range.
func TestJoinsAGroupThatHasOnlyRange(t *testing.T) {
	t.Parallel()
	o := newTopic(t, partitions(2), noReplayTopic)
	var owned atomic.Int64
	other, err := o.cluster.Dial(t.Context(), append(quickGroups(), kgo.ConsumerGroup(o.group), kgo.ConsumeTopics(o.work),
		kgo.Balancers(kgo.RangeBalancer()), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			owned.Store(int64(len(assigned[o.work])))
		}))...)
	testkit.Must(t, err)
	defer other.Close()
	testkit.WaitFor(t, func() (bool, string) { return owned.Load() == 2, "the other client has not joined" })
	var seen calls
	o.consume(redeliver.Config{}, seen.acking())
	testkit.WaitFor(t, func() (bool, string) { return owned.Load() == 1, "the consumer has not joined" })
	o.produce(0, "m")
	o.produce(1, "m")
	seen.are(t, "m@0")
	other.Close()
	seen.are(t, "m@0", "m@0")
}
