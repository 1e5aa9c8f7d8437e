package redis_test

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

// replicatedTopic is a topic on three machines. Its master is on the first.
type replicatedTopic struct {
	*topic
	isCluster bool
	machines  []*redistest.Machine
}

func newReplicatedTopic(t *testing.T, isCluster bool, spec redistopology.Spec) replicatedTopic {
	t.Helper()
	hosts := testnet.Hosts(t, 3)
	o := replicatedTopic{topic: newTopic(t, redistest.Options{Cluster: isCluster, Host: hosts[0]}, spec)}
	// The other servers copy the users.
	o.do("acl", "setuser", o.user(topology.AccessPublisher), "+wait")
	o.config(topology.AccessOperator)
	o.config(topology.AccessConsumer)
	if o.isCluster = isCluster; isCluster {
		o.machines = o.server.AddShards(t, hosts)
	} else {
		o.machines = o.server.AddSentinels(t, hosts)
	}
	return o
}

// entries lists the machines' addresses, starting with one of them.
func (o replicatedTopic) entries(first int) (addresses []string) {
	for i := range o.machines {
		addresses = append(addresses, o.machines[(first+i)%len(o.machines)].Entry)
	}
	return addresses
}

// through returns the settings of a role whose URL lists addresses. In a cluster, its publisher waits for a replica,
// because a failover can lose confirmed messages otherwise.
func (o replicatedTopic) through(role topology.AccessRole, addresses ...string) redis.Config {
	cfg := o.config(role)
	u, err := url.Parse(cfg.URL)
	testkit.Must(o.t, err)
	if u.Host = strings.Join(addresses, ","); !o.isCluster {
		u.Scheme, u.Path = "redis+sentinel", "/"+redistest.MasterName
	}
	cfg.URL = u.String()
	if o.isCluster {
		cfg.WaitForReplicas = 1
	}
	return cfg
}

// eachDeployment runs a test with Sentinel, and on a cluster.
func eachDeployment(t *testing.T, test func(t *testing.T, isCluster bool)) {
	t.Helper()
	for name, isCluster := range map[string]bool{"Sentinel": false, "Cluster": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, isCluster)
		})
	}
}

func TestSearchOnACluster(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, isCluster bool) {
		t.Helper()
		consumersearch.RunOnCluster(t, consumersearch.Cluster{
			Strategies: []topology.Strategy{topology.InPlace}, CanBalance: true,
			Provision: func(t *testing.T, s consumersearch.ClusterScenario) consumersearch.ClusterTopic {
				t.Helper()
				return provisionScenario(t, isCluster, s)
			},
		})
	})
}

func provisionScenario(t *testing.T, isCluster bool, s consumersearch.ClusterScenario) consumersearch.ClusterTopic {
	t.Helper()
	spec, away := orders(), 0
	spec.Retry, spec.Lease = s.Retry(), 0
	o := newReplicatedTopic(t, isCluster, spec)
	if !s.Leads {
		away = 2
	}
	entries, balancer := o.entries(away), tcpproxy.New(t, o.machines[away].Entry, nil)
	other, err := redis.OpenPublisher(t.Context(), o.through(topology.AccessPublisher, entries[1:]...))
	testkit.Must(t, err)
	t.Cleanup(func() { _ = other.Close() })
	if s.Balancer {
		entries = []string{balancer.Address()}
	}
	leave, end := o.machines[away].Sudden().Actions(string(s.Fault))
	return consumersearch.ClusterTopic{
		Open: func(ctx context.Context, settings redeliver.Config, h redeliver.Handler) (consumersearch.Consumer, error) {
			cfg := o.through(topology.AccessConsumer, entries...)
			cfg.Consumer, cfg.Handler = settings, h
			return redis.Open(ctx, cfg)
		},
		OpenPublisher: func(ctx context.Context) (redeliver.Publisher, error) {
			return redis.OpenPublisher(ctx, o.through(topology.AccessPublisher, entries...))
		},
		Other: other,
		Leave: func() error {
			balancer.Balance(o.entries(away)...)
			return leave()
		},
		Return: end,
	}
}

