package rmqplan

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestExistingAndUsedObjects(t *testing.T) {
	t.Parallel()
	plan, adopts := Existing{IsPlan: true, ImportBlock: "import {}"}, Existing{IsPlan: true, Adopt: true}
	b := rmqtopology.Binding{Source: "e", Destination: "q"}
	for want, found := range map[string]topology.Finding{
		`Error: Exchange "e" already exists|it is a, and|import {}`: plan.checkExchange("e", "a", "a"),
		`Warning: Exchange "e" already exists|Apply refuses`:        Existing{}.checkExchange("e", "a", "a"),
		`Error: Exchange "e" exists and cannot be adopted|says b`:   adopts.checkExchange("e", "a", "b"),
		`Warning: Exchange "e" exists and is adopted`:               adopts.checkExchange("e", "a", "a"),
		`Error: Binding from exchange "e" to "q" already|import {}`: plan.checkBinding(b),
		`Warning: Binding from exchange "e" to "q" exists and is`:   adopts.checkBinding(b),
		`Error: Exchange "e" is still used|user|-target`:            CheckUsedExchange("/", "e", "user", false)[0],
		`Warning: Exchange "e" is still used|left on the broker`:    CheckUsedExchange("/", "e", "user", true)[0],
	} {
		expect(t, "object", Findings{found}, want)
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
