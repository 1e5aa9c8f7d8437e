package tfutil

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
)

// Question is a check whose result may change when Terraform plans another resource.
//
// Another resource may call its functions, after the resource that asked has returned. They must therefore use only
// their own context and diagnostics, and ask no question themselves.
type Question struct {
	// Subject names the object that the question is about, such as `queue "orders-dlq"`.
	Subject string
	// IsForOther is true if the subject belongs to another resource than the one that asks.
	IsForOther bool
	// IsOpen reports whether there is a problem that another resource may still solve.
	IsOpen func(context.Context) bool
	// Report adds the diagnostics. It is called once, when the question has closed or the other resources are planned.
	Report func(context.Context, *diag.Diagnostics)
}

// Ask reports a question, and waits for other resources if it is open. It returns false if it has left the question
// with another resource: see [Waiter]. The caller must then plan as if the problem gets solved.
func (rt *Run) Ask(ctx context.Context, diags *diag.Diagnostics, q Question) (isReported bool) {
	turn := rt.Wait(ctx, q)

	// The resource's own question comes first, so that a strict plan's error appears at a resource that it is about.
	if turn.IsDue {
		q.reportAt(ctx, diags, q.IsForOther)
	}
	turn.ReportForOthers(ctx, diags)
	return !turn.IsHandedOver
}

// Turn is the end of a resource's wait for a question.
type Turn struct {
	// IsDue is true if the resource must report its question. IsHandedOver is true if another resource will.
	IsDue, IsHandedOver bool
	// others has the questions that other resources have left with this one.
	others []*Question
}

// Wait is [Run.Ask] for a resource that reports its own question together with its other findings.
//
// A question that is still open when the run turns out to be an apply is dropped. An apply plans only the resources
// that change, and its writes check for themselves.
func (rt *Run) Wait(ctx context.Context, q Question) Turn {
	if !q.IsOpen(ctx) {
		return Turn{IsDue: true}
	}

	own := &Question{
		Subject: q.Subject,
		IsOpen:  func(ctx context.Context) bool { return !rt.Applying.Load() && q.IsOpen(ctx) },
		Report: func(ctx context.Context, diags *diag.Diagnostics) {
			if !rt.Applying.Load() {
				q.Report(ctx, diags)
			}
		},
	}
	questions := rt.waiter.wait(ctx, own)

	isKept := slices.Contains(questions, own)
	return Turn{
		IsDue:        isKept && !rt.Applying.Load(),
		IsHandedOver: !isKept,
		others:       slices.DeleteFunc(questions, func(other *Question) bool { return other == own }),
	}
}

// ReportForOthers reports the questions that other resources have left.
func (t Turn) ReportForOthers(ctx context.Context, diags *diag.Diagnostics) {
	slices.SortStableFunc(t.others, func(a, b *Question) int { return cmp.Compare(a.Subject, b.Subject) })
	for _, q := range t.others {
		q.reportAt(ctx, diags, true)
	}
}

// reportAt reports the question among a resource's diagnostics. Terraform shows them with that resource's address.
func (q Question) reportAt(ctx context.Context, diags *diag.Diagnostics, isOtherResource bool) {
	if !isOtherResource {
		q.Report(ctx, diags)
		return
	}

	var found diag.Diagnostics
	q.Report(ctx, &found)

	for _, d := range found {
		detail := fmt.Sprintf("%s\nThis is about %s, not the resource that Terraform shows.", d.Detail(), q.Subject)
		if d.Severity() == diag.SeverityError {
			diags.AddError(d.Summary(), detail)
		} else {
			diags.AddWarning(d.Summary(), detail)
		}
	}
}

// Expect is [Run.Ask] for something that another resource must plan. It calls otherwise if no resource does, and
// returns false if that is already known.
func (rt *Run) Expect(
	ctx context.Context, diags *diag.Diagnostics, subject string,
	isPlanned func() bool, otherwise func(context.Context, *diag.Diagnostics),
) (mayBePlanned bool) {
	var hasFailed bool
	isReported := rt.Ask(ctx, diags, Question{
		Subject: subject,
		IsOpen:  func(context.Context) bool { return !isPlanned() },
		Report: func(ctx context.Context, diags *diag.Diagnostics) {
			if hasFailed = !isPlanned(); hasFailed {
				otherwise(ctx, diags)
			}
		},
	})
	return !isReported || !hasFailed
}

// Await is [Run.Expect] for the rare caller whose planned values depend on the answer. Every such caller occupies one
// of Terraform's workers.
func (rt *Run) Await(ctx context.Context, isPlanned func() bool) bool {
	return rt.await(ctx, quietPeriod, isPlanned)
}

// AwaitBriefly is [Run.Await] for a caller that can do without the answer. It frees its worker before a resource that
// waits for a [Question] would give up.
func (rt *Run) AwaitBriefly(ctx context.Context, isPlanned func() bool) bool {
	return rt.await(ctx, yieldPeriod, isPlanned)
}

func (rt *Run) await(ctx context.Context, maxIdle time.Duration, isPlanned func() bool) bool {
	return isPlanned() || rt.waiter.waitAlone(ctx, maxIdle, func() bool { return rt.Applying.Load() || isPlanned() })
}
