package redis

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/redistransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenPublisher returns a publisher for the manifest's topic. It returns a *redeliver.BindError if the stream, its group or
// a permission is missing. The context bounds opening only.
//
// The publisher never creates the stream. It adds nothing to a stream that has lost the topic's group, and fails with
// redeliver.ErrUnroutable instead. A confirmation means that the master has the entry, and so have the replicas that
// [Config].WaitForReplicas describes. Redis drops no duplicates. Delay and OrderingKey are refused; Exchange
// and RoutingKey route nothing.
//
// It does not use cfg.Handler, and only the Logger and WaitForBroker of cfg.Consumer.
// The user needs the permissions of the role publisher.
func OpenPublisher(ctx context.Context, cfg Config) (redeliver.Publisher, error) {
	return publisher.Open(ctx, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), cfg.openSender)
}

// OpenPublisherTo is [OpenPublisher] for a stream, which needs no group. cfg.Manifest may be empty. The user needs only
// +xadd on the key. Without +type, a missing stream shows at the first Publish.
//
// Each header is a field of the entry, and so is the id. A nil Body adds no field.
func OpenPublisherTo(ctx context.Context, cfg Config, to redeliver.Destination) (redeliver.Publisher, error) {
	stream := &topology.RedisQueue{Stream: to.Name, BodyField: cmp.Or(to.BodyField, redistopology.DefaultBodyField)}
	queue := topology.ManifestQueue{Name: to.Name, Redis: stream}
	m := topology.Manifest{Broker: redistopology.Name, Topic: to.Name, WorkQueue: queue}
	return publisher.OpenTo(ctx, to, m, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), cfg.openSender)
}

func (cfg Config) openSender(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
	transportCfg, err := cfg.transportConfigFor(m)
	if err == nil && cfg.WaitForReplicas < 0 {
		err = fmt.Errorf("WaitForReplicas is %d; use a positive number, or 0 to wait for none", cfg.WaitForReplicas)
	}
	if err != nil {
		return nil, err
	}
	log := publisher.Settings(cfg.Publisher, cfg.Consumer).Logger
	return redistransport.OpenSender(ctx, transportCfg, cfg.WaitForReplicas, log)
}
