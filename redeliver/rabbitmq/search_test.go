package rabbitmq_test

import (
	"context"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	version := strings.Join(strings.Split(b.Version(), ".")[:2], ".")
	consumersearch.RunOnRealBroker(t, rmqtopology.Name,
		func(t *testing.T, s consumersearch.Scenario) consumersearch.Topic {
			t.Helper()
			w := newWorldOn(t, b, func(spec *rmqtopology.Spec) {
				spec.Retry, spec.QueueType = s.Retry(), topology.QueueType(s.Topic.QueueType)
				spec.Retry.LastDelayRepeats = true
				switch spec.Convention = topology.Convention(s.Topic.Convention); spec.Retry.Strategy {
				case topology.DeadLetterLoop:
					spec.Convention, spec.DeadLetterQueue = topology.Custom, "orders-dlq"
					spec.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {
						rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: loopHold,
					}}
					fallthrough
				case topology.Republish, topology.Hybrid:
					*spec = spec.WithExampleHolds(spec.Retry.Delays)
				}
			})
			if w.doc.Retry.Strategy == topology.DeadLetterLoop {
				w.declareLoop(s.Topic.Delays[0], "", "orders")
			}
			admin := b.AMQPURL(w.vhost)
			return consumersearch.Topic{
				Address: b.Address(), Publisher: w.publisherAt(admin),
				Open: func(ctx context.Context, address string, cfg redeliver.Config,
					h redeliver.Handler,
				) (consumersearch.Consumer, error) {
					c := w.config(h, cfg)
					c.URL = strings.Replace(c.URL, b.Address(), address, 1)
					return rabbitmq.Open(ctx, c)
				},
				HandleDead: func(ctx context.Context, cfg redeliver.Config, h redeliver.DeadHandler) (consumersearch.Consumer,
					error,
				) {
					return rabbitmq.HandleDead(ctx, rabbitmq.Config{
						URL: admin, Manifest: w.manifest, Consumer: cfg, AcceptLoss: true,
					}, h)
				},
			}
		}, version)
}
