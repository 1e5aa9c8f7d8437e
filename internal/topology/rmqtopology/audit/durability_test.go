package audit_test

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/audittest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

func finds(s definitions.Snapshot, rule topology.Rule) bool {
	return slices.ContainsFunc(audit.Run(s), func(f topology.Finding) bool { return f.Rule == rule })
}

func TestExamplesOfSingleObjects(t *testing.T) {
	t.Parallel()
	s := read(t, audittest.Definitions("queue work maxlength=5"+quorum))
	s.Queues[0].Members, s.Nodes = []string{"a"}, []string{"a", "b", "c"}

	findingtest.Collect(t, "RabbitMQ: audit of one queue").Add(audit.Run(s)...)
}

func TestOneReplica(t *testing.T) {
	t.Parallel()
	nodes := []string{"a", "b", "c"}
	for name, test := range map[string]struct {
		arguments      string
		members, nodes int
		want           bool
	}{
		"one of three": {quorum, 1, 3, true},
		"two of three": {quorum, 2, 3, false},
		"one node":     {quorum, 1, 1, false},
		"asked for":    {quorum + " quorum-initial-group-size=1", 1, 3, false},
		"a stream":     {" queue-type=stream", 1, 3, false},
	} {
		s := read(t, audittest.Definitions("queue work"+test.arguments))
		s.Queues[0].Members, s.Nodes = nodes[:test.members], nodes[:test.nodes]
		if got := finds(s, audit.RuleOneReplica); got != test.want {
			t.Errorf("%s: found: %t", name, got)
		}
	}
}

func TestTransientExchange(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: audit of exchanges")
	for name, test := range map[string]struct {
		queue, version  string
		isDurable, want bool
	}{
		"a durable queue":        {"", "4.0.5", false, true},
		"a durable exchange":     {"", "4.0.5", true, false},
		"a temporary queue":      {" auto_delete=true", "4.0.5", false, false},
		"a transient queue":      {" durable=false", "4.0.5", false, false},
		"a broker that keeps it": {"", "4.3.6", false, false},
	} {
		s := read(t, audittest.Definitions("exchange events topic; bind events work; queue work"+test.queue))
		s.Version, s.Exchanges[len(s.Exchanges)-1].Durable = test.version, test.isDurable
		examples.Add(audit.Run(s)...)
		if got := finds(s, audit.RuleTransientExchange); got != test.want {
			t.Errorf("%s: found: %t", name, got)
		}
	}
}

func TestMisspelledArgument(t *testing.T) {
	t.Parallel()
	for argument, want := range map[string]bool{"maxlength=5": true, "max-length=5": false, "cache-size=5": false} {
		if got := finds(read(t, audittest.Definitions("queue work "+argument)), audit.RuleMisspelled); got != want {
			t.Errorf("%s: found: %t", argument, got)
		}
	}
}
