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

// The phases of a partition.
const (
	phaseOwned int32 = iota
	// phaseLeaving: running handlers may finish, and no other starts.
	phaseLeaving
	// phaseGone: another consumer may have the partition.
	phaseGone
)

// partition is one assignment of a partition to this consumer. The session's lock guards its fields.
//
// Fetched records wait in p.buffer, and move to p.entries in offset order as they are delivered. Below the offset
// p.next, only the entries are unsettled. From p.next on, p.priorState says which offsets are unsettled.
type partition struct {
	source
	number int32
	member *member
	phase  atomic.Int32

	// priorState is the state that the last owner committed. hasPosition is false while a new group has no position.
	priorState  progress.State
	hasPosition bool
	// noOffset is true if no owner has committed.
	noOffset bool
	// loss counts the unsettled offsets that this or an earlier owner found deleted. unknownOffsets counts the offsets
	// that were deleted while the group had no position, until they are reported.
	loss           progress.Loss
	unknownOffsets atomic.Int64
	// next is the offset after the last delivered record. end is the offset after the last fetched record.
	next, end int64
	// isBehind is true if the last fetch has left records in the partition, or the [fetchGate] has refused them.
	isBehind bool
	// logStart is the first offset that Kafka still had at the last check.
	logStart atomic.Int64
	// trackCrashesTo is the end of the offsets that may have crashed the last owner. hasFetched is true after the first
	// fetch.
	trackCrashesTo int64
	hasFetched     bool
	// untrackedShare is the part of the last owner's retries that is not tracked: see [maxTrackedRetries].
	untrackedShare float64

	buffer      []bufferedRecord
	bufferBytes int
	// isQueued is true while the partition is in the session's ready list, or p.timer will put it there.
	isQueued bool
	timer    *time.Timer

	// entries is the sentinel of a circular linked list.
	entries   entry
	unsettled load
	backlog   backlog
	sweep     sweep
	// running counts the handler calls. startsFreely is true once ctx and isMarkedOpen are set, so that a call can begin
	// without the lock.
	running      atomic.Int32
	startsFreely atomic.Bool

	// version counts the changes, and committedVersion is the version that the broker has.
	version, committedVersion uint64
	// acks counts the settled records, and committedAcks those that the broker has.
	acks, committedAcks int
	// unlisted counts the settled offsets that the last commit had no space for.
	unlisted int64
	// isMarkedOpen is true once a commit has marked the partition as in use, so that the next owner can detect a crash.
	// hasOverflow is true if the last commit could not list all entries.
	isMarkedOpen, hasOverflow bool

	ctx    context.Context //nolint:containedctx // the partition's handlers share it
	cancel context.CancelCauseFunc
}

// bufferedRecord is a record that is not delivered yet. In a hold queue, due is its delivery time, in milliseconds
// since 1970.
type bufferedRecord struct {
	*kgo.Record
	due int64
}

// entry is a delivered record that is not settled.
type entry struct {
	*partition
	prev, succ *entry
	offset     int64
	// record is nil while the entry is shed. size is its [sizeOf], and timestamp its time in milliseconds since 1970. The
	// timestamp tells it from another record that gets its offset.
	record    *kgo.Record
	size      int
	timestamp int64
	history   progress.History
	// deliveredAt is when it was delivered.
	deliveredAt time.Time
	stage       stage
	// isRedelivery is true if it was delivered before. tracksCrashes is true if its handler calls are committed before
	// they begin.
	isRedelivery, tracksCrashes bool
	// isDetached is true if the record has its own memory.
	isDetached bool
	// reservedBytes and hasFailed are its contribution to the partition's [backlog], which estimates the size of the
	// commit metadata.
	reservedBytes uint8
	hasFailed     bool
	// isRunning is true from the start of a handler call until the record waits or is settled.
	isRunning atomic.Bool
	// isDiscarded is true if Kafka has deleted the record while the entry was shed.
	isDiscarded atomic.Bool
}

