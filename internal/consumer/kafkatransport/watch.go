package kafkatransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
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
			m.dropTopic(t.Topic)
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
				deletedOffsets[p] = p.startAt(start.Offset)
			}
		})
	})
	for p, n := range deletedOffsets {
		m.s.b.reportDeleted(p, n)
	}
	return err
}
