package consumersearch

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// NodeFault is the way in which a node leaves its cluster.
type NodeFault string

// The faults. A partitioned node still accepts clients.
const (
	Partitioned NodeFault = "partitioned"
	Frozen      NodeFault = "frozen"
	Killed      NodeFault = "killed"
	Stopped     NodeFault = "stopped"
)

// ClusterScenario is a service under steady traffic, whose node leaves a cluster of three and returns.
type ClusterScenario struct {
	Fault NodeFault
	// Leads is true if the node also leads the topic's queue.
	Leads bool
	// Quiet is true if the topic is idle for some time before the node leaves, and while it leaves.
	Quiet bool
	// Balancer is true if the service knows only the address of a load balancer.
	Balancer  bool
	Sequenced bool
	Strategy  topology.Strategy
	Instances int
	// BrokerWait is how long the broker's own settings keep back the messages of a lost node's consumers.
	// PublishWait is how long they keep back the confirms of a new connection.
	BrokerWait, PublishWait time.Duration
}

// Retry returns the retry policy of the scenario's topic.
func (s ClusterScenario) Retry() topology.RetryPolicy {
	return topology.RetryPolicy{
		Strategy: s.Strategy, MaxRetries: 10, Delays: []time.Duration{time.Second}, Jitter: topology.DefaultJitter,
	}
}

// ClusterTopic is a scenario's topic on a real cluster.
type ClusterTopic struct {
	// Open and OpenPublisher belong to the service. They know all nodes, and start with the one that will leave. A
	// sequenced topic's ordering key is also the header [KeyHeader].
	Open          func(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (Consumer, error)
	OpenPublisher func(ctx context.Context) (redeliver.Publisher, error)
	// Other is the publisher of another service, which starts with the nodes that stay.
	Other redeliver.Publisher
	// Leave causes the fault. Return ends it, and waits until the node has rejoined.
	Leave, Return func() error
}

// Cluster describes the scenarios that a broker allows.
type Cluster struct {
	// Strategies are drawn if the topic is not sequenced. The first is the default, which sequenced topics have.
	Strategies              []topology.Strategy
	CanSequence, CanBalance bool
	// Provision creates the topic. Scenarios run one after another, so they may share a cluster.
	Provision func(*testing.T, ClusterScenario) ClusterTopic
}

// scenario draws a scenario. Any four seeds in a row have all faults, and seed 1 is a partition of the leader.
func (c Cluster) scenario(seed int) ClusterScenario {
	random := rand.New(rand.NewPCG(uint64(seed), 0)) //nolint:gosec // a seed must repeat its scenario
	oneIn := func(n int) bool { return seed > 1 && random.IntN(n) == 0 }
	s := ClusterScenario{
		Fault: []NodeFault{Stopped, Partitioned, Frozen, Killed}[seed%4], Leads: !oneIn(2), Quiet: oneIn(4),
		Balancer: oneIn(2) && c.CanBalance, Sequenced: !oneIn(2) && c.CanSequence, Strategy: c.Strategies[0],
		Instances: 2 - seed/4%2,
	}
	if !s.Sequenced {
		s.Strategy = c.Strategies[random.IntN(len(c.Strategies))]
	}
	return s
}

// RunOnCluster runs scenarios in which a node leaves: one, or twelve in the full tier.
func RunOnCluster(t *testing.T, c Cluster) {
	t.Helper()
	for _, seed := range Seeds(t, testtier.Size(1, 12)) {
		t.Run("seed="+strconv.Itoa(seed), func(t *testing.T) { c.Play(t, c.scenario(seed)) })
	}
}

// Play runs and judges one scenario, and logs the time until work resumed.
func (c Cluster) Play(t *testing.T, s ClusterScenario) {
	t.Helper()
	r := &clusterRun{ClusterScenario: s, ClusterTopic: c.Provision(t, s), t: t, violations: map[string]string{}}
	r.play()
	consuming, publishing := r.resumedAfter()
	t.Logf("%+v: %d messages; consuming resumed after %.1f s, and publishing after %.1f s",
		s, len(r.messages), consuming.Seconds(), publishing.Seconds())
	for kind, example := range r.violations {
		t.Errorf("%s (%s)", kind, example)
	}
}

// violate records the first example of a kind of violation. r.mu is held.
func (r *clusterRun) violate(kind, format string, args ...any) {
	if r.violations[kind] == "" {
		r.violations[kind] = time.Now().Format(time.TimeOnly) + ": " + fmt.Sprintf(format, args...)
	}
}
