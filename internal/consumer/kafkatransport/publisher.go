package kafkatransport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Publisher writes copies of consumed records to hold, dead-letter and parked topics. Each target has its own producer,
// so a missing topic delays no other.
type Publisher struct {
	cfg       Config
	producers map[string]*producer
}

var _ consumer.Publisher = (*Publisher)(nil)

// holdLinger batches the copies for a hold queue, which halves the broker's work if many records fail. It delays no
// retry, because a copy has its timestamp before it lingers.
const holdLinger = 20 * time.Millisecond

// NewPublisher returns a publisher for the targets. It does not connect.
func NewPublisher(cfg Config, targets []*topology.ManifestTarget, settings redeliver.Config) *Publisher {
	p := &Publisher{cfg: cfg, producers: map[string]*producer{}}
	for _, target := range targets {
		p.producers[target.Kafka.Topic] = &producer{cfg: cfg}
	}
	// Fail a write to a missing hold topic at once, because the retry can wait in the consumer instead.
	holdOptions := []kgo.Opt{kgo.UnknownTopicRetries(0)}
	// Linger only with the default prefetch window. In a fixed or small window, new records wait for each copy's
	// confirm, so lingering would slow them down.
	if settings.Prefetch == 0 && settings.MaxHeld == 0 && !settings.NoPrefetch {
		holdOptions = append(holdOptions, kgo.ProducerLinger(holdLinger))
	}
	for _, hold := range cfg.Manifest.HoldQueues {
		if topicProducer := p.producers[hold.Kafka.Topic]; topicProducer != nil {
			topicProducer.defaults = holdOptions
		}
	}
	return p
}

// Check implements consumer.Publisher.
func (p *Publisher) Check(ctx context.Context, _ []*topology.ManifestTarget) error {
	seeds, err := p.cfg.checkWritable(ctx, slices.Sorted(maps.Keys(p.producers))...)
	for _, topicProducer := range p.producers {
		topicProducer.mu.Lock()
		topicProducer.seeds = seeds
		topicProducer.mu.Unlock()
	}
	return err
}

// Publish implements consumer.Publisher. The copy is made from the original Kafka record, so it keeps the details that
// a redeliver.Message cannot express.
func (p *Publisher) Publish(c consumer.Copy, done func(error)) {
	m, e, topic := &p.cfg.Manifest, c.Entry.(*entry), c.Target.Kafka.Topic
	maps.DeleteFunc(c.Set, func(_ string, value any) bool { return value == "" })
	if work := m.WorkQueue.Kafka; e.topic == work.Topic || !record.HasOrigin(e.record) {
		record.SetOrigin(c.Set, e.record, work.Group, m.Convention)
	}
	isHold := false
	for _, hold := range m.HoldQueues {
		isHold = isHold || hold.Kafka.Topic == topic
		if m.Convention == topology.Spring && hold.Kafka.Topic == topic {
			c.Set[record.HeaderSpringDue] = time.Now().Add(time.Duration(hold.Delay)).UnixMilli()
		}
	}
	recordCopy, err := record.Copy(e.record, topic, c.Set, c.Unset)
	if err != nil {
		go done(fmt.Errorf("%w: %w", consumer.ErrUnpublishable, err))
		return
	}
	r := e.record
	endCopy, isOwned := e.member.s.beginCopy(e)
	if !isOwned {
		go done(redeliver.ErrLeaseLost)
		return
	}
	p.producers[topic].produce(recordCopy, func(err error) {
		defer endCopy()
		if kafkaapi.IsTooLarge(err) && !isHold {
			// Write the record again without our headers. It is then no larger than the original.
			err = p.producers[topic].produceAlone(&kgo.Record{Topic: topic, Key: r.Key, Value: r.Value, Headers: r.Headers})
		}
		switch {
		case kafkaapi.IsMissing(err), errors.Is(err, kgo.ErrClientClosed) && isHold: // the producer discarded its client
			err = consumer.ErrNoQueue
		case kafkaapi.IsDenied(err) && isHold: // the ACLs of a removed hold topic may be gone too
			err = fmt.Errorf("%w: %w", consumer.ErrNoQueue, err)
		case kafkaapi.IsTooLarge(err):
			err = fmt.Errorf("%w: %w; raise the topic's max.message.bytes", consumer.ErrUnpublishable, err)
		}
		if err != nil {
			err = fmt.Errorf("writing to Kafka topic %q: %w", topic, err)
		}
		done(err)
	})
}

// Blocked implements consumer.Publisher. Kafka refuses a record instead of blocking it.
func (*Publisher) Blocked() (string, bool) { return "", false }

// Close implements consumer.Publisher.
func (p *Publisher) Close(context.Context) error {
	for _, topicProducer := range p.producers {
		topicProducer.close()
	}
	return nil
}
