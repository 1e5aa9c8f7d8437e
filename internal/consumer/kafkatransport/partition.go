package kafkatransport

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
)

// carefulSpan is how many offsets after the mark are handled carefully after a crash. If the record that caused it lies
// further on, the process crashes again, but each time this much closer.
const carefulSpan = 1024

// The phases of a partition.
const (
	owned int32 = iota
	// leaving: running handlers may finish, and no other starts.
	leaving
	// gone: another consumer may have the partition.
	gone
)

// partition is one assignment of a partition to this consumer. Its fields belong to the session's lock.
//
// Records pass from the log through fetched to the list of entries, in the order of their offsets. Below next, only the
// entries are unsettled. From next on, inherited says what is.
type partition struct {
	source
	number int32
	member *member
	phase  atomic.Int32

	// inherited is the state that the last owner committed. located is false while a new group has no position.
	inherited progress.State
	located   bool
	// noOffset is true if no owner has committed.
	noOffset bool
	// next follows the last delivered offset, and end the last fetched one.
	next, end int64
	// newest is the highest timestamp of the delivered records, in milliseconds.
	newest int64
	// carefulTo ends the offsets that may have crashed the last owner. checked is true after the first fetch.
	carefulTo int64
	checked   bool

	fetched      []fetched
	fetchedBytes int
	// queued is true while the partition is in the session's ready list, or timer will put it there.
	queued bool
	timer  *time.Timer

	// entries is the head of a ring.
	entries   entry
	unsettled load
	backlog   backlog
	running   int

	// version counts the changes, and committed is the one that the broker has.
	version, committed uint64
	// open is true once a commit has said so. overflow is true if the last one could not list all entries.
	open, overflow bool

	ctx    context.Context //nolint:containedctx // it is that of the partition's handlers
	cancel context.CancelCauseFunc
}

// fetched is a record that is not delivered yet. That of a hold queue is due at a time, in milliseconds since 1970.
type fetched struct {
	*kgo.Record
	due int64
}

// entry is a delivered record that is not settled.
type entry struct {
	*partition
	prev, succ *entry
	record     *kgo.Record
	history    progress.History
	// taken is when it was delivered.
	taken time.Time
	// keptFrom is the timestamp from which its retention counts.
	keptFrom int64
	// seen is true if an earlier owner had it. careful is true if its handler calls are committed before they begin.
	seen, careful bool
	// detached is true if the record has its own memory.
	detached bool
	// reserved and failed are its part of the backlog.
	reserved uint8
	failed   bool
	// begun is true from the start of a handler call until the record waits or is settled.
	begun atomic.Bool
}

// load is a number of records and their size.
type load struct{ count, bytes int }

func (l *load) add(count, bytes int) { l.count, l.bytes = l.count+count, l.bytes+bytes }

