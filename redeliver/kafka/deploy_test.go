package kafka_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

// busyPartition is the share of one partition in 200,000 records.
const busyPartition = 200_000 / kafkatopology.DefaultPartitions

// failingTopic is a topic of numbered records, some of which fail. It counts the handler calls of all its consumers.
type failingTopic struct {
	*topic
	partitions int

	mu sync.Mutex
	// fails says which records fail until isHealed is set.
	fails    []bool
	isHealed bool
	calls    []int
	isAcked  []bool
	// repeats counts the calls for acked records, and wrongCounts the other calls with a wrong retry count.
	repeats, wrongCounts int
}

// newFailingTopic returns an empty topic with the default retry policy, apart from its delay.
func newFailingTopic(t *testing.T, partitionCount int, delay time.Duration) *failingTopic {
	t.Helper()
	o := newTopic(t, partitions(int32(partitionCount)), noReplayTopic, func(s *kafkatopology.Spec) {
		s.Retry.MaxRetries = 100
		s.Retry.Jitter = topology.DefaultJitter
		s.Retry.Delays = []time.Duration{delay}
	})
	return &failingTopic{topic: o, partitions: partitionCount}
}

// add produces records for each partition, as [failingTopic.plan] describes.
func (f *failingTopic) add(each, burst int, probability float64) {
	f.t.Helper()
	from := f.plan(each, burst, probability)
	f.produceNumbered(from, from+each*f.partitions, 10)
}

// plan numbers more records for each partition, and returns the first number. The records fail in bursts of this
// length, each burst with this probability.
func (f *failingTopic) plan(each, burst int, probability float64) (from int) {
	f.mu.Lock()
	defer f.mu.Unlock()

	random := rand.New(rand.NewPCG(1, 2))
	from = len(f.fails)
	for i := range each * f.partitions {
		if startsBurst := i/f.partitions%burst == 0; startsBurst {
			f.fails = append(f.fails, random.Float64() < probability)
		} else {
			f.fails = append(f.fails, f.fails[len(f.fails)-f.partitions])
		}
		f.calls = append(f.calls, 0)
		f.isAcked = append(f.isAcked, false)
	}
	return from
}

func (f *failingTopic) handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	f.mu.Lock()
	defer f.mu.Unlock()

	number := numberOf(m)
	if f.isAcked[number] {
		f.repeats++
	} else if m.RetryCount != f.calls[number] {
		f.wrongCounts++
	}
	f.calls[number]++

	if f.fails[number] && !f.isHealed {
		return redeliver.Retry(errBoom)
	}
	f.isAcked[number] = true
	return redeliver.Ack()
}

// start starts a consumer, and waits until each partition has been read to its end.
func (f *failingTopic) start(settings redeliver.Config, options ...kgo.Opt) *kafka.Consumer {
	f.t.Helper()
	c := f.consume(settings, f.handle, options...)
	f.untilRead()
	return c
}

// untilRead adds a healthy record to each partition, and waits until every record has had a call.
func (f *failingTopic) untilRead() {
	f.t.Helper()
	f.add(1, 1, 0)
	testkit.WaitFor(f.t, func() (bool, string) {
		unread := f.count(func(number int) bool { return f.calls[number] == 0 })
		return unread == 0, fmt.Sprint(unread, " records had no call")
	})
}

func (f *failingTopic) count(matches func(number int) bool) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for number := range f.calls {
		if matches(number) {
			n++
		}
	}
	return n
}

// wantUndisturbed checks that each record has had one call, and that the commits have just the failed ones, at retry 1.
func (f *failingTopic) wantUndisturbed() {
	f.t.Helper()
	repeated := f.count(func(number int) bool { return !f.fails[number] && f.calls[number] > 1 })
	early := f.count(func(number int) bool { return f.fails[number] && f.calls[number] > 1 })
	if repeated > 0 || early > 0 {
		f.t.Errorf("%d acked records ran again, and %d retries ran early", repeated, early)
	}

	states := make([]progress.State, f.partitions)
	for p := range states {
		states[p] = f.committed(int32(p))
	}
	wrong := f.count(func(number int) bool {
		offset := int64(number / f.partitions)
		next, history := states[number%f.partitions].Next(offset)
		if f.fails[number] {
			return next != offset || history.Retries != 1
		}
		return next == offset
	})
	if wrong > 0 {
		f.t.Errorf("the commits are wrong about %d records", wrong)
	}
}

// heal lets all records succeed, and checks that they do.
func (f *failingTopic) heal() {
	f.t.Helper()
	f.mu.Lock()
	f.isHealed = true
	f.mu.Unlock()

	f.untilEmpty()
	if lost := f.count(func(number int) bool { return !f.isAcked[number] }); lost > 0 {
		f.t.Errorf("%d records were never acked", lost)
	}
}

func TestDeploysAmongManyRetriesRepeatNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		partitions, each, burst int
		probability             float64
	}{
		"a tenth fail":   {testtier.Size(1, kafkatopology.DefaultPartitions), busyPartition, 1, 0.1},
		"half fail":      {1, 14_000, 1, 0.5},
		"failing bursts": {1, 40_000, 4, 0.3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFailingTopic(t, c.partitions, time.Hour)
			f.add(c.each, c.burst, c.probability)

			for range 3 {
				testkit.Must(t, f.start(redeliver.Config{}).Close())
			}
			f.wantUndisturbed()
		})
	}
}

