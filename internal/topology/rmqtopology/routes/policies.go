package routes

import (
	"cmp"
	"regexp/syntax"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// policyIndex finds policies by the literal start of their patterns. A vhost can have one policy for each queue.
type policyIndex struct {
	all []rmqtopology.Policy
	// byPrefix maps a literal prefix to indexes into the slice above. Patterns without such a prefix have the key "".
	byPrefix map[string][]int
}

func (x *policyIndex) add(p rmqtopology.Policy) {
	prefix := literalPrefix(p.Pattern)
	x.byPrefix[prefix] = append(x.byPrefix[prefix], len(x.all))
	x.all = append(x.all, p)
}

// literalPrefix returns the text that every matching name starts with.
func literalPrefix(pattern string) string {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || re.Op != syntax.OpConcat || re.Sub[0].Op != syntax.OpBeginText || re.Sub[1].Op != syntax.OpLiteral || re.Sub[1].Flags&syntax.FoldCase != 0 {
		return ""
	}
	return string(re.Sub[1].Rune)
}

// Policies returns the policies that may match a name, in the vhost's order. It leaves out only policies that cannot.
func (m *Map) Policies(name string) []rmqtopology.Policy {
	var positions []int
	for end := range len(name) + 1 {
		positions = append(positions, m.policies.byPrefix[name[:end]]...)
	}
	slices.Sort(positions)
	out := make([]rmqtopology.Policy, len(positions))
	for i, at := range positions {
		out[i] = m.policies.all[at]
	}
	return out
}

// Settings returns the arguments of a queue as they apply under the vhost's policies. livePolicy names the policy that
// the broker applies, or is "". Callers must not change the result.
func (m *Map) Settings(q rmqtopology.Queue, livePolicy string) topology.Arguments {
	return q.EffectiveSettings(m.Policies(q.Name), livePolicy)
}

// ExchangePolicies returns the policies that match an exchange or may match it, highest priority first.
func (m *Map) ExchangePolicies(name string) []rmqtopology.Policy {
	out := slices.DeleteFunc(m.Policies(name), func(p rmqtopology.Policy) bool {
		if p.Operator || p.ApplyTo != "all" && p.ApplyTo != "exchanges" && p.ApplyTo != "" {
			return true
		}
		matches, known := p.MatchesName(name)
		return known && !matches
	})
	slices.SortStableFunc(out, func(a, b rmqtopology.Policy) int { return cmp.Compare(b.Priority, a.Priority) })
	return out
}
