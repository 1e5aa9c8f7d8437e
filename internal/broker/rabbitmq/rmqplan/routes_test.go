package rmqplan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

func deadLettering(name, exchange, key string) rmqtopology.Queue {
	q := quorum(topology.Arguments{"x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": key})
	q.Name, q.Role = name, topology.RoleWork
	return q
}

// routesOf returns a vhost with the queues, and a hash exchange that routes to the queue "dlq".
func routesOf(queues ...rmqtopology.Queue) (*routes.Map, routes.SettingsOf) {
	m := routes.New(routes.VHost{
		Queues: queues, Exchanges: []routes.Exchange{{Name: "hash", Type: "x-consistent-hash"}},
		Bindings: []rmqtopology.Binding{{Source: "hash", Destination: "dlq", RoutingKey: "1"}},
	})
	return m, func(name string) topology.Arguments {
		return queues[slices.Index(QueueNames(queues), name)].Arguments
	}
}

func TestRoute(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ exchange, key, acknowledged, want string }{
		{"", "dlq", "", ""},
		{"", "other", WarningRoute, `Error[ignore_arguments]: Dead letters of queue "q" are lost|routes to no queue`},
		{"hash", "k", "", `Warning[ignore_arguments]: Dead letters of queue "q" may be lost|x-consistent-hash`},
		{"hash", "k", WarningRoute, ""},
	} {
		q := deadLettering("q", test.exchange, test.key)
		m, settings := routesOf(q, rmqtopology.Queue{Name: "dlq"})
		found := checkRoute("/", "dlq", q, m, settings).Unacknowledged([]string{test.acknowledged})
		expect(t, test.key, found, test.want)
	}
}

func TestBreaks(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		broken  routes.Break
		accepts bool
		want    string
	}{
		{routes.Break{To: "hold", Unpublishable: true}, true, `Error[hold_queues]: Retries do not reach hold queue "hold"`},
		{routes.Break{To: "hold", Certain: true}, true, "Error: Dead letters of queue|every retry"},
		{routes.Break{To: "dlq", Certain: true}, false, "Error: Dead letters of queue|allow_message_loss"},
		{routes.Break{To: "dlq", Certain: true}, true, ""},
		{routes.Break{To: "hold"}, false, "Warning: Dead letters of queue|To accept this"},
		{routes.Break{To: "hold"}, true, ""},
	} {
		var acknowledged []string
		if test.accepts {
			acknowledged = []string{WarningRoute}
		}
		spec := rmqtopology.Spec{DeadLetterQueue: "dlq", AllowMessageLoss: test.accepts}
		expect(t, fmt.Sprint(test), checkBreaks(spec, []routes.Break{test.broken}).Unacknowledged(acknowledged), test.want)
	}
}

func TestCycles(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ key, acknowledged, want string }{
		{"q", "", `Warning: Dead-lettering forms a cycle|through "q", "dlq".|["dead_letter_cycle"]`},
		{"q", WarningCycle, ""},
		{"other", "", ""},
	} {
		queues := []rmqtopology.Queue{deadLettering("q", "", "dlq"), deadLettering("dlq", "", test.key)}
		r := Resource{Objects: rmqtopology.Objects{Queues: queues[:1]}}
		m, settings := routesOf(queues...)
		found := r.checkRoutes(Facts{Policies: Fact[[]rmqtopology.Policy]{Known: true}}, m, settings)
		expect(t, test.key, found.Unacknowledged([]string{test.acknowledged}), test.want)
	}
}

func TestRoutesOfRetries(t *testing.T) {
	t.Parallel()
	hold := func(exchange string) Findings {
		q := deadLettering("h", exchange, "t")
		q.Role = topology.RoleHold
		m, settings := routesOf(q, rmqtopology.Queue{Name: "t"})
		return checkRoute("/", "", q, m, settings)
	}
	loop := func(ttl bool) Findings {
		q := deadLettering("q", "", "h")
		q.Role = topology.RoleWork
		q.Type = rmqtopology.Classic
		if ttl {
			q.Arguments["x-message-ttl"] = int64(1000)
		}
		spec := rmqtopology.Spec{Retry: topology.RetryPolicy{Strategy: topology.DeadLetterLoop}}
		r := Resource{Objects: rmqtopology.Objects{Queues: []rmqtopology.Queue{q}}, Spec: &spec}
		m, settings := routesOf(q, deadLettering("h", "", "q"))
		return r.checkRoutes(Facts{Policies: Fact[[]rmqtopology.Policy]{Known: true}}, m, settings)
	}
	byPolicy := func(key string) Findings {
		q := rmqtopology.Queue{Name: "p"}
		policies := []rmqtopology.Policy{{Name: "all", Pattern: "^p", Definition: topology.Arguments{key: ""}}}
		r := Resource{Objects: rmqtopology.Objects{Queues: []rmqtopology.Queue{q}}}
		m, settings := routesOf(deadLettering("p", "", "p"))
		return r.checkRoutes(Facts{Policies: Fact[[]rmqtopology.Policy]{policies, true}}, m, settings)
	}
	rules{
		`Warning: Dead-lettering forms a cycle|through "p".`: {byPolicy("dead-letter-exchange"), byPolicy("overflow")},

		`Error[ignore_arguments]: Messages of hold queue "h" are lost|reach queue "t"`: {hold("hash"), hold("")},
		`Warning: Dead-lettering forms a cycle|through "q", "h"`:                       {loop(true), loop(false)},
	}.check(t)
}
