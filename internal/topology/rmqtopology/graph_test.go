package rmqtopology

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestMermaid(t *testing.T) {
	t.Parallel()
	with := func(c topology.Convention, f func(*Spec)) topology.Manifest {
		s := plain(t, c)
		f(&s)
		return manifestOf(t, s)
	}
	for name, m := range map[string]topology.Manifest{
		"redeliver_in_place": with(topology.Redeliver, func(s *Spec) {
			s.HoldDelays, s.Retry.Delays = nil, s.HoldDelays
			s.Bindings = []Binding{{Source: "shop.events", RoutingKey: "order.*"}, {Source: "audit", Arguments: topology.Arguments{"x-match": "all"}}}
		}),
		"redeliver_hybrid":         with(topology.Redeliver, func(s *Spec) { s.Retry.Strategy, s.Park = topology.Hybrid, topology.ParkPublish }),
		"redeliver_republish":      with(topology.Redeliver, func(s *Spec) { s.Retry.Strategy = topology.Republish }),
		"redeliver_broker_delayed": with(topology.Redeliver, brokerDelayed),
		"redeliver_no_dead_end": with(topology.Redeliver, func(s *Spec) {
			s.DeadLetterQueue, s.ParkedQueue, s.AllowMessageLoss, s.HoldDelays, s.Retry = "", "", true, nil, topology.RetryPolicy{}
		}),
		"shove_republish":     with(topology.Shove, func(s *Spec) { s.Retry.Strategy = topology.Republish }),
		"redeliver_sequenced": with(topology.Redeliver, sequenced),
		"shove_sequenced": with(topology.Shove, func(s *Spec) {
			sequenced(s)
			s.Bindings = []Binding{{Source: "shop.events", RoutingKey: "order.*"}}
		}),
		"acemq_republish": with(topology.AceMQ, func(s *Spec) { s.Retry.Strategy = topology.Republish }),
		"rabbitkit":       with(topology.RabbitKit, func(*Spec) {}),
		"queuey":          with(topology.Queuey, func(*Spec) {}),
		"odd_names": with(topology.Redeliver, func(s *Spec) {
			s.Topic = "a\"b]c#d;e`f|g{h}<br/>&amp;\ti%%j:::k-->l\\n ü 注文 🛒"
			s.DeadLetterQueue, s.ParkedQueue = "style a:#fff;", "end"
			s.Bindings = []Binding{{Source: "click e", RoutingKey: "line\nbreak"}}
		}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text := own.Draw(m).Mermaid()
			if again := own.Draw(m).Mermaid(); again != text {
				t.Error("two pictures of one manifest differ")
			}
			topologytest.Golden(t, filepath.Join("..", "testdata", "graph", name+".mmd"), []byte(text))
			topologytest.CheckMermaid(t, text)
		})
	}
}

func TestDOT(t *testing.T) {
	t.Parallel()
	odd := plain(t, topology.Redeliver)
	odd.Topic = "a\"b]c\\d;e&f\tü\u200b"
	odd.DeadLetterQueue, odd.ParkedQueue = "x -> y", "}"
	acemq := plain(t, topology.AceMQ)
	acemq.Retry.Strategy = topology.Republish
	second := acemq
	second.Topic = "mails"
	second.DeadLetterQueue, second.ParkedQueue = second.DeadLetterQueueName(), second.ParkedQueueName()
	for name, manifests := range map[string][]topology.Manifest{
		"odd_names": {manifestOf(t, odd)}, "two_topics": {manifestOf(t, acemq), manifestOf(t, second)},
	} {
		text := own.Draw(manifests...).DOT()
		topologytest.Golden(t, filepath.Join("..", "testdata", "graph", name+".dot"), []byte(text))
		for line := range strings.Lines(text) {
			if !dotLine.MatchString(strings.TrimSuffix(line, "\n")) {
				t.Errorf("%s: line %q may be read as something else", name, line)
			}
		}
	}
}

// dotLine is every line that a picture may have: in quotes, a quote and a backslash are escaped.
var dotLine = regexp.MustCompile(`^(digraph redeliver \{|  [a-z]+=[A-Z0-9.]+|  (node|edge) \[[^\]]*\]|` +
	`  n\d+ \[label="([^"\\]|\\.)*" shape=[a-z]+ style="[a-z,]+" fillcolor="#[0-9a-f]+" color="#[0-9a-f]+"\]|  n\d+ -> n\d+( \[label="([^"\\]|\\.)*"\])?|\})$`)
