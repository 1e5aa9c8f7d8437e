package kafka_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

// threeBrokers is a cluster in which each broker leads a partition of a work topic, and coordinates some groups.
type threeBrokers struct{ *kafkatest.Cluster }

func newThreeBrokers(t *testing.T) threeBrokers {
	t.Helper()
	return threeBrokers{kafkatest.New(t, kafkatest.Options{Nodes: 3, Partitionable: true})}
}

// addresses returns the brokers' addresses. The first is that of the given broker.
func (c threeBrokers) addresses(l kafkatest.Listener, first int32) []string {
	all := c.Addresses(l)
	return slices.Concat(all[first-1:], all[:first-1])
}

func (o *topic) coordinator() int32 {
	o.t.Helper()
	found := o.admin.FindGroupCoordinators(o.t.Context(), o.group)[o.group]
	testkit.Must(o.t, found.Err)
	return found.NodeID
}

// defaultConfig has no options.
func (o *topic) defaultConfig(role topology.AccessRole, brokers ...string) kafka.Config {
	cfg := o.config(role)
	cfg.Brokers, cfg.Options = brokers, nil
	return cfg
}

// The broker that leaves always leads a partition. If the scenario says that it leads, it coordinates the group too.
func TestSearchOnACluster(t *testing.T) {
	t.Parallel()
	c := newThreeBrokers(t)
	consumersearch.RunOnCluster(t, consumersearch.Cluster{
		Strategies: []topology.Strategy{topology.InPlace, topology.Republish}, CanSequence: true, CanBalance: true,
		Provision: c.provisionScenario,
	})
}

func (c threeBrokers) provisionScenario(t *testing.T, s consumersearch.ClusterScenario) consumersearch.ClusterTopic {
	t.Helper()
	o := provision(t, c.Cluster, orders(t, partitions(3), func(spec *kafkatopology.Spec) {
		spec.Retry, spec.Sequenced = s.Retry(), s.Sequenced
	}))
	id := o.coordinator()
	if !s.Leads {
		id = id%3 + 1
	}
	seeds := c.addresses(kafkatest.SASL, id)
	other, err := kafka.OpenPublisher(t.Context(), o.defaultConfig(topology.AccessPublisher, seeds[1:]...))
	testkit.Must(t, err)
	t.Cleanup(func() { _ = other.Close() })
	if s.Balancer {
		balancer := tcpproxy.New(t, seeds[0], nil)
		balancer.Balance(seeds...)
		seeds = []string{balancer.Address()}
	}
	consuming := o.defaultConfig(topology.AccessConsumer, seeds...)
	leave, end := c.Sudden(id).Actions(string(s.Fault))
	return consumersearch.ClusterTopic{
		Open: func(ctx context.Context, settings redeliver.Config, h redeliver.Handler) (consumersearch.Consumer, error) {
			consuming.Consumer, consuming.Handler = settings, h
			return kafka.Open(ctx, consuming)
		},
		OpenPublisher: func(ctx context.Context) (redeliver.Publisher, error) {
			return kafka.OpenPublisher(ctx, o.defaultConfig(topology.AccessPublisher, seeds...))
		},
		Other: other, Leave: leave, Return: end,
	}
}

// The only seed is cut from its cluster. It does not know the topic, and thinks that it coordinates the group.
func TestServiceStartsAtABrokerInTheMinority(t *testing.T) {
	c := newThreeBrokers(t)
	spec := orders(t, partitions(3), republish, func(s *kafkatopology.Spec) { s.ReplicationFactor = 3 })
	_, admin := c.Admin(t)
	found := admin.FindGroupCoordinators(t.Context(), spec.Group())[spec.Group()]
	id := found.NodeID
	testkit.Must(t, errors.Join(found.Err, c.Partition(id)))
	addresses := c.addresses(kafkatest.Plaintext, id)
	doc := c.Provision(t, spec)
	manifest, err := redeliver.ParseManifest(doc.Encode())
	testkit.Must(t, err)

	var seen calls
	cfg := kafka.Config{
		Brokers: addresses[:1], Manifest: manifest, Handler: seen.acking(first("m0", redeliver.Retry(errBoom))),
	}
	consumer := (&topic{t: t}).run(kafka.Open(t.Context(), cfg))
	p, err := kafka.OpenPublisher(t.Context(), cfg)
	testkit.Must(t, err)
	defer p.Close()
	for _, body := range numbered("m", 3) {
		testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{Body: []byte(body)}))
	}
	seen.are(t, "m0@0", "m0@1", "m1@0", "m2@0")
	if h := consumer.Health(); h.Status != redeliver.HealthOK {
		t.Errorf("health is %+v", h)
	}
}
