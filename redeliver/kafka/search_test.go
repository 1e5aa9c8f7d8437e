package kafka_test

import (
	"context"
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.Shared(t)
	if cluster.Nodes() > 1 { // an instance has one proxy
		cluster = kafkatest.New(t, kafkatest.Options{})
	}
	consumersearch.RunOnRealBroker(t, kafkatopology.Name,
		func(t *testing.T, s consumersearch.Scenario) consumersearch.Topic {
			t.Helper()
			o := provision(t, cluster, orders(t, partitions(4), func(spec *kafkatopology.Spec) { spec.Retry = s.Retry() }))
			consuming, operating := o.config(topology.AccessConsumer), o.config(topology.AccessOperator)
			return consumersearch.Topic{
				Address: consuming.Brokers[0], Publisher: o.publisher(),
				Open: func(ctx context.Context, proxy string, settings redeliver.Config,
					h redeliver.Handler,
				) (consumersearch.Consumer, error) {
					cfg := consuming
					cfg.Consumer, cfg.Handler = settings, h
					cfg.Options = append(slices.Clone(cfg.Options), shortSession(), kgo.Dialer(func(ctx context.Context, network,
						_ string,
					) (net.Conn, error) {
						return new(net.Dialer).DialContext(ctx, network, proxy)
					}))
					return kafka.Open(ctx, cfg)
				},
				HandleDead: func(ctx context.Context, cfg redeliver.Config, h redeliver.DeadHandler) (consumersearch.Consumer,
					error,
				) {
					operating.Consumer = cfg
					return kafka.HandleDead(ctx, operating, h)
				},
			}
		})
}
