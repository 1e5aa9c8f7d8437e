package migration

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestANodeLeavesDuringARun takes a node away for longer than a run waits. The same run lets messages flow again: it
// rolls back if the old queue still exists, and otherwise finishes. It deletes no queue meanwhile.
func TestANodeLeavesDuringARun(t *testing.T) {
	t.Parallel()
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{Partitionable: true})
	const kill, cut, freeze = "killed", "partitioned", "frozen"
	scenes := []struct {
		fault string
		node  int // the run starts on node 0
		step  Step
		// discovers leaves the AMQP endpoints out.
		discovers bool
	}{
		{kill, 0, StepReturn, false},
		{kill, 0, StepEmpty, false},
		{cut, 0, StepEmpty, false},
		{cut, 0, StepReturn, false},
		{freeze, 0, StepEmpty, false},
		{cut, 2, StepEmpty, false},
		{freeze, 2, StepReturn, false},
		{kill, 0, StepEmpty, true},
		{cut, 0, StepReturn, true},
	}
	for _, s := range scenes[:testtier.Size(1, len(scenes))] {
		t.Run(fmt.Sprintf("node %d %s, %s, discovery %t", s.node, s.fault, s.step, s.discovers), func(t *testing.T) {
			away := nodes[s.node]
			y := newYard(t, nodes[0], rmqtopology.Quorum)
			ids := y.fill(300)
			y.b = nodes[1]
			o := Options{Client: y.clusterClient(nodes, s.discovers), VHost: y.vhost, Queue: y.after()}
			begin, end := away.Sudden().Actions(s.fault)
			leave := sync.OnceFunc(func() { testkit.Must(t, begin()) })
			o.Progress = func(p Progress) {
				t.Logf("%s %+v", time.Now().Format(time.TimeOnly), p)
				if p.Step == s.step {
					leave()
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			report, err := Run(ctx, o)
			if rollsBack := s.step == StepEmpty; rollsBack != rmqadmin.IsMemberAway(err) || !rollsBack && err != nil {
				t.Errorf("the run ended with: %v", err)
			}
			if !report.HasLeftover {
				t.Errorf("the temporary queue was deleted without its member: %+v", report)
			}
			rmqtest.Publish(t, y.b, y.vhost, "topic", "order.made", message("new"))
			ids = append(ids, "new")
			if n := rmqtest.Depth(t, y.b, y.vhost, "orders"); n < len(ids) {
				t.Errorf("with the node away, the queue has %d of %d messages", n, len(ids))
			}

			// A publisher on the absent node may still have a message for the temporary queue.
			rmqtest.Publish(t, y.b, y.vhost, "", "orders-migrating", message("stale"))
			ids = append(ids, "stale")
			testkit.Must(t, end())
			y.b = away
			o = Options{Client: y.clusterClient(nodes, false), VHost: y.vhost, Queue: y.after()}
			o.Queue.Arguments[rmqtopology.ArgMessageTTL] = int64(1800000)
			y.runTo(o)
			y.settled(o.Queue)
			y.exactly(inAnyOrder(y.deliveries()), ids, rmqtransfer.DefaultPrefetch)
		})
	}
}

// clusterClient returns a client of all nodes, with default settings.
func (y *yard) clusterClient(nodes rmqtest.Nodes, discovers bool) *rmqadmin.Client {
	y.t.Helper()
	cfg := rmqadmin.Config{Username: y.b.Username(), Password: y.b.Password()}
	for _, b := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, b.ManagementURL())
		if !discovers {
			cfg.AMQPEndpoints = append(cfg.AMQPEndpoints, "amqp://"+b.Address())
		}
	}
	c, err := rmqadmin.New(cfg)
	testkit.Must(y.t, err)
	y.t.Cleanup(c.Close)
	return c
}
