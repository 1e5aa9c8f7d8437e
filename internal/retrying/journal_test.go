package retrying

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestJournalsShareABoundedMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m memory
		orders, mails := m.journal(queueKey{queue: "orders"}), m.journal(queueKey{queue: "mails"})
		ack := func(j *Journal, id string) { j.Record(&Entry{Fate: Acked, Names: Names{ID: id}, Time: time.Now()}) }

		ack(orders, "first")
		if h := orders.history([]string{"first"}); len(h.Outcomes) != 1 || !h.Since.Equal(time.Now()) {
			t.Fatalf("history: %+v", h)
		}
		if h := mails.history([]string{"first"}); len(h.Outcomes) != 0 {
			t.Fatalf("another queue has the outcome: %+v", h)
		}

		const total = 250_000
		start := time.Now()
		for i := range total {
			ack(mails, "mail-"+strconv.Itoa(i))
			time.Sleep(time.Second) // the bubble's clock
		}

		size := 0
		for _, b := range m.blocks {
			size += cap(b.data)
		}
		forgotten := orders.history([]string{"first"})
		if size != MemoryBytes || len(forgotten.Outcomes) != 0 {
			t.Fatalf("%d bytes, with %+v", size, forgotten)
		}

		// Since is exact: that moment's outcome is the oldest.
		oldest := int(forgotten.Since.Sub(start) / time.Second)
		for i, want := range map[int]int{oldest - 1: 0, oldest: 1, total - 1: 1} {
			if got := mails.history([]string{"mail-" + strconv.Itoa(i)}).Outcomes; len(got) != want {
				t.Errorf("mail %d, with %d as the oldest: %+v", i, oldest, got)
			}
		}
	})
}

type upperCase struct{}

func (upperCase) CopyID(receipt string) string { return strings.ToUpper(receipt) }

func TestAJournalFindsEveryID(t *testing.T) {
	t.Parallel()
	j := new(memory).journal(queueKey{})
	j.NameReceipts(upperCase{})
	names := Names{ID: "now", Published: "order-1", Previous: "a b"}
	j.Record(&Entry{Fate: Retried, Names: names, Error: strings.Repeat("x", 1<<20)})
	j.Record(&Entry{Fate: Acked, Names: Names{Receipt: "receipt"}})
	for range MaxOutcomes + 1 {
		j.Record(&Entry{Fate: Acked, Names: Names{ID: "often"}})
	}

	for id, want := range map[string]int{
		"now": 1, "order-1": 1, "a": 1, "b": 1, "RECEIPT": 1, "often": MaxOutcomes, "order": 0, "a b": 0, "": 0,
	} {
		if h := j.history([]string{id}); len(h.Outcomes) != want || (h.Omitted == 1) != (id == "often") {
			t.Errorf("%q has %d outcomes and %d omitted, want %d", id, len(h.Outcomes), h.Omitted, want)
		}
	}
}

func TestASearchRunsBesideRecords(t *testing.T) {
	t.Parallel()
	j := new(memory).journal(queueKey{})
	text := strings.Repeat("x", 1000)

	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for range 50_000 {
			j.Record(&Entry{Fate: Acked, Names: Names{ID: "id"}, Error: text})
		}
	})

	for range 20 {
		for _, o := range j.history([]string{"id"}).Outcomes {
			if o.Error != text {
				t.Fatalf("an entry is damaged: %+v", o)
			}
		}
	}
}