// sizeOf estimates the memory of a record.
func sizeOf(r *kgo.Record) int {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// newPartition continues from a commit. A negative offset means that there is no commit.
func newPartition(src source, number int32, offset int64, metadata string) *partition {
	p := &partition{source: src, number: number, hasPosition: offset >= 0, noOffset: offset < 0}
	p.entries.prev, p.entries.succ = &p.entries, &p.entries
	p.priorState, _ = progress.Decode(offset, metadata)
	p.next, p.end = p.priorState.Offset(), p.priorState.Offset()
	p.loss = p.priorState.Loss
	if p.priorState.Open {
		p.trackCrashesTo = p.priorState.Mark + crashTrackingSpan
	}
	return p
}

// add takes the records of a fetch. It returns how many unsettled offsets are no longer in the log.
func (p *partition) add(f *kgo.FetchPartition, now time.Time) (deletedOffsets int64) {
	first := f.Records[0].Offset
	if first < p.end {
		deletedOffsets = p.rewind(first)
	}
	if !p.hasFetched {
		p.hasFetched, p.trackCrashesTo = true, min(p.trackCrashesTo, f.HighWatermark)
		p.priorState = truncate(p.priorState, f.HighWatermark)
	}
	deletedOffsets += p.skipTo(min(first, f.LogStartOffset))
	p.buffer = slices.Grow(p.buffer, len(f.Records))
	for _, r := range f.Records {
		if p.end < r.Offset && p.end < p.priorState.Mark {
			// Count the unsettled offsets in the gap before this record as deleted. Compaction leaves such gaps.
			// So does an aborted transaction within a joined run, and that is no loss.
			deletedOffsets += p.priorState.CountCertain(p.end, r.Offset)
		}
		p.end = r.Offset + 1
		if !r.Attrs.IsControl() && (r.Offset >= p.priorState.Mark || !p.priorState.Settled(r.Offset)) {
			p.buffer, p.bufferBytes = append(p.buffer, bufferedRecord{r, p.dueOf(r, now)}), p.bufferBytes+sizeOf(r)
		}
	}
	p.isBehind = p.end < f.LastStableOffset
	p.catchUp()
	return deletedOffsets
}

// dueOf returns when a record may be delivered. A wrong clock or header cannot block a hold queue beyond its delay.
func (p *partition) dueOf(r *kgo.Record, now time.Time) int64 {
	if p.delay == 0 {
		return 0
	}
	due := max(r.Timestamp.Add(p.delay).UnixMilli(), record.SpringDue(r))
	// Add a millisecond, because timestamps are rounded down.
	return min(due, now.Add(p.delay).UnixMilli()) + 1
}

// skipTo continues at the start of the log, if that is further on. It returns how many unsettled offsets it passes.
func (p *partition) skipTo(start int64) (deletedOffsets int64) {
	if p.hasPosition && start <= p.end {
		return 0
	}
	if p.hasPosition {
		deletedOffsets = p.priorState.Count(p.end, start)
		p.loss.Add(deletedOffsets, time.Now())
	} else {
		p.unknownOffsets.Store(start)
	}
	p.hasPosition, p.end = true, max(p.end, start)
	p.version++
	p.catchUp()
	return deletedOffsets
}

// catchUp advances p.next to the first buffered record, or to p.end if the buffer is empty. The offsets in between have
// nothing to deliver.
func (p *partition) catchUp() {
	next := p.end
	if len(p.buffer) > 0 {
		next = p.buffer[0].Offset
	}
	if next != p.next {
		p.next = next
		p.version++
	}
}

// rewind continues at an earlier offset, after the broker has lost the end of its log. Other records may have the
// offsets from there on. Entries that had them are still handled, but no longer committed. It returns how many shed
// entries have lost their records.
func (p *partition) rewind(offset int64) (lost int64) {
	for e := p.entries.prev; e != &p.entries && e.offset >= offset; e = p.entries.prev {
		if e.record == nil {
			p.discard(e)
			lost++
		}
		e.unlink()
	}
	for n := len(p.buffer); n > 0 && p.buffer[n-1].Offset >= offset; n-- {
		p.buffer, p.bufferBytes = p.buffer[:n-1], p.bufferBytes-sizeOf(p.buffer[n-1].Record)
	}
	p.priorState, p.next, p.end = truncate(p.priorState, offset), min(p.next, offset), offset
	p.version++
	return lost
}

// startAt notes the start of the log. It returns how many unread and shed records Kafka has deleted.
func (p *partition) startAt(start int64) (deletedOffsets int64) {
	deletedOffsets = p.skipTo(start)
	p.logStart.Store(start)

	for e := p.entries.succ; e != &p.entries && e.offset < start; {
		next := e.succ
		if e.record == nil {
			p.discard(e)
			deletedOffsets++
		} else {
			p.member.s.hasDeleted = true
		}
		e = next
	}
	return deletedOffsets
}

// truncate makes all offsets from end on unsettled.
func truncate(s progress.State, end int64) progress.State {
	if end >= s.Mark {
		return s
	}
	result := progress.State{Open: s.Open}
	for _, r := range s.Unsettled {
		r.To = min(r.To, end)
		result.Append(r)
	}
	result.Mark = end
	return result
}

// take turns the first fetched record into an entry. e is empty, except for succ.
func (p *partition) take(e *entry) {
	r := p.buffer[0].Record
	p.buffer[0] = bufferedRecord{}
	e.offset = r.Offset
	e.size = sizeOf(r)
	p.buffer, p.bufferBytes = p.buffer[1:], p.bufferBytes-e.size
	if len(p.buffer) == 0 {
		p.buffer = nil
	}
	e.partition, e.record, e.prev, e.succ = p, r, p.entries.prev, &p.entries
	e.isRedelivery, e.isDetached = r.Offset < p.priorState.Mark, p.recordsMayWait
	e.prev.succ, p.entries.prev = e, e
	if e.isRedelivery {
		_, e.history = p.priorState.Next(r.Offset)
	}
	e.tracksCrashes = p.mustTrack(e)
	p.catchUp()
}

func (e *entry) unlink() {
	if e.prev != nil {
		e.prev.succ, e.succ.prev = e.succ, e.prev
		e.prev, e.succ = nil, nil
	}
}

// isLost reports whether the engine must drop the entry. It needs no lock.
func (e *entry) isLost() bool {
	if e.isDiscarded.Load() {
		return true
	}
	phase := e.phase.Load()
	return phase == phaseGone || phase == phaseLeaving && !e.isRunning.Load()
}

func (e *entry) detach() { e.record, e.isDetached = detached(e.record), true }

// detached copies a record. A fetched record keeps its whole fetch in memory.
func detached(fetched *kgo.Record) *kgo.Record {
	r := *fetched
	r.Key, r.Value, r.Headers, r.Context = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers), nil
	for i, h := range r.Headers {
		r.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
	}
	return &r
}

// state returns the state to commit. It adds a crash to each tracked record whose handler is running, in case the
// process dies before the next commit. The last commit of a clean handover (isFinal) adds none.
func (p *partition) state(isFinal bool) progress.State {
	s := progress.State{Open: !isFinal || p.next < p.trackCrashesTo}
	s.Unsettled = make([]progress.Run, 0, p.unsettled.entries())
	for e := p.entries.succ; e != &p.entries; e = e.succ {
		h := e.history
		if len(s.Unsettled) >= progress.MaxDenseRuns {
			h.Due = time.Time{} // no commit has space for it, and neighbours without one share a run
		}
		if e.tracksCrashes && e.isRunning.Load() && !isFinal {
			h.Crashes++
		}
		s.Append(progress.Run{From: e.offset, To: e.offset + 1, History: h})
	}
	for _, r := range p.priorState.Unsettled {
		r.From = max(r.From, p.next)
		s.Append(r)
	}
	s.Mark = max(p.next, p.priorState.Mark)
	// A dead-letter queue deletes records only if its owner has set a limit, so status does not fail over that.
	if p.loss.Recent(time.Now()) > 0 && p.member.s.b.isWorkQueue {
		s.Loss = p.loss
	}
	return s
}
