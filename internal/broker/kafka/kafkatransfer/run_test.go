package kafkatransfer

import (
	"bytes"
	"crypto/rand"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestFilteredRunsLeaveTheRest(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(append(f.letters(0, 0, 4), f.letters(1, 4, 8)...)...)
	f.expect(replay, Selection{DryRun: true, Filter: odd}, "8 found, 4 moved, 4 skipped, 8 left")
	if groups, _ := f.adm.ListGroups(t.Context()); slices.Contains(groups.Groups(), f.dlq.Group) {
		t.Error("a dry run made the group")
	}
	f.expect(replay, Selection{Filter: odd}, "8 found, 4 moved, 4 skipped, 4 left", "no running consumer")
	f.expect(transfer.Target{}, Selection{Discard: true, Limit: 1}, "4 found, 1 moved, 3 left", "cannot delete")
	f.equal("waiting", f.waiting(), []int{2, 4, 6})
	if n := f.counted(); n != 3 {
		t.Errorf("%d are counted", n)
	}
	late := sync.OnceFunc(func() { f.store(append(f.letters(0, 8, 9), f.letters(1, 9, 10)...)...) })
	f.expect(replay, Selection{Filter: func(*kgo.Record) bool { late(); return true }}, "3 found, 3 moved, 2 left")
	f.equal("waiting", f.waiting(), []int{8, 9})
	f.equal("copied", f.copied(), []int{1, 3, 5, 7, 2, 4, 6})
}

func TestCopies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	header := func(name, value string) kgo.RecordHeader { return kgo.RecordHeader{Key: name, Value: []byte(value)} }
	kept := []kgo.RecordHeader{
		header("z", "\xff"), {Key: "null"}, header("", ""), header("z", "2"), header(topology.HeaderMessageID, "m"),
	}
	all := append([]kgo.RecordHeader{
		header("x-redeliver-retry-count", "3"), header("retry_topic-attempts", "\x00\x00\x00\x04"),
		header(record.HeaderSpringDue, "\x01"), header(topology.HeaderReplays, "1"),
	}, kept...)
	old := time.Now().AddDate(-1, 0, 0)
	f.store(&kgo.Record{Topic: f.dlq.Topic, Key: []byte{}, Headers: all, Timestamp: old},
		&kgo.Record{Topic: f.dlq.Topic, Value: []byte{}, Headers: all, Timestamp: old})
	f.expect(replay, Selection{Limit: 1}, "2 found, 1 moved, 1 left")
	f.expect(transfer.Target{Queue: f.target}, Selection{}, "1 found, 1 moved, 0 left")
	stamp := header(topology.HeaderTimestamp, topology.TimestampText(old.Truncate(time.Millisecond)))
	for i, want := range []kgo.Record{
		{Key: []byte{}, Headers: append(kept, stamp, header(topology.HeaderReplays, "2"))},
		{Value: []byte{}, Headers: append(all, stamp)},
	} {
		r := f.copies()[i]
		if got := (kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}); !reflect.DeepEqual(got, want) ||
			time.Since(r.Timestamp) > time.Hour {
			t.Errorf("copy %d is %+v", i, r)
		}
	}
}

