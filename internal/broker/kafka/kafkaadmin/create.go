package kafkaadmin

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// isSingle reports whether the last metadata had one broker.
func isSingle(client *kgo.Client) bool { return len(client.DiscoveredBrokers()) == 1 }

// CreateMissing creates a topic for development, unless it exists. The topic has one replica on a single broker. It
// lacks the configs that the broker does not know, such as those of a hosted service.
func CreateMissing(
	ctx context.Context, client *kgo.Client, q topology.KafkaQueue,
) (created bool, unknown []string, err error) {
	if live, err := ReadSettings(ctx, client, q.Topic); err != nil || len(live) > 0 {
		return false, nil, err
	}
	if q.Configs = maps.Clone(q.Configs); isSingle(client) {
		if q.ReplicationFactor = 1; q.Configs[kafkatopology.MinInSync] != "" {
			q.Configs[kafkatopology.MinInSync] = "1"
		}
	}
	for {
		w := create(q)
		err := w.run(ctx, kadm.NewClient(client), false)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			await(ctx, client, q.Topic, w.shows)
			return err == nil, unknown, nil
		}
		_, key, _ := strings.Cut(err.Error(), "Unknown topic config name: ")
		if _, sent := q.Configs[key]; !sent {
			return false, nil, err
		}
		delete(q.Configs, key)
		unknown = append(unknown, key)
	}
}
