package kafkatransfer

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// source reads the records that waited at the start, one partition after the other.
type source struct {
	topology.KafkaQueue
	client     *kgo.Client
	detail     kadm.TopicDetail
	partitions []*partition
	// current is the first partition that may have unread records.
	current int
	// buffer has fetched records of that partition, and fetched is the offset after the last fetch.
	buffer  []*kgo.Record
	fetched int64
	// spans has, for each record of the last read, the offset from which it is the only record that waits.
	spans map[*kgo.Record]int64
}

// partition is a partition with the cursor as this run last committed it.
type partition struct {
	cursor.Partition
	// stable is where reading ends: at End, or before that at an open transaction.
	stable int64
	// next is the offset to read on from, and after is the one after the last record that was read.
	next, after int64
	// taken counts the records that were read, and passed those that the cursor has passed since.
	taken, passed int
}

func openSource(ctx context.Context, client *kgo.Client, q topology.KafkaQueue) (*source, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	s := &source{KafkaQueue: q, client: client}
	var err error
	if s.detail, err = describe(ctx, client, q.Topic); err != nil {
		return nil, err
	}
	partitions, err := cursor.Read(ctx, client, q)
	if err != nil {
		return nil, err
	}
	stable, err := cursor.Offsets(ctx, kadm.NewClient(client).ListCommittedOffsets, q.Topic)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		s.partitions = append(s.partitions, &partition{Partition: p, stable: min(p.End, stable[p.ID].Offset)})
	}
	return s, nil
}

// describe asks a broker about a topic, and not the client's cache.
func describe(ctx context.Context, client *kgo.Client, topic string) (kadm.TopicDetail, error) {
	topics, err := kafkaapi.Retried(ctx, func() (kadm.TopicDetails, error) {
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

// refresh finds the leaders again. It fails if the topic is no longer the same, because its offsets then mean other
// records.
func (s *source) refresh(ctx context.Context) error {
	now, err := describe(ctx, s.client, s.Topic)
	if err != nil {
		return err
	}
	if now.ID != s.detail.ID {
		return fmt.Errorf("the Kafka topic %q was deleted and created again: run the command again", s.Topic)
	}
	s.detail = now
	return nil
}

// done moves on to the next offset that waits, and reports whether there is none.
func (s *source) done() bool {
	for ; s.current < len(s.partitions); s.current++ {
		p := s.partitions[s.current]
		if p.next, _ = p.Next(p.next); p.next < p.stable {
			return false
		}
		p.next, s.buffer, s.fetched = p.stable, nil, 0
	}
	return true
}

// read returns up to n waiting records of one partition. It may return none before the source is done.
func (s *source) read(ctx context.Context, n int) (records []*kgo.Record, err error) {
	p := s.partitions[s.current]
	if p.next >= s.fetched {
		if s.buffer, s.fetched, err = s.fetch(ctx, p.ID, p.next); err != nil {
			return nil, err
		}
	}
	s.spans = map[*kgo.Record]int64{}
	for ; len(s.buffer) > 0 && len(records) < n; s.buffer = s.buffer[1:] {
		if r := s.buffer[0]; r.Offset < p.stable && !p.Settled(r.Offset) {
			records, s.spans[r], p.after = append(records, r), p.after, r.Offset+1
		}
	}
	if p.taken, p.next = p.taken+len(records), s.fetched; len(s.buffer) > 0 {
		p.next = s.buffer[0].Offset
	}
	p.next = min(p.next, p.stable)
	return records, nil
}

// taken counts the records that were read.
func (s *source) taken() (n int) {
	for _, p := range s.partitions {
		n += p.taken
	}
	return n
}

// unread counts the waiting offsets that are still to be read.
func (s *source) unread() (n int) {
	for _, p := range s.partitions {
		n += int(p.Count(p.next, p.stable))
	}
	return n
}

// hidden counts the offsets that an open transaction kept from this run.
func (s *source) hidden() (n int) {
	for _, p := range s.partitions {
		n += int(p.Count(p.stable, p.End))
	}
	return n
}

// unreadNow is [source.unread] with what has arrived since the start.
func (s *source) unreadNow(ctx context.Context) (n int, err error) {
	now, err := cursor.Read(ctx, s.client, s.KafkaQueue)
	for i, p := range now {
		from := p.Start
		if i < len(s.partitions) {
			from = s.partitions[i].next
		}
		n += int(p.Count(from, p.End))
	}
	return n, err
}