func TestTransactions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	producer, _ := f.cluster.Admin(t, kgo.TransactionalID(f.m.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	begin := func(records []*kgo.Record) {
		f.must(producer.BeginTransaction())
		f.must(producer.ProduceSync(t.Context(), records...).FirstErr())
	}
	end := func(how kgo.TransactionEndTry) {
		f.must(producer.EndTransaction(t.Context(), how))
		f.await("the markers", func() bool {
			s, err := openSource(t.Context(), f.root, f.dlq)
			return err == nil && s.hiddenCount() == 0
		})
	}
	begin(f.letters(0, 0, 3))
	end(kgo.TryCommit)
	begin(append(f.letters(0, 90, 92), f.letters(1, 92, 94)...))
	end(kgo.TryAbort)
	f.expect(replay, Selection{Filter: odd}, "3 found, 1 moved, 2 skipped, 2 left")

	begin(f.letters(0, 3, 4))
	f.store(f.letters(0, 4, 5)...)
	if r := f.expect(replay, Selection{}, "2 found, 2 moved, 2 left"); r.Missed != 2 || r.Advice == "" {
		t.Errorf("behind an open transaction: %+v", r)
	}
	end(kgo.TryCommit)
	f.expect(replay, Selection{}, "2 found, 2 moved, 0 left")
	f.equal("copied", f.copied(), []int{1, 0, 2, 3, 4})
	if n := f.counted(); n != 0 {
		t.Errorf("%d are counted", n)
	}
}

func TestCompactedAndExpiredRecords(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.configure(f.dlq.Topic, "cleanup.policy", "compact,delete", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
	for i, r := range f.letters(0, 0, 8) {
		r.Key, r.Timestamp = []byte{"abcbbcde"[i]}, time.Now().Add(time.Duration(i-60)*time.Second)
		f.store(r)
	}
	f.await("compaction", func() bool { return len(f.waiting()) == 5 })
	f.expect(replay, Selection{Filter: odd}, "5 found, 2 moved, 3 skipped, 3 left")
	f.store(&kgo.Record{Topic: f.dlq.Topic, Partition: 1, Key: []byte("k"), Value: []byte("8")})
	expire := sync.OnceFunc(func() {
		_, err := f.adm.DeleteRecords(t.Context(), kadm.Offsets{f.dlq.Topic: {1: {Topic: f.dlq.Topic, Partition: 1, At: 1}}})
		f.must(err)
	})
	f.expect(replay, Selection{Filter: func(*kgo.Record) bool { expire(); return true }}, "3 found, 3 moved, 0 left")
	f.equal("copied", f.copied(), []int{5, 7, 0, 4, 6})
}

func TestRecordThatIsTooLargeStays(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	noise := make([]byte, 2<<20)
	_, _ = rand.Read(noise)
	records := f.letters(0, 0, 5)
	records[1].Key, records[3].Key = noise, bytes.Repeat([]byte("compressible"), 200_000)
	f.store(records...)
	r := f.expect(replay, Selection{}, "5 found, 4 moved, 1 failed, 1 left")
	f.contains(r.Failures[0].Err.Error(), "raise its max.message.bytes")
	f.configure(f.target, "max.message.bytes", "3000000")
	f.expect(replay, Selection{}, "1 found, 1 moved, 0 left")
	f.equal("copied", f.copied(), []int{0, 2, 3, 4, 1})
}

func TestConcurrentRunsCopyNothingTwice(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	const n = 300
	f.store(f.letters(0, 0, n)...)
	var runs sync.WaitGroup
	for range 3 {
		runs.Go(func() {
			r, err := f.run(replay, Selection{Rate: 200})
			if err != nil && (r.Moved+r.Doubtful > 0 || !strings.Contains(err.Error(), "another run")) {
				t.Error(r, err)
			}
		})
	}
	runs.Wait()
	f.equal("copied", f.copied(), span(0, n))
}

func TestHandlerOfDeadLettersBlocksChanges(t *testing.T) {
	t.Parallel()
	protocols(t, func(f *fixture, opts ...kgo.Opt) {
		f.store(f.letters(0, 0, 4)...)
		retried := progress.Run{From: 1, To: 2, History: progress.History{Retries: 9}}
		state := progress.State{Mark: 3, Open: true, Unsettled: []progress.Run{retried}}
		metadata, _ := state.Encode(progress.MaxMetadata)
		commit := kadm.Offset{At: 1, LeaderEpoch: -1, Metadata: metadata}
		f.must(f.adm.CommitAllOffsets(f.Context(), f.dlq.Group, kadm.Offsets{f.dlq.Topic: {0: commit}}))
		member := f.join(f.dlq.Group, []string{f.dlq.Topic}, opts...)
		f.refused(replay, Selection{}, "HandleDead", "stop them")
		f.refused(transfer.Target{}, Selection{Discard: true}, "HandleDead")
		f.expect(replay, Selection{DryRun: true}, "2 found, 2 moved, 2 left")
		member.Close()
		f.expect(replay, Selection{}, "2 found, 2 moved, 0 left")
		f.equal("copied", f.copied(), []int{1, 3})
	})
}

func TestCursorOfOtherRecordsHidesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, 2)...)
	f.must(f.adm.CommitAllOffsets(t.Context(), f.dlq.Group, kadm.Offsets{f.dlq.Topic: {0: {At: 50, LeaderEpoch: -1}}}))
	f.equal("waiting behind a cursor beyond the end", f.waiting(), []int{0, 1})

	recreate := sync.OnceFunc(func() {
		_, err := f.adm.DeleteTopic(t.Context(), f.dlq.Topic)
		f.must(err)
		f.cluster.CreateTopic(t, f.dlq.Topic, 2, nil)
		f.root, f.adm = f.cluster.Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		f.store(f.letters(0, 5, 8)...)
	})
	purge := Selection{Discard: true, Filter: func(*kgo.Record) bool { recreate(); return true }}
	if r, err := f.run(transfer.Target{}, purge); err == nil {
		t.Errorf("a purge of a topic that was created again: %v", r)
	}
	f.equal("waiting", f.waiting(), []int{5, 6, 7})
}

