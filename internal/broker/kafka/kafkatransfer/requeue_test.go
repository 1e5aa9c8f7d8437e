package kafkatransfer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// tooMany is a number of records of which the cursor cannot skip every second.
const tooMany = 4000

const requeued = "copied to the end of"

// numbersWith returns the numbers below n that leave a remainder.
func numbersWith(n, divisor, remainder int) []int {
	return slices.DeleteFunc(span(0, n), func(i int) bool { return i%divisor != remainder })
}

func (f *fixture) end(partition int32) int {
	f.Helper()
	ends, err := f.adm.ListEndOffsets(f.Context(), f.dlq.Topic)
	f.must(err)
	return int(ends[f.dlq.Topic][partition].Offset)
}

// described scans the queue for all that a filter or an export can see.
func (f *fixture) described(filter func(*kgo.Record) bool) (lines []string) {
	f.Helper()
	_, err := f.run(transfer.Target{}, Selection{DryRun: true, Filter: func(r *kgo.Record) bool {
		if filter(r) {
			content := fmt.Sprintf("%q %q %q", r.Key, r.Value, r.Headers)
			lines = append(lines, fmt.Sprint(record.ID(r), " ", r.Timestamp.UnixMilli(), content))
		}
		return true
	}})
	f.must(err)
	return lines
}

// replayInParts replays every second of n records, then every second of the rest, and then all.
func replayInParts(f *fixture, n int) {
	f.Helper()
	records := f.letters(1, 0, n)
	for i, r := range records {
		r.Key = fmt.Append(nil, "key", i%7)
		r.Timestamp = time.Now().Add(time.Duration(i-n) * time.Minute)
	}
	f.store(records...)
	isLast := func(r *kgo.Record) bool { return number(r)%4 == 0 }
	before := f.described(isLast)

	f.expect(replay, Selection{Filter: odd},
		fmt.Sprintf("%d found, %d moved, %[2]d skipped, %[2]d left", n, n/2), requeued)
	f.expect(replay, Selection{Filter: func(r *kgo.Record) bool { return !isLast(r) }},
		fmt.Sprintf("%d found, %d moved, %[2]d skipped, %[2]d left", n/2, n/4), requeued)
	if after := f.described(isLast); !slices.Equal(after, before) {
		f.Errorf("the skipped records were %.200s\nand are %.200s", fmt.Sprint(before), fmt.Sprint(after))
	}

	f.expect(replay, Selection{}, fmt.Sprintf("%d found, %[1]d moved, 0 left", n/4))
	f.equal("copied", f.copied(), slices.Concat(numbersWith(n, 2, 1), numbersWith(n, 4, 2), numbersWith(n, 4, 0)))
	for _, r := range f.copies() {
		if record.Headers(r)[kafkatopology.HeaderRequeued] != nil {
			f.Fatalf("a replayed record has the headers %q", r.Headers)
		}
	}
}

func TestRepeatedSelectionsOfAnySize(t *testing.T) {
	t.Parallel()
	replayInParts(newFixture(t, kafkatest.Shared(t)), 2*tooMany)
}

func TestRequeueToAQueueThatRefusesOldTimestamps(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	records := f.letters(0, 0, tooMany)
	for _, r := range records {
		r.Timestamp = time.Now().AddDate(0, 0, -3)
	}
	f.store(records...)
	f.configure(f.dlq.Topic, "message.timestamp.before.max.ms", "3600000")

	before := f.described(even)
	f.expect(replay, Selection{Filter: odd}, "4000 found, 2000 moved, 2000 skipped, 2000 left", requeued)
	if !reflect.DeepEqual(f.described(even), before) {
		t.Error("the skipped records have changed")
	}
}

// The release stops at a full cursor, and leaves it so. This one also starts with a long range.
func TestCursorThatIsAlreadyFull(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, 2*tooMany)...)

	var state progress.State
	for n := int64(1001); len(encode(state)) < progress.MaxMetadata-reservedMetadata-3; n += 2 {
		state.Settle(n, n+1)
	}
	commit := kadm.Offset{At: state.Offset(), LeaderEpoch: -1, Metadata: encode(state)}
	f.must(f.adm.CommitAllOffsets(t.Context(), f.dlq.Group, kadm.Offsets{f.dlq.Topic: {0: commit}}))
	before := f.waiting()

	f.expect(replay, Selection{Filter: odd, Limit: 3},
		fmt.Sprintf("%d found, 3 moved, 3 skipped, %d left", len(before), len(before)-3), requeued)
	f.equal("copied", f.copied(), []int{1, 3, 5})
	f.equal("waiting", f.waiting(), slices.Concat([]int{0, 2, 4}, before[6:]))
}

