package ops

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Audit is the result of an audit. It is also the JSON output.
type Audit struct {
	// Queues is the number of queues that were checked.
	Queues int `json:"queues"`
	// Findings are sorted by severity, errors first, then by scope (such as the vhost), object and rule.
	Findings []Finding `json:"findings"`
	// Ignored are the findings that [Audit.Ignore] removed.
	Ignored []Finding `json:"ignored"`
	// Notes state the limits of the result.
	Notes []string `json:"notes"`
	// Unchecked has an error message for each vhost or queue that could not be read.
	Unchecked []string `json:"unchecked"`
	// Unreadable has the entries of Unchecked that are about queues which discovery still finds.
	Unreadable []UnreadableStream `json:"-"`
}

// Finding is a finding with the JSON form of an audit.
type Finding struct {
	ID       string            `json:"id"`
	Rule     topology.Rule     `json:"rule"`
	Severity topology.Severity `json:"severity"`
	// Scope is the vhost or the region. It is "" if a file does not name its vhost.
	Scope       string `json:"scope"`
	Object      string `json:"object"`
	Consequence string `json:"consequence"`
	Fix         string `json:"fix"`

	// Source is the finding itself.
	Source topology.Finding `json:"-"`
}

// NewAudit returns the result of an audit. queues is the number of queues that were checked.
func NewAudit(queues int, findings []topology.Finding, notes, unchecked []string) Audit {
	a := Audit{
		Queues: queues, Findings: make([]Finding, len(findings)), Ignored: []Finding{},
		Notes: append([]string{}, notes...), Unchecked: append([]string{}, unchecked...),
	}
	for i, f := range findings {
		a.Findings[i] = Finding{f.AuditID(), f.Rule, f.Severity, f.Scope, f.Object, f.Problem(), f.Fix, f}
	}
	slices.SortFunc(a.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Scope, b.Scope), cmp.Compare(a.Object, b.Object), cmp.Compare(a.Rule, b.Rule))
	})
	return a
}

// Ignore moves findings to Ignored. A pattern is RULE, RULE:OBJECT, or a whole id, RULE:OBJECT@SCOPE. Ignore returns
// the patterns that match no finding.
func (a *Audit) Ignore(patterns []string) (unused []string) {
	used := make(map[string]bool, len(patterns))
	for _, pattern := range patterns {
		used[pattern] = false
	}
	a.Findings = slices.DeleteFunc(a.Findings, func(f Finding) (ignored bool) {
		unscoped, _, _ := strings.Cut(f.ID, "@")
		for _, name := range []string{string(f.Rule), unscoped, f.ID} {
			if _, isPattern := used[name]; isPattern {
				used[name], ignored = true, true
			}
		}
		if ignored {
			a.Ignored = append(a.Ignored, f)
		}
		return ignored
	})
	return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool { return used[pattern] })
}
