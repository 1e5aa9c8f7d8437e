package consumersearch

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// reported returns faults that users or the search have found, each on every broker that it applies to.
func reported() map[string]Scenario {
	const s, m = time.Second, time.Minute
	type scene struct {
		maxRetries, instances int
		bursts                []Burst
		faults                []Fault
		delays                []time.Duration
		strategy              string
		rabbitMQ, sequenced   bool
		scaleAt               time.Duration
		// sheds selects the brokers whose retries can wait without their messages.
		sheds bool
	}
	deploys := func(n int, every time.Duration) (faults []Fault) {
		for i := range n {
			faults = append(faults, Fault{At: time.Duration(i+1) * every, Kind: Deploy})
		}
		return faults
	}
	var fewInvalid []Burst
	for range 20 {
		fewInvalid = append(fewInvalid, Burst{At: s, N: 49, Kind: Healthy, HandlerTime: ms}, Burst{
			At: s, N: 1, Kind: Invalid, HandlerTime: ms,
		})
	}
	outage := []Fault{{Kind: Outage, Duration: 10 * m}}
	scenes := map[string]scene{
		"healthy messages behind 1,000 bad ones": {
			bursts: []Burst{{N: 1000, Kind: Bad, HandlerTime: ms}, {N: 100, Kind: Healthy, HandlerTime: ms}},
		},
		"healthy messages behind 12,000 bad ones": {sheds: true, maxRetries: 2, bursts: []Burst{
			{N: 12_000, Kind: Bad, HandlerTime: ms}, {N: 1, Kind: Healthy, HandlerTime: ms},
		}},
		"large failing messages through a deploy and a kill": {
			sheds: true, instances: 2, faults: []Fault{{At: 10 * s, Kind: Deploy}, {At: m, Kind: Kill}},
			bursts: []Burst{
				{N: 800, Kind: Bad, HandlerTime: ms, Size: 256 << 10}, {At: 2 * m, N: 1, Kind: Healthy, HandlerTime: ms},
			},
		},
		"a healthy message among large retries that need every worker": {sheds: true, bursts: []Burst{
			{N: 600, Kind: Bad, HandlerTime: 2 * s, Size: 256 << 10}, {At: 15 * m, N: 1, Kind: Healthy, HandlerTime: ms},
		}},
		"healthy messages behind slow failures": {
			bursts: []Burst{{N: 60, Kind: Bad, HandlerTime: 15 * s}, {N: 1, Kind: Healthy, HandlerTime: ms}},
		},
		"healthy messages behind slow failures that the broker delays": {
			strategy: "broker_delayed", rabbitMQ: true, maxRetries: 3,
			bursts: []Burst{{N: 120, Kind: Bad, HandlerTime: 15 * s}, {N: 1, Kind: Healthy, HandlerTime: ms}},
		},
		"healthy messages behind large failing ones": {sheds: true, bursts: []Burst{
			{N: 400, Kind: Bad, HandlerTime: ms, Size: 256 << 10},
			{At: s, N: 1, Kind: Healthy, HandlerTime: ms},
			{At: 10 * s, N: 1, Kind: Healthy, HandlerTime: ms},
		}},
		"rejects in an outage": {bursts: fewInvalid, faults: outage},
		"large bodies in an outage": {
			bursts: []Burst{{At: s, N: 2000, Kind: Healthy, HandlerTime: ms, Size: 256 << 10}}, faults: outage, sheds: true,
		},
		"large bodies behind small ones in an outage": {faults: outage, sheds: true, bursts: []Burst{
			{At: s, N: 600, Kind: Healthy, HandlerTime: ms}, {At: s, N: 400, Kind: Healthy, HandlerTime: ms, Size: 256 << 10},
		}},
		"small bodies between large ones": {rabbitMQ: true, bursts: []Burst{
			{N: 240, Kind: Defers, HandlerTime: ms, Times: 1, Delay: m, Size: 256 << 10},
			{N: 600, Kind: Healthy, HandlerTime: ms},
			{N: 100, Kind: Defers, HandlerTime: ms, Times: 1, Delay: m, Size: 256 << 10},
		}},
		"healthy messages behind a crash": {maxRetries: 3, bursts: []Burst{
			{N: 1, Kind: Crashes, HandlerTime: ms}, {N: 500, Kind: Healthy, HandlerTime: 20 * ms},
		}},
		"healthy messages behind a crash, with hold queues": {strategy: "republish", bursts: []Burst{
			{N: 1, Kind: Crashes, HandlerTime: ms}, {N: 500, Kind: Healthy, HandlerTime: 20 * ms},
		}},
		"other keys behind a crash": {sequenced: true, maxRetries: 3, bursts: []Burst{
			{N: 1, Kind: Crashes, HandlerTime: ms, Key: "a"},
			{N: 200, Kind: Healthy, HandlerTime: 20 * ms},
			{At: 20 * s, N: 5, Kind: Healthy, HandlerTime: ms, Key: "a"},
		}},
		"a slow crash among slow handlers": {bursts: []Burst{
			{N: 1, Kind: Crashes, HandlerTime: 12 * s}, {N: 100, Kind: Healthy, HandlerTime: 15 * s},
		}},
		"a slower crash in four instances": {instances: 4, bursts: []Burst{
			{N: 40, Kind: Healthy, HandlerTime: 3 * m}, {N: 1, Kind: Crashes, HandlerTime: 2 * m}, {
				N: 100, Kind: Healthy, HandlerTime: 3 * m,
			},
		}},
		"a handler that hangs": {
			bursts: []Burst{{N: 1, Kind: Hangs}, {At: 5 * time.Hour, N: 10, Kind: Healthy, HandlerTime: ms}}, rabbitMQ: true,
		},
		"a handler that never ends": {
			bursts: []Burst{{N: 1, Kind: Deaf}, {At: 5 * time.Hour, N: 10, Kind: Healthy, HandlerTime: ms}}, rabbitMQ: true,
		},
		"five failures and no success": {
			delays: []time.Duration{m}, bursts: []Burst{{N: 5, Kind: Bad, HandlerTime: ms}},
		},
		"every worker is stuck after a start": {bursts: []Burst{{N: 8, Kind: Healthy, HandlerTime: 4 * m}}},
		"every worker is stuck after quick calls": {bursts: []Burst{
			{N: 8, Kind: Healthy, HandlerTime: ms}, {At: s, N: 8, Kind: Healthy, HandlerTime: 2 * m},
		}},
		"every worker is stuck after slow calls": {bursts: []Burst{
			{N: 8, Kind: Healthy, HandlerTime: 30 * s}, {At: m, N: 8, Kind: Healthy, HandlerTime: 2 * m},
		}},
		"more deferrals than may wait": {rabbitMQ: true, bursts: []Burst{
			{N: 10_500, Kind: Defers, HandlerTime: ms, Times: 1, Delay: 5 * s},
		}},
		"a shutdown without retries": {
			maxRetries: redeliver.NoRetries, bursts: []Burst{{N: 8, Kind: Healthy, HandlerTime: m}}, faults: deploys(1, s),
		},
		"a short delay behind slow handlers": {bursts: []Burst{
			{N: 72, Kind: Asks, HandlerTime: 3 * m, Times: 1, Delay: 2 * s},
		}},
		"rolling deploys in an outage": {
			maxRetries: 3, instances: 4, bursts: []Burst{
				{At: s, N: 1000, Kind: Healthy, HandlerTime: ms},
			}, faults: append(deploys(2, m), outage...),
		},
		"restarts during a long deferral": {
			bursts: []Burst{{N: 20, Kind: Defers, HandlerTime: ms, Times: 1, Delay: 15 * m}}, faults: deploys(6, m),
		},
		"a crash among slow failures": {delays: []time.Duration{5 * s, 30 * s, 2 * m}, bursts: []Burst{
			{At: 7 * s, N: 1, Kind: Crashes, HandlerTime: 20 * ms}, {At: s, N: 25, Kind: Bad, HandlerTime: 15 * s},
		}},
		"two crashes among slow handlers": {delays: []time.Duration{5 * s, 30 * s, 2 * m}, bursts: []Burst{
			{N: 30, Kind: Healthy, HandlerTime: 3 * m}, {At: 7 * s, N: 1, Kind: Crashes, HandlerTime: 2 * s}, {
				At: s, N: 1, Kind: Crashes, HandlerTime: 3 * m,
			},
		}},
		"last retries that wait for hours in two instances": {maxRetries: 1, instances: 2, rabbitMQ: true, bursts: []Burst{
			{At: 40 * s, N: 600, Kind: Bad, HandlerTime: 3 * m}, {At: 15 * m, N: 1, Kind: Healthy, HandlerTime: ms},
		}},
		"retries that wait for a day": {maxRetries: 1, strategy: "republish", rabbitMQ: true, bursts: []Burst{
			{At: 7 * s, N: 600, Kind: Bad, HandlerTime: 3 * m},
		}},
		"a new message among the retries of four instances": {
			instances: 4, faults: outage,
			bursts: []Burst{
				{At: 7 * s, N: 300, Kind: Healthy, HandlerTime: ms}, {At: 40 * s, N: 1, Kind: Healthy, HandlerTime: ms},
			},
		},
		"healthy messages after a kill in a flood": {faults: []Fault{{At: 20 * s, Kind: Kill}}, bursts: []Burst{
			{N: 1000, Kind: Bad, HandlerTime: ms},
			{At: 22 * s, N: 1, Kind: Healthy, HandlerTime: ms},
			{At: m, N: 1, Kind: Healthy, HandlerTime: ms},
		}},
		"healthy messages after a kill in an early flood": {faults: []Fault{{At: 3 * s, Kind: Kill}}, bursts: []Burst{
			{N: 1000, Kind: Bad, HandlerTime: 20 * ms}, {At: 4 * s, N: 1, Kind: Healthy, HandlerTime: ms},
		}},
		"slow jobs in four instances": {instances: 4, bursts: []Burst{{N: 32, Kind: Healthy, HandlerTime: m}}},
		"a restart while a slow job waits": {faults: deploys(1, 130*s), bursts: []Burst{
			{N: 1, Kind: Bad, HandlerTime: 30 * s}, {At: 132 * s, N: 5, Kind: Healthy, HandlerTime: ms},
		}},
		"a restart before a slow retry": {faults: deploys(1, 66*s), delays: []time.Duration{5 * s}, bursts: []Burst{
			{N: 1, Kind: Bad, HandlerTime: 30 * s}, {At: 75 * s, N: 5, Kind: Healthy, HandlerTime: ms},
		}},
		"a deploy with 200 waiting retries": {faults: deploys(1, 3*s), bursts: []Burst{
			{N: 200, Kind: Bad, HandlerTime: ms}, {At: 4 * s, N: 5, Kind: Healthy, HandlerTime: ms},
		}},
		"scaling after a quick reject": {instances: 4, scaleAt: 2 * s, bursts: []Burst{
			{N: 1, Kind: Invalid, HandlerTime: ms}, {At: s, N: 64, Kind: Healthy, HandlerTime: 10 * s},
		}},
		"slow jobs right behind quick ones": {instances: 4, scaleAt: 2 * s, bursts: []Burst{
			{N: 500, Kind: Healthy, HandlerTime: ms}, {N: 64, Kind: Healthy, HandlerTime: 10 * s},
		}},
		"a retry beside a bad tenant": {delays: []time.Duration{2 * s}, bursts: []Burst{
			{N: 100, Kind: Bad, HandlerTime: ms}, {At: 10 * s, N: 1, Kind: Flaky, Times: 2, HandlerTime: ms},
		}},
		"a short outage with one retry": {
			maxRetries: 1, delays: []time.Duration{s}, faults: []Fault{{Kind: Outage, Duration: 50 * s}},
			bursts: []Burst{{At: s, N: 300, Kind: Healthy, HandlerTime: ms}},
		},
		"a retry after an edit of the delays": {
			strategy: "republish", faults: []Fault{{Kind: Edit}}, bursts: []Burst{{At: s, N: 5, Kind: Bad, HandlerTime: ms}},
		},
		"a retry after half an hour": {bursts: []Burst{{N: 1, Kind: Asks, Times: 2, Delay: 30 * m, HandlerTime: ms}}},
		"other keys behind one that fails": {sequenced: true, maxRetries: 3, bursts: []Burst{
			{N: 100, Kind: Flaky, Times: 2, HandlerTime: ms, Key: "a"}, {N: 5, Kind: Healthy, HandlerTime: ms},
		}},
		"other keys behind many that fail once": {sequenced: true, bursts: []Burst{
			{N: 500, Kind: Flaky, Times: 1, HandlerTime: ms}, {N: 5, Kind: Healthy, HandlerTime: ms},
		}},
		"other keys behind many that fail": {sequenced: true, maxRetries: 3, bursts: []Burst{
			{N: 200, Kind: Bad, HandlerTime: ms}, {N: 5, Kind: Healthy, HandlerTime: ms},
		}},
	}
	all := map[string]Scenario{}
	for name, scene := range scenes {
		for _, on := range [][2]string{{"rabbitmq", "4.3"}, {"rabbitmq", "3.10"}, {"sqs"}, {"nats"}, {"redis"}, {"kafka"}} {
			hasHolds := on[1] != "" || on[0] == "kafka"
			if scene.sheds && on[1] == "" && on[0] != "kafka" {
				continue
			}
			if scene.rabbitMQ && on[1] == "" || !hasHolds && (scene.strategy != "" || scene.sequenced && on[0] != "sqs") {
				continue
			}
			topic := redelivertest.Topic{Broker: on[0], Strategy: scene.strategy, MaxRetries: scene.maxRetries, Delays: Simulated().Tiers}
			topic.Sequenced = scene.sequenced
			if scene.delays != nil {
				topic.Delays = scene.delays
			}
			if scene.strategy == "broker_delayed" {
				if on[1] != "4.3" {
					continue
				}
				topic.DelayMin, topic.DelayMax, topic.Delays = topic.Delays[0], topic.Delays[len(topic.Delays)-1], nil
				topic.QueueType = "quorum"
			}
			if topic.MaxRetries == 0 {
				topic.MaxRetries = 10
			}
			all[fmt.Sprintf("%s/%s%s", name, on[0], on[1])] = Scenario{
				Version: on[1], Topic: topic, Instances: max(1, scene.instances), Bursts: scene.bursts, Faults: scene.faults,
				ScaleAt: scene.scaleAt,
			}
		}
	}
	return all
}
