package rabbitmq_test

import (
	"context"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// partitionable starts a cluster with the settings that the guide to clusters recommends.
func partitionable(t *testing.T) rmqtest.Nodes {
	t.Helper()
	options := rmqtest.Options{Partitionable: true, Settings: []string{"consumer_disconnected_timeout 5000"}}
	return rmqtest.Cluster(t, 3, options)
}

func TestSearchOnACluster(t *testing.T) {
	t.Parallel()
	consumersearch.RunOnCluster(t, searchOn(partitionable(t)))
}

func searchOn(nodes rmqtest.Nodes, changes ...func(*rmqtopology.Spec)) consumersearch.Cluster {
	return consumersearch.Cluster{
		Strategies: []topology.Strategy{topology.InPlace, topology.Republish}, CanSequence: true, CanBalance: true,
		Provision: func(t *testing.T, s consumersearch.ClusterScenario) consumersearch.ClusterTopic {
			t.Helper()
			return provisionOn(t, nodes, s, changes)
		},
	}
}

func provisionOn(
	t *testing.T, nodes rmqtest.Nodes, s consumersearch.ClusterScenario, changes []func(*rmqtopology.Spec),
) consumersearch.ClusterTopic {
	t.Helper()
	away, leader := nodes[0], nodes[1]
	if s.Leads {
		leader = away
	}
	w := newWorldOn(t, leader, append([]func(*rmqtopology.Spec){func(spec *rmqtopology.Spec) {
		if s.Sequenced {
			sequenced(spec)
		}
		if spec.Retry = s.Retry(); s.Strategy == topology.Republish {
			spec.Retry.LastDelayRepeats = true
			*spec = spec.WithExampleHolds(spec.Retry.Delays)
		}
	}}, changes...)...)
	// Each scenario has new addresses, because the library remembers those that have failed.
	first := tcpproxy.New(t, away.Address(), nil)
	service := rabbitmq.Config{Manifest: w.manifest, URL: first.Rewrite(away.AMQPURLAs(w.vhost, w.user, w.pass))}
	if !s.Balancer {
		service.Addresses = nodes.Without(away).Addresses()
	}
	leave, end := away.Sudden().Actions(string(s.Fault))
	return consumersearch.ClusterTopic{
		Open: func(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (consumersearch.Consumer, error) {
			c := service
			if c.Consumer, c.Handler = cfg, h; s.Sequenced {
				c.Consumer.Sequence = &redeliver.Sequence{Key: redeliver.KeyFromHeader(consumersearch.KeyHeader)}
			}
			return rabbitmq.Open(ctx, c)
		},
		OpenPublisher: func(ctx context.Context) (redeliver.Publisher, error) {
			c := service
			c.URL = first.Rewrite(away.AMQPURL(w.vhost))
			return rabbitmq.OpenPublisher(ctx, c)
		},
		Other: w.publisherWith(nodes[2].AMQPURL(w.vhost), redeliver.PublisherConfig{}),
		Leave: func() error {
			if s.Balancer {
				first.Balance(nodes.Addresses()...)
			}
			return leave()
		},
		Return: end,
	}
}

// With its default timeouts, the broker keeps a lost node's consumer active for over two minutes. Health must say so.
func TestHealthShowsTheWaitForATakeover(t *testing.T) {
	t.Parallel()
	testtier.Full(t)
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{Partitionable: true, Config: []string{"net_ticktime = 60"}})
	var publishWait time.Duration
	if !rmqtest.HasVersion(nodes[0], "4.0") {
		publishWait = 90 * time.Second // a new connection gets no confirm until the broker gives up the leader's node
	}
	for _, fault := range []consumersearch.NodeFault{consumersearch.Partitioned, consumersearch.Killed} {
		searchOn(nodes).Play(t, consumersearch.ClusterScenario{
			Fault: fault, Leads: true, Sequenced: true, Strategy: topology.InPlace, Instances: 2,
			BrokerWait: 150 * time.Second, PublishWait: publishWait,
		})
	}
}

// A classic queue stays on its node, so only the service's own node can leave.
func TestAClassicQueueIsReachedThroughAnotherNode(t *testing.T) {
	testtier.Full(t) // it waits until a cluster of its own gives up a node
	t.Parallel()
	classic := func(spec *rmqtopology.Spec) { spec.QueueType, spec.Convention = rmqtopology.Classic, "shove" }
	searchOn(partitionable(t), classic).Play(t, consumersearch.ClusterScenario{
		Fault: consumersearch.Partitioned, Strategy: topology.InPlace, Instances: 1,
	})
}

// The first node is cut off before the service starts. It does not know the topic that was created since.
func TestAServiceStartsBesideACutOffNode(t *testing.T) {
	testtier.Full(t) // it waits until a cluster of its own gives up a node
	t.Parallel()
	nodes := partitionable(t)
	away, rest := nodes[0], nodes.Without(nodes[0])
	old, added := newWorldOn(t, away), newWorldOn(t, rest[0])
	added.deleteQueue("orders")
	testkit.Must(t, away.Partition())
	added.declare()
	for _, w := range []*world{old, added} {
		first := tcpproxy.New(t, away.Address(), nil)
		w.cluster, w.via = rest, first.Rewrite(away.AMQPURLAs(w.vhost, w.user, w.pass))
		l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.Ack()
		})
		first = tcpproxy.New(t, away.Address(), nil)
		p, err := rabbitmq.OpenPublisher(t.Context(), rabbitmq.Config{
			Manifest: w.manifest, URL: first.Rewrite(away.AMQPURL(w.vhost)), Addresses: rest.Addresses(),
		})
		testkit.Must(t, err)
		defer p.Close()
		if err := p.Publish(t.Context(), redeliver.Outgoing{}); err != nil { // the cut-off node may refuse one message
			t.Log(err)
			w.mustPublish(p, redeliver.Outgoing{})
		}
		l.await(redeliver.EventAcked, 1)
		l.mustStop()
	}
	testkit.Must(t, away.Sudden().Heal())
}
