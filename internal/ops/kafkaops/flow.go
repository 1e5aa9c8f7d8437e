package kafkaops

import (
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Kafka does not report when a group last committed, so detecting a stall needs two measurements. A group member is
// stalled if it has partitions with old records, and none of their commits advances within stallTimeout. stallTimeout
// is twice the default interval of Kafka's automatic commits.
const (
	stallTimeout  = 10 * time.Second
	watchInterval = time.Second
)

// watchKey identifies a partition of a group, or the group itself if the topic is "".
type watchKey struct {
	group, topic string
	partition    int32
}

// observation is a partition's progress: its first unread offset (mark), the number of earlier records that the group
// has not finished processing (unsettled), and the time since which both have been unchanged.
type observation struct {
	mark, unsettled int64
	since           time.Time
	// hasProgressed says that an earlier measurement differed. A stall is then reported only after the longer
	// [ops.FlowWindow].
	hasProgressed bool
}

// watcher remembers the partitions and groups that may be stuck from one measurement to the next.
type watcher struct {
	mu sync.Mutex
	// observations is nil before the first measurement.
	observations map[watchKey]observation
}

// stallVerdict is the result of stall detection for one backlog.
type stallVerdict struct {
	// stalledPartitions lists the partitions that make no progress. isRebalanceStuck says that the group's rebalance
	// does not end.
	stalledPartitions []int32
	isRebalanceStuck  bool
	// isUndecided says that a later measurement may still find a stall.
	isUndecided bool
}

// detectStalls compares the backlogs with the previous measurement, and stores their progress for the next call.
func (w *watcher) detectStalls(backlogs []*backlog, now time.Time) map[*backlog]stallVerdict {
	observations, verdicts := map[watchKey]observation{}, map[*backlog]stallVerdict{}
	observe := func(key watchKey, mark, unsettled int64) (isStuck, hasProgressed bool) {
		s, known := w.observations[key]
		if !known || s.mark != mark || s.unsettled != unsettled {
			s = observation{mark, unsettled, now, known}
		}
		observations[key] = s
		if s.hasProgressed {
			return now.Sub(s.since) >= ops.FlowWindow, true
		}
		return now.Sub(s.since) >= stallTimeout, false
	}
	for _, b := range backlogs {
		// Older versions of Kafka hide a rebalancing group's subscriptions.
		if b.IsFailureQueue() || !b.group.Consumes(b.Topic) && !b.group.Rebalancing {
			continue
		}
		var v stallVerdict
		if b.group.Rebalancing {
			v.isRebalanceStuck, _ = observe(watchKey{group: b.Group}, 0, 0)
			v.isUndecided = !v.isRebalanceStuck
		}
		for _, partitions := range b.lateByMember(now) {
			var ids []int32
			anyProgressed := false
			for _, s := range partitions {
				isStuck, hasProgressed := observe(watchKey{b.Group, b.Topic, s.id}, s.Mark, s.Count(0, s.Mark))
				anyProgressed = anyProgressed || hasProgressed
				if isStuck {
					ids = append(ids, s.id)
				}
			}
			// Report a member only if all its late partitions are stuck, because a member that catches up may read one
			// partition at a time.
			if len(ids) == len(partitions) {
				v.stalledPartitions = append(v.stalledPartitions, ids...)
			} else if !anyProgressed {
				v.isUndecided = true
			}
		}
		slices.Sort(v.stalledPartitions)
		verdicts[b] = v
	}
	w.observations = observations
	return verdicts
}

// lateByMember returns the partitions with a record that should have been handled by now, keyed by the group member
// that owns them.
func (b *backlog) lateByMember(now time.Time) map[string][]partitionBacklog {
	lateByMember := map[string][]partitionBacklog{}
	for _, s := range b.partitionBacklogs {
		hasWaitingRetry, hasOverdueRetry := false, false
		for _, r := range s.Unsettled {
			if s.Form != progress.Plain {
				// The due time may be early or missing, so it does not show that a retry is overdue.
				hasWaitingRetry = hasWaitingRetry || r.History != progress.History{}
			} else if !r.Due.IsZero() && r.To > s.start {
				hasOverdueRetry = hasOverdueRetry || now.Sub(r.Due) > ops.FlowWindow
				hasWaitingRetry = hasWaitingRetry || now.Sub(r.Due) <= ops.FlowWindow
			}
		}
		// Old records do not make a partition late while one of its retries is waiting, because the retry blocks the
		// later records with its key, and all later records in a hold queue. A work topic is still read meanwhile, so
		// old unread records in it are always late.
		hasOldUnread := s.firstUnread < s.firstRecent && b.Role == topology.RoleWork
		if !s.isMetadataFull && (hasOverdueRetry || hasOldUnread || !hasWaitingRetry && s.countOld() > 0) {
			owner := b.group.Owners[b.Topic][s.id]
			lateByMember[owner] = append(lateByMember[owner], s)
		}
	}
	return lateByMember
}

// countTrailingFailures looks for an outage: it counts the failed records that no success follows in their partition. A
// partition with a success after its last failure has recovered, which speaks against an outage. The result is
// therefore 0 unless there are at least nine such records for each recovered partition.
func (b *backlog) countTrailingFailures() int64 {
	var failedRecords, recoveredPartitions int64
	for _, s := range b.partitionBacklogs {
		var trailing, total int64
		end := s.Mark
		for _, r := range slices.Backward(s.Unsettled) {
			// n is the number of failed records in this range: all if it has been retried, and otherwise none.
			n := int64(min(1, r.Retries)) * (r.To - r.From)
			total += n
			if r.To == end {
				trailing, end = trailing+n, r.From
			}
		}
		failedRecords += trailing
		if trailing == 0 && total > 0 {
			recoveredPartitions++
		}
	}
	if failedRecords < 9*recoveredPartitions {
		return 0
	}
	return failedRecords
}

// countRecentlySettled counts the records that are younger than b.ageThreshold and that the group has finished.
func (b *backlog) countRecentlySettled() (n int64) {
	for _, s := range b.partitionBacklogs {
		n += s.end - s.firstRecent - s.Count(s.firstRecent, s.end)
	}
	return n
}

// mostWaiting returns the highest number of waiting retries that the commits list for one member. A retry that is long
// overdue does not count, because its consumer hangs.
func (b *backlog) mostWaiting(now time.Time) (most int64) {
	byMember := map[string]int64{}
	for _, s := range b.partitionBacklogs {
		owner := b.group.Owners[b.Topic][s.id]
		for _, r := range s.Unsettled {
			lacksDueTime := r.Due.IsZero() && s.isMetadataFull
			mayWaitLonger := s.Form != progress.Plain && r.History != progress.History{}
			switch {
			case lacksDueTime && r.MayBeJoined():
				byMember[owner] += 2 // the records between its ends may be acked
			case lacksDueTime, mayWaitLonger, now.Sub(r.Due) <= ops.FlowWindow:
				byMember[owner] += r.To - r.From
			}
		}
		most = max(most, byMember[owner])
	}
	return most
}

// omitsRetries reports whether the commit lacks some waiting retries. In the plain form, a consumer first drops their
// due times.
func (s partitionBacklog) omitsRetries() bool {
	if s.Form == progress.Joined {
		return true
	}
	return s.isMetadataFull && !slices.ContainsFunc(s.Unsettled, func(r progress.Run) bool { return !r.Due.IsZero() })
}
