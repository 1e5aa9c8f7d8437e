package brokers

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func TestRedeploy(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "All brokers: redeploys")
	type (
		rmqSpec = rmqtopology.Spec
		sqsSpec = sqstopology.Spec
	)
	must := func(m topology.Manifest, err error) topology.Manifest {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	retry := topology.RetryPolicy{MaxRetries: 2, Delays: []time.Duration{time.Second}}
	rmq := func(change func(*rmqSpec)) topology.Manifest {
		s := rmqSpec{Identity: rmqtopology.Identity{Topic: "orders"}, DeadLetterQueue: "dead", Retry: retry}
		change(&s)
		return must(s.Manifest())
	}
	sqs := func(change func(*sqsSpec)) topology.Manifest {
		s := sqsSpec{Identity: sqstopology.Identity{Topic: "orders", Region: "eu-central-1", Account: "123456789012"}, DeadLetterQueue: "dead", Retry: retry}
		change(&s)
		return must(s.Manifest())
	}
	ladder := func(c topology.Convention, strategy topology.Strategy, delays ...time.Duration) topology.Manifest {
		return rmq(func(s *rmqSpec) {
			s.Convention, s.HoldDelays, s.Retry = c, delays, topology.RetryPolicy{Strategy: strategy, MaxRetries: 1}
		})
	}
	typed := func(kind topology.QueueType) topology.Manifest {
		return rmq(func(s *rmqSpec) { s.Convention, s.QueueType = topology.RabbitKit, kind })
	}
	argument := func(key string, value int) topology.Manifest {
		return rmq(func(s *rmqSpec) { s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {key: value}} })
	}
	inPlace, queue := rmq(func(*rmqSpec) {}), sqs(func(*sqsSpec) {})
	republish := ladder("", topology.Republish, time.Second)
	paused := func(m topology.Manifest) topology.Manifest { m.Paused = true; return m }
	const (
		none   = topology.RedeployNotNeeded
		after  = topology.RedeployAfterApply
		before = topology.RedeployBeforeApply
		stop   = topology.RedeployStopFirst
	)
	for name, test := range map[string]struct {
		old, changed topology.Manifest
		// order is for the change, and reverse for undoing it.
		order, reverse topology.RedeployOrder
		says           string
	}{
		"nothing":        {inPlace, inPlace, none, none, ""},
		"pause":          {inPlace, paused(inPlace), after, after, "need only the new manifest"},
		"bounded pause":  {inPlace, paused(argument(rmqtopology.ArgMaxLength, 9)), after, after, "x-max-length = 9"},
		"binding":        {inPlace, rmq(func(s *rmqSpec) { s.Bindings = []rmqtopology.Binding{{Source: "shop"}} }), none, none, ""},
		"length limit":   {inPlace, argument(rmqtopology.ArgMaxLength, 9), none, none, ""},
		"delivery limit": {inPlace, rmq(func(s *rmqSpec) { s.DeliveryLimit = 70 }), none, none, ""},
		"more retries":   {inPlace, rmq(func(s *rmqSpec) { s.Retry.MaxRetries = 5 }), after, after, "old settings"},
		"many retries":   {inPlace, rmq(func(s *rmqSpec) { s.Retry.MaxRetries = 60 }), after, before, "expect 60 retries, and the queue allows 50"},
		"broker delays": {inPlace, rmq(func(s *rmqSpec) {
			s.Retry = topology.RetryPolicy{Strategy: topology.BrokerDelayed, MaxRetries: 2, DelayMin: time.Second, DelayMax: time.Minute}
		}), after, before, "expect the broker to delay"},
		"classic":         {typed(rmqtopology.Quorum), typed(rmqtopology.Classic), before, after, "expect the queue to count"},
		"shorter timeout": {inPlace, argument(rmqtopology.ArgConsumerTimeout, 60_000), before, after, "consumer timeout of 1m"},
		"republish":       {inPlace, republish, after, before, "write permissions"},
		"added tier":      {republish, ladder("", topology.Republish, time.Second, time.Minute), after, before, `"orders-hold-60s"`},
		"replaced tier":   {republish, ladder("", topology.Republish, time.Minute), after, after, "in memory"},
		"unused ladder":   {ladder("", topology.InPlace, time.Second), ladder("", topology.InPlace, time.Minute), after, after, "old settings"},
		"longer tier":     {ladder(topology.RabbitKit, topology.Republish, time.Second), ladder(topology.RabbitKit, topology.Republish, time.Minute), after, before, "shorter delay"},
		"parking":         {inPlace, rmq(func(s *rmqSpec) { s.ParkedQueue, s.Park = "parked", topology.ParkPublish }), after, before, `"parked"`},
		"sequenced":       {inPlace, rmq(func(s *rmqSpec) { s.Sequenced = true }), after, after, "old settings"},
		"renamed":         {inPlace, rmq(func(s *rmqSpec) { s.Topic = "sales" }), stop, stop, "wrong queues"},
		"another broker":  {inPlace, queue, stop, stop, "wrong queues"},
		"SQS delay":       {queue, sqs(func(s *sqsSpec) { s.Delay = time.Second }), none, none, ""},
		"SQS visibility":  {queue, sqs(func(s *sqsSpec) { s.VisibilityTimeout = time.Hour }), after, after, "old settings"},
		"SQS retries":     {queue, sqs(func(s *sqsSpec) { s.Retry.MaxRetries = 0 }), before, after, "expect 2 retries, and the queue allows 0"},
		"SQS retention":   {queue, sqs(func(s *sqsSpec) { s.Retention = time.Hour }), before, after, "retention of 1h"},
		"SQS sends":       {queue, sqs(func(s *sqsSpec) { s.DeadLetterVia = sqstopology.ViaSend }), after, after, "write permissions"},
		"SQS without DLQ": {queue, sqs(func(s *sqsSpec) { s.DeadLetterQueue, s.AllowMessageLoss = "", true }), before, after, "expect the queue to dead-letter"},
	} {
		examples.Add(redeployExample(All.Redeploy(test.old, test.changed))...)
		if got := All.Redeploy(test.old, test.changed); got.Order != test.order ||
			!strings.Contains(got.Advice(), test.says) {
			t.Errorf("%s: got %+v, want %q with %q", name, got, test.order, test.says)
		}
		if got := All.Redeploy(test.changed, test.old); got.Order != test.reverse {
			t.Errorf("%s, undone: got %+v, want %q", name, got, test.reverse)
		}
	}
}

