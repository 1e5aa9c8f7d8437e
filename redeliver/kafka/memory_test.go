package kafka_test

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// liveMiB returns the size of the heap. A test that calls it is not parallel.
func liveMiB() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // this one empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc >> 20)
}

// idlePolls counts a client's polls since it last read a batch.
type idlePolls struct {
	hasRead atomic.Bool
	count   atomic.Int64
}

func (p *idlePolls) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	p.count.Store(0)
	p.hasRead.Store(true)
}

func (p *idlePolls) OnPollStart(context.Context) { p.count.Add(1) }

func (p *idlePolls) haveStoppedReading() (bool, string) {
	return p.hasRead.Load() && p.count.Load() > 4, "the consumer still reads"
}

// No fetch tells a consumer which of its other partitions have a backlog.
func TestBusyTopicsShareTheirReadAhead(t *testing.T) {
	const batches = 16
	topics := make([]*topic, testtier.Size(4, 20))
	for i := range topics {
		topics[i] = newTopic(t, partitions(batches))
		for partition := range int32(batches) {
			topics[i].produceBatch(partition)
		}
	}

	before := liveMiB()
	release := make(chan struct{})
	polls := make([]idlePolls, len(topics))
	handled := make([]atomic.Int64, len(topics))
	for i, o := range topics {
		o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			<-release
			handled[i].Add(1)
			return redeliver.Ack()
		}, kgo.WithHooks(&polls[i]))
	}
	for i := range polls {
		testkit.WaitFor(t, polls[i].haveStoppedReading)
	}

	grown := liveMiB() - before
	t.Logf("the heap grew by %d MiB", grown)
	if limit := 16 + 4*len(topics); grown > limit {
		t.Errorf("want at most %d MiB", limit)
	}

	close(release)
	for i, o := range topics {
		o.untilEmpty()
		if n := handled[i].Load(); n != batches*batchRecords {
			t.Errorf("%d records were handled, want %d", n, batches*batchRecords)
		}
	}
}
