package consumersearch

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// The last attempts begin to wait after 15 minutes, and may wait for 45, which is beyond RabbitMQ's consumer timeout.
func TestALongOutageNeedsNoReplay(t *testing.T) {
	t.Parallel()
	const s, m = time.Second, time.Minute
	type topic = redelivertest.Topic
	for name, base := range map[string]Scenario{
		"quorum":           {Version: "4.3", Topic: topic{Broker: "rabbitmq"}},
		"counted requeues": {Version: "3.10", Topic: topic{Broker: "rabbitmq"}},
		"classic":          {Version: "4.3", Topic: topic{Broker: "rabbitmq", Convention: "shove", QueueType: "classic"}},
		"republish":        {Version: "4.3", Topic: topic{Broker: "rabbitmq", Strategy: "republish"}},
		"sequenced":        {Version: "4.3", Topic: topic{Broker: "rabbitmq", Sequenced: true}},
		"sqs":              {Topic: topic{Broker: "sqs"}},
		"fifo":             {Topic: topic{Broker: "sqs", Sequenced: true}},
		"nats":             {Topic: topic{Broker: "nats"}},
		"redis":            {Topic: topic{Broker: "redis"}},
		"kafka":            {Topic: topic{Broker: "kafka"}},
	} {
		base.Topic.MaxRetries = 3
		base.Topic.Delays = []time.Duration{5 * m}
		base.Instances = 1

		outage, poison := base, base
		outage.Faults = []Fault{{Kind: Outage, Duration: 44 * m}}
		outage.Bursts = []Burst{{At: s, N: 100, Kind: Healthy, HandlerTime: ms}}
		poison.Bursts = []Burst{{At: s, N: 100, Kind: Bad, HandlerTime: ms}}
		replicas := poison
		replicas.Instances = 2
		replicas.Bursts = []Burst{{At: s, N: 200, Kind: Bad, HandlerTime: ms}}

		for kind, scene := range map[string]Scenario{"outage": outage, "poison": poison, "replicas": replicas} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				check(t, simulation{Scenario: scene})
			})
		}
	}
}

// A requeue would take these messages over the queue's limit, so their wait ends before the consumer timeout.
func TestALastAttemptPrecedesALowDeliveryLimit(t *testing.T) {
	t.Parallel()
	s := Scenario{
		Version: "3.10", DeliveryLimit: 3, Instances: 1,
		Topic:  redelivertest.Topic{Broker: "rabbitmq", MaxRetries: 3, Delays: []time.Duration{5 * time.Minute}},
		Bursts: []Burst{{N: 100, Kind: Bad, HandlerTime: ms}},
	}
	r := simulate(t, simulation{Scenario: s})
	if len(r.violations) > 0 {
		t.Error(Describe(s, r.violations))
	}
	for _, e := range r.entries {
		if len(e.timeouts) > 0 {
			t.Fatalf("%s was requeued at %v", e.id, e.timeouts)
		}
	}
}

// A lost connection would reset the retry count on a classic queue, so the message would never end.
func TestProbesThatHangStayWithinTheConsumerTimeout(t *testing.T) {
	t.Parallel()
	check(t, simulation{seed: 23, Scenario: Scenario{
		Version: "4.0", Instances: 1,
		Topic: redelivertest.Topic{
			Broker: "rabbitmq", Convention: "shove", QueueType: "classic", Strategy: "in_place",
			MaxRetries: 10, Delays: Simulated().Tiers,
		},
		Bursts: []Burst{
			{At: 7 * time.Second, N: 10, Kind: Bad, HandlerTime: 3 * time.Minute},
			{At: time.Second, N: 1, Kind: Hangs},
		},
	}})
}

// These brokers do not count a requeue, so last attempts wait without their messages.
func TestLastAttemptsFillNoConsumer(t *testing.T) {
	t.Parallel()
	const s, m, size = time.Second, time.Minute, 256 << 10

	for broker, version := range map[string]string{"rabbitmq": "4.3", "kafka": ""} {
		topic := redelivertest.Topic{Broker: broker, MaxRetries: 3, Delays: []time.Duration{5 * m}}
		outage := Scenario{
			Version: version, Topic: topic, Instances: 1, Faults: []Fault{{Kind: Outage, Duration: 44 * m}},
			Bursts: []Burst{{At: s, N: 600, Kind: Healthy, HandlerTime: ms, Size: size}},
		}
		poison := Scenario{Version: version, Topic: topic, Instances: 1, Bursts: []Burst{
			{At: s, N: 600, Kind: Bad, HandlerTime: ms, Size: size}, {At: 25 * m, N: 1, Kind: Healthy, HandlerTime: ms},
		}}
		onlyPoison := poison
		onlyPoison.Bursts = poison.Bursts[:1]

		for kind, scene := range map[string]Scenario{"outage": outage, "poison": poison, "only poison": onlyPoison} {
			t.Run(broker+"/"+kind, func(t *testing.T) {
				t.Parallel()
				check(t, simulation{Scenario: scene})
			})
		}
	}
}
