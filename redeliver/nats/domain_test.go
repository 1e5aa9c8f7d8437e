package nats_test

import (
	"context"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func TestDomainThroughALeafNode(t *testing.T) {
	t.Parallel()
	_, leaf := natstest.NewLeaf(t)
	spec := orders()
	spec.Domain = "hub"
	o := newTopicOn(t, leaf, spec)
	o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errBoom)
	})
	dead := make(chan struct{}, 1)
	o.run(nats.HandleDead(t.Context(), o.config(topology.AccessOperator),
		func(context.Context, *redeliver.DeadMessage) error {
			dead <- struct{}{}
			return nil
		}))
	publisher, err := nats.OpenPublisher(t.Context(), o.config(topology.AccessPublisher))
	testkit.Must(t, err)
	defer publisher.Close()
	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{Body: []byte("a")}))
	<-dead
}
