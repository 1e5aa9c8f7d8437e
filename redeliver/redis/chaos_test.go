package redis_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/chaos"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

func TestChaosConsumer(t *testing.T) {
	chaos.Consume(t, func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, handler redeliver.Handler) (redeliver.Runner, error) {
		return redis.Open(ctx, redis.Config{URL: url, Manifest: m, Consumer: cfg, Handler: handler})
	})
}

// TestChaos needs appendonly yes and appendfsync always. Its failovers are planned, so the replica has every write.
func TestChaos(t *testing.T) {
	t.Parallel()
	for _, cluster := range []bool{false, true} {
		t.Run(fmt.Sprintf("cluster=%t", cluster), func(t *testing.T) {
			t.Parallel()
			spec, opts := orders(), redistest.Options{Cluster: cluster, Args: []string{"--appendfsync", "always"}}
			spec.ParkedQueue, spec.Lease = "{orders}-parked", 5*time.Second
			o := newTopic(t, opts, spec)
			cfg, publisher := o.config(topology.AccessConsumer), o.publisher(5*time.Minute)
			crash := func(s *redistest.Server) func() {
				return func() {
					s.Kill()
					testkit.Must(t, s.Restart(t.Context()))
				}
			}
			faults := []func(){crash(o.server), crash(o.server)}
			if cluster {
				replica := o.server.NewReplica(t, opts)
				faults = []func(){
					func() { testkit.Must(t, replica.Promote(t.Context())) }, crash(replica),
					func() { testkit.Must(t, o.server.Promote(t.Context())) },
				}
			}
			chaos.Run(t, chaos.Setup{
				ConsumerTest: "TestChaosConsumer", URL: cfg.URL, Manifest: cfg.Manifest, Publisher: publisher, Faults: faults,
				WorkQueueDepth: o.count,
				FailedMessages: func() []redeliver.Message { return append(o.stored(dlq), o.stored(spec.ParkedQueue)...) },
			})
		})
	}
}

// The master, which the URL names, dies for good. Consumer and publisher follow the replica, which has the waiting retry.
// A message that was confirmed but not replicated is lost.
func TestClientsFollowACrashFailover(t *testing.T) {
	t.Parallel()
	opts := redistest.Options{Cluster: true}
	o := newTopic(t, opts, orders())
	o.config(topology.AccessConsumer)
	o.config(topology.AccessPublisher)
	replica := o.server.NewReplica(t, opts)
	testkit.WaitFor(t, func() (bool, string) { // the master lists a replica once it has seen it replicate
		o.do("xadd", dlq, "maxlen", 0, "*", "a", "b")
		slots := o.admin.ClusterSlots(t.Context()).Val()
		return len(slots) == 1 && len(slots[0].Nodes) == 2, "the master does not list the replica"
	})
	handler, handled := retryingOnce()
	publisher, c := o.publisher(5*time.Minute), o.consume(redeliver.Config{}, handler)
	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{ID: "retried"}))
	id := o.untilWaiting(1)[0].ID
	master := o.server
	o.server = replica
	testkit.WaitFor(t, func() (bool, string) {
		client := replica.Client()
		defer client.Close()
		conn := client.Conn()
		defer conn.Close()
		conn.ReadOnly(t.Context())
		owners := fmt.Sprint(conn.XPending(t.Context(), work, group).Val())
		return strings.Contains(owners, redistopology.WaitingPrefix), "the replica has " + owners
	})
	c.Pause()
	o.do("config", "set", "masterauth", "wrong")
	o.do("client", "kill", "type", "master")
	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{ID: "not replicated"}))
	master.Kill()
	conformance.WaitForHealth(t, c, redeliver.HealthDown, "") // the client would hide a quick failover
	o.do("cluster", "failover", "takeover")
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "paused")
	c.Resume()

	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{ID: "new"}))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked > 0 })
	o.makeDue(id)
	receivesOnly(t, handled, "retried 1")
}
