package ops

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Audit is the result of an audit. It is also the JSON output.
type Audit struct {
	// Queues is the number of queues that were checked.
	Queues int `json:"queues"`
	// Findings are sorted by severity, errors first, then by scope (such as the vhost), object and rule.
	Findings AuditFindings `json:"findings"`
	// Ignored are the findings that [Audit.Ignore] removed.
	Ignored AuditFindings `json:"ignored"`
	// Notes state the limits of the result.
	Notes []string `json:"notes"`
	// Unchecked has an error message for each vhost or queue that could not be read.
	Unchecked []string `json:"unchecked"`
	// Unreadable has the entries of Unchecked that are about queues which discovery still finds.
	Unreadable []UnreadableStream `json:"-"`
}

// AuditFindings are findings with the JSON form of an audit.
type AuditFindings []topology.Finding

// MarshalJSON implements [json.Marshaler].
func (list AuditFindings) MarshalJSON() ([]byte, error) {
	type entry struct {
		ID          string            `json:"id"`
		Rule        topology.Rule     `json:"rule"`
		Severity    topology.Severity `json:"severity"`
		Scope       string            `json:"scope"`
		Object      string            `json:"object"`
		Consequence string            `json:"consequence"`
		Fix         string            `json:"fix"`
	}
	entries := make([]entry, len(list))
	for i, f := range list {
		entries[i] = entry{f.AuditID(), f.Rule, f.Severity, f.Scope, f.Object, f.Problem(), f.Fix}
	}

	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false) // the caller's encoder decides
	err := encoder.Encode(entries)
	return out.Bytes(), err
}

// NewAudit returns the result of an audit. queues is the number of queues that were checked.
func NewAudit(queues int, findings []topology.Finding, notes, unchecked []string) Audit {
	a := Audit{
		Queues: queues, Findings: slices.Clone(findings),
		Notes: append([]string{}, notes...), Unchecked: append([]string{}, unchecked...),
	}
	slices.SortFunc(a.Findings, func(a, b topology.Finding) int {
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
	a.Findings = slices.DeleteFunc(a.Findings, func(f topology.Finding) (ignored bool) {
		unscoped, _, _ := strings.Cut(f.AuditID(), "@")
		for _, name := range []string{string(f.Rule), unscoped, f.AuditID()} {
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
