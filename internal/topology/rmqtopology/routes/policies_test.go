package routes

import (
	"regexp"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestPoliciesLeavesOutNoMatch(t *testing.T) {
	t.Parallel()
	var policies []rmqtopology.Policy
	for _, pattern := range []string{"", "^", "b", "^ab", "^ab?", "^ab*c", "^ab$", "^a|c", "^ab|^ac", "^(ab|c)", "(?i)^AB", "^[Aa]b", `^a\.b`, "^é"} {
		policies = append(policies, rmqtopology.Policy{Name: pattern, Pattern: pattern})
	}
	m := New(VHost{Policies: policies})
	for _, name := range []string{"", "a", "ab", "Ab", "ac", "abc", "a.b", "c", "xc", "é"} {
		got := m.Policies(name)
		for _, p := range policies {
			if regexp.MustCompile(p.Pattern).MatchString(name) && !slices.ContainsFunc(got, func(have rmqtopology.Policy) bool { return have.Name == p.Name }) {
				t.Errorf("pattern %q matches %q, and is left out", p.Pattern, name)
			}
		}
	}
	if slices.ContainsFunc(m.Policies("c"), func(p rmqtopology.Policy) bool { return p.Name == "^ab$" }) {
		t.Error("a policy with another prefix is not left out")
	}
}
