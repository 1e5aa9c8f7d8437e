package redis_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	consumersearch.RunOnRealBroker(t, redistopology.Name,
		func(t *testing.T, s consumersearch.Scenario) consumersearch.Topic {
			t.Helper()
			spec := orders()
			spec.Retry, spec.Lease = s.Retry(), s.Topic.VisibilityTimeout
			o := newTopic(t, redistest.Options{}, spec)
			consuming, operating := o.config(topology.AccessConsumer), o.config(topology.AccessOperator)
			return consumersearch.Topic{
				Address: o.server.Address(), Publisher: o.publisher(time.Minute),
				Open: func(ctx context.Context, address string, cfg redeliver.Config,
					h redeliver.Handler,
				) (consumersearch.Consumer, error) {
					to := strings.Replace(consuming.URL, o.server.Address(), address, 1)
					return redis.Open(ctx, redis.Config{URL: to, Manifest: consuming.Manifest, Consumer: cfg, Handler: h})
				},
				HandleDead: func(ctx context.Context, cfg redeliver.Config, h redeliver.DeadHandler) (consumersearch.Consumer,
					error,
				) {
					operating.Consumer = cfg
					return redis.HandleDead(ctx, operating, h)
				},
			}
		})
}
