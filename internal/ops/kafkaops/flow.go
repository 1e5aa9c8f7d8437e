package kafkaops

import (
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Kafka does not say when a group last committed, so a stall takes two readings: a member has old records, and none of
// their commits moves. watchTime is twice the default interval of Kafka's automatic commits.
const (
	watchTime     = 10 * time.Second
	watchInterval = time.Second
)

// subject is a partition of a group, or the group itself if the topic is "".
type subject struct {
	group, topic string
	partition    int32
}

// sighting is how far a subject had come when it last changed.
type sighting struct {
	mark, unsettled int64
	since           time.Time
	// moved says that it was seen to change. It may then rest for longer.
	moved bool
}

// watcher remembers the subjects that may be stuck from one reading to the next.
type watcher struct {
	mu sync.Mutex
	// seen is nil before the first reading.
	seen map[subject]sighting
}

// verdict is what the readings say about a backlog.
type verdict struct {
	// stalled lists the partitions that do not move. rebalancing says that the group's rebalance does not end.
	stalled     []int32
	rebalancing bool
	// open says that a later reading may find more.
	open bool
}

// judge compares a reading with the earlier ones.
func (w *watcher) judge(backlogs []*backlog, now time.Time) map[*backlog]verdict {
	seen, verdicts := map[subject]sighting{}, map[*backlog]verdict{}
	see := func(of subject, mark, unsettled int64) (stuck, moved bool) {
		s, known := w.seen[of]
		if !known || s.mark != mark || s.unsettled != unsettled {
			s = sighting{mark, unsettled, now, known}
		}
		if seen[of] = s; s.moved {
			return now.Sub(s.since) >= ops.FlowWindow, true
		}
		return now.Sub(s.since) >= watchTime, false
	}
	for _, b := range backlogs {
		if b.KeepsFailures() || !b.group.Consumes(b.Topic) {
			continue
		}
		var v verdict
		if b.group.Rebalancing {
			v.rebalancing, _ = see(subject{group: b.Group}, 0, 0)
			v.open = !v.rebalancing
		}
		for _, shares := range b.late(now) {
			var ids []int32
			anyMoved := false
			for _, s := range shares {
				stuck, moved := see(subject{b.Group, b.Topic, s.id}, s.Mark, s.Count(0, s.Mark))
				if anyMoved = anyMoved || moved; stuck {
					ids = append(ids, s.id)
				}
			}
			if len(ids) == len(shares) { // a member that catches up may take one partition at a time
				v.stalled = append(v.stalled, ids...)
			} else if !anyMoved {
				v.open = true
			}
		}
		slices.Sort(v.stalled)
		verdicts[b] = v
	}
	w.seen = seen
	return verdicts
}

// late returns the shares with a record that should have run by now, by their member.
func (b *backlog) late(now time.Time) map[string][]share {
	late := map[string][]share{}
	for _, s := range b.shares {
		waits, overdue := false, false
		for _, r := range s.Unsettled {
			if !r.Due.IsZero() && r.To > s.start {
				overdue = overdue || now.Sub(r.Due) > ops.FlowWindow
				waits = waits || now.Sub(r.Due) <= ops.FlowWindow
			}
		}
		// Records can wait behind a retry: those of its key, and all of a hold queue.
		unread := s.first < s.young && b.Role == topology.RoleWork
		if !s.full && (overdue || unread || !waits && s.old() > 0) {
			owner := b.group.Owners[b.Topic][s.id]
			late[owner] = append(late[owner], s)
		}
	}
	return late
}

// latestFailed counts the failed records after which their partitions had no success. It is 0 unless they are nine
// times as many as the partitions in which a record succeeded after a failure.
func (b *backlog) latestFailed() int64 {
	var failed, recovered int64
	for _, s := range b.shares {
		var latest, all int64
		end := s.Mark
		for _, r := range slices.Backward(s.Unsettled) {
			n := int64(min(1, r.Retries)) * (r.To - r.From)
			if all += n; r.To == end {
				latest, end = latest+n, r.From
			}
		}
		if failed += latest; latest == 0 && all > 0 {
			recovered++
		}
	}
	if failed < 9*recovered {
		return 0
	}
	return failed
}

// handledLately counts the young records that the group has settled.
func (b *backlog) handledLately() (n int64) {
	for _, s := range b.shares {
		n += s.end - s.young - s.Count(s.young, s.end)
	}
	return n
}
