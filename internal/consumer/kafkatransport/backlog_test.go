package kafkatransport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
)

// filled is a sequenced session that has taken all it may from one of its two partitions.
func filled(t *testing.T, window, metadataLimit int) *session {
	t.Helper()
	s := newSession(&Broker{}, window)
	t.Cleanup(func() { s.fail(errClosed) })
	m, p := s.memberOf("g"), newPartition(source{}, 0, 0, "")
	s.sequenced, m.metadataLimit, p.member = true, metadataLimit, m
	m.partitions = map[topicPartition]*partition{{"t", 0}: p, {"t", 1}: {}}
	fetch := kgo.FetchPartition{HighWatermark: 2000}
	for offset := range fetch.HighWatermark {
		fetch.Records = append(fetch.Records, &kgo.Record{Offset: offset, Key: []byte{"ab"[offset%2]}})
	}
	p.add(&fetch, time.Now())
	for s.enqueue(p); s.mayTake(); {
		if err := s.takeBatch(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestSequencedPartitionStopsAtItsLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ window, metadata, least, most int }{
		"defaults":       {10_000, progress.MaxMetadata, 950, 1050},
		"narrow window":  {100, progress.MaxMetadata, 50, 50},
		"small metadata": {10_000, progress.MaxMetadata / 2, 450, 500},
		"no metadata":    {10_000, 0, 10, 100},
	} {
		if n := filled(t, c.window, c.metadata).unsettled.count; n < c.least || n > c.most {
			t.Errorf("%s: %d records are taken, want %d to %d", name, n, c.least, c.most)
		}
	}
}

func TestSlowKeyDelaysNoPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := filled(t, 10_000, progress.MaxMetadata)
		if s.needsPoll() {
			t.Error("a partition that has just filled asks for more records")
		}
		if time.Sleep(time.Second); !s.needsPoll() {
			t.Error("the other partition waits for the slow key")
		}
	})
}
