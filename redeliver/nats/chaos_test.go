package nats_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/chaos"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func TestChaosConsumer(t *testing.T) {
	chaos.Consume(t, func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, handler redeliver.Handler) (redeliver.Runner, error) {
		return nats.Open(ctx, nats.Config{URL: url, Manifest: m, Consumer: cfg, Handler: handler})
	})
}

// TestChaos uses file storage and the server's default sync_interval: it kills processes, and the machine keeps running.
func TestChaos(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d nodes", nodes), func(t *testing.T) {
			t.Parallel()
			spec := orders()
			spec.ParkedQueue, spec.Replicas, spec.AckWait = "orders-parked", nodes, 5*time.Second
			o := newTopicOn(t, natstest.New(t, natstest.Options{Nodes: nodes}), spec)
			admin, _ := o.server.Connect(t)
			faults := []func(){o.crashLeader(admin, nodes), o.crashLeader(admin, nodes)}
			if nodes > 1 {
				faults = append(faults, o.stepDown(admin, "STREAM.LEADER.STEPDOWN.orders"), o.stepDown(admin, "CONSUMER.LEADER.STEPDOWN.orders.orders-consumer"),
					o.stepDown(admin, "STREAM.LEADER.STEPDOWN.orders-dlq"))
			}
			cfg := o.config(topology.AccessConsumer)
			chaos.Run(t, chaos.Setup{
				ConsumerTest: "TestChaosConsumer", URL: cfg.URL, Manifest: cfg.Manifest,
				Publisher: o.publisher(5 * time.Minute), Faults: faults,
				// The stream's count includes messages that the durable consumer has forgotten.
				WorkQueueDepth: func() (int, error) {
					s, err := admin.Stream(t.Context(), "orders")
					return int(s.State.Msgs), err
				},
				FailedMessages: func() []redeliver.Message { return append(o.stored("orders-dlq"), o.stored("orders-parked")...) },
			})
		})
	}
}

// crashLeader kills the node that leads the durable consumer, and restarts it.
func (o *topic) crashLeader(admin *natsapi.Conn, nodes int) func() {
	return func() {
		leader := 0
		testkit.WaitFor(o.t, func() (bool, string) {
			c, err := admin.Consumer(o.t.Context(), "orders", "orders-consumer")
			for node := range nodes {
				if c.Cluster != nil && c.Cluster.Leader == natstest.NodeName(node) {
					leader = node
				}
			}
			return err == nil, fmt.Sprint(err)
		})
		testkit.Must(o.t, o.server.Sudden(leader).Kill())
		testkit.Must(o.t, o.server.Restart(o.t.Context(), leader))
	}
}

func (o *topic) stepDown(admin *natsapi.Conn, operation string) func() {
	return func() {
		testkit.WaitFor(o.t, func() (bool, string) {
			_, err := natsapi.Call[struct{}](o.t.Context(), admin, operation, nil)
			return err == nil, fmt.Sprint(err)
		})
	}
}
