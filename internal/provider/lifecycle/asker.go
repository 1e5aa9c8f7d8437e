package lifecycle

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Asker asks one edit's questions about the other resources of the plan: see [tfutil.Question]. The zero value belongs
// to a write, which waits for nothing.
type Asker struct {
	run          *Run
	subject      string
	acknowledged []string
	diags        *diag.Diagnostics
	isUnchanged  bool
	// needsAnswer is true if the edit only repairs drift. An objection then takes the repair out of the plan.
	needsAnswer bool
}

func newAsker[M Modeler](ctx context.Context, run *Run, e Edit[M], diags *diag.Diagnostics) Asker {
	m := e.Plan.Common()
	return Asker{
		run:          run,
		subject:      fmt.Sprintf("the resource with the id %s", m.ID),
		acknowledged: tfutil.StringsOf(ctx, m.AcknowledgeWarnings),
		diags:        diags,
		isUnchanged:  e.Unchanged,
		needsAnswer:  e.onlyRepairs && !e.Unchanged,
	}
}

// Ask reports a question when it has closed. A write reports it at once, among its diagnostics.
func (a Asker) Ask(
	ctx context.Context, diags *diag.Diagnostics, isOpen func() bool, report func(context.Context, *diag.Diagnostics),
) {
	if a.run == nil {
		report(ctx, diags)
		return
	}

	a.run.Ask(ctx, a.diags, tfutil.Question{
		Subject: a.subject,
		IsOpen:  func(context.Context) bool { return isOpen() },
		Report:  report,
	})
}

// ReportHazards is [tfutil.Run.ReportOpenHazards] for the edit. A write reports no hazards.
func (a Asker) ReportHazards(ctx context.Context, judge tfutil.Judge) {
	if a.run != nil {
		a.run.ReportOpenHazards(ctx, a.diags, a.subject, a.acknowledged, judge)
	}
}

// Prerequisite is something that an edit needs, and that another resource of the plan may provide.
type Prerequisite struct {
	IsPlanned func() bool
	// Object adds the objections to an edit without the prerequisite.
	Object func(objections *diag.Diagnostics)
	// AsHazards converts them for a resource that does not change. An error would also block its destroy.
	AsHazards func(objections diag.Diagnostics) []topology.Finding
}

// Require objects to the edit unless the plan has a prerequisite. It returns false if it has objected already.
func (a Asker) Require(ctx context.Context, p Prerequisite, objections *diag.Diagnostics) (mayBePlanned bool) {
	if a.run == nil || a.needsAnswer {
		isPlanned := p.IsPlanned() || a.needsAnswer && a.run.Await(ctx, p.IsPlanned)
		if !isPlanned {
			p.Object(objections)
		}
		return isPlanned
	}

	return a.run.Expect(ctx, a.diags, a.subject, p.IsPlanned, func(_ context.Context, diags *diag.Diagnostics) {
		var found diag.Diagnostics
		p.Object(&found)

		if a.isUnchanged && found.HasError() {
			a.run.ReportHazards(p.AsHazards(found), a.acknowledged, diags)
		} else {
			diags.Append(found...)
		}
	})
}
