package kafkaadmin

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// sizeLimit returns max.message.bytes, or 0 if the configs do not have it.
func sizeLimit(configs map[string]string) int64 {
	n, _ := strconv.ParseInt(configs[kafkatopology.MaxMessageBytes], 10, 64)
	return n
}

func withMinSizeLimit(q topology.KafkaQueue, limit int64) topology.KafkaQueue {
	return withConfig(q, kafkatopology.MaxMessageBytes, strconv.FormatInt(max(sizeLimit(q.Configs), limit), 10))
}

// followsWorkLimit reports whether a Kafka topic's size limit is only a minimum, which is raised to fit the records of
// the work topic, q.SizedBy. It is false if the same Terraform resource manages the work topic, whose limit is then in
// the manifest.
func (q Queues) followsWorkLimit(t topology.KafkaQueue) bool {
	return q.SizedBy != "" && !t.Existing && !slices.Contains(q.Owned(), q.SizedBy)
}

// WithLiveSizeLimit returns t with its live size limit, if the configured limit is only a minimum and the live limit is
// higher.
func (q Queues) WithLiveSizeLimit(t topology.KafkaQueue, live kafkatopology.Topic) topology.KafkaQueue {
	if q.followsWorkLimit(t) {
		return withMinSizeLimit(t, sizeLimit(live.Configs))
	}
	return t
}

// planSizeLimits gives each new Kafka topic that receives copies (retries, replays or dead letters) the size limit that
// the work topic's records need. It does the same for a topic whose limit is repaired.
func (c *checker) planSizeLimits(ctx context.Context) error {
	const maxLimit = 1<<31 - 1
	for _, q := range c.To.Topics {
		live, found := c.Live[q.Topic]
		isLowered := c.To.followsWorkLimit(q) && sizeLimit(live.Configs) > 0 && sizeLimit(live.Configs) < sizeLimit(q.Configs)

		switch {
		case found && !isLowered, q.Existing:
			q = c.To.WithLiveSizeLimit(q, live)
		case c.To.followsWorkLimit(q):
			work, err := ReadSettings(ctx, c.client, c.To.SizedBy)
			if err != nil && !kafkaapi.IsDenied(err) {
				return err
			}
			limit := sizeLimit(work[c.To.SizedBy].Configs)
			if limit == 0 {
				limit = c.brokerLimit(ctx, q)
			}
			q = withMinSizeLimit(q, min(maxLimit, limit+kafkatopology.HeaderBytes))
		case q.Topic == c.To.SizedBy && !c.Applying:
			if limit := c.brokerLimit(ctx, q); limit > sizeLimit(q.Configs) {
				c.Addf(topology.ChangeAffectsClients,
					"Topic %q will accept batches of %d bytes, although the broker's default is %d. "+
						"To use that, set max_message_bytes = %[3]d.", q.Topic, sizeLimit(q.Configs), limit)
			}
		}
		c.Planned = append(c.Planned, q)
	}
	return nil
}

// brokerLimit is the broker's message.max.bytes; 0 if Kafka does not tell it. It comes from a validate-only
// CreateTopics request, which needs no ACL on the cluster.
func (c *checker) brokerLimit(ctx context.Context, q topology.KafkaQueue) int64 {
	q.Configs = maps.Clone(q.Configs)
	delete(q.Configs, kafkatopology.MaxMessageBytes)
	response, _ := kafkaapi.RetryValue(ctx, func() (kadm.CreateTopicResponse, error) {
		return sendCreate(ctx, kadm.NewClient(c.client), q, true)
	})
	config := response.Configs[kafkatopology.MaxMessageBytes]
	return sizeLimit(map[string]string{config.Key: config.MaybeValue()})
}
