package kafkaops

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// backlog describes the records of one Kafka topic that a consumer group has not settled, that is, not finished
// processing.
type backlog struct {
	kafkatopology.Part
	// ageThreshold is the age from which a record counts as old and no longer as recent. With 0, no record is old. If
	// several backlogs have the same Kafka topic, the largest threshold applies.
	ageThreshold time.Duration

	*topicLog
	group kafkatopology.Group
	// measureErr is the reason why the backlog could not be measured.
	measureErr error
	// partitionBacklogs has an entry for each partition that is online.
	partitionBacklogs []partitionBacklog
}

// partitionBacklog is the part of a backlog in one partition. Its State is the group's decoded commit. The records from
// State.Mark on are treated as unread, and State.Unsettled lists the earlier offsets that are not finished.
// State.Count(from, to) returns how many offsets in a range are of either kind.
type partitionBacklog struct {
	id int32
	progress.State
	// hasOurMetadata says that a redeliver consumer wrote the commit's metadata. isMetadataFull says that the metadata
	// had no space to list all retries.
	hasCommit, hasOurMetadata, isMetadataFull bool
	// start and end are the start and end offsets of the partition. The records before firstRecent are old.
	start, firstRecent, end int64
	// firstDelayed is the first offset whose delay in a hold queue has not passed, or else the end.
	firstDelayed int64
	// firstUnread is the first unread offset that can have a record. The field gaps counts the unread offsets that have
	// no record, such as transaction markers.
	firstUnread, gaps int64
	// isGapGuessed says that the only unread offset could not be fetched, and is assumed to be a transaction marker.
	isGapGuessed bool
	// oldest is the time of the first unsettled record, if it was read.
	oldest time.Time
}

// maxEncodedRetryBytes is an upper bound on the space that one waiting retry takes in a commit's metadata.
const maxEncodedRetryBytes = 32

// maxConcurrentFetches is how many partitions are fetched at a time.
const maxConcurrentFetches = 16

// measure fills in backlogs with a fixed number of requests, plus the fetches of [conn.findGaps]. It returns
// the number of running brokers.
func (c *conn) measure(ctx context.Context, backlogs []*backlog, now time.Time) (brokerCount int, err error) {
	var topics, groupIDs []string
	ages, delayCutoffs := map[string]time.Duration{}, map[string]int64{}
	for _, b := range backlogs {
		topics, groupIDs = append(topics, b.Topic), append(groupIDs, b.Group)
		ages[b.Topic] = max(ages[b.Topic], b.ageThreshold)
		if b.Role == topology.RoleHold {
			delayCutoffs[b.Topic] = max(1, now.Add(-b.Wait).UnixMilli())
		}
	}
	logsByTopic, brokerCount, err := readLogs(ctx, c.client, topics)
	if err != nil {
		return 0, err
	}
	// Read the start offsets, then the commits, then the end offsets. In this order, a commit lies outside its
	// partition's range only if records were deleted.
	start := logsByTopic.offsets(ctx, c.client, func(string) int64 { return earliestTimestamp })
	requestCtx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	groups, groupsErr := kafkaadmin.ReadGroups(requestCtx, c.client, groupIDs...)
	end := logsByTopic.offsets(ctx, c.client, func(string) int64 { return latestTimestamp })
	firstRecent := logsByTopic.offsets(ctx, c.client, func(topic string) int64 {
		if ages[topic] == 0 {
			return 0
		}
		return max(1, now.Add(-ages[topic]).UnixMilli())
	})
	firstDelayed := logsByTopic.offsets(ctx, c.client, func(topic string) int64 { return delayCutoffs[topic] })
	requestCtx, cancel = context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	var fetches errgroup.Group
	fetches.SetLimit(maxConcurrentFetches)
	for _, b := range backlogs {
		b.topicLog, b.group, b.partitionBacklogs = logsByTopic[b.Topic], groups[b.Group], nil
		b.measureErr = b.measureError(groupsErr)
		if b.measureErr != nil {
			continue
		}
		for id, p := range b.partitions {
			if p.Leader >= 0 {
				s := b.partitionBacklog(p.Partition, start[b.Topic][id], firstRecent[b.Topic][id], end[b.Topic][id])
				s.firstDelayed = min(firstDelayed[b.Topic][id], s.end)
				if s.firstDelayed < 0 {
					s.firstDelayed = s.end
				}
				b.partitionBacklogs = append(b.partitionBacklogs, s)
			}
		}
		for i := range b.partitionBacklogs {
			fetches.Go(func() error { c.findGaps(requestCtx, b, &b.partitionBacklogs[i]); return nil })
		}
	}
	return brokerCount, cmp.Or(fetches.Wait(), context.Cause(ctx))
}

func (b *backlog) measureError(groupsErr error) error {
	switch {
	case kafkaapi.IsDenied(b.err):
		return fmt.Errorf("the user may not describe Kafka topic %q: allow it Describe on the topic", b.Topic)
	case b.err != nil:
		return fmt.Errorf("reading the offsets of Kafka topic %q: %w", b.Topic, b.err)
	case b.group.Name != "":
		return nil
	case kafkaapi.IsDenied(groupsErr):
		return fmt.Errorf("the user may not describe group %q: allow it Describe on the group", b.Group)
	}
	return cmp.Or(groupsErr, fmt.Errorf("the broker did not answer for group %q", b.Group))
}

