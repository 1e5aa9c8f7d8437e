package kafkaadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/arrivals"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// AwaitQuiet is [arrivals.AwaitQuiet] for Kafka topics. It waits only if a record has a recent timestamp.
func AwaitQuiet(ctx context.Context, client *kgo.Client, names []string) error {
	topics, err := ReadTopics(ctx, client, names...)
	if err != nil || len(topics) == 0 {
		return err
	}

	recent, err := offsetsAfter(ctx, client, topics, time.Now().Add(-arrivals.QuietPeriod))
	hasRecentRecord := func(name string) bool { return !slices.Equal(recent[name], topics[name].End) }
	if err != nil || !slices.ContainsFunc(names, hasRecentRecord) {
		return err
	}

	return arrivals.AwaitQuiet(ctx, arrivals.QuietPeriod, func(ctx context.Context) (arrivals.Reading, error) {
		ends, err := listOffsets(ctx, topics, kadm.NewClient(client).ListEndOffsets)
		return arrivals.Reading{Position: fmt.Sprint(ends)}, err
	})
}

// offsetsAfter returns the offset of each partition's first record from a time on, or else the partition's end.
func offsetsAfter(
	ctx context.Context, client *kgo.Client, topics map[string]kafkatopology.Topic, from time.Time,
) (map[string][]int64, error) {
	return listOffsets(ctx, topics, func(ctx context.Context, names ...string) (kadm.ListedOffsets, error) {
		return kadm.NewClient(client).ListOffsetsAfterMilli(ctx, max(0, from.UnixMilli()), names...)
	})
}
