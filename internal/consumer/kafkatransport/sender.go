package kafkatransport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Sender publishes new messages to a work topic.
type Sender struct{ producer }

var _ publisher.Transport = (*Sender)(nil)

// OpenSender checks that the topic exists, and that the user may write to it.
func OpenSender(ctx context.Context, cfg Config) (*Sender, error) {
	seeds, err := cfg.checkWritable(ctx, cfg.Manifest.WorkQueue.Kafka.Topic)
	defaults := []kgo.Opt{kgo.RecordPartitioner(&roundRobinPartitioner{})}
	return &Sender{producer{cfg: cfg, defaults: defaults, seeds: seeds}}, err
}

// roundRobinPartitioner hashes keys as Kafka does, and gives records without a key to the partitions in turn. The
// client's default writes 64 KiB to one partition, so a single consumer would get a whole burst of jobs.
type roundRobinPartitioner struct {
	kgo.TopicPartitioner
	lastPartition int
}

// ForTopic implements kgo.Partitioner. The first partition is random, because a process may publish only one message.
func (*roundRobinPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	sticky := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
	return &roundRobinPartitioner{sticky, rand.IntN(1 << 30)} //nolint:gosec // no secret
}

// Partition implements kgo.TopicPartitioner.
func (s *roundRobinPartitioner) Partition(r *kgo.Record, n int) int {
	if r.Key != nil {
		return s.TopicPartitioner.Partition(r, n)
	}
	s.lastPartition = (s.lastPartition + 1) % n
	return s.lastPartition
}

// Send implements publisher.Transport.
func (s *Sender) Send(msg *redeliver.Message, route topology.Destination, done func(error)) {
	headers, err := record.AppendHeaders(nil, msg.Headers)
	if err != nil {
		done(fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, err))
		return
	}
	r := &kgo.Record{Topic: s.cfg.Manifest.WorkQueue.Kafka.Topic, Value: msg.Body, Headers: headers}
	if route.RoutingKey != "" {
		r.Key = []byte(route.RoutingKey)
	}
	s.produce(r, func(err error) { done(classify(err)) })
}

// classify wraps a produce error in the matching exported error of package redeliver. It returns a TemporaryError if
// another attempt may succeed.
func classify(err error) error {
	switch kind := kindOf(err); {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidRecord):
		return fmt.Errorf("%w: %w; a compacted topic needs a key", redeliver.ErrInvalidMessage, err)
	case errors.Is(err, kerr.InvalidTimestamp):
		return fmt.Errorf("%w: %w; the record has this machine's time: check its clock, and the topic's %s", kind, err,
			kafkatopology.AgeLimit)
	case kafkaapi.IsTooLarge(err):
		return fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, err)
	case errors.Is(kind, redeliver.ErrQueueNotFound):
		return publisher.TemporaryError{Err: publisher.Unroutable(kind, err)}
	case errors.Is(kind, redeliver.ErrUnreachable):
		return publisher.TemporaryError{Err: fmt.Errorf("%w: %w", redeliver.ErrUnconfirmed, err)}
	default:
		return fmt.Errorf("%w: %w", kind, err)
	}
}

// Close implements publisher.Transport.
func (s *Sender) Close(context.Context) error {
	s.close()
	return nil
}