// sizeOf estimates the memory of a record.
func sizeOf(r *kgo.Record) int {
	const overhead = 64
	size := overhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// newPartition continues from a commit. A negative offset is none.
func newPartition(from source, number int32, offset int64, metadata string) *partition {
	p := &partition{source: from, number: number, located: offset >= 0, noOffset: offset < 0}
	p.entries.prev, p.entries.succ = &p.entries, &p.entries
	p.inherited, _ = progress.Decode(offset, metadata)
	p.next, p.end = p.inherited.Offset(), p.inherited.Offset()
	if p.inherited.Open {
		p.carefulTo = p.inherited.Mark + carefulSpan
	}
	return p
}

// add takes the records of a fetch. It returns how many unsettled offsets are no longer in the log.
func (p *partition) add(f *kgo.FetchPartition, now time.Time) (deleted int64) {
	first := f.Records[0].Offset
	if first < p.end {
		p.rewind(first)
	}
	if !p.checked {
		p.checked, p.carefulTo = true, min(p.carefulTo, f.HighWatermark)
		p.inherited = truncate(p.inherited, f.HighWatermark)
	}
	deleted = p.skipTo(min(first, f.LogStartOffset))
	p.fetched = slices.Grow(p.fetched, len(f.Records))
	for _, r := range f.Records {
		if p.end < r.Offset && p.end < p.inherited.Mark { // compaction removes records too
			deleted += p.inherited.Count(p.end, min(r.Offset, p.inherited.Mark))
		}
		p.end = r.Offset + 1
		if !r.Attrs.IsControl() && (r.Offset >= p.inherited.Mark || !p.inherited.Settled(r.Offset)) {
			p.fetched, p.fetchedBytes = append(p.fetched, fetched{r, p.dueOf(r, now)}), p.fetchedBytes+sizeOf(r)
		}
	}
	p.catchUp()
	return deleted
}

// dueOf returns when a record may be delivered. A wrong clock or header cannot block a hold queue beyond its delay.
func (p *partition) dueOf(r *kgo.Record, now time.Time) int64 {
	if p.delay == 0 {
		return 0
	}
	due := max(r.Timestamp.Add(p.delay).UnixMilli(), record.SpringDue(r))
	return min(due, now.Add(p.delay).UnixMilli()) + 1 // a timestamp is rounded down
}

// skipTo continues at the start of the log, if that is further on. It returns how many unsettled offsets it passes.
func (p *partition) skipTo(start int64) (deleted int64) {
	if p.located && start <= p.end {
		return 0
	}
	if p.located {
		deleted = p.inherited.Count(p.end, start)
	}
	p.located, p.end = true, max(p.end, start)
	p.version++
	p.catchUp()
	return deleted
}

// catchUp passes the offsets after the last delivery that have nothing to deliver.
func (p *partition) catchUp() {
	next := p.end
	if len(p.fetched) > 0 {
		next = p.fetched[0].Offset
	}
	if next != p.next {
		p.next = next
		p.version++
	}
}

// rewind continues at an earlier offset, after the broker has lost the end of its log. Other records may have the
// offsets from there on. Entries that had them are still handled, but no longer committed.
func (p *partition) rewind(offset int64) {
	for e := p.entries.prev; e != &p.entries && e.record.Offset >= offset; e = p.entries.prev {
		e.unlink()
	}
	for n := len(p.fetched); n > 0 && p.fetched[n-1].Offset >= offset; n-- {
		p.fetched, p.fetchedBytes = p.fetched[:n-1], p.fetchedBytes-sizeOf(p.fetched[n-1].Record)
	}
	p.inherited, p.next, p.end = truncate(p.inherited, offset), min(p.next, offset), offset
	p.newest = 0
	p.version++
}

// truncate makes all offsets from end on unsettled.
func truncate(s progress.State, end int64) progress.State {
	if end >= s.Mark {
		return s
	}
	cut := progress.State{Open: s.Open}
	for _, r := range s.Unsettled {
		r.To = min(r.To, end)
		cut.Append(r)
	}
	cut.Mark = end
	return cut
}

// take turns the first fetched record into an entry.
func (p *partition) take() *entry {
	r := p.fetched[0].Record
	p.fetched[0] = fetched{}
	if p.fetched, p.fetchedBytes = p.fetched[1:], p.fetchedBytes-sizeOf(r); len(p.fetched) == 0 {
		p.fetched = nil
	}
	e := &entry{partition: p, record: r, prev: p.entries.prev, succ: &p.entries, seen: r.Offset < p.inherited.Mark}
	e.prev.succ, p.entries.prev = e, e
	p.newest = max(p.newest, r.Timestamp.UnixMilli())
	e.keptFrom = p.newest
	if e.seen {
		_, e.history = p.inherited.Next(r.Offset)
	}
	e.careful = r.Offset < p.carefulTo || e.history.Crashes > 0
	p.catchUp()
	return e
}

func (e *entry) unlink() {
	if e.prev != nil {
		e.prev.succ, e.succ.prev = e.succ, e.prev
		e.prev, e.succ = nil, nil
	}
}

// lost reports whether the engine must drop the entry. It needs no lock.
func (e *entry) lost() bool {
	phase := e.phase.Load()
	return phase == gone || phase == leaving && !e.begun.Load()
}

// detach copies the record. A fetched one keeps its whole fetch in memory.
func (e *entry) detach() {
	r := *e.record
	r.Key, r.Value, r.Headers, r.Context = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers), nil
	for i, h := range r.Headers {
		r.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
	}
	e.record, e.detached = &r, true
}

// state returns what to commit. The last commit of a clean handover charges no running handler with a crash.
func (p *partition) state(last bool) progress.State {
	s := progress.State{Open: !last || p.next < p.carefulTo}
	for e := p.entries.succ; e != &p.entries; e = e.succ {
		h := e.history
		if e.careful && e.begun.Load() && !last {
			h.Crashes++
		}
		s.Append(progress.Run{From: e.record.Offset, To: e.record.Offset + 1, History: h})
	}
	for _, r := range p.inherited.Unsettled {
		r.From = max(r.From, p.next)
		s.Append(r)
	}
	s.Mark = max(p.next, p.inherited.Mark)
	return s
}
