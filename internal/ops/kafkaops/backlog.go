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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// backlog is what a group has not settled in a Kafka topic.
type backlog struct {
	kafkatopology.Part
	// age is the age from which a record is old; 0 if none is. Backlogs of one Kafka topic get the longest.
	age time.Duration

	*log
	group kafkatopology.Group
	// unseen is the reason why there are no shares.
	unseen error
	// shares has the partitions that are online.
	shares []share
}

// share is a backlog in one partition.
type share struct {
	id int32
	progress.State
	// ours says that the commit has this product's metadata. full says that its metadata had no space for all retries.
	committed, ours, full bool
	// start and end are the offsets of the partition. The records before young are old.
	start, young, end int64
	// held is the first offset whose delay in a hold queue has not passed, or else the end.
	held int64
	// first is the first unread offset that can have a record. gaps counts the unread offsets that have none.
	first, gaps int64
	// guessed says that the one gap is a guess.
	guessed bool
	// oldest is the time of the first unsettled record, if it was read.
	oldest time.Time
}

// longestRun is more than one waiting retry takes in a commit's metadata.
const longestRun = 32

// probes is how many partitions are fetched at a time.
const probes = 16

// measure fills in backlogs with a fixed number of requests, and a fetch for each partition that needs one. It returns
// the number of running brokers.
func (c *conn) measure(ctx context.Context, backlogs []*backlog, now time.Time) (brokers int, err error) {
	var topics, ids []string
	ages, heldSince := map[string]time.Duration{}, map[string]int64{}
	for _, b := range backlogs {
		topics, ids, ages[b.Topic] = append(topics, b.Topic), append(ids, b.Group), max(ages[b.Topic], b.age)
		if b.Role == topology.RoleHold {
			heldSince[b.Topic] = max(1, now.Add(-b.Wait).UnixMilli())
		}
	}
	all, brokers, err := readLogs(ctx, c.client, topics)
	if err != nil {
		return 0, err
	}
	// In this order, a commit is outside its partition only if records are gone.
	start := all.offsets(ctx, c.client, func(string) int64 { return atStart })
	limited, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	groups, groupsErr := kafkaadmin.ReadGroups(limited, c.client, ids...)
	end := all.offsets(ctx, c.client, func(string) int64 { return atEnd })
	young := all.offsets(ctx, c.client, func(topic string) int64 {
		if ages[topic] == 0 {
			return 0
		}
		return max(1, now.Add(-ages[topic]).UnixMilli())
	})
	held := all.offsets(ctx, c.client, func(topic string) int64 { return heldSince[topic] })
	limited, cancel = context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	var fetches errgroup.Group
	fetches.SetLimit(probes)
	for _, b := range backlogs {
		b.log, b.group, b.shares = all[b.Topic], groups[b.Group], nil
		if b.unseen = b.whyUnseen(groupsErr); b.unseen != nil {
			continue
		}
		for id, p := range b.partitions {
			if p.Leader >= 0 {
				s := b.share(p.Partition, start[b.Topic][id], young[b.Topic][id], end[b.Topic][id])
				if s.held = min(held[b.Topic][id], s.end); s.held < 0 {
					s.held = s.end
				}
				b.shares = append(b.shares, s)
			}
		}
		for i := range b.shares {
			fetches.Go(func() error { c.findGaps(limited, b, &b.shares[i]); return nil })
		}
	}
	return brokers, cmp.Or(fetches.Wait(), context.Cause(ctx))
}

func (b *backlog) whyUnseen(groupsErr error) error {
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

func (b *backlog) share(id int32, start, young, end int64) share {
	s := share{id: id, start: start, young: min(young, end), end: end}
	if b.age == 0 {
		s.young = start
	} else if young < 0 {
		s.young = end
	}
	commit, committed := b.group.Commits[b.Topic][id]
	if s.State, s.ours = progress.Decode(commit.Offset, commit.Metadata); b.KeepsFailures() && s.Mark > end {
		s.State = progress.State{} // a cursor for records that are gone, which a scan ignores too
	}
	s.committed, s.first = committed, max(start, s.Mark)
	s.full = s.ours && len(commit.Metadata) > progress.MaxMetadata-longestRun
	return s
}

// findGaps finds the offsets without a record at the head of a backlog: those of transaction markers, aborted
// transactions and compaction. Other libraries never commit past the last of them.
func (c *conn) findGaps(ctx context.Context, b *backlog, s *share) {
	if !b.readable {
		if s.guessed = s.Mark > s.start && !s.ours && s.end-s.first == 1; s.guessed {
			s.first, s.gaps = s.end, 1
		}
		return
	}
	if b.KeepsFailures() {
		s.first, _ = s.Next(s.start)
	} else if s.first >= s.young && b.group.Consumes(b.Topic) && s.end-s.first > 1 {
		return // it is new and moves
	}
	for s.first < s.end {
		records, next := b.fetch(ctx, c.client, b.Topic, s.id, s.first)
		if next == s.first {
			return
		}
		s.gaps += s.Count(s.first, min(next, s.end))
		head := next
		for _, r := range records {
			if r.offset >= s.end || s.Settled(r.offset) {
				continue
			}
			if s.gaps--; head == next {
				head, s.oldest = r.offset, r.time
			}
		}
		if s.first = head; head < next {
			return
		}
	}
}

// messages counts the unsettled records.
func (s share) messages() int64 { return s.Count(s.start, s.end) - s.gaps }

// due counts the unsettled records that do not wait. It is nil if a commit could not list all retries.
func (b *backlog) due(now time.Time) *int64 {
	var sum int64
	for _, s := range b.shares {
		if s.full {
			return nil
		}
		n := s.Count(s.start, s.held)
		if !s.guessed { // a wrong guess would leave a record without a consumer
			n -= s.gaps
		}
		for _, run := range s.Unsettled {
			if from, to := max(run.From, s.start), min(run.To, s.held); run.Due.After(now) {
				n -= max(0, to-from)
			}
		}
		sum += max(0, n)
	}
	return &sum
}

// old counts the offsets of the unsettled records that are old.
func (s share) old() int64 {
	return s.Count(s.start, min(s.Mark, s.young)) + max(0, s.young-max(s.first, s.Mark))
}

// findings reports the records that the group has lost.
func (b *backlog) findings() []topology.Finding {
	var lost kafkatopology.Missed
	for _, s := range b.shares {
		// One offset after another library's commit may have been a transaction marker.
		if n := s.Count(0, s.start); s.committed && (s.ours || n > 1) {
			lost.Deleted += n
		}
		lost.PastEnd = lost.PastEnd || s.Mark > s.end
	}
	return kafkatopology.AuditGroup(b.Topic, b.Group, lost)
}
