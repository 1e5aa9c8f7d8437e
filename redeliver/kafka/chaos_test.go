package kafka_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/chaos"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func TestChaosConsumer(t *testing.T) { chaos.Consume(t, openInChild) }

// openInChild gets its protocol, its user and its brokers in place of a URL.
func openInChild(
	ctx context.Context, url string, m redeliver.Manifest, settings redeliver.Config, h redeliver.Handler,
) (redeliver.Runner, error) {
	words := strings.Fields(url)
	cfg := kafka.Config{
		Brokers: words[2:], Manifest: m, Consumer: settings, Handler: h,
		Options: append(quickGroups(), shortSession()),
		SASL:    kafka.SASL{Mechanism: kafkaapi.ScramSHA512, Username: words[1], Password: kafkatest.Password},
	}
	if words[0] == "consumer" {
		cfg.Options = append(cfg.Options, kgo.ServerSideBalancer())
	}
	return kafka.Open(ctx, cfg)
}

// runChaos runs the ledger on 12 partitions. Each kill and each new consumer causes a rebalance.
func runChaos(t *testing.T, cluster *kafkatest.Cluster, strategy topology.Strategy, protocol string,
	rounds int, faults func(*topic) []func(),
) {
	t.Helper()
	spec := orders(t, partitions(12), func(s *kafkatopology.Spec) {
		s.Retry.Strategy, s.Retry.Delays = strategy, []time.Duration{100 * time.Millisecond, time.Second}
		s.ParkedQueue = s.FailureTopic(topology.RoleParked)
	})
	o := provision(t, cluster, spec)
	cfg := o.config(topology.AccessConsumer)
	chaos.Run(t, chaos.Setup{
		ConsumerTest: "TestChaosConsumer", URL: strings.Join(append([]string{protocol, cfg.SASL.Username},
			cfg.Brokers...), " "),
		Manifest: cfg.Manifest, Publisher: o.publisher(), Rounds: rounds, Faults: faults(o), WorkQueueDepth: o.left,
		FailedMessages: func() []redeliver.Message { return append(o.stored(o.dlq), o.stored(spec.ParkedQueue)...) },
	})
}

func TestKillsLoseNothing(t *testing.T) {
	t.Parallel()
	for _, strategy := range []topology.Strategy{topology.InPlace, topology.Republish} {
		t.Run(string(strategy), func(t *testing.T) {
			t.Parallel()
			runChaos(t, kafkatest.Shared(t), strategy, "classic", 3, func(*topic) []func() { return nil })
		})
	}
}

// TestChaos runs its cases in turn, because each kills a node of the same cluster.
func TestChaos(t *testing.T) {
	cluster := kafkatest.New(t, kafkatest.Options{Nodes: 3})
	faults := func(o *topic) []func() {
		changeLeader := func() {
			_, err := cluster.ChangeLeader(o.t.Context(), o.work, 1)
			testkit.Must(o.t, err)
		}
		killLeader := func() {
			id, err := cluster.Leader(o.t.Context(), o.work, 0)
			testkit.Must(o.t, err)
			testkit.Must(o.t, cluster.Kill(id))
			testkit.Must(o.t, cluster.Restart(o.t.Context(), id))
		}
		return []func(){changeLeader, killLeader}
	}
	for _, strategy := range testtier.Sample(t, 1, []topology.Strategy{topology.InPlace, topology.Republish}) {
		for _, protocol := range []string{"classic", "consumer"}[:testtier.Size(1, 2)] {
			t.Run(string(strategy)+"/"+protocol, func(t *testing.T) { runChaos(t, cluster, strategy, protocol, 0, faults) })
		}
	}
}
