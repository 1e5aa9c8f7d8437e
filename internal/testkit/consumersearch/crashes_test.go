package consumersearch

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// Five of 40 messages crash the process. SQS's redrive is left out: it is an exception in docs/guarantees.md.
func TestSeveralCrashesSpareTheirNeighbours(t *testing.T) {
	t.Parallel()
	var bursts []Burst
	for range 5 {
		bursts = append(bursts, Burst{N: 7, Kind: Healthy, HandlerTime: 200 * ms})
		bursts = append(bursts, Burst{N: 1, Kind: Crashes, HandlerTime: ms})
	}

	for _, on := range []struct{ broker, version, via string }{
		{broker: "rabbitmq", version: "4.3"},
		{broker: "rabbitmq", version: "3.10"},
		{broker: "sqs", via: "send"},
		{broker: "nats"},
		{broker: "redis"},
		{broker: "kafka"},
	} {
		t.Run(on.broker+on.version, func(t *testing.T) {
			t.Parallel()
			topic := redelivertest.Topic{Broker: on.broker, DeadLetterVia: on.via, MaxRetries: 10, Delays: Simulated().Tiers}
			check(t, simulation{Scenario: Scenario{Version: on.version, Topic: topic, Instances: 1, Bursts: bursts}})
		})
	}
}