// The retries keep running, so their counts differ, and the handler sees them.
func TestDeploysKeepTheCountsOfManyRetries(t *testing.T) {
	t.Parallel()
	f := newFailingTopic(t, testtier.Size(1, kafkatopology.DefaultPartitions), 2*time.Second)
	f.add(busyPartition, 1, 0.1)

	// After the last healthy record, only failures follow. An outage would postpone them.
	settings := redeliver.Config{Outage: redeliver.Outage{Disabled: true}}
	waiting := f.count(func(number int) bool { return f.fails[number] })
	for range 2 {
		c := f.start(settings)
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return int(s.Retried) >= waiting*3/2 })
		testkit.Must(t, c.Close())
	}

	last := f.start(settings)
	f.heal()
	testkit.Must(t, last.Close())
	if f.repeats > 0 || f.wrongCounts > 0 {
		t.Errorf("%d acked records ran again, and %d calls had a wrong retry count", f.repeats, f.wrongCounts)
	}
}

func TestRebalanceAmongManyRetriesRepeatsNothing(t *testing.T) {
	t.Parallel()
	f := newFailingTopic(t, 2, time.Hour)
	f.add(busyPartition, 1, 0.1)
	old := f.start(redeliver.Config{})

	added := f.consume(redeliver.Config{}, f.handle)
	conformance.WaitForStats(t, added, func(s redeliver.Stats) bool { return s.Handled > 0 || s.Held > 0 })
	f.untilRead()

	testkit.Must(t, old.Close())
	testkit.Must(t, added.Close())
	f.wantUndisturbed()
}

func TestKillAmongManyRetriesRepeatsNothingCommitted(t *testing.T) {
	t.Parallel()
	f := newFailingTopic(t, 1, time.Hour)
	f.add(busyPartition, 1, 0.1)
	waiting := int64(f.count(func(number int) bool { return f.fails[number] }))

	var wire cable
	old := f.start(killable, wire.option(), kgo.InstanceID("only"))
	f.untilCommitted(0, func(s progress.State) bool {
		isRunning := func(r progress.Run) bool { return r.Retries == 0 }
		return s.Count(0, busyPartition+1) == waiting && !slices.ContainsFunc(s.Unsettled, isRunning)
	})
	wire.cut(true)
	_ = old.Close() // its last commit fails

	testkit.Must(t, f.start(redeliver.Config{}, kgo.InstanceID("only")).Close())
	f.wantUndisturbed()
}

// A commit cannot list the waiting records, but it keeps the long range of acked records after them.
func TestDeployRepeatsOnlyRecordsAmongTooManyRetries(t *testing.T) {
	t.Parallel()
	const mixed = 40_000
	f := newFailingTopic(t, 1, time.Hour)
	f.add(mixed, 1, 0.5)
	f.add(8000, 1, 0)
	old := f.start(redeliver.Config{})
	conformance.WaitForHealth(t, old, redeliver.HealthDegraded, "than a commit can list")
	testkit.Must(t, old.Close())

	stored := f.committed(0)
	isWrong := func(number int) bool {
		if f.fails[number] {
			return stored.Settled(int64(number))
		}
		return number >= mixed && !stored.Settled(int64(number))
	}
	if wrong := f.count(isWrong); wrong > 0 {
		t.Errorf("the commit is wrong about %d records", wrong)
	}

	unlisted := f.count(func(number int) bool { return !f.fails[number] && !stored.Settled(int64(number)) })
	next := f.start(redeliver.Config{})
	conformance.WaitForStats(t, next, func(s redeliver.Stats) bool { return int(s.Acked) > unlisted })
	testkit.Must(t, next.Close())
	if f.repeats != unlisted || unlisted > mixed/4 {
		t.Errorf("%d acked records ran again, and the commit lacks %d", f.repeats, unlisted)
	}
}

// Markers and aborted records leave offsets without a record. They are neither repeats nor losses.
func TestDeployAmongManyRetriesAndTransactions(t *testing.T) {
	t.Parallel()
	const transactions, each = 50, 600
	f := newFailingTopic(t, 1, time.Hour)
	producer, _ := f.cluster.Admin(t, kgo.TransactionalID(f.work), kgo.DefaultProduceTopic(f.work))
	transact := func(from, to int, end kgo.TransactionEndTry) {
		var records []*kgo.Record
		for number := from; number < to; number++ {
			records = append(records, kgo.KeyStringRecord(strconv.Itoa(number), "body"))
		}
		testkit.Must(t, producer.BeginTransaction())
		testkit.Must(t, producer.ProduceSync(t.Context(), records...).FirstErr())
		testkit.Must(t, producer.EndTransaction(t.Context(), end))
	}

	f.plan(transactions*each, 1, 0.1)
	for from := 0; from < transactions*each; from += each {
		transact(from, from+10, kgo.TryAbort)
		transact(from, from+each, kgo.TryCommit)
	}

	testkit.Must(t, f.start(redeliver.Config{}).Close())
	next := f.start(redeliver.Config{})
	conformance.WaitForHealth(t, next, redeliver.HealthOK, "")
	testkit.Must(t, next.Close())

	waiting := f.count(func(number int) bool { return f.fails[number] })
	repeated := f.count(func(number int) bool { return f.calls[number] > 1 })
	if stored := f.committed(0); repeated > 0 || stored.Count(0, stored.Mark) != int64(waiting) {
		t.Errorf("%d records ran again, and the commit lists %d of %d", repeated, stored.Count(0, stored.Mark), waiting)
	}
}
