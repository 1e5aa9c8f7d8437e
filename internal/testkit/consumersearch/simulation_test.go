package consumersearch

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/memory"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestSimulation(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	for _, seed := range Seeds(t, 300) {
		t.Run("seed="+strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			generator := Generator(Simulated(), "rabbitmq", "3.10", "4.0", "4.3", "4.3")
			if other := []string{"sqs", "nats", "redis", "", ""}[seed%5]; other != "" {
				generator = Generator(Simulated(), other)
			}
			check(t, generator.Example(seed))
		})
	}
	for _, seed := range Seeds(t, 100) {
		t.Run("kafka/seed="+strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			check(t, Generator(Simulated(), "kafka").Example(seed))
		})
	}
}

func TestReportedFaults(t *testing.T) {
	t.Parallel()
	for name, s := range reported() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, s)
		})
	}
}

// A killed process that deferred messages until its connection was cut would leave waits that no handler asked for.
func TestKilledProcessDefersNothing(t *testing.T) {
	t.Parallel()
	s := Scenario{
		Topic: redelivertest.Topic{Broker: "kafka", MaxRetries: 10, Delays: Simulated().Tiers}, Instances: 1,
		Faults: []Fault{{At: time.Second, Kind: Kill}},
		Bursts: []Burst{{At: time.Second + ms, N: 100, Kind: Healthy, HandlerTime: 3 * time.Minute}},
	}
	synctest.Test(t, func(t *testing.T) {
		if violations := Play(s, slowKills{newModel(t, s)}, true); len(violations) > 0 {
			t.Error(Describe(s, violations))
		}
		time.Sleep(time.Hour) // the broker's timers end
	})
}

// slowKills is a broker that takes some time to cut the connections of a killed process.
type slowKills struct{ Broker }

func (b slowKills) Open(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (Instance, error) {
	instance, err := b.Broker.Open(ctx, cfg, h)
	return slowKill{instance, instance.(UnackedReporter)}, err
}

type slowKill struct {
	Instance
	UnackedReporter
}

func (i slowKill) Kill() {
	time.Sleep(10 * ms)
	i.Instance.Kill()
}

func check(t *testing.T, s Scenario) {
	t.Helper()
	violations := simulate(t, s)
	if len(violations) == 0 {
		return
	}
	kind := slices.Min(slices.Collect(maps.Keys(violations)))
	s = Shrink(s, func(s Scenario) bool {
		found := simulate(t, s)
		if found[kind] != "" {
			violations = found
		}
		return found[kind] != ""
	})
	t.Error(Describe(s, violations))
}

func simulate(t *testing.T, s Scenario) (violations map[string]string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		violations = Play(s, newModel(t, s), true)
		time.Sleep(time.Hour) // the broker's timers end
	})
	return violations
}

// model is a [Broker] in memory.
type model struct {
	*memory.Broker
	manifest topology.Manifest
	counts   Counts
	failed   int
}

func newModel(t *testing.T, s Scenario) *model {
	t.Helper()
	manifest, err := brokers.All.Decode(redelivertest.Manifest(t, s.Topic).Bytes())
	if err != nil {
		t.Fatal(err)
	}
	b, err := memory.NewRealTime(s.Version, topology.DefaultConsumerTimeout)
	if err == nil {
		err = b.Provision(manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &model{Broker: b, manifest: manifest, counts: CountsOf(s)}
}

func (m *model) Counts() Counts { return m.counts }

func (m *model) RemoveHoldQueues() {
	for _, q := range m.manifest.HoldQueues {
		m.Unbind(q.Name)
	}
}

func (m *model) Publish(msgs ...redeliver.Message) error {
	return m.Broker.Publish(m.manifest.WorkQueue.Name, msgs...)
}

func (m *model) Failed() ([]redeliver.Message, error) {
	name := m.manifest.DeadLetter.Name
	if m.Depth(name) == m.failed {
		return nil, nil
	}
	all, err := m.Messages(name)
	m.failed = len(all)
	return all, err
}

func (m *model) Open(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (Instance, error) {
	client := m.Client()
	shards, err := consumer.Open(ctx, client.Attach(consumer.Options{Manifest: m.manifest, Config: cfg, Handler: h}), m.manifest.WorkQueue)
	return struct {
		*consumer.Shards
		*memory.Client
	}{shards, client}, err
}