// After a failover, a service starts with the old master's machine as its first address, or as a load balancer's.
func TestServiceStartsWithoutItsFirstMachine(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, isCluster bool) {
		t.Helper()
		o := newReplicatedTopic(t, isCluster, orders())
		cfg := o.through(topology.AccessPublisher, o.entries(1)[:2]...)
		cfg.Publisher.RetryTimeout = 5 * time.Minute
		other, err := redis.OpenPublisher(t.Context(), cfg)
		testkit.Must(t, err)
		defer other.Close()
		away := o.machines[0].Sudden()
		for _, leave := range []func() error{away.Partition, away.Freeze, away.Kill} {
			testkit.Must(t, leave())
			testkit.Must(t, other.Publish(t.Context(), redeliver.Outgoing{ID: "after the failover"}))
			balancer := tcpproxy.New(t, "", nil)
			o.start(other, func() []string { return o.entries(0) })
			o.start(other, func() []string {
				balancer.Balance(o.entries(0)...)
				return []string{balancer.Address()}
			})
		}
	})
}

// start opens a service, and follows a message of its own and one of another publisher into the dead-letter queue.
func (o replicatedTopic) start(other redeliver.Publisher, entries func() []string) {
	t := o.t
	t.Helper()
	cfg := o.through(topology.AccessConsumer, entries()...)
	cfg.Handler = always(redeliver.Reject(errBoom))
	defer o.run(redis.Open(t.Context(), cfg)).Close()
	dead := make(chan string, 100)
	defer o.run(redis.HandleDead(t.Context(), o.through(topology.AccessOperator, entries()...),
		func(_ context.Context, m *redeliver.DeadMessage) error {
			dead <- m.ID
			return nil
		})).Close()
	cfg = o.through(topology.AccessPublisher, entries()...)
	cfg.WaitForReplicas = 0
	own, err := redis.OpenPublisher(t.Context(), cfg)
	testkit.Must(t, err)
	defer own.Close()
	for id, p := range map[string]redeliver.Publisher{"own": own, "other": other} {
		testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{ID: id}))
		testkit.WaitFor(t, func() (bool, string) { return len(dead) > 0 && <-dead == id, id + " has not arrived" })
	}
}

// With default settings, a cluster's master that is cut off confirms messages until the others have replaced it. The
// publisher must leave it then. In a cluster, the consumer has a client of the application, which stays open.
func TestDefaultPublisherLeavesACutOffMaster(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, isCluster bool) {
		t.Helper()
		o := newReplicatedTopic(t, isCluster, orders())
		cfg := o.through(topology.AccessPublisher, o.entries(0)[0])
		cfg.WaitForReplicas, cfg.Publisher.RetryTimeout = 0, 5*time.Minute
		p, err := redis.OpenPublisher(t.Context(), cfg)
		testkit.Must(t, err)
		defer p.Close()
		cfg = o.through(topology.AccessConsumer, o.entries(0)...)
		if isCluster {
			cfg.URL, cfg.Client = "", goredis.NewClusterClient(&goredis.ClusterOptions{
				Addrs: o.entries(0), Username: o.user(topology.AccessConsumer), Password: o.server.Password(),
			})
			t.Cleanup(func() { testkit.Must(t, cfg.Client.Close()) })
		}
		cfg.Handler = always(redeliver.RetryAfter(time.Hour, errBoom))
		o.run(redis.Open(t.Context(), cfg))
		first, second := o.machines[1].Client(), o.machines[2].Client()
		defer first.Close()
		defer second.Close()
		testkit.Must(t, o.machines[0].Sudden().Partition())
		leftAt, confirmed, kept := time.Now(), int64(0), int64(0)
		for kept == 0 && time.Since(leftAt) < 3*time.Minute {
			time.Sleep(100 * time.Millisecond)
			testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
			confirmed++
			kept = max(first.XLen(t.Context(), work).Val(), second.XLen(t.Context(), work).Val())
		}
		t.Logf("the majority had a message after %.1f s; %d confirmed messages are only on the old master",
			time.Since(leftAt).Seconds(), confirmed-kept)
		if kept == 0 {
			t.Fatal("the publisher stays with the old master")
		}
		if !isCluster && kept < confirmed {
			t.Error("confirmed messages are lost")
		}
		operating := o.through(topology.AccessOperator, o.entries(1)[0])
		majority, err := redisapi.Dial(t.Context(), redisapi.Config{URL: operating.URL})
		testkit.Must(t, err)
		defer majority.Close()
		testkit.WaitFor(t, func() (bool, string) {
			pending, err := majority.XPending(t.Context(), work, group).Result()
			return err == nil && pending.Count > 0, "the consumer stays with the old master"
		})
	})
}
