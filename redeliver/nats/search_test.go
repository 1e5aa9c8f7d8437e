package nats_test

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	consumersearch.RunOnRealBroker(t, natstopology.Name,
		func(t *testing.T, s consumersearch.Scenario) consumersearch.Topic {
			t.Helper()
			spec := orders()
			spec.Retry, spec.AckWait = s.Retry(), s.Topic.VisibilityTimeout
			o := newTopic(t, spec)
			consuming, operating := o.config(topology.AccessConsumer), o.config(topology.AccessOperator)
			server, err := url.Parse(consuming.URL)
			testkit.Must(t, err)
			return consumersearch.Topic{
				Address: server.Host, Publisher: o.publisher(time.Minute),
				Open: func(ctx context.Context, address string, cfg redeliver.Config,
					h redeliver.Handler,
				) (consumersearch.Consumer, error) {
					to := strings.Replace(consuming.URL, server.Host, address, 1)
					return nats.Open(ctx, nats.Config{URL: to, Manifest: consuming.Manifest, Consumer: cfg, Handler: h})
				},
				HandleDead: func(ctx context.Context, cfg redeliver.Config, h redeliver.DeadHandler) (consumersearch.Consumer,
					error,
				) {
					operating.Consumer = cfg
					return nats.HandleDead(ctx, operating, h)
				},
			}
		})
}
