package rmqtopology

import (
	"fmt"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The expected values are AceMQ's, from tests/fixtures/contract-fixtures.json in
// github.com/AceMQ-Company/acemq-python-amqp at 06140be. Its file states a queue's type apart from the arguments.
func TestAceMQFixtureTopology(t *testing.T) {
	t.Parallel()
	s := Spec{
		Identity:   Identity{Topic: "orders.new", Convention: topology.AceMQ},
		HoldDelays: topologytest.Durations(t, "500ms 1s 30s 40s 80s 90s 160s 5m 2h"),
		Retry:      topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 9},
		Bindings:   []Binding{{Source: "orders", RoutingKey: "order.*"}},
	}
	s.DeadLetterQueue, s.ParkedQueue = s.DeadLetterQueueName(), s.ParkedQueueName()
	objects, err := s.Build()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, x := range objects.Exchanges {
		got = append(got, fmt.Sprintf("exchange %s %s", x.Name, x.Type))
	}
	for _, b := range objects.Bindings {
		got = append(got, fmt.Sprintf("binding %s -> %s (%s)", b.Source, b.Destination, b.RoutingKey))
	}
	for _, q := range objects.Queues {
		if declared := fmt.Sprint(q.Arguments[ArgQueueType]); declared != string(q.Type) {
			t.Errorf("%s is declared as %s", q.Name, declared)
		}
		delete(q.Arguments, ArgQueueType)
		got = append(got, fmt.Sprintf("%s %s %v", q.Type, q.Name, q.Arguments))
	}

	want := []string{
		"exchange acemq.dlx direct",
		"exchange acemq.retry direct",
		"binding orders -> orders.new (order.*)",
		"binding acemq.retry -> orders.new (orders.new)",
		"binding acemq.dlx -> orders.new.dlq (orders.new.dlq)",
		"binding acemq.dlx -> orders.new.parked (orders.new.parked)",
		"quorum orders.new map[x-dead-letter-exchange:acemq.dlx x-dead-letter-routing-key:orders.new.dlq]",
		"classic orders.new.dlq map[]",
		"classic orders.new.parked map[]",
	}
	for ending, ttl := range map[string]int{
		"500ms": 500, "1s": 1000, "30s": 30_000, "40s": 40_000, "80s": 80_000, "90s": 90_000, "160s": 160_000,
		"5m": 300_000, "2h": 7_200_000,
	} {
		want = append(want, fmt.Sprintf("classic orders.new.retry.%s "+
			"map[x-dead-letter-exchange:acemq.retry x-dead-letter-routing-key:orders.new x-message-ttl:%d]",
			ending, ttl))
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf(" got %q\nwant %q", got, want)
	}
}