func TestSelectionThatFitsIsNotRequeued(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, 2800)...)
	r := f.expect(replay, Selection{Filter: odd}, "2800 found, 1400 moved, 1400 skipped, 1400 left")
	if f.end(0) != 2800 || len(r.Warnings) != 1 {
		t.Errorf("the queue ends at %d, and the warnings are %q", f.end(0), r.Warnings)
	}
}

func TestRequeueIsRefusedBeforeAnythingMoves(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(append(f.letters(0, -10, 0), f.letters(1, 0, tooMany)...)...)
	purge := Selection{Discard: true, Filter: odd}

	f.configure(f.dlq.Topic, "cleanup.policy", "compact", "min.compaction.lag.ms", "86400000",
		"retention.bytes", "99999999")
	f.refused(replay, Selection{Filter: odd}, "set its cleanup.policy to delete", "retention.bytes", "--accept-loss")
	f.refused(transfer.Target{}, purge, "is compacted")
	f.configure(f.dlq.Topic, "cleanup.policy", "delete")

	operator := f.operator
	acls := kafkatest.ACLsFor(t, f.m, topology.AccessOperator)
	f.login(f.cluster.User(t, slices.DeleteFunc(acls, func(acl kafkatest.ACL) bool {
		return acl.Name == f.dlq.Topic && slices.Contains(acl.Operations, kadm.OpWrite)
	})...))
	f.refused(replay, Selection{Filter: odd}, fmt.Sprintf("may not write to Kafka topic %q", f.dlq.Topic))
	f.refused(transfer.Target{}, purge, "allow Write")
	f.equal("copied", f.copied(), nil)

	// A selection that fits needs no Write, and its filter sees each record once.
	calls := 0
	few := func(r *kgo.Record) bool { calls++; return number(r) < 0 }
	f.expect(replay, Selection{Filter: few}, "4010 found, 10 moved, 4000 skipped, 4000 left")
	if calls != 4010 {
		t.Errorf("the filter had %d calls", calls)
	}

	f.operator = operator
	f.expect(transfer.Target{AcceptLoss: true}, purge, "4000 found, 2000 moved, 2000 skipped, 2000 left", "may be lost")
}

func TestRecordThatCannotBeRequeuedStays(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	records := f.letters(0, 0, tooMany)
	records[2].Key = make([]byte, 200_000)
	_, _ = rand.Read(records[2].Key)
	f.store(records...)
	f.configure(f.dlq.Topic, "max.message.bytes", "100000")

	f.expect(replay, Selection{Filter: odd}, "4000 found, 2000 moved, 2000 skipped, 2000 left", requeued)
	f.equal("waiting", f.waiting(), slices.Concat([]int{2, 0}, numbersWith(tooMany, 2, 0)[2:]))
}

// The queue also has a record beside its copy, as after a kill between a copy and its commit.
func TestStoppedRequeueLosesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, tooMany)...)
	f.store(record.Requeued(&kgo.Record{Topic: f.dlq.Topic, Value: []byte("0"), Timestamp: time.Now()}))

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	queue := Open(f.operator, f.m, f.m.DeadLetter.ManifestQueue)
	r, err := queue.Run(ctx, replay, Selection{Filter: func(r *kgo.Record) bool {
		if number(r) == tooMany-500 {
			stop()
		}
		return odd(r)
	}})
	if !errors.Is(err, context.Canceled) || f.end(0) == tooMany+1 || r.Left != len(f.waiting()) {
		t.Fatalf("got %v, error %v; the queue ends at %d", r, err, f.end(0))
	}

	_, err = f.run(replay, Selection{})
	f.must(err)
	f.equal("copied", slices.Sorted(slices.Values(f.copied())), append([]int{0}, span(0, tooMany)...))
}

func TestRunThatWaitedForARequeueDoesNotMissItsRecords(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, tooMany)...)
	waiting, err := openSource(t.Context(), f.operator, f.dlq)
	f.must(err)
	f.expect(replay, Selection{Filter: odd}, "4000 found, 2000 moved, 2000 skipped, 2000 left", requeued)

	r := &run{cursor: &cursorWriter{source: waiting, metadataLimit: progress.MaxMetadata}}
	defer r.close()
	if err := r.cursor.acquire(t.Context()); !errors.Is(err, errChangedMeanwhile) {
		t.Errorf("got error %v", err)
	}
}
