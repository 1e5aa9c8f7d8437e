package kafkatransfer

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// source reads a dead-letter or parked queue for one run (a scan, move or purge), one partition after the other. It
// returns the records that were waiting at the start. A record waits until it is marked as done in the queue's cursor,
// which is the committed state of the queue's consumer group.
type source struct {
	topology.KafkaQueue
	client     *kgo.Client
	detail     kadm.TopicDetail
	partitions []*partition
	// current is the first partition that may have unread records.
	current int
	// buffer has fetched records of that partition, and fetchEnd is the offset after the last fetch.
	buffer   []*kgo.Record
	fetchEnd int64
}

// partition is a partition with the cursor as this run last committed it.
type partition struct {
	cursor.Partition
	// stableEnd is where reading ends: at End, or before that at an open transaction.
	stableEnd int64
	// next is the next offset to read. lastReadEnd is the offset after the last record that was read.
	next, lastReadEnd int64
	// readCount counts the records that were read, and doneCount how many of them were marked as done.
	readCount, doneCount int
	// requeuedEnd is the offset up to which skipped records were requeued. hasCopies says that there was such a record.
	requeuedEnd int64
	hasCopies   bool
}

// interval is the offsets [from, to) that end with a record, and start after the previous waiting record. No other
// record waits there, so the whole interval is marked as done with the record.
type interval struct{ from, to int64 }

// intervalKey is the key of an interval in a record's context, which a patched copy of the record keeps.
type intervalKey struct{}

// intervalOf returns where a source has read a record. The Offset of a requeued record is its original's.
func intervalOf(r *kgo.Record) interval {
	s, _ := r.Context.Value(intervalKey{}).(interval)
	return s
}

// stateAfter returns the state that the partition's cursor has once records are marked as done.
func (p *partition) stateAfter(records []*kgo.Record) progress.State {
	state := withoutHistory(p.State)
	for _, r := range records {
		s := intervalOf(r)
		state.Settle(s.from, s.to)
	}
	return state
}

func openSource(ctx context.Context, client *kgo.Client, q topology.KafkaQueue) (*source, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	s := &source{KafkaQueue: q, client: client}
	var err error
	if s.detail, err = describeTopic(ctx, client, q.Topic); err != nil {
		return nil, err
	}
	partitions, err := cursor.Read(ctx, client, q)
	if err != nil {
		return nil, err
	}
	stableOffsets, err := cursor.Offsets(ctx, kadm.NewClient(client).ListCommittedOffsets, q.Topic)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		s.partitions = append(s.partitions, &partition{Partition: p, stableEnd: min(p.End, stableOffsets[p.ID].Offset)})
	}
	return s, nil
}

// clone returns another source of the same records. It must be called before the first read.
func (s *source) clone() *source {
	clone := &source{KafkaQueue: s.KafkaQueue, client: s.client, detail: s.detail}
	for _, p := range s.partitions {
		clone.partitions = append(clone.partitions, new(*p))
	}
	return clone
}

// part returns a source of the records that wait in the offsets [from, to) of one partition, in the given state.
func (s *source) part(id int32, state progress.State, from, to int64) *source {
	p := &partition{Partition: cursor.Partition{ID: id, State: state}, stableEnd: to, next: from, lastReadEnd: from}
	return &source{KafkaQueue: s.KafkaQueue, client: s.client, detail: s.detail, partitions: []*partition{p}}
}

// describeTopic asks a broker about a topic, and not the client's cache.
func describeTopic(ctx context.Context, client *kgo.Client, topic string) (kadm.TopicDetail, error) {
	topics, err := kafkaapi.RetryValue(ctx, func() (kadm.TopicDetails, error) {
		topics, err := kadm.NewClient(client).ListTopicsWithInternal(kadm.WithAuthorizedOps(ctx), topic)
		return topics, cmp.Or(err, topics.Error())
	})
	switch {
	case kafkaapi.IsMissing(err):
		err = fmt.Errorf("there is no Kafka topic %q: check the name, or run terraform apply", topic)
	case err != nil:
		err = fmt.Errorf("describing Kafka topic %q: %w", topic, err)
	}
	return topics[topic], err
}

// refresh finds the leaders again. It fails if the topic was recreated, because its offsets then mean other
// records.
func (s *source) refresh(ctx context.Context) error {
	detail, err := describeTopic(ctx, s.client, s.Topic)
	if err != nil {
		return err
	}
	if detail.ID != s.detail.ID {
		return fmt.Errorf("the Kafka topic %q was deleted and created again: try again", s.Topic)
	}
	s.detail = detail
	return nil
}

// done advances to the next waiting offset. It returns true if no partition has such an offset left.
func (s *source) done() bool {
	for ; s.current < len(s.partitions); s.current++ {
		p := s.partitions[s.current]
		p.next, _ = p.Next(p.next)
		if p.next < p.stableEnd {
			return false
		}
		p.next, s.buffer, s.fetchEnd = p.stableEnd, nil, 0
	}
	return true
}

// read returns up to n waiting records of one partition. It may return none before the source is done.
func (s *source) read(ctx context.Context, n int) (records []*kgo.Record, err error) {
	p := s.partitions[s.current]
	if p.next >= s.fetchEnd {
		if s.buffer, s.fetchEnd, err = s.fetch(ctx, p.ID, p.next); err != nil {
			return nil, err
		}
	}
	for ; len(s.buffer) > 0 && len(records) < n; s.buffer = s.buffer[1:] {
		if r := s.buffer[0]; r.Offset < p.stableEnd && !p.Settled(r.Offset) {
			r.Context = context.WithValue(ctx, intervalKey{}, interval{p.lastReadEnd, r.Offset + 1})
			p.lastReadEnd = r.Offset + 1
			records = append(records, record.Restored(r))
		}
	}
	p.readCount, p.next = p.readCount+len(records), s.fetchEnd
	if len(s.buffer) > 0 {
		p.next = s.buffer[0].Offset
	}
	p.next = min(p.next, p.stableEnd)
	return records, nil
}

// readCount counts the records that were read.
func (s *source) readCount() (n int) {
	for _, p := range s.partitions {
		n += p.readCount
	}
	return n
}

// keptCount counts the records that were read, and are not marked as done.
func (s *source) keptCount() (n int) {
	for _, p := range s.partitions {
		n += p.readCount - p.doneCount
	}
	return n
}

// unreadCount counts the waiting offsets that are still to be read.
func (s *source) unreadCount() (n int) {
	for _, p := range s.partitions {
		n += int(p.Count(p.next, p.stableEnd))
	}
	return n
}

// hiddenCount counts the offsets that an open transaction kept from this run.
func (s *source) hiddenCount() (n int) {
	for _, p := range s.partitions {
		n += int(p.Count(p.stableEnd, p.End))
	}
	return n
}

// currentUnreadCount is like [source.unreadCount], but includes the records that have arrived since the start.
func (s *source) currentUnreadCount(ctx context.Context) (n int, err error) {
	partitions, err := cursor.Read(ctx, s.client, s.KafkaQueue)
	for i, p := range partitions {
		from := p.Start
		if i < len(s.partitions) {
			from = s.partitions[i].next
		}
		n += int(p.Count(from, p.End))
	}
	return n, err
}
