package rmqplan

import (
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestBindingRules(t *testing.T) {
	t.Parallel()
	b := rmqtopology.Binding{Source: "x", Destination: "q"}
	transient := func(version string) Findings {
		return BindingEnd{Name: "x", Exists: true, Transient: true, Version: version}.check()
	}
	for i, test := range []struct {
		found Findings
		want  string
	}{
		{
			BindingEnd{Name: "x", Attribute: "source", IsUpdate: true}.check(),
			`Error[source]: There is no "x"|Correct the name|-target`,
		},
		{BindingEnd{Name: "x", VHostGone: true}.check(), `Warning: There is no "x"|Apply fails unless`},
		{BindingEnd{Name: "x", Exists: true, IsUpdate: true}.check(), ""},
		{BindingEnd{Name: "amq.topic", VHostGone: true, IsUpdate: true}.check(), ""},
		{transient("4.2"), `Warning: Exchange "x" is not durable`},
		{transient("4.3"), ""},
		{BindingUse{b, []string{"t"}}.checkNeeded("/"), `Warning: Dead letters need a binding of "q"|"t"|"x" to queue "q"`},
		{BindingUse{b, nil}.checkNeeded("/"), ""},
		{BindingUse{b, []string{"other"}}.checkDuplicates("/"), `Warning: Queue "q" will get duplicates|to "other",`},
		{BindingUse{b, nil}.checkDuplicates("/"), ""},
	} {
		expect(t, fmt.Sprint("case ", i), test.found, test.want)
	}
}

func TestRenameTakesOverBindings(t *testing.T) {
	t.Parallel()
	s, old := Step{Kind: Rename, From: "old", To: "new"}, []rmqtopology.Binding{{Source: "old", Destination: "q"}}
	for i, test := range []struct {
		target          []rmqtopology.Binding
		isRevert        bool
		removed         string
		copies, unbinds int
	}{
		{nil, false, "", 1, 0},
		{nil, false, "old", 0, 0},
		{s.RenameBindings(old), false, "", 0, 0},
		{s.RenameBindings(old), true, "", 0, 1},
		{s.RenameBindings(old), true, "new", 0, 0},
	} {
		willUnbind := func(b rmqtopology.Binding) bool { return b.Source == test.removed }
		copies, unbinds := s.TakeOver(old, test.target, test.isRevert, willUnbind)
		if len(copies) != test.copies || len(unbinds) != test.unbinds {
			t.Errorf("case %d: copies %v, and unbinds %v", i, copies, unbinds)
		}
	}
}

func TestBindingKeys(t *testing.T) {
	t.Parallel()
	check := func(attribute, exchangeType, version, key string) Findings {
		return BindingKey{rmqtopology.Binding{Source: "x", RoutingKey: key}, attribute, exchangeType, version}.check()
	}

	rules{
		`Error[bindings]: RabbitMQ refuses the routing key|has 3 wildcards`: {
			check("bindings", "topic", "4.3.5", "#.a.#.b.#"), check("bindings", "topic", "4.3.4", "#.a.#.b.#"),
			check("bindings", "topic", "4.3.5", "#.a.#.b.*"), check("bindings", "direct", "4.3.5", "#.a.#.b.#"),
		},
		`Warning[bindings]: Queue "" gets every message`: {
			check("bindings", "headers", "", ""), check("routing_key", "headers", "", ""),
		},
	}.check(t)
}