func TestCursorOutlivesTheRetentionOfOffsets(t *testing.T) {
	t.Parallel()
	testtier.Full(t) // it waits for Kafka's shortest retention of offsets
	c := kafkatest.New(t, kafkatest.Options{Properties: map[string]string{
		"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "500", "offset.metadata.max.bytes": "300",
		"broker.session.timeout.ms": "30000",
	}})
	var fixtures []*fixture
	for _, opts := range [][]kgo.Opt{nil, {}, {kgo.ServerSideBalancer()}} {
		f := newFixture(t, c)
		if opts != nil { // the group has had a member
			f.join(f.dlq.Group, []string{f.dlq.Topic}, opts...).Close()
		}
		f.store(f.letters(0, 0, 4)...)
		f.expect(replay, Selection{Filter: odd}, "4 found, 2 moved, 2 skipped, 2 left")
		fixtures = append(fixtures, f)
	}
	f := newFixture(t, c) // with the commit of a member, as after HandleDead
	f.store(f.letters(0, -2, 1)...)
	f.store(f.letters(0, 2, 3)...)
	everyPartition := func(string, int32) bool { return true }
	member := f.join(f.dlq.Group, []string{f.dlq.Topic})
	f.must(member.CommitRecords(t.Context(), &kgo.Record{Topic: f.dlq.Topic, Offset: 1}))
	f.must(cursor.KeepIdle(t.Context(), f.operator, f.dlq.Group, everyPartition))
	member.Close()
	f.must(cursor.KeepIdle(t.Context(), f.operator, f.dlq.Group, everyPartition))
	fixtures = append(fixtures, f)
	f.must(f.adm.CommitAllOffsets(t.Context(), "ordinary", kadm.Offsets{f.dlq.Topic: {0: {At: 1, LeaderEpoch: -1}}}))
	replayInParts(newFixture(t, c), 400)
	f.must(c.Stop(1))
	f.must(c.Restart(t.Context(), 1))
	f.await("an ordinary commit to expire", func() bool {
		commits, err := f.adm.FetchOffsets(t.Context(), "ordinary")
		return err == nil && len(commits[f.dlq.Topic]) == 0
	})
	for _, f := range fixtures {
		f.equal("waiting", f.waiting(), []int{0, 2})
	}
}

func TestLeadersChangeDuringAReplay(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.New(t, kafkatest.Options{Nodes: 3}))
	const n = 1200
	f.store(append(f.letters(0, 0, n/2), f.letters(1, n/2, n)...)...)
	coordinator := f.adm.FindGroupCoordinators(t.Context(), f.dlq.Group)[f.dlq.Group]
	f.must(coordinator.Err)
	_, err := f.run(replay, Selection{Filter: func(r *kgo.Record) bool {
		switch number(r) {
		case Window:
			_, err := f.cluster.ChangeLeader(t.Context(), f.target, 0)
			f.must(err)
			_, err = f.cluster.ChangeLeader(t.Context(), f.dlq.Topic, 1)
			f.must(err)
		case 2 * Window:
			f.must(f.cluster.Sudden(coordinator.NodeID).Kill())
		}
		return true
	}})
	f.must(err)

	var sent, copied []string
	for i := range n {
		sent = append(sent, strconv.Itoa(i))
	}
	for _, r := range f.copies() {
		copied = append(copied, string(r.Value))
	}
	// The change of leaders and the kill each meet at most one window of copies.
	testkit.ExpectDelivered(t, sent, copied, 2*Window)
	f.equal("waiting", f.waiting(), nil)
}
