package nats_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// Two exporters use the stream's leader through a load balancer. One has a manifest, and one discovers the topic.
func TestExporterFollowsTheMajority(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*natstest.Server, int) error{
		"partitioned": (*natstest.Server).Partition, "frozen": (*natstest.Server).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			f := &fixture{server: natstest.New(t, natstest.Options{Nodes: 3, Partitionable: true})}
			f.Shell = commandtest.New(t, f.server.Password())
			s := spec("orders", "orders-dlq")
			s.Replicas = 3
			f.provision(s)
			admin, _ := f.server.Connect(t)
			stream, err := admin.Stream(t.Context(), "orders")
			f.Must(err)
			away := 0
			for natstest.NodeName(away) != stream.Cluster.Leader {
				away++
			}
			addresses := strings.Split(strings.ReplaceAll(f.server.Address(), "nats://", ""), ",")
			balancer := tcpproxy.New(t, addresses[away], nil)
			f.SetUser(strings.Split(f.server.URL(), ",")[0], balancer.Address(), natsadmin.EnvName)
			exporters := []*commandtest.Exporter{f.Listen("orders.json"), f.Listen("--nats")}
			for _, e := range exporters {
				e.AwaitBacklog("orders", 0, 0)
			}
			balancer.Balance(addresses...)
			leftAt := time.Now()
			f.Must(leave(f.server, away))
			conn, err := nats.Connect(strings.Split(f.server.URL(), ",")[(away+1)%3])
			f.Must(err)
			defer conn.Close()
			f.js, err = jetstream.New(conn)
			f.Must(err)
			_, err = f.js.Publish(t.Context(), "orders.created", nil)
			f.Must(err)
			for _, e := range exporters {
				e.AwaitBacklog("orders", 1, 1)
				t.Logf("an exporter had the new count after %.1f s", time.Since(leftAt).Seconds())
			}
		})
	}
}

func TestAuditNotesUnreplicatedStreams(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		f := &fixture{server: natstest.New(t, natstest.Options{Nodes: nodes})}
		f.Shell = commandtest.New(t, f.server.Password())
		f.as(f.server.URL())
		replicated := spec("mails", "mails-dlq")
		replicated.Replicas = nodes
		f.provision(replicated)
		f.provision(spec("orders", "orders-dlq"))

		output := f.Run("audit --nats", 0)
		if isNoted := strings.Contains(output, `"orders-dlq"`); isNoted != (nodes > 1) || strings.Contains(output, "mails") {
			t.Errorf("with %d servers: %s", nodes, output)
		}
	}
}
