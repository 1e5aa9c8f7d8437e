package kafkatransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

const watchInterval = 5 * time.Second

var errRecreated = fmt.Errorf("a Kafka topic was deleted and created again: %w", kerr.UnknownTopicID)

// watch checks the member's topics until the session ends. It finds problems that polling does not report, because the
// client retries failed fetches silently.
func (m *member) watch() {
	s := m.s
	for sleep.For(s.lifetime, watchInterval) == nil {
		err := m.check()
		if errors.Is(err, errRecreated) || kafkaapi.IsDenied(err) {
			s.fail(err)
		}
		s.change(func() { m.watchFailure.recordResult(err) })
		if m == s.members[0] && err == nil {
			s.readRetention(s.lifetime, m.client)
		}
	}
}

// check returns an error if a topic is missing, recreated or unreadable. It also asks each partition's leader where the
// log starts, and skips and reports the offsets that Kafka has deleted.
func (m *member) check() error {
	ctx, cancel := context.WithTimeout(m.s.lifetime, failureTolerance)
	defer cancel()
	for _, topic := range m.s.missingTopics {
		if _, err := requireTopic(ctx, m.client, topic, kmsg.ACLOperationRead); err == nil {
			return errRecreated
		}
	}
	admin := kadm.NewClient(m.client)
	topics, err := admin.ListTopics(ctx, m.topics()...)
	if err != nil {
		return err
	}
	var existingTopics []string
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			err = cmp.Or(err, fmt.Errorf("topic %q: %w", t.Topic, t.Err))
			continue
		}
		existingTopics = append(existingTopics, t.Topic)
		if m.topicNames[t.ID] == "" {
			return errRecreated
		}
	}
	if len(existingTopics) == 0 {
		return err
	}
	starts, listErr := admin.ListStartOffsets(ctx, existingTopics...)
	err = cmp.Or(err, listErr)
	deletedOffsets := map[*partition]int64{}
	m.s.change(func() {
		starts.Each(func(start kadm.ListedOffset) {
			switch p := m.partitions[topicPartition{start.Topic, start.Partition}]; {
			case p == nil:
			case start.Err != nil:
				err = cmp.Or(err, fmt.Errorf("partition %d of %q: %w", p.number, p.topic, start.Err))
			default:
				deletedOffsets[p] = p.skipTo(start.Offset)
			}
		})
	})
	for p, n := range deletedOffsets {
		m.s.b.reportDeleted(p, n)
	}
	return err
}

// readRetention reads the work topic's retention, which limits how long a record can wait in the consumer for a retry.
// A failure keeps the last value.
func (s *session) readRetention(ctx context.Context, client *kgo.Client) {
	if !s.b.isWorkQueue || s.b.cfg.Manifest.Retry.Strategy == topology.Republish {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	resources, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, s.b.sources[0].topic)
	if err != nil || len(resources) == 0 || resources[0].Err != nil {
		return
	}
	configs := map[string]string{}
	for _, c := range resources[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	if configs[kafkatopology.CleanupPolicy] == "compact" {
		// A topic that is only compacted deletes nothing by age, so ignore its retention settings.
		clear(configs)
	}
	s.retention.Store(int64(kafkatopology.RetentionOf(configs)))
}
