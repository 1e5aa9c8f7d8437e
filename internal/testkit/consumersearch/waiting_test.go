package consumersearch

import (
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// onRabbitMQ returns a scenario with one instance for each kind of queue whose retries wait in the consumer.
func onRabbitMQ(maxRetries int, delay time.Duration) map[string]Scenario {
	quorum := redelivertest.Topic{Broker: "rabbitmq", MaxRetries: maxRetries, Delays: []time.Duration{delay}}
	classic := quorum
	classic.Convention = "shove"
	classic.QueueType = "classic"
	classic.MaxRetries = min(maxRetries, int(15*time.Minute/delay)) // all its retries share one delivery

	return map[string]Scenario{
		"4.3":     {Version: "4.3", Topic: quorum, Instances: 1},
		"3.10":    {Version: "3.10", Topic: quorum, Instances: 1},
		"classic": {Version: "4.3", Topic: classic, Instances: 1},
	}
}

// onAllBrokers adds the other brokers to [onRabbitMQ].
func onAllBrokers(maxRetries int, delay time.Duration) map[string]Scenario {
	all := onRabbitMQ(maxRetries, delay)
	for _, broker := range []string{"sqs", "nats", "redis", "kafka"} {
		topic := redelivertest.Topic{Broker: broker, MaxRetries: maxRetries, Delays: []time.Duration{delay}}
		all[broker] = Scenario{Topic: topic, Instances: 1}
	}
	return all
}

// steadily returns a burst for each interval from one time to another.
func steadily(b Burst, from, to, interval time.Duration) (bursts []Burst) {
	for b.At = from; b.At < to; b.At += interval {
		bursts = append(bursts, b)
	}
	return bursts
}

// mustPass runs a scenario that keeps all promises, and returns its ledger.
func mustPass(t *testing.T, s Scenario) *run {
	t.Helper()
	r := simulate(t, simulation{Scenario: s})
	if len(r.violations) > 0 {
		s.Bursts = s.Bursts[:min(len(s.Bursts), 5)]
		t.Error(Describe(s, r.violations))
	}
	return r
}

// longestHealthyWait returns the longest time from the publishing of a healthy message to its first call.
func (r *run) longestHealthyWait() (longest time.Duration) {
	for _, e := range r.entries {
		if e.Kind == Healthy {
			longest = max(longest, e.firstCallStart-e.publishedAt)
		}
	}
	return longest
}

func TestADeployStopsNoHealthyMessage(t *testing.T) {
	t.Parallel()
	const s, m = time.Second, time.Minute

	for name, base := range onRabbitMQ(10, 10*m) {
		// The second deploy meets messages that have been retried, which an outage postpones.
		for _, deployAt := range []time.Duration{2 * m, 27 * m} {
			if name == "classic" && deployAt > 2*m {
				continue // it has one retry
			}
			t.Run(fmt.Sprint(name, "/", deployAt), func(t *testing.T) {
				t.Parallel()
				testtier.Slow(t)

				scene := base
				scene.Faults = []Fault{{At: deployAt, Kind: Deploy}}
				scene.Bursts = append(
					[]Burst{{N: 3000, Kind: Flaky, Times: 4, HandlerTime: 100 * ms}},
					steadily(Burst{N: 50, Kind: Healthy, HandlerTime: ms}, deployAt, deployAt+m, s)...,
				)
				if waited := mustPass(t, scene).longestHealthyWait(); waited > 5*s {
					t.Errorf("a healthy message waited %s", waited)
				}
			})
		}
	}
}

func TestADeployReadsPastMoreThanTheBoundsForBodies(t *testing.T) {
	t.Parallel()
	const s, m = time.Second, time.Minute

	for name, waiting := range map[string]Burst{
		"many":  {N: 12_000, Kind: Flaky, Times: 2, HandlerTime: 100 * ms},
		"large": {N: 600, Kind: Flaky, Times: 2, HandlerTime: 500 * ms, Size: 256 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testtier.Slow(t)

			scene := onRabbitMQ(10, 10*m)["4.3"]
			scene.Faults = []Fault{{At: 4 * m, Kind: Deploy}}
			scene.Bursts = []Burst{waiting, {At: 4*m + s, N: 5, Kind: Healthy, HandlerTime: ms}}
			if waited := mustPass(t, scene).longestHealthyWait(); waited > 5*s {
				t.Errorf("a healthy message waited %s", waited)
			}
		})
	}
}

// The retries are due, and the first instance has read past all of them before the others start.
func TestLaterInstancesShareWhatWasReadAhead(t *testing.T) {
	t.Parallel()
	const s = time.Second

	for _, handlerTime := range []time.Duration{300 * ms, 2 * s} {
		scene := onRabbitMQ(10, 5*s)["4.3"]
		scene.Instances = 3
		scene.ScaleAt = 100*handlerTime + 5*s
		scene.Faults = []Fault{{At: 75 * handlerTime, Kind: Deploy}}
		scene.Bursts = []Burst{{N: 600, Kind: Asks, Times: 1, Delay: 76 * handlerTime, HandlerTime: handlerTime}}
		mustPass(t, scene)
	}
}

