package kafka

import (
	"context"
	"fmt"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

func clusterDriver() *search.ClusterDriver {
	during := func(o search.Outage, changes ...search.Change) search.Step {
		o.OldMessages, o.NewMessages = 40, 40
		return search.Step{Changes: changes, Load: search.Full, Outage: o, MustApply: true}
	}
	cases := map[string]search.Scenario{}
	for _, fault := range []search.Fault{search.Stopped, search.Killed, search.Frozen, search.Partitioned} {
		before := search.Outage{Fault: fault, When: search.BeforePlan, MustApply: true}
		cases[string(fault)] = search.Scenario{Estate: withLadder(baseEstate()), Steps: []search.Step{
			during(before, set(orders, "group_id", named("workers")), set(orders, "retention", `"forever"`)),
			during(before, set(ladder, "delays", `["5s", "30s", "1m"]`), set(orders, "partitions", "3")),
			during(search.Outage{Fault: fault, When: search.AfterPlan}, set(ladder, "delays", `["5s", "30s", "1m", "2m"]`)),
		}}
	}
	// A write waits for the active controller, which may be any node.
	controller := search.Scenario{Estate: baseEstate()}
	for node := range search.ClusterSize {
		controller.Steps = append(controller.Steps, during(
			search.Outage{Fault: search.Frozen, Node: node, When: search.DuringApply, After: 1},
			set(dead, "partitions", fmt.Sprint(node+2))))
	}
	cases["the controller freezes during a write"] = controller
	return &search.ClusterDriver{
		Estate:       drawEstate,
		Unreplicates: []string{"replication_factor", "convention"},
		Absence:      `is away`,
		Start: func(t *testing.T) func(*testing.T, search.Estate) search.Broker {
			nodes := kafkatest.New(t, kafkatest.Options{Nodes: search.ClusterSize, Partitionable: true})
			return func(t *testing.T, _ search.Estate) search.Broker {
				b := openCluster(t, nodes, nodes.Addresses(kafkatest.Plaintext))
				t.Cleanup(func() { b.client.Close() })
				return &cluster{broker: b}
			}
		},
		Sample: search.Scenario{Estate: withLadder(baseEstate()), Steps: []search.Step{
			during(search.Outage{Fault: search.Partitioned, When: search.BeforePlan, MustApply: true},
				set(orders, "group_id", named("workers")), set(ladder, "delays", `["5s", "30s", "1m"]`)),
		}},
		Cases: cases,
	}
}

// cluster has no proxy, so that the provider meets the faults as they are.
type cluster struct {
	*broker
	cutClients func()
}

func brokerID(node int) int32 { return int32(node + 1) }

func (c *cluster) Node(node int) testkit.Node { return c.cluster.Sudden(brokerID(node)) }

func (c *cluster) reconnect(ctx context.Context, options ...kgo.Opt) error {
	client, err := c.cluster.Dial(ctx, append(slices.Clone(options), kgo.ProducerLinger(0))...)
	if err != nil {
		return err
	}
	c.client.Close()
	c.options, c.client, c.adm = options, client, kadm.NewClient(client)
	return nil
}

// Avoid cuts the clients from the node only once it has left, because it leads some of their partitions until then.
func (c *cluster) Avoid(ctx context.Context, node int) error {
	untilAway, cut := context.WithCancel(ctx)
	c.cutClients = cut
	return c.reconnect(ctx, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == c.addresses[node] && untilAway.Err() != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil && address == c.addresses[node] {
			context.AfterFunc(untilAway, func() { _ = conn.Close() })
		}
		return conn, err
	}))
}

func (c *cluster) AwaitAbsence(ctx context.Context, _ int) error {
	c.cutClients()
	return c.cluster.Settle(ctx)
}

// AwaitReturn has nothing to wait for, because the node leads its partitions again.
func (c *cluster) AwaitReturn(ctx context.Context, _ int) error { return c.reconnect(ctx) }
