package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (f *fake) Check(ctx context.Context, manifests []topology.Manifest) []ops.Check {
	audit := ops.AuditCheck(f.Audit(ctx, ops.Place{}))
	checks := make([]ops.Check, len(manifests))
	for i, m := range manifests {
		checks[i] = ops.CheckEach(ctx, []topology.Manifest{m}, audit, ops.Opener(f.Open).Verify)[0]
	}
	return checks
}

// scripted is a broker whose checks take ten seconds. The last topic gets the given result, and the others are sound.
type scripted struct {
	*fake
	last ops.Check
}

func (s *scripted) Check(_ context.Context, manifests []topology.Manifest) []ops.Check {
	time.Sleep(10 * time.Second)

	checks := make([]ops.Check, len(manifests))
	for i, m := range manifests {
		checks[i] = ops.Check{Drift: reportOf(verify.Present), Audit: cmp.Or(s.last.Audit, &ops.Audit{})}
		if m.Topic == s.manifests[len(s.manifests)-1].Topic {
			checks[i] = s.last
		}
	}
	return checks
}

func reportOf(status verify.Status) *verify.Report {
	return &verify.Report{Objects: []verify.Object{{Kind: verify.Binding, Status: status}}, Unseen: []string{"denied"}}
}

func auditWith(f topology.Finding) *ops.Audit {
	return new(ops.NewAudit(1, []topology.Finding{f}, nil, nil))
}

// checked returns the overview after a poll and its check.
func (p *page) checked() overviewView {
	p.overview()
	p.overview()
	time.Sleep(11 * time.Second)
	return p.overview()
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	const topic = "topic-0001"
	sound, clean := reportOf(verify.Present), &ops.Audit{}
	failure := errors.New("GET http://ops:hunter2@broker/api: refused")
	auditError := auditWith(topology.Finding{Object: topic, Severity: topology.SeverityError})
	auditWarning := auditWith(topology.Finding{Object: topic, Severity: topology.SeverityWarning})
	policyError := auditWith(topology.Finding{Object: "p", Affected: []string{topic}, Severity: topology.SeverityError})
	otherError := auditWith(topology.Finding{Object: "exchange", Severity: topology.SeverityError})
	unreadable := &ops.Audit{Unreadable: []ops.UnreadableStream{{Stream: topic}}}
	risks := []topology.Finding{{Effect: "Messages expire."}}

	type counts struct{ errors, warnings, unchecked, notes int }
	for name, tc := range map[string]struct {
		check        ops.Check
		isDiscovered bool
		want         counts
	}{
		"sound":          {check: ops.Check{Drift: sound, Audit: clean}},
		"missing":        {check: ops.Check{Drift: reportOf(verify.Missing), Audit: clean}, want: counts{errors: 1}},
		"unknown":        {check: ops.Check{Drift: reportOf(verify.Unknown), Audit: clean}, want: counts{unchecked: 1}},
		"hazard":         {check: ops.Check{Drift: &verify.Report{Hazards: risks}, Audit: clean}, want: counts{warnings: 1}},
		"caution":        {check: ops.Check{Drift: &verify.Report{Cautions: risks}, Audit: clean}},
		"verify fails":   {check: ops.Check{DriftErr: failure, Audit: clean}, want: counts{unchecked: 1}},
		"audit fails":    {check: ops.Check{Drift: sound, AuditErr: failure}, want: counts{unchecked: 1}},
		"audit denied":   {check: ops.Check{Drift: sound, AuditErr: failure, IsAuditDenied: true}, want: counts{notes: 1}},
		"audit error":    {check: ops.Check{Drift: sound, Audit: auditError}, want: counts{errors: 1}},
		"policy error":   {check: ops.Check{Drift: sound, Audit: policyError}, want: counts{errors: 1}},
		"intended risk":  {check: ops.Check{Drift: sound, Audit: auditWarning}},
		"unknown intent": {check: ops.Check{Audit: auditWarning}, isDiscovered: true, want: counts{warnings: 1}},
		"of no topic":    {check: ops.Check{Audit: otherError}, isDiscovered: true, want: counts{notes: 1}},
		"another team's": {check: ops.Check{Drift: sound, Audit: otherError}},
		"unreadable":     {check: ops.Check{Audit: unreadable}, isDiscovered: true, want: counts{unchecked: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			withPage(t, 2, Config{}, func(t *testing.T, p *page) {
				p.server.cfg.Source = &scripted{p.fake, tc.check}
				if tc.isDiscovered {
					p.manifests[1].Discovery = &topology.Discovery{}
				}

				overview := p.checked()
				v := p.topic(1).Topic.Verdict
				got := counts{len(v.Errors), len(v.Warnings), len(v.Unchecked), len(overview.Notes)}
				if got != tc.want || v.IsPending || strings.Contains(fmt.Sprint(v, overview.Notes), "hunter2") {
					t.Errorf("got %+v with the notes %q, want %+v", v, overview.Notes, tc.want)
				}

				isSound := got.errors+got.warnings+got.unchecked == 0
				if first := overview.Topics[0].Name; (first == topic) == isSound {
					t.Errorf("the first row is %s", first)
				}
			})
		})
	}
}

func TestTopicIsPendingWithoutARecentCheck(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.server.cfg.Source = &scripted{p.fake, ops.Check{Drift: reportOf(verify.Present), Audit: &ops.Audit{}}}

		for _, step := range []struct {
			pause     time.Duration
			isPending bool
		}{{0, true}, {slowPollInterval, false}, {time.Hour, true}} {
			time.Sleep(step.pause)
			p.overview()
			if v := p.overview().Topics[0].Verdict; v.IsPending != step.isPending {
				t.Errorf("during the check after a pause of %s: %+v", step.pause, v)
			}
			if v := p.checked().Topics[0].Verdict; v.IsPending {
				t.Errorf("after the check: %+v", v)
			}
		}
	})
}
