package kafka

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenPublisher returns a publisher for the manifest's topic. It returns a *redeliver.BindError if the Kafka topic or
// an ACL is missing. The context bounds opening only.
//
// A confirmation means that all in-sync replicas have the record. Its key is OrderingKey or else RoutingKey, and
// selects the partition as in the Java client. The id is the header x-message-id. A nil Body is a tombstone. Delay is
// refused.
//
// It does not use cfg.Handler, and only the Logger and WaitForBroker of cfg.Consumer.
// The user needs the ACLs of the role publisher.
func OpenPublisher(ctx context.Context, cfg Config) (redeliver.Publisher, error) {
	transportCfg, err := cfg.transportConfig()
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	connect := func(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
		transportCfg.Manifest = m
		return kafkatransport.OpenSender(ctx, transportCfg)
	}
	return publisher.Open(ctx, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), connect)
}

// OpenPublisherTo is [OpenPublisher] for a Kafka topic that has no manifest. cfg.Manifest may be empty. OrderingKey is
// optional. The user needs only the ACL Write on the topic. A missing topic is an error, also if the broker has
// auto.create.topics.enable; leave kgo.AllowAutoTopicCreation out of cfg.Options.
//
// A compacted topic needs a key. A message that fits only without its id is sent without it, and the log says so.
func OpenPublisherTo(ctx context.Context, cfg Config, to redeliver.Destination) (redeliver.Publisher, error) {
	queue := topology.ManifestQueue{Name: to.Name, Kafka: &topology.KafkaQueue{Topic: to.Name}}
	m := topology.Manifest{Broker: kafkatopology.Name, Topic: to.Name, WorkQueue: queue}
	connect := func(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
		transportCfg, err := cfg.transportConfigFor(m)
		if err != nil {
			return nil, err
		}
		return kafkatransport.OpenSender(ctx, transportCfg)
	}
	return publisher.OpenTo(ctx, to, m, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), connect)
}
