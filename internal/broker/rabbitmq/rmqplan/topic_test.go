package rmqplan

import (
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Each rule has a spec that it reports unless that is acknowledged, and the nearest specs that pass.
func TestTopic(t *testing.T) {
	t.Parallel()
	type spec = rmqtopology.Spec
	retry := func(strategy topology.Strategy, holdFrom time.Duration) topology.RetryPolicy {
		delays := []time.Duration{time.Minute}
		return topology.RetryPolicy{Strategy: strategy, MaxRetries: 3, HoldFrom: holdFrom, Delays: delays}
	}
	inPlace, republish := retry("", 0), retry(topology.Republish, time.Hour)
	check := func(s spec, acknowledged ...string) Findings {
		s.Topic = "t"
		return checkTopicSettings(s).Unacknowledged(acknowledged)
	}
	add := func(warning, want string, reported spec, passing ...spec) {
		expect(t, warning, check(reported), fmt.Sprintf(`%s|Topic "t" |[%q]`, want, warning))
		expect(t, warning+" acknowledged", check(reported, warning), "")
		for _, s := range passing {
			expect(t, "beside "+warning, check(s), "")
		}
	}
	add(WarningUnusedParkedQueue, `Warning[parked_queue]: Nothing is parked|queue "lot"|park = "publish"|redeliver's`,
		spec{ParkedQueue: "lot", Park: topology.ParkReject}, spec{ParkedQueue: "lot", Park: topology.ParkPublish},
		spec{Park: topology.ParkReject})
	add(WarningUnusedHoldQueues, "Warning[retry.hold_from]: No retry waits|hold_from 1h, but its longest delay is 1m",
		spec{Retry: retry(topology.Hybrid, time.Hour)}, spec{Retry: retry(topology.Hybrid, time.Minute)},
		spec{Retry: retry(topology.Hybrid, 0)}, spec{Retry: republish})
	add(WarningClassicInPlace, "Warning[retry.strategy]: Retries in place on a classic queue|all 3 retries|redeliver's",
		spec{QueueType: "classic", Retry: inPlace}, spec{QueueType: "classic", Retry: republish},
		spec{QueueType: "classic"}, spec{QueueType: "quorum", Retry: inPlace})
	add(WarningNoSpareDelivery, "Warning[delivery_limit]: No delivery is spare|to 13 or more|up to the new limit",
		spec{DeliveryLimit: 3, Retry: inPlace}, spec{DeliveryLimit: 4, Retry: inPlace},
		spec{DeliveryLimit: 3, Retry: inPlace, Sequenced: true})
	add(WarningForeignFailureQueue, `Warning[dead_letter_queue]: The queue looks like another|belong to topic "u"`,
		spec{DeadLetterQueue: "u-dlq"}, spec{DeadLetterQueue: "t-dlq", ParkedQueue: "lot"})
}

func TestTopicSources(t *testing.T) {
	t.Parallel()
	for want, depths := range map[string][]Depth{
		`Error: Queue "t" is still a dead-letter target|to it: "s"|Currently 5`: {{Text: "5", Known: true}},
		`Warning: Queue "t" is still|Apply refuses`:                             {{Text: "unknown"}},
		`Warning: Queue "t" is still|plan destroys`:                             nil,
	} {
		expect(t, "sources", Findings{checkTopicSources("/", "t", ActionDestroy, []string{"s"}, depths)}, want)
	}
}

func TestTopicInUse(t *testing.T) {
	t.Parallel()
	check := func(removal Removal, f TopicFacts) Findings {
		e := Edit{Removal: removal, Topic: &TopicEdit{Name: "t", OldName: "t"}}
		return e.Judge(EditFacts{Topic: f})
	}
	destroyed, replaced := Removal{Destroyed: true}, Removal{Replaced: true}
	idle := TopicFacts{Use: Use{Queue: "q", Consumers: 1}}
	busy := TopicFacts{Use: Use{Queue: "q", Consumers: 1, HasTraffic: true}}

	rules{
		`Warning: Topic "t" is in use|queue "q"|has 1 consumer.|moved block`: {
			check(destroyed, idle), check(destroyed, TopicFacts{}),
		},
		`Error: Topic "t" is in use|a minute without traffic`: {check(replaced, busy), check(replaced, idle)},
		`Error: Topic "t" needs queue "q"|from exchange "e"`: {
			check(Removal{}, TopicFacts{UnboundHold: &rmqtopology.Binding{Source: "e", Destination: "q"}}),
		},
	}.check(t)
}

func TestShardChange(t *testing.T) {
	t.Parallel()
	before := rmqtopology.Objects{
		Queues: []rmqtopology.Queue{{Name: "t-0"}}, Exchanges: []rmqtopology.Exchange{{Name: "hash"}},
	}
	inbound := []rmqtopology.Binding{{Source: "e", Destination: "hash"}}
	check := func(usage string, inbound []rmqtopology.Binding, edit func(*ShardChange)) Findings {
		s := ShardChange{WasSharded: true, Usage: usage, Exchange: "hash", Inbound: inbound}
		s.Change.Before = before
		edit(&s)
		err := s.Refuse()
		return newRefusal("", "").Because(err).When(err != nil)
	}
	rules{
		`Error|busy. Keys would move`: {
			check("busy", nil, func(*ShardChange) {}),
			check("", nil, func(*ShardChange) {}),
			check("busy", nil, func(s *ShardChange) { s.WasSharded = false }),
			check("busy", nil, func(s *ShardChange) { s.Change.After = before }),
			check("busy", nil, func(s *ShardChange) { s.Change.Options.Discard = true }),
		},
		`Error|stop using exchange "hash"|exchange "e"`: {
			check("", inbound, func(*ShardChange) {}),
			check("", inbound, func(s *ShardChange) { s.Own = inbound }),
			check("", inbound, func(s *ShardChange) { s.Change.After.Exchanges = before.Exchanges }),
			check("", inbound, func(s *ShardChange) { s.Change.Options.Discard = true }),
		},
	}.check(t)
}
