package kafkaops

import (
	"context"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Addresses implements [ops.Creator].
func (b *Broker) Addresses(context.Context, topology.Manifest) ([]string, error) {
	cfg, err := b.Config()
	return cfg.Seeds(), err
}

// CreateMissing implements [ops.Creator].
func (b *Broker) CreateMissing(
	ctx context.Context, manifests []topology.Manifest, report func(ops.CreatedObject),
) error {
	c, err := b.connect(ctx)
	if err != nil {
		return err
	}
	var (
		// derivedParts are the Kafka topics other than the work topics, such as hold and dead-letter queues.
		derivedParts []kafkatopology.Part
		// largestConfigs belong to the work topic with the highest size limit. Topics can share a dead-letter queue,
		// which must accept the records of all of them.
		largestConfigs map[string]string
	)
	sizeLimit := func(configs map[string]string) int64 {
		return kafkatopology.Limit(configs[kafkatopology.MaxMessageBytes])
	}
	// Create the work topics first, because the size limits of the other topics depend on theirs. The field Existing
	// marks a Kafka topic that is managed elsewhere. A manifest has no configs for such a topic, so StandIn fills in
	// defaults.
	for _, m := range ops.SortGuessedLast(manifests,
		func(m topology.Manifest) bool { return m.WorkQueue.Kafka.Existing }) {
		parts := kafkatopology.Parts(m)
		if err := c.create(ctx, parts[0].StandIn(nil), report); err != nil {
			return err
		}
		live, err := kafkaadmin.ReadSettings(ctx, c.client, parts[0].Topic)
		if err != nil {
			return err
		}
		if configs := live[parts[0].Topic].Configs; largestConfigs == nil || sizeLimit(configs) > sizeLimit(largestConfigs) {
			largestConfigs = configs
		}
		derivedParts = append(derivedParts, parts[1:]...)
	}
	for _, part := range derivedParts {
		if err := c.create(ctx, part.StandIn(largestConfigs), report); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) create(ctx context.Context, q topology.KafkaQueue, report func(ops.CreatedObject)) error {
	created, unknownConfigs, err := kafkaadmin.CreateMissing(ctx, c.client, q)
	o := ops.CreatedObject{Kind: kafkaadmin.KindTopic, Name: q.Topic}
	if len(unknownConfigs) > 0 {
		o.Note = "without configs that this broker does not know: " + strings.Join(unknownConfigs, ", ")
	}
	if created {
		report(o)
	}
	return err
}

// IsStarting implements [ops.Creator].
func (*Broker) IsStarting(err error) bool { return kafkaapi.IsStarting(err) }
