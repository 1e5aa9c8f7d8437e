package web

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
)

// The sources of findings, as the page labels them.
const (
	sourceDrift = "Drift"
	sourceAudit = "Audit"
)

// verdict is what a topic's row and the top of its page say about its drift and its audit. A topic is sound only if
// all fields are empty.
type verdict struct {
	IsPending bool `json:"pending,omitempty"`
	// Errors fail verify, or are errors of the audit. Both lists start with the worst.
	Errors   []findingView `json:"errors,omitempty"`
	Warnings []findingView `json:"warnings,omitempty"`
	// Unchecked says why a check is missing or incomplete.
	Unchecked []string `json:"unchecked,omitempty"`
}

type findingView struct {
	Source string `json:"source"`
	// Object names what the finding is about, if Problem may not.
	Object  string `json:"object,omitempty"`
	Problem string `json:"problem"`
	Fix     string `json:"fix,omitempty"`
}

// judge sums up a check, whose audit covers only this topic.
func judge(t *topicState, c ops.Check) verdict {
	var v verdict
	if t.manifest.Discovery == nil {
		v.addDrift(c)
	} else {
		for _, text := range t.manifest.Discovery.Drift {
			v.Warnings = append(v.Warnings, findingView{Source: sourceDrift, Problem: text})
		}
	}

	v.addAudit(t, c)
	v.Unchecked = slices.Compact(redactAll(v.Unchecked))
	return v
}

func (v *verdict) addDrift(c ops.Check) {
	if c.DriftErr != nil {
		v.Unchecked = append(v.Unchecked, errorText(c.DriftErr))
		return
	}

	report := *c.Drift
	if slices.ContainsFunc(report.Objects, func(o verify.Object) bool { return o.Status == verify.Unknown }) {
		v.Unchecked = append(v.Unchecked, report.Unseen...)
	}

	// As in verify --strict, only hazards count among the warnings.
	report.Cautions = nil
	for _, f := range findings.WorstFirst(report.Findings()) {
		view := findingView{Source: sourceDrift, Problem: f.Problem(), Fix: f.Fix}
		if f.Kind != "" {
			view.Object = f.Kind + " " + f.Object
		}

		switch f.Severity {
		case topology.SeverityError:
			v.Errors = append(v.Errors, view)
		case topology.SeverityWarning:
			v.Warnings = append(v.Warnings, view)
		case topology.SeverityNote:
		}
	}
}

func (v *verdict) addAudit(t *topicState, c ops.Check) {
	hasManifest := t.manifest.Discovery == nil
	if c.AuditErr != nil {
		// The role operator may verify a manifest, but on some brokers it may not audit.
		if !c.IsAuditDenied || !hasManifest {
			v.Unchecked = append(v.Unchecked, errorText(c.AuditErr))
		}
		return
	}

	// With a manifest, verify has reported the unreadable queues, and knows better which risks are intended.
	if !hasManifest {
		v.Unchecked = append(v.Unchecked, ops.UnreadableNotes(c.Audit.Unreadable)...)
	}
	for _, f := range c.Audit.Findings {
		view := findingView{Source: sourceAudit, Problem: f.Problem(), Fix: f.Fix}
		isSame := func(other topology.Finding) bool { return other.Rule == f.Rule && other.Object == f.Object }
		reportsIt := func(q ops.Queue) bool { return slices.ContainsFunc(q.Findings, isSame) }

		switch {
		case slices.ContainsFunc(t.status.Queues, reportsIt):
		case f.Severity == topology.SeverityError:
			v.Warnings = slices.DeleteFunc(v.Warnings, func(w findingView) bool { return w.Problem == view.Problem })
			v.Errors = append(v.Errors, view)
		case f.Severity == topology.SeverityWarning && !hasManifest:
			v.Warnings = append(v.Warnings, view)
		}
	}
}
