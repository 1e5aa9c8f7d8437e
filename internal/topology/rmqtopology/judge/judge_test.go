package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

type args = topology.Arguments

const (
	work = topology.RoleWork
	hold = topology.RoleHold
	dead = topology.RoleDeadLetter
	low  = int64(3)
	high = int64(8_000_000)
)

func under(definition args) rmqtopology.Surroundings {
	policy := rmqtopology.Policy{Name: "p", Pattern: "q", Definition: definition}
	return rmqtopology.Surroundings{Version: "4.3.6", Policies: []rmqtopology.Policy{policy}}
}

func TestPoliciesOnCustomQueues(t *testing.T) {
	t.Parallel()
	spec := rmqtopology.Spec{Retry: topology.RetryPolicy{MaxRetries: 5, Delays: []time.Duration{time.Minute}}}

	for _, test := range []struct {
		role   topology.Role
		policy args
		want   string
	}{
		{dead, args{"message-ttl": high}, "policy:p:message-ttl=8000000"},
		{dead, args{"max-length": high}, "policy:p:max-length=8000000"},
		{dead, args{"max-length": high, "overflow": "reject-publish"}, ""},
		{dead, args{"delivery-limit": int64(-1)}, ""},
		{hold, args{"expires": high}, "policy:p:expires=8000000"},
		{hold, args{"dead-letter-exchange": "", "dead-letter-routing-key": "k"}, ""},
		{work, args{"message-ttl": high}, "policy:p:message-ttl=8000000"},
		{work, args{"message-ttl": high, "dead-letter-exchange": "x"}, ""},
		{work, args{"delivery-limit": low, "dead-letter-exchange": "x"}, "policy:p:delivery-limit=3"},
		{work, args{"delivery-limit": int64(5), "dead-letter-exchange": "x"}, ""},
		{work, args{"delivery-limit": int64(5)}, "policy:p:delivery-limit=5"},
		{work, args{"consumer-timeout": int64(60_000)}, "policy:p:consumer-timeout=60000"},
		{work, args{"consumer-timeout": high}, ""},
	} {
		q := Queue{Spec: &spec, Around: under(test.policy)}
		q.Queue = rmqtopology.Queue{Role: test.role, Name: "q", Type: rmqtopology.Quorum, Custom: true}

		got := ""
		harmful, _ := q.PolicyEffects()
		for _, e := range harmful {
			got += e.Hazard("q").ID()
		}
		if got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestDelayByPolicy(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: delays by policy")
	for want, policy := range map[string]args{
		"":                          {"message-ttl": int64(1000)},
		"policy:p:message-ttl=2000": {"message-ttl": int64(2000)},
		"hold_without_ttl:q":        nil,
	} {
		q := Queue{Queue: rmqtopology.Queue{Role: hold, Name: "q", Delay: time.Second}, Around: under(policy)}

		got := ""
		for _, h := range q.DelayByPolicy() {
			examples.Add(h)
			got += h.ID()
		}
		if got != want {
			t.Errorf("%v: got %q, want %q", policy, got, want)
		}
	}
}

func TestUnstatedSettings(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: settings that a manifest does not state")
	for _, test := range []struct {
		role       topology.Role
		convention topology.Convention
		live       args
		want       string
	}{
		{dead, topology.Redeliver, args{"x-message-ttl": high}, "deletes the dead letters"},
		{dead, topology.Redeliver, args{"x-message-ttl": high, "x-dead-letter-exchange": "archive"}, ""},
		{dead, topology.Redeliver, args{"x-max-length": high}, "deletes its oldest ones"},
		{dead, topology.Redeliver, args{"x-max-length": high, "x-overflow": "reject-publish"}, ""},
		{dead, topology.Redeliver, args{"x-max-length": low, "x-overflow": "reject-publish"}, "refuses new"},
		{hold, topology.Redeliver, args{"x-max-length": low, "x-overflow": "reject-publish"}, "refuses new"},
		{dead, topology.Custom, args{"x-expires": high}, `deletes queue "q"`},
		{dead, topology.Custom, args{"x-queue-type": "quorum"}, ""},
	} {
		q := Queue{Convention: test.convention, Around: under(nil)}
		q.Queue = rmqtopology.Queue{Role: test.role, Name: "q", Custom: test.convention == topology.Custom}
		live := rmqtopology.LiveQueue{Name: "q", Type: rmqtopology.Quorum, Durable: true, Arguments: test.live}
		differences, _ := q.Drift(test.convention, live, nil, "")

		hazards, _ := q.Unstated(live, differences)
		examples.Add(hazards...)
		if len(hazards) > 0 != (test.want != "") || len(hazards) > 0 && !strings.Contains(hazards[0].Effect, test.want) {
			t.Errorf("%+v: got %v", test, hazards)
		}
	}
}

// The plan and verify must accept a hazard by the same name.
func TestACopiedLimitIsAHazardOfItsPolicy(t *testing.T) {
	t.Parallel()
	q := Queue{Convention: topology.Redeliver, Around: under(args{"max-length": high})}
	q.Queue = rmqtopology.Queue{Role: dead, Name: "q"}
	own := rmqtopology.Policy{
		Name: rmqtopology.OwnPolicyName("q"), Pattern: "^q$", ApplyTo: "queues", Priority: 1,
		Definition: args{"max-length": high, "message-ttl": high},
	}
	q.Around.Policies = append(q.Around.Policies, own)

	hazards, _ := q.Unstated(rmqtopology.LiveQueue{Name: "q", Type: rmqtopology.Quorum, Durable: true}, nil)
	if len(hazards) != 1 || hazards[0].ID() != "policy:p:max-length=8000000" {
		t.Errorf("got %v", hazards)
	}
}

func TestCopies(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: copies")
	objects, err := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: "t"},
		DeadLetterQueue: "t-dlq",
		HoldDelays:      []time.Duration{time.Second, 2 * time.Second},
		Retry:           topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 2},
		Bindings:        []rmqtopology.Binding{{Source: "events", RoutingKey: "order.*"}},
	}.Build()
	if err != nil {
		t.Fatal(err)
	}

	exchanges := []routes.Exchange{
		{Name: "events", Type: "topic"}, {Name: "t-retry", Type: "direct"}, {Name: "mirror", Type: "fanout"},
	}
	mirror := rmqtopology.Binding{Source: "events", Destination: "mirror", DestinationType: "exchange", RoutingKey: "#"}

	for _, test := range []struct{ source, key, queue, want string }{
		{"events", "order.*", "t-hold-1s", "handle the message at least twice"},
		{"events", "*.paid", "t-hold-1s", `key "order.paid"`},
		{"events", "later.order.*", "t-hold-1s", ""},
		{"events", "order.paid", "t-dlq", "stored as a failed message"},
		{"events", "#", "t", ""},
		{"mirror", "", "t-hold-1s", "at least twice"},
		{"t-retry", "t-hold-2s", "t-hold-1s", "at least twice"},
		{"t-retry", "t-hold-9s", "t-hold-1s", ""},
		{"t-retry", "t-dlq", "t", "stored as a failed message"},
		{"t-retry", "t-dlq", "monitor", ""},
	} {
		added := rmqtopology.Binding{Source: test.source, Destination: test.queue, RoutingKey: test.key}
		bindings := append(slices.Clone(objects.Bindings), mirror, added)
		topic := Topic{Objects: objects, Routes: routes.New(routes.VHost{Exchanges: exchanges, Bindings: bindings})}

		examples.Add(topic.Copies()...)
		switch copies := topic.Copies(); {
		case test.want == "" && len(copies) == 0:
		case test.want == "" || len(copies) != 1 || !strings.Contains(copies[0].Problem(), test.want):
			t.Errorf("%+v: got %v", test, copies)
		}
	}
}

func TestSource(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kind, key string
		want      int
	}{{"direct", "order.*", 1}, {"direct", "order#1", 0}, {"topic", "order.*", 0}} {
		live := rmqtopology.ExchangeProperties{Type: test.kind, Durable: true}
		if got := Source("4.3.6", rmqtopology.Binding{RoutingKey: test.key}, live); len(got) != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
