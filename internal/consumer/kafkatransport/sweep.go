package kafkatransport

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// sweepInterval is the least time between the starts of two sweeps. Retries that come due in it share their fetches.
const sweepInterval = 500 * time.Millisecond

// sweep orders the refetches of a partition. Each sweep reads the requeued entries in offset order. Entries that are
// requeued meanwhile wait for the next sweep, so low offsets cannot starve high ones.
type sweep struct {
	// current is sorted, and upcoming is not.
	current, upcoming []wanted
	startedAt         time.Time
	// notBefore is the earliest time for the next fetch. The partitions take turns in its order.
	notBefore time.Time
	failure   failureStreak
}

// wanted is a requeued entry. A fetch for a neighbour may serve it first, and the entry may then be reused.
type wanted struct {
	entry  *entry
	offset int64
}

func (p *partition) stillWants(w wanted) bool {
	e := w.entry
	return e.partition == p && e.offset == w.offset && e.stage == stageRequeued && !e.isDiscarded.Load()
}

// add adds an entry to the next sweep, and reports whether it is the first.
func (s *sweep) add(e *entry) (isFirst bool) {
	s.upcoming = append(s.upcoming, wanted{e, e.offset})
	return len(s.upcoming) == 1
}

// nextRefetchAt returns when the partition's next fetch may start. ok is false if it needs none.
func (p *partition) nextRefetchAt(now time.Time) (at time.Time, ok bool) {
	s := &p.sweep
	for len(s.current) > 0 && !p.stillWants(s.current[0]) {
		s.current = s.current[1:]
	}
	if len(s.current) > 0 {
		return s.notBefore, true
	}

	s.current = nil
	s.failure.recordResult(nil)
	if len(s.upcoming) == 0 {
		return time.Time{}, false
	}
	if start := s.startedAt.Add(sweepInterval); start.After(now) {
		return start, true
	}

	s.current = s.upcoming
	s.upcoming = nil
	s.startedAt = now
	slices.SortFunc(s.current, func(a, b wanted) int { return cmp.Compare(a.offset, b.offset) })
	return p.nextRefetchAt(now)
}

// fetchBytes estimates the bytes from the first wanted record to the last one that fits into the same fetch.
func (s *sweep) fetchBytes() int {
	const wireOverhead = 32 // of a record, with its share of a batch's header

	first := s.current[0]
	end := first.offset + int64(max(1, maxRefetchBytes/first.entry.size))
	count := sort.Search(len(s.current), func(i int) bool { return s.current[i].offset >= end })
	records := int(s.current[count-1].offset-first.offset) + 1
	return records * (first.entry.size - recordOverhead + wireOverhead)
}
