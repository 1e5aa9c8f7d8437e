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
		`Error: Exchange "e" already exists|it is a, and|import {}`: plan.CheckExchange("e", "a", "a"),
		`Warning: Exchange "e" already exists|Apply refuses`:        Existing{}.CheckExchange("e", "a", "a"),
		`Error: Exchange "e" exists and cannot be adopted|says b`:   adopts.CheckExchange("e", "a", "b"),
		`Warning: Exchange "e" exists and is adopted`:               adopts.CheckExchange("e", "a", "a"),
		`Error: Binding from exchange "e" to "q" already|import {}`: plan.CheckBinding(b),
		`Warning: Binding from exchange "e" to "q" exists and is`:   adopts.CheckBinding(b),
		`Error: Exchange "e" is still used|user|-target`:            CheckUsedExchange("/", "e", "user", true),
		`Warning: Exchange "e" is still used|left on the broker`:    CheckUsedExchange("/", "e", "user", false),
	} {
		expect(t, "object", Findings{found}, want)
	}
}

func TestRecreateOnImport(t *testing.T) {
	t.Parallel()
	rules{`Error[arguments]: Queue "q" is imported and would be replaced|adopt_existing`: {
		CheckRecreateOnImport("/", "q", true, false),
		CheckRecreateOnImport("/", "q", true, true), CheckRecreateOnImport("/", "q", false, false),
	}}.check(t)
}
