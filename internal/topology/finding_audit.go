package topology

import (
	"cmp"
	"slices"
	"strings"
)

// AuditFindings converts a plan's hazards about one object. It joins the hazards of one rule, because an audit has at
// most one finding for a rule and an object.
func AuditFindings(object string, hazards ...Finding) (findings []Finding) {
	for _, h := range hazards {
		at := slices.IndexFunc(findings, func(f Finding) bool { return f.Rule == h.Rule })
		if at < 0 {
			findings = append(findings, Finding{
				Rule: h.Rule, Severity: cmp.Or(h.Severity, SeverityWarning),
				Object: object, Related: h.Related,
				Effect: h.Problem(), Fix: h.Fix,
			})
			continue
		}

		f := &findings[at]
		f.Effect = Sentences(f.Effect, h.Problem())
		if !strings.Contains(f.Fix, h.Fix) {
			f.Fix = Sentences(f.Fix, h.Fix)
		}
	}
	return findings
}
