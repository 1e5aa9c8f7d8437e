package nats_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

const clusterSize = 3

// replicatedTopic is a topic on three servers. One of them leads both its stream and its consumer.
type replicatedTopic struct {
	*topic
	leader int
}

func newReplicatedTopic(t *testing.T, spec natstopology.Spec) replicatedTopic {
	t.Helper()
	spec.Replicas = clusterSize
	server := natstest.New(t, natstest.Options{Nodes: clusterSize, Partitionable: true})
	o := replicatedTopic{topic: newTopicOn(t, server, spec)}
	// Users can be added only while all servers run.
	o.config(topology.AccessConsumer)
	o.config(topology.AccessPublisher)
	o.config(topology.AccessOperator)
	o.leader = o.nodeOf("orders")
	o.moveLeaders("orders", o.leader)
	return o
}

// nodeOf returns the server that leads a stream.
func (o replicatedTopic) nodeOf(stream string) (node int) {
	for leader := o.stream(stream).CachedInfo().Cluster.Leader; natstest.NodeName(node) != leader; {
		node++
	}
	return node
}

// moveLeaders makes a server the leader of a topic's stream and consumer.
func (o replicatedTopic) moveLeaders(topic string, node int) {
	admin, _ := o.server.Connect(o.t)
	for kind, name := range map[string]string{"STREAM": topic, "CONSUMER": topic + "." + topic + "-consumer"} {
		testkit.WaitFor(o.t, func() (bool, string) {
			ctx, cancel := context.WithTimeout(o.t.Context(), 3*time.Second) // no server answers during an election
			defer cancel()
			info, err := natsapi.Call[natsapi.Stream](ctx, admin, kind+".INFO."+name, nil)
			if err == nil && info.Cluster.Leader != natstest.NodeName(node) {
				_, err = natsapi.Call[struct{}](ctx, admin, kind+".LEADER.STEPDOWN."+name,
					fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, natstest.NodeName(node)))
				return false, fmt.Sprint("moving a leader: ", err)
			}
			return err == nil, fmt.Sprint(err)
		})
	}
}

// addresses lists the servers, starting with one of them.
func (o replicatedTopic) addresses(first int) []string {
	all := strings.Split(strings.ReplaceAll(o.server.Address(), "nats://", ""), ",")
	return append(all[first:], all[:first]...)
}

// through returns the settings of a role that tries the addresses in their order.
func (o replicatedTopic) through(role topology.AccessRole, addresses ...string) nats.Config {
	cfg := o.config(role)
	u, err := url.Parse(strings.Split(cfg.URL, ",")[0])
	testkit.Must(o.t, err)
	var urls []string
	for _, u.Host = range addresses {
		urls = append(urls, u.String())
	}
	cfg.URL, cfg.Options = strings.Join(urls, ","), []natsgo.Option{natsgo.DontRandomize()}
	return cfg
}

func TestSearchOnACluster(t *testing.T) {
	t.Parallel()
	consumersearch.RunOnCluster(t, consumersearch.Cluster{
		Strategies: []topology.Strategy{topology.InPlace}, CanBalance: true, Provision: provisionScenario,
	})
}

func provisionScenario(t *testing.T, s consumersearch.ClusterScenario) consumersearch.ClusterTopic {
	t.Helper()
	spec := orders()
	spec.Retry, spec.AckWait = s.Retry(), 0
	o := newReplicatedTopic(t, spec)
	away := o.leader
	if !s.Leads {
		away = (away + 1) % clusterSize
	}
	addresses := o.addresses(away)
	balancer := tcpproxy.New(t, addresses[0], nil)
	other, err := nats.OpenPublisher(t.Context(), o.through(topology.AccessPublisher, addresses[1:]...))
	testkit.Must(t, err)
	t.Cleanup(func() { _ = other.Close() })
	if s.Balancer {
		addresses = []string{balancer.Address()}
	}
	leave, end := o.server.Sudden(away).Actions(string(s.Fault))
	return consumersearch.ClusterTopic{
		Open: func(ctx context.Context, settings redeliver.Config, h redeliver.Handler) (consumersearch.Consumer, error) {
			cfg := o.through(topology.AccessConsumer, addresses...)
			cfg.Consumer, cfg.Handler = settings, h
			return nats.Open(ctx, cfg)
		},
		OpenPublisher: func(ctx context.Context) (redeliver.Publisher, error) {
			return nats.OpenPublisher(ctx, o.through(topology.AccessPublisher, addresses...))
		},
		Other: other,
		Leave: func() error {
			balancer.Balance(o.addresses(away)...)
			return leave()
		},
		Return: end,
	}
}

// A service starts with the absent server as its first address, or as a load balancer's.
func TestServiceStartsWithoutItsFirstServer(t *testing.T) {
	t.Parallel()
	o := newReplicatedTopic(t, orders())
	addresses, balancer, away := o.addresses(o.leader), tcpproxy.New(t, "", nil), o.server.Sudden(o.leader)
	for _, leave := range []func() error{away.Partition, away.Freeze} {
		testkit.Must(t, leave())
		o.start(func() []string { return addresses })
		o.start(func() []string {
			balancer.Balance(addresses...)
			return []string{balancer.Address()}
		})
	}
}

