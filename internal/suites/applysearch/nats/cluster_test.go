package nats_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"pgregory.net/rapid"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
)

func clusterDriver() *search.ClusterDriver {
	during := func(o search.Outage, load search.Load, address, attribute, value string) search.Step {
		step := edit(load, address, attribute, value)
		step.Outage = o
		step.Outage.NewMessages = 40
		return step
	}
	scenario := func(steps ...search.Step) search.Scenario {
		return search.Scenario{Estate: replicated(estate("jobs", nil)), Steps: steps}
	}
	cases := map[string]search.Scenario{}
	for _, fault := range []search.Fault{search.Stopped, search.Killed, search.Frozen, search.Partitioned} {
		before := search.Outage{Fault: fault, When: search.BeforePlan, OldMessages: 200}
		update := before
		update.MustApply = true
		cases[string(fault)] = scenario(
			during(update, search.Full, orders, "max_age", `"1h"`),
			during(before, search.Full, orders, "name", `"sales"`),
			during(before, search.Full, billing, "extra_consumer_settings", `{ mem_storage = "true" }`),
			during(search.Outage{Fault: fault, When: search.DuringApply, After: 4}, search.Live, shared, "name", `"failed"`))
	}
	return &search.ClusterDriver{
		Estate: func(t *rapid.T) search.Estate {
			return replicated(search.Estate{Resources: drawEstate(t).Resources})
		},
		Unreplicates: []string{"replicas"},
		Absence:      `is away`,
		Start:        func(*testing.T) func(*testing.T, search.Estate) search.Broker { return openCluster },
		Sample: scenario(
			during(search.Outage{Fault: search.Partitioned, When: search.BeforePlan, OldMessages: 200, MustApply: true},
				search.Full, billing, "extra_consumer_settings", `{ mem_storage = "true" }`),
			during(search.Outage{Fault: search.Killed, When: search.DuringApply, After: 4}, search.Full,
				orders, "name", `"sales"`)),
		Cases: cases,
	}
}

// replicated gives each stream of an estate a replica on every node.
func replicated(e search.Estate) search.Estate {
	e.Setup = map[string]string{replicas: fmt.Sprint(search.ClusterSize)}
	for _, attributes := range e.Resources {
		if attributes["existing_stream"] == "" {
			attributes["replicas"] = e.Setup[replicas]
		}
	}
	return e
}

type cluster struct {
	*broker
	server *natstest.Server
	// admin is the connection of the broker's plain client.
	admin *natsapi.Conn
}

func openCluster(t *testing.T, e search.Estate) search.Broker {
	server := natstest.New(t, natstest.Options{Nodes: search.ClusterSize, Partitionable: true})
	c := &cluster{broker: openServer(t, server, e, search.ClusterSize), server: server}
	t.Cleanup(func() { c.conn.Close() })
	return c
}

func (c *cluster) Node(i int) testkit.Node { return c.server.Sudden(i) }

func (c *cluster) use(ctx context.Context, node int) (err error) {
	c.conn.Close()
	c.direct = strings.Split(c.server.URL(), ",")[node%search.ClusterSize]
	if c.admin, err = natsapi.Dial(ctx, natsapi.Config{URL: c.direct}); err != nil {
		return err
	}
	c.conn = c.admin.Conn
	c.js, err = jetstream.New(c.conn, jetstream.WithDefaultTimeout(natsapi.RequestTimeout))
	return err
}

// Drain, Snapshot and Leftovers wait for a leader. JetStream answers no request during an election, which a node that
// rejoins or a busy machine can cause after the cluster has settled.
func (c *cluster) Drain(ctx context.Context, d []search.Deployment, found search.FoundFunc) (pending bool, err error) {
	err = testkit.Await(ctx, func(ctx context.Context) (err error) {
		pending, err = c.broker.Drain(ctx, d, found)
		return err
	})
	return pending, err
}

func (c *cluster) Snapshot(ctx context.Context) (snapshot string, err error) {
	err = testkit.Await(ctx, func(ctx context.Context) (err error) {
		snapshot, err = c.broker.Snapshot(ctx)
		return err
	})
	return snapshot, err
}

func (c *cluster) Leftovers(ctx context.Context, d search.Deployment) (problems []string, err error) {
	err = testkit.Await(ctx, func(ctx context.Context) (err error) {
		problems, err = c.broker.Leftovers(ctx, d)
		return err
	})
	return problems, err
}

func (c *cluster) Avoid(ctx context.Context, node int) error { return c.use(ctx, node+1) }

func (c *cluster) AwaitAbsence(ctx context.Context, _ int) error { return c.server.Settle(ctx) }

// AwaitReturn makes the node the leader of every stream and consumer, because a follower's state is never read.
func (c *cluster) AwaitReturn(ctx context.Context, node int) error {
	if err := c.use(ctx, node); err != nil {
		return err
	}
	name := natstest.NodeName(node)
	return testkit.Await(ctx, func(ctx context.Context) error {
		streams, err := c.admin.Streams(ctx)
		check := func(stepDown string, group *jetstream.ClusterInfo) {
			isNode := func(p *jetstream.PeerInfo) bool { return p.Name == name }
			if group == nil || group.Leader == "" {
				err = errors.Join(err, fmt.Errorf("the group of %s has no leader", stepDown))
			} else if i := slices.IndexFunc(group.Replicas, isNode); i >= 0 {
				err = errors.Join(err, fmt.Errorf("the group of %s is led by %s", stepDown, group.Leader))
				if group.Replicas[i].Current { // the next poll sees whether it worked
					_, _ = natsapi.Call[struct{}](ctx, c.admin, stepDown, fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, name))
				}
			}
		}
		for _, s := range streams {
			consumers, listErr := c.admin.Consumers(ctx, s.Name())
			err = errors.Join(err, listErr)
			for _, consumer := range consumers {
				check("CONSUMER.LEADER.STEPDOWN."+s.Name()+"."+consumer.Name, consumer.Cluster)
			}
			check("STREAM.LEADER.STEPDOWN."+s.Name(), s.Cluster)
		}
		return err
	})
}
