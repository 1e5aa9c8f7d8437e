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
	diags := &resp.Diagnostics
	if req.Plan.Raw.IsNull() {
		r.checkPlan(ctx, r.deletionOf(r.load(ctx, req.State, diags), resp.Private), diags, diags)
		return
	}
	e := r.editTo(r.load(ctx, req.Config, diags), resp.Private)
	if e.Exists = !req.State.Raw.IsNull(); e.Exists {
		e.State = r.load(ctx, req.State, diags)
	}
	if diags.HasError() {
		return
	}
	e.Plan.Common().setDefaults(r.rt.Run.Run, e.State.Common())
	if r.rt.Driver.Compute(ctx, e, req.Config.Raw.IsFullyKnown(), diags); diags.HasError() {
		return
	}
	tfutil.PassToDelete(ctx, resp.Private, e.Plan.Common().DeleteNonEmpty, diags)
	diags.Append(resp.Plan.Set(ctx, e.Plan)...)
	if !e.Exists {
		r.checkPlan(ctx, e, diags, diags)
		return
	}
	e.Unchanged = tfutil.SameExceptPause(req.State.Raw, resp.Plan.Raw)
	check := func(found *diag.Diagnostics) { r.checkPlan(ctx, e, diags, found) }
	r.rt.Driver.PlanUpdate(ctx, Update[M]{Edit: e, Request: req, Check: check}, resp)
	diags.Append(resp.Plan.Set(ctx, e.Plan)...)
}

// checkPlan compares a planned edit with the rest of the plan and with the server.
func (r *lifecycle[M, C]) checkPlan(ctx context.Context, e Edit[M], diags, found *diag.Diagnostics) {
	run := r.rt.Run
	if !run.AsksLive(false) {
		return
	}
	if r.rt.Driver.Claim(ctx, e, diags); diags.HasError() || run.Unknown {
		return
	}
	conn, err := r.rt.connect(ctx)
	if err == nil {
		err = r.rt.Driver.Check(ctx, conn, e, diags, found)
	}
	if errors.As(err, new(SettingsError)) {
		tfutil.AddError(diags, "Invalid "+run.Broker+" configuration", err)
	} else if err != nil {
		run.warnUnchecked(err, diags)
	}
}

// OnlyRepairs reports whether the plan differs from the state only in an attribute that mirrors the server.
func (u Update[M]) OnlyRepairs(ctx context.Context, mirror string, live attr.Value) bool {
	same := u.Request.Plan
	diags := same.Set(ctx, u.Plan)
	diags.Append(same.SetAttribute(ctx, path.Root(mirror), live)...)
	return !diags.HasError() && tfutil.SameExceptPause(u.Request.State.Raw, same.Raw)
}

// priorKey is the private state that has the queue from before the plan. Terraform plans a replacement twice, and the
// second call has no state. Only that call knows of a -replace.
const priorKey = "prior"

// NotePrior keeps the queue from before the plan for [Replaced].
func NotePrior[Q any](ctx context.Context, private tfutil.PrivateState, queue Q, diags *diag.Diagnostics) {
	text, _ := json.Marshal(queue) // a manifest's queue always encodes
	diags.Append(private.SetKey(ctx, priorKey, text)...)
}

// Replaced is the queue that a planned create of another one replaces; nil if there is none. to is nil while it is not
// known, and key identifies what a resource owns.
func Replaced[Q any](ctx context.Context, run *Run, private tfutil.PrivateState, to *Q, key func(Q) string) *Q {
	var prior Q
	if text, _ := private.GetKey(ctx, priorKey); json.Unmarshal(text, &prior) == nil {
		return &prior
	}
	if to != nil && run.WasSeen(key(*to)) { // a tainted resource has no private state
		return to
	}
	return nil
}