// start opens a service, and follows a message into the dead-letter queue.
func (o replicatedTopic) start(addresses func() []string) {
	t := o.t
	t.Helper()
	p, err := nats.OpenPublisher(t.Context(), o.through(topology.AccessPublisher, addresses()...))
	testkit.Must(t, err)
	defer p.Close()
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
	cfg := o.through(topology.AccessConsumer, addresses()...)
	cfg.Handler = always(redeliver.Reject(errBoom))
	defer o.run(nats.Open(t.Context(), cfg)).Close()
	c := o.run(nats.HandleDead(t.Context(), o.through(topology.AccessOperator, addresses()...),
		func(context.Context, *redeliver.DeadMessage) error { return nil }))
	defer c.Close()
	testkit.WaitFor(t, func() (bool, string) { return c.Stats().Acked > 0, "no dead letter has arrived" })
}

// Four topics share their connections. One is idle, one is full, one is deleted, and one loses its only server.
func TestOneTopicsTroubleDisconnectsNoOther(t *testing.T) {
	t.Parallel()
	o := newReplicatedTopic(t, orders())
	specs := map[string]natstopology.Spec{"orders": orders()}
	for _, name := range []string{"full", "deleted", "offline"} {
		spec := orders()
		spec.Topic, spec.DeadLetterQueue, spec.Replicas = name, name+"-dlq", clusterSize
		if name == "offline" {
			spec.Replicas = 1
		}
		specs[name] = spec
		o.server.Provision(t, spec)
	}
	o.changeStream("full", func(c *jetstream.StreamConfig) { c.MaxBytes = 1 })
	away := o.nodeOf("offline")
	proxy := tcpproxy.New(t, o.addresses(away)[1], nil)
	consumers, publishers := map[string]*nats.Consumer{}, map[string]redeliver.Publisher{}
	for name, spec := range specs {
		doc, err := spec.Manifest()
		m, parseErr := redeliver.ParseManifest(doc.Encode())
		testkit.Must(t, errors.Join(err, parseErr))
		cfg := nats.Config{
			URL: "nats://admin:" + o.server.Password() + "@" + proxy.Address(), Manifest: m,
			Handler: always(redeliver.Ack()), Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		}
		consumers[name] = o.run(nats.Open(t.Context(), cfg))
		publishers[name], err = nats.OpenPublisher(t.Context(), cfg)
		testkit.Must(t, err)
		defer publishers[name].Close()
	}
	failToPublish := func(names ...string) { // for RetryTimeout
		var calls sync.WaitGroup
		for _, name := range names {
			calls.Go(func() {
				if publishers[name].Publish(t.Context(), redeliver.Outgoing{}) == nil {
					t.Errorf("topic %s took a message", name)
				}
			})
		}
		calls.Wait()
	}
	before := proxy.Accepted()
	testkit.Must(t, o.js.DeleteStream(t.Context(), "deleted"))
	failToPublish("full", "deleted")
	if n := proxy.Accepted() - before; n > 0 {
		t.Errorf("%d new connections", n)
	}
	for _, name := range []string{"orders", "full"} { // an election could outlast the probes on a slow machine
		o.moveLeaders(name, (away+1)%clusterSize)
	}
	testkit.Must(t, o.server.Sudden(away).Freeze())
	failToPublish("offline")
	conformance.WaitForHealth(t, consumers["offline"], redeliver.HealthDown, "")
	for _, name := range []string{"orders", "full"} {
		if s := consumers[name].Stats(); s.SessionsLost > 0 {
			t.Errorf("topic %s has reconnected: %+v", name, s)
		}
	}
}

// The socket's buffers fill, so a write hangs with the client's lock.
func TestBusyPublisherLeavesAFrozenServer(t *testing.T) {
	t.Parallel()
	o := newReplicatedTopic(t, orders())
	away := (o.leader + 1) % clusterSize
	cfg := o.through(topology.AccessPublisher, o.addresses(away)...)
	cfg.Publisher.RetryTimeout = time.Minute
	p, err := nats.OpenPublisher(t.Context(), cfg)
	testkit.Must(t, err)
	defer p.Close()
	testkit.Must(t, o.server.Sudden(away).Freeze())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // the promise
	defer cancel()
	testkit.Must(t, p.Publish(ctx, slices.Repeat([]redeliver.Outgoing{{Body: make([]byte, 500_000)}}, 24)...))
}

func TestAStreamWithoutALeaderIsNotUnroutable(t *testing.T) {
	t.Parallel()
	o := newReplicatedTopic(t, orders())
	cfg := o.through(topology.AccessPublisher, o.addresses(o.leader)[2])
	cfg.Publisher.RetryTimeout = -1
	p, err := nats.OpenPublisher(t.Context(), cfg)
	testkit.Must(t, err)
	defer p.Close()
	testkit.Must(t, errors.Join(o.server.Sudden((o.leader+1)%clusterSize).Kill(), o.server.Sudden(o.leader).Kill()))
	testkit.WaitFor(t, func() (bool, string) {
		err := p.Publish(t.Context(), redeliver.Outgoing{})
		if errors.Is(err, redeliver.ErrUnroutable) {
			t.Fatal(err)
		}
		isRefused := errors.Is(err, redeliver.ErrRefused) || errors.Is(err, redeliver.ErrUnreachable)
		return isRefused && !errors.Is(err, redeliver.ErrUnconfirmed), fmt.Sprint(err)
	})
}
