package consumersearch

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// Consumer is a consumer of any broker.
type Consumer interface {
	Run(ctx context.Context) error
	Close() error
	Health() redeliver.Health
	Stats() redeliver.Stats
}

// Topic is a scenario's topic on a real broker.
type Topic struct {
	// Address is the broker's host and port. Open is given the address of a proxy instead.
	Address    string
	Open       func(ctx context.Context, address string, cfg redeliver.Config, h redeliver.Handler) (Consumer, error)
	HandleDead func(ctx context.Context, cfg redeliver.Config, h redeliver.DeadHandler) (Consumer, error)
	Publisher  redeliver.Publisher
}

// Retry returns the retry policy of a scenario's topic.
func (s Scenario) Retry() topology.RetryPolicy {
	t := s.Topic
	return topology.RetryPolicy{
		Strategy: topology.Strategy(t.Strategy), MaxRetries: s.maxRetries(), Delays: t.Delays, DelayMin: t.DelayMin,
		DelayMax: t.DelayMax, HoldFrom: t.HoldFrom, Jitter: topology.DefaultJitter,
	}
}

// RunOnRealBroker runs scenarios on a real broker. version is the RabbitMQ version, if the broker is RabbitMQ. A
// failing scenario is not reduced to a minimal example, because a run is slow.
func RunOnRealBroker(t *testing.T, broker string, provision func(*testing.T, Scenario) Topic, version ...string) {
	t.Helper()
	for _, seed := range Seeds(t, testtier.Size(2, 30)) {
		t.Run("seed="+strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			s := Generator(Real(), broker, version...).Example(seed)
			b := newRealBroker(t, s, provision(t, s))
			if violations := play(s, b, false).violations; len(violations) > 0 {
				t.Error(Describe(s, violations))
			}
		})
	}

	t.Run("key limit", func(t *testing.T) {
		t.Parallel()
		topic := redelivertest.Topic{Broker: broker, MaxRetries: topology.DefaultMaxRetries, Delays: Real().Tiers}
		s := Scenario{Topic: topic}
		checkKeyDeploy(t, newRealBroker(t, s, provision(t, s)))
	})
}

// newRealBroker collects a topic's dead letters until the test ends.
func newRealBroker(t *testing.T, s Scenario, topic Topic) *realBroker {
	t.Helper()
	b := &realBroker{Topic: topic, counts: CountsOf(s), t: t}
	if s.RoundTrip > 0 {
		b.relay = tcpproxy.Delay(s.RoundTrip)
	}

	deadConsumer, err := b.HandleDead(t.Context(), redeliver.Config{Logger: slog.New(slog.DiscardHandler)}, b.collect)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = deadConsumer.Run(t.Context()) }()
	t.Cleanup(func() { _ = deadConsumer.Close() })
	return b
}

type realBroker struct {
	Topic
	counts Counts
	t      *testing.T
	relay  tcpproxy.Relay

	mu          sync.Mutex
	deadLetters []redeliver.Message
}

func (b *realBroker) Counts() Counts { return b.counts }

func (*realBroker) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }

func (b *realBroker) Publish(msgs ...redeliver.Message) error {
	outgoing := make([]redeliver.Outgoing, len(msgs))
	for i, m := range msgs {
		outgoing[i] = redeliver.Outgoing{ID: m.ID, Body: m.Body, Headers: m.Headers}
	}
	return b.Publisher.Publish(b.t.Context(), outgoing...)
}

func (b *realBroker) collect(_ context.Context, m *redeliver.DeadMessage) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deadLetters = append(b.deadLetters, m.Message)
	return nil
}

func (b *realBroker) Failed() (deadLetters []redeliver.Message, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	deadLetters, b.deadLetters = b.deadLetters, nil
	return deadLetters, nil
}

func (b *realBroker) Open(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (Instance, error) {
	p, err := tcpproxy.Listen(ctx, b.Address, b.relay)
	if err != nil {
		return nil, err
	}
	c, err := b.Topic.Open(ctx, p.Address(), cfg, h)
	if err != nil {
		p.Close()
		return nil, err
	}
	return proxiedConsumer{c, p}, nil
}

// proxiedConsumer is an [Instance] that reaches the broker through its own proxy.
type proxiedConsumer struct {
	Consumer
	proxy *tcpproxy.Proxy
}

func (c proxiedConsumer) Disconnect() { c.proxy.Cut() }
func (c proxiedConsumer) Kill()       { c.proxy.Close() }
