package kafkatransport

import (
	"bytes"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

// These are generous estimates of the bytes in a commit's metadata, which lists the unsettled records: for a single
// record, for consecutive records of one key (a burst), and for the retry state of a failed record. otherBytes is for
// the commit's other fields.
const (
	singleBytes, burstBytes, historyBytes = 3, 5, 3
	otherBytes                            = 64
	// minListBytes keeps records flowing on a broker that takes almost no metadata.
	minListBytes = 128
)

// backlog estimates how much commit metadata is needed for the unsettled records of a sequenced partition, in whatever
// order their keys finish.
type backlog struct {
	// reservedBytes is the sum of the entries' reserved bytes. failedCount counts the entries that have waited for a
	// retry.
	reservedBytes, failedCount int
}

// reserve adds the newest entry to the backlog. A key's records finish in order, so the last record of a burst reserves
// the bytes for the whole burst.
func (e *entry) reserve() {
	e.reservedBytes = singleBytes
	if r := e.prev.record; r != nil && r.Offset+1 == e.record.Offset && bytes.Equal(r.Key, e.record.Key) {
		e.backlog.reservedBytes -= int(e.prev.reservedBytes)
		e.prev.reservedBytes, e.reservedBytes = 0, burstBytes
	}
	e.backlog.reservedBytes += int(e.reservedBytes)
}

// noteFailed counts an entry that waits for a retry.
func (e *entry) noteFailed() {
	if !e.hasFailed {
		e.hasFailed = true
		e.backlog.failedCount++
	}
}

// release takes a settled entry out of the backlog.
func (e *entry) release() {
	e.backlog.reservedBytes -= int(e.reservedBytes)
	if e.hasFailed {
		e.backlog.failedCount--
	}
}

// isFull reports whether a sequenced partition must deliver no more for now. Either a commit's metadata could not list
// more unsettled records, or the partition has used its share of the session's limits on their number and size. Half of
// each limit is divided evenly among the partitions, and any partition may use the other half.
func (s *session) isFull(p *partition) bool {
	if !s.sequenced {
		return false
	}
	// The metadata is encoded in base64, so only three quarters of its limit are usable.
	maxListBytes := max(minListBytes, p.member.metadataLimit*3/4-otherBytes)
	exceedsShare := func(used, total, limit int) bool {
		return total >= limit/2 && used >= limit/2/len(p.member.partitions)
	}
	return p.backlog.reservedBytes+p.backlog.failedCount*historyBytes >= maxListBytes ||
		p.unsettled.count > s.b.settings.Workers &&
			(exceedsShare(p.unsettled.count, s.unsettled.count, s.maxWindow) ||
				exceedsShare(p.unsettled.bytes, s.unsettled.bytes, consumer.MaxWaitingBytes))
}

// isBlockedByFailures reports whether a partition is full because of failures. Consumer lag can fill it too, but
// then its other keys still run.
func (s *session) isBlockedByFailures(p *partition) bool {
	return p.backlog.failedCount >= max(1, int(p.running.Load())) && len(p.buffer) > 0 && s.isFull(p)
}

// needsPoll reports whether nothing can be delivered before the next poll, because every partition with due records is
// full. A full partition that drains quickly does not count as blocked, because more polls would only pause its
// fetches.
func (s *session) needsPoll() bool {
	for _, p := range s.ready {
		if !s.isFull(p) || time.Since(p.entries.succ.deliveredAt) < maxPollInterval {
			return false
		}
	}
	return true
}
