package web

import (
	"context"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// maxCheckAge is how much older than the list of topics a check may be. An older check is from before a time in which
// no tab was visible.
const maxCheckAge = slowPollInterval + loadTimeout

// checks is the result of verifying and auditing all topics of a snapshot. It is never modified.
type checks struct {
	discoveredAt time.Time // as in the snapshot
	byID         map[string]topicCheck
	// notes say once what the audits of all topics left out.
	notes []string
}

type topicCheck struct {
	verdict verdict
	drift   loadResult[ops.VerifyView]
	audit   loadResult[ops.Audit]
	// isAuditDenied says that the audit's error is no failure.
	isAuditDenied bool
}

// checks returns the last checks, and starts new checks after each discovery.
func (s *Server) checks(snap *snapshot) checks {
	last := s.poller.checks.current()
	if last.Value == nil || last.Value.discoveredAt.Before(snap.discoveredAt) {
		last = s.poller.checks.get(s, 0, func(ctx context.Context) (checks, error) {
			manifests := each.Map(snap.topics, func(t *topicState) topology.Manifest { return t.manifest })
			return newChecks(snap, s.cfg.Source.Check(ctx, manifests)), nil
		})
	}

	if last.Value == nil || snap.discoveredAt.Sub(last.Value.discoveredAt) > maxCheckAge {
		return checks{}
	}
	return *last.Value
}

// of returns a topic's check. Its verdict is pending if the topic has not been checked.
func (c checks) of(t *topicState) topicCheck {
	if check, found := c.byID[t.id]; found {
		return check
	}
	return topicCheck{verdict: verdict{IsPending: true}}
}

func newChecks(snap *snapshot, results []ops.Check) checks {
	c := checks{discoveredAt: snap.discoveredAt, byID: map[string]topicCheck{}}
	now := time.Now()

	for i, t := range snap.topics {
		result := results[i]
		if result.Audit != nil {
			result.Audit = auditOf(t, *result.Audit)
		}

		check := topicCheck{verdict: judge(t, result)}
		switch {
		case result.Drift != nil:
			check.drift = loadResult[ops.VerifyView]{Value: driftView(*result.Drift), At: now}
		case result.DriftErr != nil:
			check.drift.Error = errorText(result.DriftErr)
		}

		switch {
		case result.Audit != nil:
			check.audit = loadResult[ops.Audit]{Value: result.Audit, At: now}
		case result.IsAuditDenied:
			note := "The audit is skipped, because these credentials may not list the queues: " + errorText(result.AuditErr)
			c.notes = topology.Union(c.notes, []string{note})
			check.audit.Error = note
			check.isAuditDenied = true
		default:
			check.audit.Error = errorText(result.AuditErr)
		}
		c.byID[t.id] = check
	}

	if n := countOtherErrors(snap, results, c); n > 0 {
		c.notes = append(c.notes, "The audit has "+ops.FormatCount(n)+plural.Of(n, " error", " errors")+
			" outside these topics: run redeliver audit.")
	}
	return c
}

// countOtherErrors counts the audit errors that no row shows, such as an exchange's. It skips the audits of manifests,
// whose neighbours may belong to other teams.
func countOtherErrors(snap *snapshot, results []ops.Check, c checks) int {
	others := map[string]bool{}
	for i, t := range snap.topics {
		if audit := results[i].Audit; audit != nil && t.manifest.Discovery != nil {
			for _, f := range audit.Findings {
				if f.Severity == topology.SeverityError {
					others[f.AuditID()] = true
				}
			}
		}
	}

	for _, check := range c.byID {
		if audit := check.audit.Value; audit != nil {
			for _, f := range audit.Findings {
				delete(others, f.AuditID())
			}
		}
	}
	return len(others)
}

func driftView(report verify.Report) *ops.VerifyView {
	report.Unseen = redactAll(report.Unseen)
	report.Notes = redactAll(report.Notes)
	return new(ops.NewVerifyView(report))
}

// auditOf returns the part of an audit that is about a topic's queues.
func auditOf(t *topicState, all ops.Audit) *ops.Audit {
	isOwn := map[string]bool{}
	for _, q := range t.status.Queues {
		isOwn[q.Name] = true
		for _, object := range q.Objects {
			isOwn[object] = true
		}
	}

	own := ops.Audit{Notes: redactAll(all.Notes), Unchecked: redactAll(all.Unchecked)}
	for _, f := range all.Findings {
		if isOwn[f.Object] || slices.ContainsFunc(f.Affected, func(queue string) bool { return isOwn[queue] }) {
			own.Findings = append(own.Findings, f)
		}
	}
	for _, u := range all.Unreadable {
		if isOwn[u.Stream] {
			own.Unreadable = append(own.Unreadable, u)
		}
	}

	if n := len(all.Findings) - len(own.Findings); n > 0 {
		own.Notes = append(own.Notes,
			"Other queues and policies have "+ops.FormatCount(n)+plural.Of(n, " finding", " findings")+": run redeliver audit.")
	}
	return &own
}
