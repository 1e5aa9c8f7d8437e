package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// These tests are faults that users have reported in other libraries.

// parallel-consumer#826: a commit during a revocation covered a fetched record that never ran.
func TestRevocationPassesNoRecordThatNeverRan(t *testing.T) {
	t.Parallel()
	protocols(t, func(t *testing.T, protocol []kgo.Opt) {
		t.Helper()
		o := newTopic(t, partitions(2), noReplayTopic)
		o.options = protocol
		bodies := [][]string{numbered("a", 70), numbered("b", 70)} // the prefetch takes some of each
		o.produce(0, bodies[0]...)
		o.produce(1, bodies[1]...)
		var seen calls
		release := make(chan struct{})
		old := o.consume(redeliver.Config{Workers: 2, Prefetch: 100},
			seen.acking(func(context.Context, *redeliver.Message) redeliver.Outcome {
				<-release
				return redeliver.Ack()
			}))
		conformance.WaitForStats(t, old, func(s redeliver.Stats) bool { return s.Running == 2 && s.Delivered == 100 })
		o.consume(redeliver.Config{}, seen.acking())
		conformance.WaitForStats(t, old, func(s redeliver.Stats) bool { return s.HandedBack > 0 })
		close(release)
		o.untilEmpty()
		seen.are(t, firstAttempts(slices.Concat(bodies...))...) // a clean handover repeats nothing either
	})
}

func firstAttempts(bodies []string) []string {
	for i := range bodies {
		bodies[i] += "@0"
	}
	return bodies
}

// parallel-consumer#326: the metadata of Kafka Streams crashed an assignment. #409: a map outlived an offset reset.
func TestUnusableMetadataSkipsNothing(t *testing.T) {
	t.Parallel()
	encode := func(offset int64) string {
		metadata, _ := progress.State{Mark: 4, Unsettled: []progress.Run{{
			From: offset,
			To:   offset + 1,
		}}}.Encode(progress.MaxMetadata)
		return metadata
	}
	for name, metadata := range map[string]string{
		"Kafka Streams": "AgAAAYGq0Z3x", "truncated": encode(1)[:len(encode(1))-2], "before a reset": encode(2),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t)
			o.produce(0, numbered("m", 4)...)
			o.commit(1, metadata)
			var seen calls
			o.consume(redeliver.Config{}, seen.acking())
			o.untilEmpty()
			seen.are(t, "m1@0", "m2@0", "m3@0")
		})
	}
}

// A committed offset or mark beyond the log, as after a restored backup, must not hide the records that come there.
func TestCommitBeyondTheLogSkipsNothing(t *testing.T) {
	t.Parallel()
	for name, offset := range map[string]int64{"mark": 0, "offset": 50} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t)
			o.produce(0, "old")
			metadata, _ := progress.State{Mark: 100, Unsettled: []progress.Run{{
				From: offset,
				To:   offset + 1,
			}}}.Encode(progress.MaxMetadata)
			o.commit(offset, metadata)
			var seen calls
			o.consume(redeliver.Config{}, seen.acking())
			seen.are(t, "old@0")
			o.produce(0, "new")
			seen.are(t, "old@0", "new@0")
			o.untilCommitted(0, func(s progress.State) bool { return s.Offset() == 2 })
		})
	}
}

// parallel-consumer#409: compaction removed a record that the map lists.
func TestCompactionRemovesAWaitingRecord(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	set := func(name, value string) kadm.AlterConfig { return kadm.AlterConfig{Name: name, Value: &value} }
	o.produce(0, "kept/0", "k/old", "done/0")
	var seen calls
	wait := redeliver.RetryAfter(time.Second, errBoom)
	old := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RoutingKey == "done" {
			return redeliver.Ack()
		}
		return redeliver.DeferFor(wait.Delay())
	})
	conformance.WaitForStats(t, old, func(s redeliver.Stats) bool { return s.Acked == 1 && s.Held == 2 })
	testkit.Must(t, old.Close())

	_, err := o.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
		set("cleanup.policy", "compact"), set("segment.ms", "100"), set("min.cleanable.dirty.ratio", "0"),
	}, o.work)
	testkit.Must(t, err)
	o.produce(0, "k/new")
	testkit.WaitFor(t, func() (bool, string) {
		o.produce(0, "filler")
		time.Sleep(200 * time.Millisecond) // a segment is compacted once it is closed
		client, err := o.cluster.Dial(t.Context(),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.work: {0: kgo.NewOffset().At(1)}}))
		testkit.Must(t, err)
		defer client.Close()
		return client.PollRecords(t.Context(), 1).Records()[0].Offset > 1, "the record is not compacted"
	})
	c := o.consume(redeliver.Config{}, seen.acking())
	o.untilEmpty()
	got := slices.DeleteFunc(seen.all(), func(call string) bool { return call == "filler@0" })
	if !slices.Equal(slices.Sorted(slices.Values(got)), []string{"k/new@0", "kept/0@0"}) {
		t.Errorf("the calls are %q", got)
	}
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "up to 1 messages are lost")
}

