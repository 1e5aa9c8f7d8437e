package lifecycle

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

func (r *lifecycle[M, C]) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	defer tfutil.ExplainLiveValues(ctx, req, resp)
	diags, refreshed := &resp.Diagnostics, req.State.Raw
	req.State = tfutil.PriorState(ctx, req)
	if req.Plan.Raw.IsNull() {
		r.checkPlan(ctx, r.newDeletion(r.load(ctx, req.State, diags), resp.Private), diags, diags)
		return
	}
	e := r.newEdit(r.load(ctx, req.Config, diags), resp.Private)
	e.Exists = !req.State.Raw.IsNull()
	e.IsSecondPlan = !e.Exists && tfutil.IsReplacementCreate(ctx, req.Private)
	if e.Exists {
		e.State = r.load(ctx, req.State, diags)
	}
	if diags.HasError() {
		return
	}
	e.Plan.Common().setDefaults(r.rt.Run.Run, e.State.Common())
	r.rt.Driver.Compute(ctx, e, req.Config.Raw.IsFullyKnown(), diags)
	if diags.HasError() {
		return
	}
	tfutil.StoreDeleteAnyway(ctx, resp.Private, e.Plan.Common().DeleteNonEmpty, diags)
	diags.Append(resp.Plan.Set(ctx, e.Plan)...)
	if !e.Exists {
		r.checkPlan(ctx, e, diags, diags)
		return
	}
	e.Unchanged = tfutil.SameExceptPause(req.State.Raw, resp.Plan.Raw)
	check := func(objections *diag.Diagnostics, onlyRepairs bool) {
		e.onlyRepairs = onlyRepairs
		r.checkPlan(ctx, e, diags, objections)
	}
	r.rt.Driver.PlanUpdate(ctx, Update[M]{Edit: e, Request: req, Check: check}, resp)
	diags.Append(resp.Plan.Set(ctx, e.Plan)...)
	// Drift that an apply cannot repair plans nothing. An apply must keep the update that its plan had.
	if r.rt.Run.Refreshed.Load() && resp.Plan.Raw.Equal(req.State.Raw) {
		resp.Plan.Raw = refreshed
	}
}

// checkPlan compares a planned edit with the rest of the plan and with the server. The parameter objections collects
// the reasons that [Driver.Check] finds to refuse the edit, and diags collects all other diagnostics.
func (r *lifecycle[M, C]) checkPlan(ctx context.Context, e Edit[M], diags, objections *diag.Diagnostics) {
	run := r.rt.Run
	if !run.MayQueryBroker(false) {
		return
	}
	r.rt.Driver.Claim(ctx, e, diags)
	if diags.HasError() || run.ConfigUnknown {
		return
	}
	conn, err := r.rt.connect(ctx)
	if err == nil {
		e.Asker = newAsker(ctx, run, e, diags)
		err = r.rt.Driver.Check(ctx, conn, e, diags, objections)
	}
	if errors.As(err, new(SettingsError)) {
		tfutil.AddError(diags, "Invalid "+run.Broker+" configuration", err)
	} else if err != nil {
		run.warnUnchecked(err, diags)
	}
}

// OnlyRepairs reports whether the plan only repairs drift, that is, whether it differs from the state in the named
// attribute alone. The parameter live holds that attribute's value in the state, which Read took from the server.
func (u Update[M]) OnlyRepairs(ctx context.Context, attribute string, live attr.Value) bool {
	planWithoutRepair := u.Request.Plan
	diags := planWithoutRepair.Set(ctx, u.Plan)
	diags.Append(planWithoutRepair.SetAttribute(ctx, path.Root(attribute), live)...)
	return !diags.HasError() && tfutil.SameExceptPause(u.Request.State.Raw, planWithoutRepair.Raw)
}

// priorKey is the private state key for the queue as it was before the plan. Terraform calls ModifyPlan twice for a
// replacement: first as an update, then as a create without a state. The provider can detect the -replace flag only in
// the second call, so the first call passes the old queue on under this key.
const priorKey = "prior"

// NotePrior stores the queue as it was before the plan, for [ReplacedQueue] to read.
func NotePrior[Q any](ctx context.Context, private tfutil.PrivateState, queue Q, diags *diag.Diagnostics) {
	text, _ := json.Marshal(queue) // a manifest's queue always encodes
	diags.Append(private.SetKey(ctx, priorKey, text)...)
}

// ReplacedQueue returns the queue that a planned create replaces, or nil if the create is not part of a replacement.
// The parameter newQueue is nil while the planned queue is unknown. The function key returns the name under which a
// refresh records that a queue is in the Terraform state.
func ReplacedQueue[Q any](ctx context.Context, run *Run, private tfutil.PrivateState, newQueue *Q,
	key func(Q) string,
) *Q {
	var prior Q
	if text, _ := private.GetKey(ctx, priorKey); json.Unmarshal(text, &prior) == nil {
		return &prior
	}
	// A tainted resource has no private state. Recognize its replacement by the queue already being in the state.
	if newQueue != nil && run.IsInState(key(*newQueue)) {
		return newQueue
	}
	return nil
}
