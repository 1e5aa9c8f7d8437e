package kafkatransport

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// shedding is a session with one partition. It has shed the first half of its eight records.
type shedding struct {
	*session
	partition *partition
	records   []*kgo.Record
	shed      []*consumer.Delivery
}

func newShedding(t *testing.T, due time.Time) shedding {
	t.Helper()
	s := shedding{session: newSession(&Broker{}, 4), partition: newPartition(source{}, 0, 0, "")}
	m := s.memberOf("g")
	m.retentions[""] = retention{isByTime: true}
	m.partitions[topicPartition{}] = s.partition
	s.partition.member = m
	t.Cleanup(func() {
		s.change(func() { m.drop(s.partition) })
		if s.unsettled != (load{}) || s.refetched.bytes != 0 {
			t.Errorf("a session without partitions has %+v", s.unsettled)
		}
		s.fail(errClosed)
	})

	for offset := range int64(8) {
		s.records = append(s.records, &kgo.Record{Offset: offset, Timestamp: time.Now()})
	}
	s.partition.add(&kgo.FetchPartition{HighWatermark: 8, Records: s.records}, time.Now())
	s.enqueue(s.partition)

	for range 4 {
		var d consumer.Delivery
		testkit.Must(t, s.Receive(&d))
		s.Wait(&d, 1, due)
		if !s.Shed(&d, due) {
			t.Fatal("the record was not shed")
		}
		s.shed = append(s.shed, &consumer.Delivery{Entry: d.Entry, IsShed: true})
	}
	return s
}

func (s shedding) requeue(t *testing.T, offsets ...int) {
	t.Helper()
	for _, offset := range offsets {
		testkit.Must(t, s.Settle(s.shed[offset], consumer.VerbRequeue, 0))
	}
}

// takeAll returns the offsets that the window takes.
func (s shedding) takeAll() (offsets []int64) {
	for s.mayTake() {
		offsets = append(offsets, s.take().offset)
	}
	return offsets
}

func TestRefetchedRecordsAlternateWithinTheWindow(t *testing.T) {
	t.Parallel()
	s := newShedding(t, time.Now().Add(time.Hour))
	s.requeue(t, 3, 2, 1, 0)
	s.partition.restore(entryOf(s.shed[2]), refetchResult{s.records, 8})

	if got := s.takeAll(); !slices.Equal(got, []int64{0, 4, 1, 5}) {
		t.Errorf("the window has %v", got)
	}
}

func TestRefetchKeepsOnlyNeighboursThatAreDueSoon(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]int{time.Second: 4, time.Hour: 1} {
		s := newShedding(t, time.Now().Add(wait))
		s.requeue(t, 2)
		s.partition.restore(entryOf(s.shed[2]), refetchResult{s.records, 8})
		s.requeue(t, 0, 1, 3)

		if got := len(s.refetched.entries); got != want {
			t.Errorf("after a wait of %s, %d records need no other fetch, want %d", wait, got, want)
		}
	}
}

func TestMissingOrReplacedRecordIsLost(t *testing.T) {
	t.Parallel()
	s := newShedding(t, time.Now().Add(time.Hour))
	s.requeue(t, 0, 1, 2)
	replaced := &kgo.Record{Offset: 1, Timestamp: time.Now().Add(time.Minute)}

	lost := s.partition.restore(entryOf(s.shed[0]), refetchResult{[]*kgo.Record{replaced, s.records[2]}, 3})
	if offset := s.partition.state(true).Offset(); lost != 2 || offset != 2 {
		t.Errorf("%d records are lost, and the commit is at %d", lost, offset)
	}
}

func TestRewindLosesShedRecords(t *testing.T) {
	t.Parallel()
	s := newShedding(t, time.Now().Add(time.Hour))
	s.requeue(t, 3)

	if lost := s.partition.rewind(2); lost != 2 || s.Lost(s.shed[1]) || !s.Lost(s.shed[2]) {
		t.Errorf("%d records are lost, want those from offset 2 on", lost)
	}
	if _, wantsFetch := s.partition.nextRefetchAt(time.Now()); wantsFetch {
		t.Error("a lost record is fetched again")
	}
}