// spring-kafka#4258: out-of-order acks waited forever for the offsets of transaction markers.
func TestTransactionsLeaveGaps(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	client, _ := o.cluster.Admin(t, kgo.TransactionalID(o.work))
	for _, body := range []string{"waits", "aborted 1", "second", "third", "aborted 2"} {
		testkit.Must(t, client.BeginTransaction())
		testkit.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: o.work, Value: []byte(body)}).FirstErr())
		testkit.Must(t, client.EndTransaction(t.Context(), kgo.TransactionEndTry(!strings.HasPrefix(body, "aborted"))))
	}
	var seen calls
	c := o.consume(redeliver.Config{}, seen.acking(first("waits", redeliver.Retry(errBoom))))
	o.untilCommitted(0, func(s progress.State) bool { return s.Offset() == 10 })
	seen.are(t, "waits@0", "waits@1", "second@0", "third@0")
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
}

// franz-go#1272: a partition stayed paused after a rebalance.
func TestPausedPartitionFlowsAfterARebalance(t *testing.T) {
	t.Parallel()
	protocols(t, func(t *testing.T, protocol []kgo.Opt) {
		t.Helper()
		o := newTopic(t, partitions(2), noReplayTopic)
		o.options = protocol
		const each = 600 // 6 MB, so both partitions are paused
		for p := range int32(2) {
			o.produce(p, numbered(fmt.Sprint(p, "/", strings.Repeat("x", 10_000)), each)...)
		}
		var blocked atomic.Bool
		blocked.Store(true)
		c := o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			if blocked.Load() {
				time.Sleep(200 * time.Millisecond)
			}
			return redeliver.Ack()
		})
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked >= 40 })
		visitor := o.consume(redeliver.Config{Workers: 1}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.DeferFor(time.Second)
		})
		conformance.WaitForStats(t, visitor, func(s redeliver.Stats) bool { return s.Deferred > 0 })
		testkit.Must(t, visitor.Close())
		blocked.Store(false)
		o.untilEmpty()
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked >= 2*each })
	})
}

// kafka-konsumer#150: a retry that could not be published was only logged.
func TestRetryWithoutItsHoldQueueIsKept(t *testing.T) {
	t.Parallel()
	o := newTopic(t, republish)
	hold := o.doc.HoldQueues[0].Kafka.Topic
	cleanup := func(policy string) {
		_, err := o.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{
			Name:  kafkatopology.CleanupPolicy,
			Value: &policy,
		}}, hold)
		testkit.Must(t, err)
		o.cluster.Sync(t)
	}
	cleanup("compact") // it refuses a record without a key
	testkit.Must(t, o.client.ProduceSync(t.Context(), &kgo.Record{Topic: o.work, Value: []byte("fails")}).FirstErr())
	o.produce(0, "healthy")
	var seen calls
	c := o.consume(redeliver.Config{}, seen.acking(first("fails", redeliver.Retry(errBoom))))
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "INVALID_RECORD")
	o.untilEmpty()
	seen.are(t, "fails@0", "fails@1", "healthy@0")
}

// kafka-konsumer#93: with one retry topic, a short delay waited behind a long one.
func TestLongDelayBlocksNoShortOne(t *testing.T) {
	t.Parallel()
	o := newTopic(t, republish, func(s *kafkatopology.Spec) {
		s.Retry.Delays = []time.Duration{100 * time.Millisecond, time.Hour}
	})
	var seen calls
	c := o.consume(redeliver.Config{},
		seen.acking(first("long", redeliver.RetryAfter(time.Hour, errBoom)), first("short", redeliver.Retry(errBoom))))
	o.produce(0, "long")
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Republished == 1 })
	o.produce(0, "short", "healthy")
	seen.are(t, "long@0", "short@0", "short@1", "healthy@0")
	o.untilCommitted(0, func(s progress.State) bool { return s.Offset() == 3 })
	if n := o.size(o.work); n != 3 {
		t.Errorf("the work topic has %d records, want 3", n)
	}
}

// Watermill#283: a message that was not acked came back only after a restart.
func TestUnackedRecordReturnsWithoutARestart(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "slow", "next")
	var seen calls
	o.consume(redeliver.Config{HandlerTimeout: time.Second},
		seen.acking(func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if string(m.Body) != "slow" || m.RetryCount > 0 {
				return redeliver.Ack()
			}
			<-ctx.Done()
			return redeliver.Retry(ctx.Err())
		}))
	o.untilEmpty()
	seen.are(t, "slow@0", "slow@1", "next@0")
	if n := o.size(o.work); n != 2 {
		t.Errorf("the work topic has %d records, want 2", n)
	}
}
