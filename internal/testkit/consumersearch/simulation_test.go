package consumersearch

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/memory"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// simulation is a scenario, and the seed of its consumers' jitter.
type simulation struct {
	Scenario
	seed int
	// isConcurrent leaves the order of the goroutines of one instant to the Go scheduler. That can find a race, but the
	// run does not repeat.
	isConcurrent bool
}

// forSeeds runs a test on n scenarios for the other brokers, and on n/3 for Kafka.
func forSeeds(t *testing.T, n int, test func(*testing.T, simulation)) {
	t.Helper()
	start := func(prefix string, seed int, broker string, versions ...string) {
		t.Run(prefix+"seed="+strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			test(t, simulation{Scenario: Generator(Simulated(), broker, versions...).Example(seed), seed: seed})
		})
	}
	for _, seed := range Seeds(t, n) {
		if other := []string{"sqs", "nats", "redis", "", ""}[seed%5]; other != "" {
			start("", seed, other)
		} else {
			start("", seed, "rabbitmq", "3.10", "4.0", "4.3", "4.3")
		}
	}
	for _, seed := range Seeds(t, n/3) {
		start("kafka/", seed, "kafka")
	}
}

func TestSimulation(t *testing.T) {
	t.Parallel()
	forSeeds(t, testtier.Size(60, 300), check)
}

func TestConcurrentSimulation(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	forSeeds(t, 300, func(t *testing.T, s simulation) {
		s.isConcurrent = true
		check(t, s)
	})
}

func TestASeedRepeatsItsLedger(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	forSeeds(t, testtier.Size(15, 300), func(t *testing.T, s simulation) {
		first, second := ledgerOf(simulate(t, s)), ledgerOf(simulate(t, s))
		for i := range min(len(first), len(second)) {
			if first[i] != second[i] {
				t.Fatalf("the runs differ:\n%s\n%s\n%s", first[i], second[i], Describe(s.Scenario, nil))
			}
		}
	})
}

// ledgerOf lists the calls in the order of their ends, and then the record of each message.
func ledgerOf(r *run) (lines []string) {
	for _, c := range r.calls {
		lines = append(lines, fmt.Sprintf("%+v", c))
	}
	for _, e := range r.entries {
		lines = append(lines, fmt.Sprintf("%+v, dead-lettered: %t", *e, r.deadLetterIDs[e.id]))
	}
	return append(lines, fmt.Sprint("sessions ended at ", r.sessionEnds))
}

func TestReportedFaults(t *testing.T) {
	t.Parallel()
	for name, s := range reported() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if slices.ContainsFunc(s.Bursts, func(b Burst) bool { return b.N > 200 }) {
				testtier.Slow(t)
			}
			check(t, simulation{Scenario: s})
		})
	}
}

func TestACrashUnderALowDeliveryLimitSparesItsNeighbours(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.10", "4.3"} {
		for _, strategy := range []string{"in_place", "republish"} {
			for limit := int64(2); limit <= 6; limit++ {
				t.Run(fmt.Sprint(version, "/", strategy, "/", limit), func(t *testing.T) {
					t.Parallel()
					for _, times := range [][2]time.Duration{{100 * ms, time.Second}, {ms, 20 * ms}, {time.Second, 300 * ms}} {
						check(t, simulation{Scenario: Scenario{
							Version: version, DeliveryLimit: limit, Instances: 1,
							Topic: redelivertest.Topic{Broker: "rabbitmq", Strategy: strategy, MaxRetries: 1, Delays: Real().Tiers},
							Bursts: []Burst{
								{N: 3, Kind: Healthy, HandlerTime: times[1]},
								{N: 1, Kind: Crashes, HandlerTime: times[0]},
								{N: 30, Kind: Healthy, HandlerTime: times[1]},
							},
						}})
					}
				})
			}
		}
	}
}

// A consumer reports a requeue after the broker has it, so another instance can begin the message before that report.
func TestForcedRequeueIsReportedLate(t *testing.T) {
	t.Parallel()
	const m = time.Minute
	for requeuedAt, isExcused := range map[time.Duration]bool{23 * m: true, 21 * m: false} {
		e := &entry{id: "bad-0", lastCallEnd: 22 * m, minWait: 2 * m}
		r := &run{Scenario: Scenario{Instances: 2}, byID: map[string]*entry{e.id: e}, violations: map[string]string{}}
		r.recordIfEarly(e, 23*m)
		e.timeouts = append(e.timeouts, requeuedAt)
		r.judgeEarly(r.earlyCalls[0])
		if (len(r.violations) == 0) != isExcused {
			t.Errorf("after a requeue at %s: violations %v", requeuedAt, r.violations)
		}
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
		if violations := play(s, slowKills{newModel(t, simulation{Scenario: s})}, true).violations; len(violations) > 0 {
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

func check(t *testing.T, s simulation) {
	t.Helper()
	violations := simulate(t, s).violations
	if len(violations) == 0 {
		return
	}
	kind := slices.Min(slices.Collect(maps.Keys(violations)))
	smallest := Shrink(s.Scenario, func(smaller Scenario) bool {
		found := simulate(t, simulation{smaller, s.seed, s.isConcurrent}).violations
		if found[kind] != "" {
			violations = found
		}
		return found[kind] != ""
	})
	t.Error(Describe(smallest, violations))
}

func simulate(t *testing.T, s simulation) (r *run) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r = play(s.Scenario, newModel(t, s), true)
		time.Sleep(time.Hour) // the broker's timers end
	})
	return r
}

// model is a [Broker] in memory.
type model struct {
	*memory.Broker
	manifest topology.Manifest
	counts   Counts
	failed   int
	// jitter is shared by the consumers, which draw from it in their turns.
	jitter func() float64
}

func newModel(t *testing.T, s simulation) *model {
	t.Helper()
	manifest, err := brokers.All.Decode(redelivertest.Manifest(t, s.Topic).Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if s.DeliveryLimit > 0 {
		manifest.WorkQueue.Arguments[rmqtopology.ArgDeliveryLimit] = s.DeliveryLimit
	}
	b, err := memory.NewRealTime(s.Version, topology.DefaultConsumerTimeout)
	if err == nil {
		err = b.Provision(manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.SetRoundTrip(s.RoundTrip)
	m := &model{Broker: b, manifest: manifest, counts: CountsOf(s.Scenario), jitter: rand.Float64}
	if !s.isConcurrent {
		b.TakeTurns(t.Context(), synctest.Wait)
		m.jitter = seededJitter(s.seed)
	}
	return m
}

func seededJitter(seed int) func() float64 {
	var mu sync.Mutex
	source := rand.New(rand.NewPCG(uint64(seed), 0))
	return func() float64 {
		mu.Lock()
		defer mu.Unlock()
		return source.Float64()
	}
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
	o := client.Attach(consumer.Options{Manifest: m.manifest, Config: cfg, Handler: h, Random: m.jitter})
	shards, err := consumer.Open(ctx, o, m.manifest.WorkQueue)
	return modelInstance{shards, client}, err
}

type modelInstance struct {
	*consumer.Shards
	*memory.Client
}

// Unacked leaves out the bodies that the consumer does not keep.
func (i modelInstance) Unacked() (messages, bytes int) {
	messages, bytes = i.Client.Unacked()
	return messages, bytes - i.ShedBytes()
}
