package routes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func toQueue(source, key, queue string) rmqtopology.Binding {
	return rmqtopology.Binding{Source: source, RoutingKey: key, Destination: queue, DestinationType: rmqtopology.BindingToQueue}
}

// shop has a queue with a dead-letter queue, and the exchanges of kinds that a test adds.
func shop(more VHost) *Map {
	m := New(VHost{Queues: []rmqtopology.Queue{{Name: "jobs"}, {Name: "jobs_error"}}})
	m.Add(more)
	return m
}

func deadLettering(to string, more ...string) rmqtopology.Queue {
	args := topology.Arguments{rmqtopology.ArgQueueType: "classic", rmqtopology.ArgDeadLetterExchange: to}
	for _, key := range more {
		args[rmqtopology.ArgDeadLetterKey] = key
	}
	return rmqtopology.Queue{Name: "jobs", Type: rmqtopology.Classic, Arguments: args}
}

func TestDeadLetters(t *testing.T) {
	t.Parallel()
	dead := func(kind string, args topology.Arguments) []Exchange { return []Exchange{{"dead", kind, args}} }
	plain := rmqtopology.Queue{Name: "jobs", Type: rmqtopology.Classic, Arguments: topology.Arguments{}}
	policy := func(pattern string, definition topology.Arguments) []rmqtopology.Policy {
		return []rmqtopology.Policy{{Name: "p", Pattern: pattern, ApplyTo: "all", Definition: definition}}
	}
	for name, tc := range map[string]struct {
		queue             rmqtopology.Queue
		in                VHost
		certain, possible []string
		unknown           string
	}{
		"none":                        {queue: plain},
		"by name":                     {queue: deadLettering("", "jobs_error"), certain: []string{"jobs_error"}},
		"by the name of no queue":     {queue: deadLettering("", "jobs-error")},
		"by its own name":             {queue: deadLettering(""), certain: []string{"jobs"}},
		"no exchange":                 {queue: deadLettering("dead")},
		"an exchange without binding": {queue: deadLettering("dead"), in: VHost{Exchanges: dead("fanout", nil)}},
		"a fanout exchange": {
			queue: deadLettering("dead"), certain: []string{"jobs_error"},
			in: VHost{Exchanges: dead("fanout", nil), Bindings: []rmqtopology.Binding{toQueue("dead", "", "jobs_error")}},
		},
		"a binding with another key": {queue: deadLettering("dead", "jobs"), in: VHost{Exchanges: dead("direct", nil), Bindings: []rmqtopology.Binding{toQueue("dead", "job", "jobs_error")}}},
		"the key of its only binding": {
			queue: deadLettering("dead"), possible: []string{"jobs_error"}, unknown: "messages' original routing keys",
			in: VHost{Exchanges: append(dead("direct", nil), Exchange{"shop", "direct", nil}), Bindings: []rmqtopology.Binding{toQueue("dead", "new", "jobs_error"), toQueue("shop", "new", "jobs")}},
		},
		"both keys": {
			queue: deadLettering("dead"), certain: []string{"jobs_error"},
			in: VHost{Exchanges: append(dead("topic", nil), Exchange{"shop", "topic", nil}), Bindings: []rmqtopology.Binding{
				toQueue("dead", "new", "jobs_error"), toQueue("dead", "jobs", "jobs_error"), toQueue("shop", "new", "jobs"),
			}},
		},
		"a topic exchange that takes all": {
			queue: deadLettering("dead"), certain: []string{"jobs_error"},
			in: VHost{Exchanges: append(dead("topic", nil), Exchange{"shop", "topic", nil}), Bindings: []rmqtopology.Binding{toQueue("dead", "#", "jobs_error"), toQueue("shop", "new.*", "jobs")}},
		},
		"a plugin's exchange": {
			queue: deadLettering("dead"), possible: []string{"jobs_error"}, unknown: `exchange "dead" is of type "x-delayed-message"`,
			in: VHost{Exchanges: dead("x-delayed-message", nil), Bindings: []rmqtopology.Binding{toQueue("dead", "", "jobs_error")}},
		},
		"through another exchange": {
			queue: deadLettering("dead", "jobs"), certain: []string{"jobs_error"},
			in: VHost{Exchanges: append(dead("fanout", nil), Exchange{"more", "topic", nil}), Bindings: []rmqtopology.Binding{
				{Source: "dead", Destination: "more", DestinationType: rmqtopology.BindingToExchange}, toQueue("more", "*", "jobs_error"),
			}},
		},
		"an alternate exchange": {
			queue: deadLettering("dead", "jobs"), certain: []string{"jobs_error"},
			in: VHost{Exchanges: append(dead("direct", topology.Arguments{"alternate-exchange": "rest"}), Exchange{"rest", "fanout", nil}), Bindings: []rmqtopology.Binding{toQueue("rest", "", "jobs_error")}},
		},
		"an alternate exchange by policy": {
			queue: deadLettering("dead", "jobs"), certain: []string{"jobs_error"},
			in: VHost{
				Exchanges: append(dead("direct", nil), Exchange{"rest", "fanout", nil}), Bindings: []rmqtopology.Binding{toQueue("rest", "", "jobs_error")},
				Policies: policy("^dead$", topology.Arguments{"alternate-exchange": "rest"}),
			},
		},
		"an alternate exchange by a policy that nobody can read": {
			queue: deadLettering("dead", "jobs"), possible: []string{"jobs_error"}, unknown: `policy "p"`,
			in: VHost{
				Exchanges: append(dead("direct", nil), Exchange{"rest", "fanout", nil}), Bindings: []rmqtopology.Binding{toQueue("rest", "", "jobs_error")},
				Policies: policy("^(?!amq)", topology.Arguments{"alternate-exchange": "rest"}),
			},
		},
		"by policy": {
			queue: plain, certain: []string{"jobs_error"},
			in: VHost{Policies: policy("^jobs$", topology.Arguments{"dead-letter-exchange": "", "dead-letter-routing-key": "jobs_error"})},
		},
		"by its own policy": {
			queue: plain, certain: []string{"jobs_error"},
			in: VHost{Policies: []rmqtopology.Policy{{
				Name: "redeliver:jobs", Pattern: "^(jobs)$", ApplyTo: "queues", Priority: 1000,
				Definition: topology.Arguments{"dead-letter-exchange": "", "dead-letter-routing-key": "jobs_error"},
			}}},
		},
		"a policy for others": {queue: plain, in: VHost{Policies: policy("^orders$", topology.Arguments{"dead-letter-exchange": "", "dead-letter-routing-key": "jobs_error"})}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := shop(tc.in)
			route, dead := RouteOf(m.Settings(tc.queue, ""))
			var got Reached
			if dead {
				got = m.DeadLetters("jobs", route)
			}
			if !slices.Equal(got.Certain, tc.certain) || !slices.Equal(got.Possible, tc.possible) || !strings.Contains(got.Unknown, tc.unknown) || (tc.unknown == "") != (got.Unknown == "") {
				t.Errorf("by %+v: %+v", route, got)
			}
		})
	}
}

