package rmqchange

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Verdict is what the plan of one resource has found.
type Verdict struct {
	Gaps     rmqplan.Gaps
	Findings rmqplan.Findings
	// Acknowledged is the value of acknowledge_warnings.
	Acknowledged []string

	// Open gathers and judges the facts that the plans of other resources can change. It may be nil. Another resource
	// may call it after this one has returned.
	Open func(context.Context, *Gatherer) rmqplan.Findings
	// Subject names the resource's object, as in `queue "orders"`.
	Subject string
	// Queues, if there are any, make a policy that is planned later and matches one of them call Open again.
	Queues []Object
}

// Report is the only step of a plan that turns findings into diagnostics. If another resource may still remove a
// finding, Report waits for it. It returns false if it has left that wait to another resource. The caller must then
// plan as if the problem gets solved.
func (rt *Runtime) Report(ctx context.Context, diags *diag.Diagnostics, v Verdict) (isAnswered bool) {
	found := slices.Concat(v.Gaps.Check(), v.Findings).Unacknowledged(v.Acknowledged)
	if v.Open == nil || found.Refuses() {
		rt.Write(diags, found)
		return true
	}

	c := &openCheck{rt: rt, judge: v.Open, acknowledged: v.Acknowledged, subject: v.Subject, queues: v.Queues}
	if len(v.Queues) > 0 {
		rt.RoutingOf(v.Queues[0].VHost).addCheck(c)
	}

	settled, hasProvisional := c.takeSettled(ctx)
	found = append(found, settled...)

	var turn tfutil.Turn
	if hasProvisional && !found.Refuses() {
		turn = rt.Wait(ctx, c.question(isAny))
	}
	if turn.IsDue {
		found = append(found, c.takeLast(ctx, isAny)...)
	}

	rt.Write(diags, found)
	turn.ReportForOthers(ctx, diags)
	return !turn.IsHandedOver
}

// Write folds findings, and adds those that the run has not reported yet. A refresh or an apply calls it directly.
func (rt *Runtime) Write(diags *diag.Diagnostics, found rmqplan.Findings) {
	for _, f := range found.Fold() {
		if _, wasReported := rt.reportedKeys.LoadOrStore(f.OnceKey, true); wasReported && f.OnceKey != "" {
			continue
		}

		var d diag.Diagnostic
		switch {
		case f.Refuses():
			d = diag.NewErrorDiagnostic(f.Title, f.Effect)
		case f.IsHazard:
			d = rt.HazardDiagnostic(f.Title, f.Effect)
		default:
			d = diag.NewWarningDiagnostic(f.Title, f.Effect)
		}
		diags.Append(pointAt(f.Attribute, d))
	}
}

// pointAt points a diagnostic at an attribute, unless that is "". It may be nested, as in "retry.strategy".
func pointAt(attribute string, d diag.Diagnostic) diag.Diagnostic {
	if attribute == "" {
		return d
	}

	var at path.Path
	for name := range strings.SplitSeq(attribute, ".") {
		at = at.AtName(name)
	}
	return diag.WithPath(at, d)
}
