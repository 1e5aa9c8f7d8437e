package consumersearch

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// distantBrokers returns an empty scenario for each broker whose window must cover the round trip.
func distantBrokers() map[string]Scenario {
	all := map[string]Scenario{}
	for _, on := range [][2]string{{"rabbitmq", "4.3"}, {"rabbitmq", "3.10"}, {"sqs"}, {"nats"}, {"redis"}} {
		all[on[0]+on[1]] = Scenario{
			Version:   on[1],
			Topic:     redelivertest.Topic{Broker: on[0], MaxRetries: 3, Delays: Simulated().Tiers},
			Instances: 1,
			RoundTrip: 20 * ms,
		}
	}
	return all
}

func TestADistantBrokerKeepsThePromises(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)

	backlog := Burst{N: 2500, Kind: Healthy, HandlerTime: ms}
	for name, scene := range map[string]Scenario{
		"handlers turn slow": {Bursts: []Burst{backlog, {N: 600, Kind: Healthy, HandlerTime: 10 * time.Second}}},
		"a crash":            {Bursts: []Burst{backlog, {N: 1, Kind: Crashes, HandlerTime: ms}, backlog}},
		"a kill":             {Bursts: []Burst{backlog}, Faults: []Fault{{At: 300 * ms, Kind: Kill}}},
		"a deploy":           {Bursts: []Burst{backlog}, Faults: []Fault{{At: 300 * ms, Kind: Deploy}}},
		"an outage": {
			Bursts: []Burst{backlog}, Faults: []Fault{{At: 300 * ms, Kind: Outage, Duration: 30 * time.Second}},
		},
	} {
		for broker, s := range distantBrokers() {
			t.Run(name+"/"+broker, func(t *testing.T) {
				t.Parallel()
				s.Bursts = scene.Bursts
				s.Faults = scene.Faults
				s.Instances = 2
				s.ScaleAt = time.Second
				check(t, simulation{Scenario: s})
			})
		}
	}
}

const (
	manyWorkers = 64
	maxBoosted  = boostPerWorker * manyWorkers
)

// windowTrial is one consumer with a handler of 10 ms. It has manyWorkers by default.
type windowTrial struct {
	t        *testing.T
	broker   *model
	instance Instance
	stop     context.CancelFunc
	isSlow   atomic.Bool
	workers  int
}

func tryWindow(t *testing.T, s Scenario, cfg redeliver.Config, trial func(*windowTrial)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &windowTrial{t: t, broker: newModel(t, simulation{Scenario: s, isConcurrent: true})}
		ctx, stop := context.WithCancel(t.Context())
		w.stop = stop

		cfg.Workers = cmp.Or(cfg.Workers, manyWorkers)
		w.workers = cfg.Workers

		var err error
		cfg.Logger = slog.New(slog.DiscardHandler)
		w.instance, err = w.broker.Open(ctx, cfg, w)
		testkit.Must(t, err)
		go func() { _ = w.instance.Run(ctx) }()

		trial(w)
		stop()
		time.Sleep(time.Hour) // the broker's timers end
	})
}

func (w *windowTrial) Handle(context.Context, *redeliver.Message) redeliver.Outcome {
	time.Sleep(10 * ms)
	if w.isSlow.Load() {
		time.Sleep(400 * ms)
	}
	return redeliver.Ack()
}

// publish publishes n messages, and lets some time pass.
func (w *windowTrial) publish(n int, pause time.Duration) {
	testkit.Must(w.t, w.broker.Publish(slices.Repeat([]redeliver.Message{{Body: []byte("job")}}, n)...))
	time.Sleep(pause)
}

// trickle publishes 200 messages a second.
func (w *windowTrial) trickle(seconds int) {
	for range 200 * seconds {
		w.publish(1, 5*ms)
	}
}

// prefetched slows the handlers under a backlog, and counts the messages that arrive beyond the workers.
func (w *windowTrial) prefetched() int {
	w.isSlow.Store(true)
	time.Sleep(11 * ms)
	w.publish(2*maxBoosted, 100*ms)

	messages, _ := w.instance.(UnackedReporter).Unacked()
	return messages - w.workers
}

func TestDistanceIdlesNoWorker(t *testing.T) {
	t.Parallel()
	for broker, s := range distantBrokers() {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()

			tryWindow(t, s, redeliver.Config{}, func(w *windowTrial) {
				w.publish(20_000, time.Second)
				before := w.instance.Stats().Acked
				time.Sleep(2 * time.Second)

				if calls := w.instance.Stats().Acked - before; calls < 12_160 {
					t.Errorf("the workers made %d of 12800 calls", calls)
				}
				if n := w.prefetched(); n > maxBoosted {
					t.Errorf("%d messages are prefetched", n)
				}
			})
		})
	}
}

func TestWindowIsBoostedOnlyInNeed(t *testing.T) {
	t.Parallel()
	backlog := func(w *windowTrial) { w.publish(8000, time.Second) }

	for name, tt := range map[string]struct {
		edit      func(*Scenario)
		cfg       redeliver.Config
		traffic   func(*windowTrial)
		isBoosted bool
	}{
		"a backlog":        {traffic: backlog, isBoosted: true},
		"busy workers":     {traffic: backlog, edit: func(s *Scenario) { s.RoundTrip = 2 * ms }},
		"no retries":       {traffic: backlog, edit: func(s *Scenario) { s.Topic.MaxRetries = redeliver.NoRetries }},
		"default workers":  {traffic: backlog, cfg: redeliver.Config{Workers: redeliver.DefaultWorkers}},
		"a fixed prefetch": {traffic: backlog, cfg: redeliver.Config{Prefetch: 100}},
		"no prefetch":      {traffic: backlog, cfg: redeliver.Config{NoPrefetch: true}},
		"a rate limit":     {traffic: backlog, cfg: redeliver.Config{RateLimit: 5000}},
		"no backlog":       {traffic: func(w *windowTrial) { w.trickle(3) }},
		"after a backlog": {traffic: func(w *windowTrial) {
			backlog(w)
			w.trickle(4)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := distantBrokers()["rabbitmq4.3"]
			s.RoundTrip = 30 * ms
			if tt.edit != nil {
				tt.edit(&s)
			}

			tryWindow(t, s, tt.cfg, func(w *windowTrial) {
				tt.traffic(w)
				if n := w.prefetched(); n > maxPrefetched != tt.isBoosted {
					t.Errorf("%d messages are prefetched", n)
				}
			})
		})
	}
}

// NATS counts a requeue as a retry.
func TestShutdownFinishesABoostedWindow(t *testing.T) {
	t.Parallel()
	s := distantBrokers()["nats"]
	s.RoundTrip = 30 * ms

	tryWindow(t, s, redeliver.Config{}, func(w *windowTrial) {
		w.publish(8000, time.Second)
		prefetched := w.prefetched()
		w.stop()
		time.Sleep(redeliver.DefaultDrainTimeout)

		if requeued := w.instance.Stats().HandedBack; prefetched <= maxPrefetched || requeued > 0 {
			t.Errorf("%d of %d prefetched messages were requeued", requeued, prefetched)
		}
	})
}
