package kafkaadmin

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

const tieredStorage = "remote.storage.enable"

// endsTieredStorage reports whether alterations turn a topic's tiered storage off, which is Kafka's default.
func endsTieredStorage(t kafkatopology.Topic, alterations []kadm.AlterConfig) bool {
	isTrue := func(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }
	turnsOff := func(a kadm.AlterConfig) bool {
		return a.Name == tieredStorage && (a.Op == kadm.DeleteConfig || !isTrue(*a.Value))
	}
	return isTrue(t.Configs[tieredStorage]) && slices.ContainsFunc(alterations, turnsOff)
}

// checkTieredRecords finds the unread records that are only in tiered storage. Turning it off deletes them.
func (c *checker) checkTieredRecords(ctx context.Context, t kafkatopology.Topic) error {
	topics := map[string]kafkatopology.Topic{t.Name: t}
	localStarts, err := listOffsets(ctx, topics, kadm.NewClient(c.client).ListLocalLogStartOffsets)
	if err != nil {
		return err
	}
	return c.checkDeletedRecords(ctx, t, localStarts[t.Name], "Without tiered storage",
		"They are only in tiered storage, which this change deletes.")
}