// Before 4.3, each handover counts against all that the consumer has read ahead.
func TestHandoversTakeNoLastRetries(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	const s, m = time.Second, time.Minute

	scene := onRabbitMQ(5, 10*m)["3.10"]
	scene.Bursts = append(
		[]Burst{{N: 3000, Kind: Bad, HandlerTime: 100 * ms}},
		steadily(Burst{N: 1, Kind: Ignored, HandlerTime: ms}, 0, 3*m, s/2)...,
	)
	for at := m; at < 2*m; at += 10 * s {
		scene.Faults = append(scene.Faults, Fault{At: at, Kind: Deploy})
	}

	for _, e := range mustPass(t, scene).entries {
		if e.Kind == Bad && e.calls < 4 {
			t.Fatalf("%s had %d calls, want the first and the last three", e.id, e.calls)
		}
	}
}

func TestLostConnectionsSpendNoRetry(t *testing.T) {
	t.Parallel()
	const s, m = time.Second, time.Minute

	for _, maxRetries := range []int{1, 5} {
		scenes := onRabbitMQ(maxRetries, 2*m)
		sequenced := scenes["4.3"]
		sequenced.Topic.Sequenced = true
		scenes["sequenced"] = sequenced

		for name, scene := range scenes {
			t.Run(fmt.Sprint(name, "/", maxRetries), func(t *testing.T) {
				t.Parallel()
				scene.Bursts = []Burst{{N: 60, Kind: Bad, HandlerTime: ms}}
				for i := range time.Duration(5) {
					scene.Faults = append(scene.Faults, Fault{At: (i + 1) * 15 * s, Kind: Disconnect})
				}

				for _, e := range mustPass(t, scene).entries {
					if e.calls != maxRetries+1 {
						t.Fatalf("%s had %d calls", e.id, e.calls)
					}
				}
			})
		}
	}
}

func TestLostConnectionsSpendNoRetryOfMessagesWithoutBodies(t *testing.T) {
	t.Parallel()
	const m = time.Minute

	for _, version := range []string{"4.3", "3.10"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			testtier.Slow(t)

			scene := onRabbitMQ(2, 10*m)[version]
			scene.Faults = []Fault{{At: 2 * m, Kind: Disconnect}, {At: 3 * m, Kind: Disconnect}}
			scene.Bursts = []Burst{
				{N: 800, Kind: Flaky, Times: 2, HandlerTime: ms, Size: 256 << 10},
				{At: 4 * m, N: 1, Kind: Healthy, HandlerTime: ms},
			}
			if r := mustPass(t, scene); len(r.deadLetterIDs) > 0 {
				t.Errorf("%d dead letters", len(r.deadLetterIDs))
			}
		})
	}
}

// The consumer waits for the part of the delay that exceeds the loop's.
func TestALostConnectionKeepsTheWaitBeforeALoop(t *testing.T) {
	t.Parallel()
	scene := onRabbitMQ(3, 5*time.Second)["4.3"]
	scene.Topic.Strategy = "dead_letter_loop"
	scene.Bursts = []Burst{{N: 1, Kind: Asks, Times: 2, Delay: 15 * time.Minute, HandlerTime: ms}}
	scene.Faults = []Fault{{At: 3 * time.Minute, Kind: Disconnect}}
	mustPass(t, scene)
}

func TestAStrayAckDoesNotEndAnOutage(t *testing.T) {
	t.Parallel()
	const s, m = time.Second, time.Minute
	const outage = 20 * m

	// The last attempts begin to wait after 10 minutes.
	for name, base := range onAllBrokers(2, 5*m) {
		for when, strays := range map[string]Burst{
			"early": {At: 2 * m, N: 1}, "late": {At: outage - 10*s, N: 1}, "a batch": {At: 15 * m, N: 7},
		} {
			t.Run(name+"/"+when, func(t *testing.T) {
				t.Parallel()
				testtier.Slow(t)

				strays.Kind = Ignored
				strays.HandlerTime = ms
				scene := base
				scene.Faults = []Fault{{Kind: Outage, Duration: outage}}
				scene.Bursts = []Burst{{At: s, N: 400, Kind: Healthy, HandlerTime: 20 * ms}, strays}

				r := mustPass(t, scene)
				if n := len(r.deadLetterIDs); n > strayAckCost {
					t.Errorf("%d dead letters", n)
				}
				// A probe notices the recovery within five seconds, and the work takes one.
				if drainedAt := r.calls[len(r.calls)-1].end; drainedAt > outage+6500*ms {
					t.Errorf("the backlog was done %s after the outage", drainedAt-outage)
				}
			})
		}
	}
}

func TestPoisonBesideSteadyTrafficEndsOnSchedule(t *testing.T) {
	t.Parallel()
	const s = time.Second

	for name, scene := range onAllBrokers(2, 5*s) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scene.Bursts = append(
				[]Burst{{N: 1000, Kind: Bad, HandlerTime: ms}},
				steadily(Burst{N: 1, Kind: Healthy, HandlerTime: ms}, 0, 30*s, s/2)...,
			)

			var lastCall time.Duration
			for _, e := range mustPass(t, scene).entries {
				if e.Kind == Bad && e.calls != 3 {
					t.Fatalf("%s had calls at %v", e.id, e.callEnds)
				} else if e.Kind == Bad {
					lastCall = max(lastCall, e.lastCallEnd)
				}
			}
			// The delays take up to 12 s. Each run of 64 failures also postpones the retries until the next ack.
			if lastCall > 19*s {
				t.Errorf("the last call ended after %s", lastCall)
			}
		})
	}
}
