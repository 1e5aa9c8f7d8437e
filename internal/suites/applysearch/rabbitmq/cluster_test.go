package rabbitmq_test

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func clusterDriver() *search.ClusterDriver {
	limit := change(orders, "delivery_limit", "100")
	migrating := plainTopic().set(orders, "on_argument_change", `"migrate"`)
	during := func(o search.Outage, load search.Load, changes ...search.Change) search.Step {
		return search.Step{Changes: changes, Load: load, Outage: o, MustApply: true}
	}
	return &search.ClusterDriver{
		Estate:       drawClusterEstate,
		Unreplicates: []string{"convention", "queue_type", "vhost"},
		Absence:      `is away`,
		Start: func(t *testing.T) func(*testing.T, search.Estate) search.Broker {
			options := nodeOptions()
			options.Partitionable = true
			nodes := rmqtest.Cluster(t, search.ClusterSize, options)
			t.Log("RabbitMQ", nodes[0].Version())
			return func(t *testing.T, e search.Estate) search.Broker { return cluster{open(t, nodes, e)} }
		},
		Sample: scenario(plainTopic(), during(search.Outage{
			Fault: search.Partitioned, Node: 2, When: search.BeforePlan, OldMessages: 200, NewMessages: 600,
		}, search.Empty, limit)),
		Cases: map[string]search.Scenario{
			"a leader stops after many messages": scenario(plainTopic(), during(search.Outage{
				Fault: search.Stopped, When: search.AfterPlan, OldMessages: 600, NewMessages: 40,
			}, search.Empty, limit)),
			"the provider's node dies after the messages are diverted": scenario(migrating, during(search.Outage{
				Fault: search.Killed, When: search.DuringApply, After: 12, NewMessages: 40,
			}, search.Live, limit)),
			"an edit that deletes no queue passes while the first endpoint is frozen": scenario(plainTopic(),
				during(search.Outage{Fault: search.Frozen, When: search.BeforePlan, NewMessages: 40, MustApply: true},
					search.Full, change(orders, "bindings", bindings(events+".name", "to.orders", "to.sales")))),
		},
	}
}

// drawClusterEstate uses the convention whose queues are all quorum queues.
func drawClusterEstate(t *rapid.T) search.Estate {
	e := newEstate()
	e.drawTopic(t, "orders", "redeliver")
	if search.Chance(t, 45) {
		e.binding()
	}
	if search.Chance(t, 55) {
		e.Setup[partnerPublishes] = "true"
	}
	return e.Estate
}

type cluster struct{ *broker }

func (c cluster) Node(index int) testkit.Node { return c.nodes[index].Sudden() }

func (c cluster) use(node int) {
	c.disconnect()
	c.node = c.nodes[node%len(c.nodes)]
}

func (c cluster) Avoid(_ context.Context, node int) error {
	c.use(node + 1)
	return nil
}

func (c cluster) AwaitAbsence(ctx context.Context, _ int) error {
	c.isNodeAway.Store(true)
	return c.nodes.Settle(ctx)
}

func (c cluster) AwaitReturn(_ context.Context, node int) error {
	c.isNodeAway.Store(false)
	c.use(node)
	return nil
}