func (b *backlog) partitionBacklog(id int32, start, firstRecent, end int64) partitionBacklog {
	s := partitionBacklog{id: id, start: start, firstRecent: min(firstRecent, end), end: end}
	if b.ageThreshold == 0 {
		s.firstRecent = start
	} else if firstRecent < 0 {
		s.firstRecent = end
	}
	commit, hasCommit := b.group.Commits[b.Topic][id]
	s.State, s.hasOurMetadata = progress.Decode(commit.Offset, commit.Metadata)
	if b.IsFailureQueue() && s.Mark > end {
		s.State = progress.State{} // the commit refers to deleted records, so a scan ignores it too
	}
	s.hasCommit, s.firstUnread = hasCommit, max(start, s.Mark)

	// Only the dense form says whether it is complete.
	isNearLimit := s.hasOurMetadata && len(commit.Metadata) > progress.MaxMetadata-maxEncodedRetryBytes
	isPlainAndFull := s.Form == progress.Plain && isNearLimit
	s.isMetadataFull = isPlainAndFull || s.Form == progress.Joined
	return s
}

// findGaps finds the offsets without a record at the head of a backlog. Transaction markers, aborted transactions and
// compaction leave such gaps. Other client libraries never commit past a trailing gap, so it would look like lag.
func (c *conn) findGaps(ctx context.Context, b *backlog, s *partitionBacklog) {
	if !b.isReadable {
		s.isGapGuessed = s.Mark > s.start && !s.hasOurMetadata && s.end-s.firstUnread == 1
		if s.isGapGuessed {
			s.firstUnread, s.gaps = s.end, 1
		}
		return
	}
	if b.IsFailureQueue() {
		s.firstUnread, _ = s.Next(s.start)
	} else if s.firstUnread >= s.firstRecent && b.group.Consumes(b.Topic) && s.end-s.firstUnread > 1 {
		return // the backlog is recent, and the group is consuming it
	}
	for s.firstUnread < s.end {
		records, next := b.fetch(ctx, c.client, b.Topic, s.id, s.firstUnread)
		if next == s.firstUnread {
			return
		}
		s.gaps += s.Count(s.firstUnread, min(next, s.end))
		head := next
		for _, r := range records {
			if r.Offset >= s.end || s.Settled(r.Offset) {
				continue
			}
			s.gaps--
			if head == next {
				head, s.oldest = r.Offset, r.Timestamp
			}
		}
		s.firstUnread = head
		if head < next {
			return
		}
	}
}

// messages counts the unsettled records.
func (s partitionBacklog) messages() int64 { return s.Count(s.start, s.end) - s.gaps }

// countDue counts the unsettled records that are not waiting for a delay. It returns nil if a commit could not list all
// retries.
func (b *backlog) countDue(now time.Time) *int64 {
	var sum int64
	for _, s := range b.partitionBacklogs {
		if s.isMetadataFull {
			return nil
		}
		n := s.Count(s.start, s.firstDelayed)
		// Subtract the gaps only if they are certain. After a wrong guess, an autoscaler would see no work and start no
		// consumer for the record.
		if !s.isGapGuessed {
			n -= s.gaps
		}
		for _, run := range s.Unsettled {
			if from, to := max(run.From, s.start), min(run.To, s.firstDelayed); run.Due.After(now) {
				n -= max(0, to-from)
			}
		}
		sum += max(0, n)
	}
	return &sum
}

// countOld counts the offsets of the unsettled records that are old.
func (s partitionBacklog) countOld() int64 {
	return s.Count(s.start, min(s.Mark, s.firstRecent)) + max(0, s.firstRecent-max(s.firstUnread, s.Mark))
}

// deletionNotes describes deleted records that are no finding. A dead-letter or parked queue deletes them only if its
// owner has set a limit. A group without a commit may be newer than the records, or its offsets may have expired.
func (b *backlog) deletionNotes(m topology.Manifest) []string {
	var n int64
	for _, s := range b.partitionBacklogs {
		if b.IsFailureQueue() || !s.hasCommit {
			n += s.Count(0, s.start)
		}
	}
	switch {
	case n == 0:
	case b.IsFailureQueue():
		return []string{fmt.Sprintf("Kafka deleted up to %s of %s %q before a replay or purge; to keep such messages, "+
			"remove the queue's limits.", ops.MessageCount(n), ops.RoleName(b.Role), b.Topic)}
	case !b.Existing && m.Discovery == nil:
		return []string{fmt.Sprintf("Kafka deleted up to %s of topic %q, and group %q has no offset that shows whether "+
			"it handled them; if it never ran, they are lost.", ops.MessageCount(n), b.Topic, b.Group)}
	}
	return nil
}

// findings reports the records that the group has lost.
func (b *backlog) findings() []topology.Finding {
	var lost kafkatopology.Missed
	for _, s := range b.partitionBacklogs {
		lost.Deleted += s.Loss.Recent(time.Now())
		// Unsettled offsets before the partition's start were deleted before the group finished them. Ignore a single
		// such offset after another library's commit, because it may have been a transaction marker.
		if n := s.Count(0, s.start); s.hasCommit && (s.hasOurMetadata || n > 1) {
			lost.Deleted += n
		}
		lost.PastEnd = lost.PastEnd || s.Mark > s.end
	}
	return kafkatopology.AuditGroup(b.Topic, b.Group, lost)
}
