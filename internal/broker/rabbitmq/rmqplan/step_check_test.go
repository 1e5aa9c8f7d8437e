package rmqplan

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestStepCheck(t *testing.T) {
	t.Parallel()
	const refused, byName = `Error: Queue "q" cannot be migrated|Busy.|advice`, `Warning: Queue "q" may get messages|2 mes`
	busy, work, discard := errors.New("busy"), topology.RoleWork, Options{Discard: true}
	for i, test := range []struct {
		role    topology.Role
		options Options
		facts   StepFacts
		want    string
	}{
		{work, Options{}, StepFacts{}, ""},
		{work, Options{}, StepFacts{Err: busy, Advice: "advice"}, refused},
		{work, Options{}, StepFacts{PublishedByName: 2}, byName},
		{topology.RoleHold, Options{}, StepFacts{PublishedByName: 2}, ""},
		{work, Options{AllowDefaultExchangeLoss: true}, StepFacts{PublishedByName: 2}, ""},
		{work, Options{}, StepFacts{HasAMQP10Clients: true}, `Warning: Queue "q" may have messages of AMQP 1.0`},
		{work, discard, StepFacts{PublishedByName: 2, HasAMQP10Clients: true}, ""},
	} {
		s := Step{From: "q", Role: test.role, Options: test.options}
		expect(t, fmt.Sprint("case ", i), append(s.check("/", test.facts), s.checkCopies("/", test.facts)...), test.want)
	}
}

// Only an old quorum queue without consumers may outlast a node's absence.
func TestNeedsMembers(t *testing.T) {
	t.Parallel()
	hold := Step{Kind: Move, Role: topology.RoleHold}
	if hold.NeedsMembers(rmqtopology.Quorum) || !hold.NeedsMembers(rmqtopology.Classic) ||
		!(Step{Kind: Update, Role: topology.RoleHold}).NeedsMembers(rmqtopology.Quorum) ||
		!(Step{Kind: Move, Role: topology.RoleWork}).NeedsMembers(rmqtopology.Quorum) {
		t.Error("the wrong steps wait for a member")
	}
}

func TestAdvice(t *testing.T) {
	t.Parallel()
	other := []rmqtopology.Policy{{Pattern: ".", ApplyTo: "exchanges", Priority: 4, Definition: topology.Arguments{}}}
	for i, test := range []struct{ got, want string }{
		{AlternateAdvice("/", "x", "${a}", nil), `"alternate-exchange" = "$${a}"`},
		{AlternateAdvice("/", "x", "a", other), "priority = 5"},
	} {
		if !strings.Contains(test.got, test.want) || test.want == "" && test.got != "" {
			t.Errorf("case %d: %q, want %q", i, test.got, test.want)
		}
	}
}

func TestPermissionRules(t *testing.T) {
	t.Parallel()
	forbidden := Tried{IsForbidden: true}
	for i, test := range []struct {
		found Findings
		want  string
	}{
		{forbidden.checkForbidden("queue", "/", "q", true), `Warning: The replacement of "q" was not tested|"q-trial-"`},
		{forbidden.checkForbidden("queue", "/", "q", false), ""},
		{Tried{}.checkForbidden("queue", "/", "q", true), ""},
		{Deletion{Uncountable: []string{"q"}, Reason: "Why"}.Check(), `Error: Queue "q" cannot be proven empty|Why`},
		{Deletion{}.Check(), ""},
	} {
		expect(t, fmt.Sprint("case ", i), test.found, test.want)
	}
}
