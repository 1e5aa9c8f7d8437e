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

// isSingleBroker reports whether the last metadata had one broker.
func isSingleBroker(client *kgo.Client) bool { return len(client.DiscoveredBrokers()) == 1 }

// CreateMissing creates a topic for development, unless it exists. The topic has one replica on a single broker. It
// lacks the configs that the broker does not know, such as the configs of a hosted service.
func CreateMissing(
	ctx context.Context, client *kgo.Client, q topology.KafkaQueue,
) (created bool, unknownConfigs []string, err error) {
	if live, err := ReadSettings(ctx, client, q.Topic); err != nil || len(live) > 0 {
		return false, nil, err
	}
	q.Configs = maps.Clone(q.Configs)
	if isSingleBroker(client) {
		q.ReplicationFactor = 1
		if q.Configs[kafkatopology.MinInSync] != "" {
			q.Configs[kafkatopology.MinInSync] = "1"
		}
	}
	for {
		w := createRequest(q)
		err := w.run(ctx, kadm.NewClient(client), false)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			awaitApplied(ctx, client, q.Topic, w.isApplied)
			return err == nil, unknownConfigs, nil
		}
		_, key, _ := strings.Cut(err.Error(), "Unknown topic config name: ")
		if _, wasSent := q.Configs[key]; !wasSent {
			return false, nil, err
		}
		delete(q.Configs, key)
		unknownConfigs = append(unknownConfigs, key)
	}
}