func TestRedeployAtAnotherEndpoint(t *testing.T) {
	t.Parallel()
	manifest := func(account, endpoint string) topology.Manifest {
		m, err := sqstopology.Spec{
			Identity:        sqstopology.Identity{Topic: "orders", Region: "eu-west-1", Account: account},
			DeadLetterQueue: "dead", DeadLetterVia: sqstopology.ViaSend, ParkedQueue: "parked", Endpoint: endpoint,
		}.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	before := manifest("111111111111", "http://127.0.0.1:1")
	after := manifest("111111111111", "http://127.0.0.1:2")

	got := All.Redeploy(before, after)
	if got.Order != topology.RedeployAfterApply || !strings.Contains(got.Advice(), "same work queue") ||
		strings.Contains(got.Advice(), "permissions") {
		t.Errorf("another endpoint: %+v", got)
	}
	if All.SameSubscription(before, after) {
		t.Error("a consumer that follows its manifest would keep the old URLs")
	}

	got = All.Redeploy(before, manifest("222222222222", "http://127.0.0.1:1"))
	if got.Order != topology.RedeployStopFirst || strings.Contains(got.Advice(), "same work queue") {
		t.Errorf("another account: %+v", got)
	}
}

// A read-only consumer of an earlier release does not start with a manifest that parks.
func TestRedeployWhenParkingBegins(t *testing.T) {
	t.Parallel()
	manifest := func(strategy topology.Strategy, park topology.ParkMode) topology.Manifest {
		t.Helper()
		m, err := rmqtopology.Spec{
			Identity: rmqtopology.Identity{Topic: "orders"}, DeadLetterQueue: "dead", DeadLetterVia: rmqtopology.ViaPublish,
			ParkedQueue: "parked", Park: park, HoldDelays: []time.Duration{time.Minute},
			Retry: topology.RetryPolicy{Strategy: strategy, MaxRetries: 1},
		}.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	rejects := manifest(topology.InPlace, topology.ParkReject)
	parks := manifest(topology.InPlace, "")

	got := All.Redeploy(rejects, parks)
	if !strings.Contains(got.Title, "Read-only") || !strings.Contains(got.Advice(), `or set park = "reject"`) {
		t.Errorf("got %+v", got)
	}

	for name, change := range map[string][2]topology.Manifest{
		"parking ends":           {parks, rejects},
		"consumers write anyway": {manifest(topology.Hybrid, topology.ParkReject), manifest(topology.Hybrid, "")},
	} {
		if got := All.Redeploy(change[0], change[1]); strings.Contains(strings.ToLower(got.Title+got.Advice()), "read-only") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
