package consumersearch

import (
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestSequencedTopics(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	const s = time.Second
	var deploys []Fault
	for i := range 6 {
		deploys = append(deploys, Fault{At: time.Duration(1+60*i) * s, Kind: Deploy})
	}
	behind := func(head Burst, successors int, handlerTime time.Duration) (bursts []Burst) {
		for _, key := range []string{"a", "b", "c"} {
			head.N, head.Key, head.HandlerTime = max(1, head.N), key, ms
			bursts = append(bursts, head, Burst{N: successors, Kind: Healthy, HandlerTime: handlerTime, Key: key})
		}
		return bursts
	}
	waits := Burst{Kind: Asks, Times: 1000, Delay: 5 * time.Minute}
	severalWait := waits
	severalWait.N = 8
	others := Burst{N: 5, Kind: Healthy, HandlerTime: ms}
	scenes := map[string]Scenario{
		"a failing key almost fills the window": {Instances: 1, Bursts: []Burst{
			{N: fixedWindow - 1, Kind: Flaky, Times: 2, HandlerTime: ms, Key: "a"}, others,
		}},
		"deploys while keys wait":      {Instances: 10, Faults: deploys, Bursts: behind(waits, 15, ms)},
		"deploys while many wait":      {Instances: 10, Faults: deploys, Bursts: behind(severalWait, 15, ms)},
		"deploys with a full window":   {Instances: 10, Faults: deploys, Bursts: behind(waits, 200, 20*ms)},
		"deploys with slow successors": {Instances: 10, Faults: deploys, Bursts: behind(waits, 65, s)},
		"deploys under a low limit":    {Instances: 10, Faults: deploys, Bursts: behind(waits, 15, ms), DeliveryLimit: 6},
		"deploys while a key is behind": {Instances: 10, Faults: deploys, Bursts: []Burst{
			{N: 300, Kind: Healthy, HandlerTime: s, Key: "a"},
		}},
		"a backlog of large messages": {Instances: 1, Bursts: []Burst{
			{N: 400, Kind: Healthy, HandlerTime: 300 * ms, Size: 1 << 20},
		}},
	}
	for name, scene := range scenes {
		for _, on := range [][3]string{
			{"rabbitmq", "3.10"}, {"rabbitmq", "4.3"}, {"sqs", "", "redrive"}, {"sqs", "", "send"}, {"kafka"},
		} {
			if on[1] == "" && (scene.DeliveryLimit > 0 || scene.Bursts[0].Size > 0) {
				continue
			}
			t.Run(fmt.Sprint(name, "/", on[0], on[1], on[2]), func(t *testing.T) {
				t.Parallel()
				scene := scene
				scene.Version, scene.Topic = on[1], redelivertest.Topic{
					Broker: on[0], Sequenced: true, MaxRetries: 5, Delays: Simulated().Tiers, DeadLetterVia: on[2],
				}
				if violations := simulate(t, simulation{Scenario: scene}).violations; len(violations) > 0 {
					t.Error(Describe(scene, violations))
				}
			})
		}
	}
}
