package rmqplan

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestExistingAndUsedObjects(t *testing.T) {
	t.Parallel()
	creates, adopts := Existing{ImportBlock: "import {}"}, Existing{Adopt: true}
	b := rmqtopology.Binding{Source: "e", Destination: "q"}

	queues := []rmqtopology.Queue{quorum(topology.Arguments{})}
	limited := PlanArguments([]rmqtopology.Queue{quorum(topology.Arguments{"x-max-length": int64(5)})}, nil, nil)
	ignoring := adopts.OfQueues("/", queues, limited, []string{"x-max-length"})

	for want, found := range map[string]Findings{
		`Error: Exchange "e" already exists|it is a, and|import {}`:  creates.OfExchange("/", "e", "a", "a").Check(true),
		`Warning: Exchange "e" already exists|Apply refuses`:         creates.OfExchange("/", "e", "a", "a").Check(false),
		`Error: Exchange "e" exists and cannot be adopted|says b`:    adopts.OfExchange("/", "e", "a", "b").Check(true),
		`Warning: Exchange "e" exists and is adopted`:                adopts.OfExchange("/", "e", "a", "a").Check(true),
		`Error: Binding from exchange "e" to "q" already|import {}`:  creates.OfBinding("/", b).Check(true),
		`Warning: Binding from exchange "e" to "q" exists and is`:    adopts.OfBinding("/", b).Check(true),
		`Error: Queue "q" exists and cannot be adopted|x-max-length`: adopts.OfQueues("/", queues, limited, nil).Check(true),
		`Warning: Queue "q" exists and is adopted`:                   ignoring.Check(true),
		"": creates.OfQueues("/", queues, nil, nil).Check(true),
		`Error: Exchange "e" is still used|user|-target`:         CheckUsedExchange("/", "e", "user", false),
		`Warning: Exchange "e" is still used|left on the broker`: CheckUsedExchange("/", "e", "user", true),
	} {
		expect(t, "object", found, want)
	}
}

func TestRecreateOnImport(t *testing.T) {
	t.Parallel()
	check := func(i Import, keepsBacklog bool, steps ...Step) Findings {
		e := Edit{Import: i, Change: &Change{KeepsBacklog: keepsBacklog}}
		return e.checkImport(ChangeFacts{Steps: steps})
	}
	imported, other := Import{Queue: "q"}, Import{Queue: "q", MayBeOtherQueue: true}

	rules{
		`Error[arguments]: Queue "q" is imported and would be replaced|adopt_existing`: {
			check(other, true, Step{}), check(other, true), check(imported, true, Step{}),
		},
		`Error[arguments]: Queue "q" is imported`: {check(imported, false, Step{}), check(Import{}, false, Step{})},
	}.check(t)
}