// TestWhatIsNotKnownIsPossible: whatever a message's key and headers, and whatever a plugin's rules, every queue that it
// reaches is named, and those that are certain it does reach.
func TestWhatIsNotKnownIsPossible(t *testing.T) {
	t.Parallel()
	r := testtier.Rand(t)
	for range testtier.Size(300, 5000) {
		v := randomVHost(r, 6, 8, 25)
		m := New(v)
		veiled := VHost{Exchanges: slices.Clone(v.Exchanges), Queues: v.Queues, Bindings: v.Bindings, Policies: v.Policies}
		veiled.Exchanges[r.IntN(6)].Type = "x-plugin"
		plugin := New(veiled)
		from, message := pick(r, names("e", 6)...), Message{Key: randomKey(r, "a", "b", ""), Headers: randomHeaders(r)}
		got := m.Publish(from, message)
		if len(got.Possible) > 0 || got.Unknown != "" {
			t.Fatalf("everything is known, and %+v from %s is %+v", message, from, got)
		}
		for what, vague := range map[string]Reached{
			"any key":     m.Publish(from, Message{AnyKey: true, Headers: message.Headers}),
			"any headers": m.Publish(from, Message{Key: message.Key, AnyHeaders: true}),
			"anything":    m.Publish(from, Message{AnyKey: true, AnyHeaders: true}),
			"a plugin":    plugin.Publish(from, message),
		} {
			named := slices.Concat(vague.Certain, vague.Possible)
			missing := slices.DeleteFunc(slices.Clone(got.Certain), func(q string) bool { return slices.Contains(named, q) })
			wrong := slices.DeleteFunc(slices.Clone(vague.Certain), func(q string) bool { return slices.Contains(got.Certain, q) })
			if len(missing)+len(wrong) > 0 || (len(vague.Possible) > 0) != (vague.Unknown != "") {
				t.Fatalf("%+v from %s reaches %q; with %s it is %+v, in %+v", message, from, got.Certain, what, vague, v)
			}
		}
	}
}

// BenchmarkDeadLetters asks where every queue of a vhost dead-letters to: all of them through one topic exchange.
func BenchmarkDeadLetters(b *testing.B) {
	for _, n := range []int{1000, 10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			v := VHost{Exchanges: []Exchange{{"dead", "topic", nil}}}
			for _, name := range names("orders-", n) {
				v.Queues = append(v.Queues,
					rmqtopology.Queue{Name: name, Type: rmqtopology.Classic, Arguments: topology.Arguments{rmqtopology.ArgDeadLetterExchange: "dead", rmqtopology.ArgDeadLetterKey: name + ".dead"}},
					rmqtopology.Queue{Name: name + "-dlq", Type: rmqtopology.Classic})
				v.Bindings = append(v.Bindings, toQueue("dead", name+".#", name+"-dlq"))
			}
			for b.Loop() {
				m := New(v)
				for _, q := range v.Queues {
					if route, dead := RouteOf(m.Settings(q, "")); dead && len(m.DeadLetters(q.Name, route).Certain) != 1 {
						b.Fatal(q.Name)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/queue")
		})
	}
}
