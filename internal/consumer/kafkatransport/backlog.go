package kafkatransport

import (
	"bytes"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

// These are generous estimates of the bytes in a commit: for a single record, for consecutive records of one key, and
// for the history of a failed one. otherBytes is for the commit's other fields.
const (
	singleBytes, burstBytes, historyBytes = 3, 5, 3
	otherBytes                            = 64
	// minListed keeps records flowing on a broker that takes almost no metadata.
	minListed = 128
)

// backlog estimates what a commit needs for the entries of a sequenced partition, in whatever order their keys finish.
type backlog struct {
	// listed is the sum of the entries' reserved bytes. failed counts the entries that have waited for a retry.
	listed, failed int
}

// reserve adds the newest entry to the backlog. A key's records finish in order, so the last of a burst pays for all.
func (e *entry) reserve() {
	e.reserved = singleBytes
	if r := e.prev.record; r != nil && r.Offset+1 == e.record.Offset && bytes.Equal(r.Key, e.record.Key) {
		e.backlog.listed -= int(e.prev.reserved)
		e.prev.reserved, e.reserved = 0, burstBytes
	}
	e.backlog.listed += int(e.reserved)
}

// noteFailed counts an entry that waits for a retry.
func (e *entry) noteFailed() {
	if !e.failed {
		e.failed = true
		e.backlog.failed++
	}
}

// release takes a settled entry out of the backlog.
func (e *entry) release() {
	if e.backlog.listed -= int(e.reserved); e.failed {
		e.backlog.failed--
	}
}

// isFull reports whether a sequenced partition must deliver no more for now. Either a commit could not list more, or
// the partition would take the others' room for waiting records. Half of that room is divided, and half is for any.
func (s *session) isFull(p *partition) bool {
	if !s.sequenced {
		return false
	}
	maxListed := max(minListed, p.member.metadataLimit*3/4-otherBytes) // before base64
	beyondShare := func(own, all, limit int) bool { return all >= limit/2 && own >= limit/2/len(p.member.partitions) }
	return p.backlog.listed+p.backlog.failed*historyBytes >= maxListed || p.unsettled.count > s.b.settings.Workers &&
		(beyondShare(p.unsettled.count, s.unsettled.count, s.widest) ||
			beyondShare(p.unsettled.bytes, s.unsettled.bytes, consumer.MaxWaitingBytes))
}

// isPaused reports whether a partition is full because of failures. A backlog fills it too, but its other keys run.
func (s *session) isPaused(p *partition) bool {
	return p.backlog.failed >= max(1, p.running) && len(p.fetched) > 0 && s.isFull(p)
}

// isHungry reports whether deliveries depend on the next poll. A full partition that drains quickly does not count
// as blocked, because more polls would only pause its fetches.
func (s *session) isHungry() bool {
	for _, p := range s.ready {
		if !s.isFull(p) || time.Since(p.entries.succ.taken) < pollEvery {
			return false
		}
	}
	return true
}
