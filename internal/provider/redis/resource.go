package redis

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/redis/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// queueResource is the lifecycle of a topic, a dead-letter queue or a parked queue.
type queueResource struct {
	kind
	rt *runtime
}

var (
	_ resource.ResourceWithConfigure   = (*queueResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*queueResource)(nil)
	_ resource.ResourceWithImportState = (*queueResource)(nil)
	_ resource.ResourceWithIdentity    = (*queueResource)(nil)
)

func (r *queueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = r.schema(ctx)
}

func (r *queueResource) Configure(_ context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	tfutil.RuntimeOf(req.ProviderData, &r.rt, &resp.Diagnostics)
}

func (r *queueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.Identity.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state := r.load(ctx, req.State.Get, &resp.Diagnostics)
	streams.Reading[model]{Noun: r.noun, State: state, Imported: state.shared().Stream.IsNull(), Import: r.readImport, Refresh: r.refresh}.Read(ctx, r.rt.Run, resp)
}

// refresh mirrors the server. A resource whose stream or group is gone stays in the state, so that the plan explains the
// loss and the repair ignores start_at.
func (r *queueResource) refresh(ctx context.Context, state model, diags *diag.Diagnostics) error {
	conn, err := r.rt.connect(ctx)
	if errors.Is(err, errUnknown) {
		warnUnchecked(diags, err)
		return nil
	} else if err != nil {
		return err
	}
	q := state.wanted().RedisQueue
	key, err := conn.Inspect(ctx, q.Stream)
	state.shared().StreamSettings = tfutil.StringMap(liveMirror(q, key))
	r.rt.See(ownedKey(q), groupKey(q.Stream, q.Group))
	if err != nil {
		return err
	}
	return state.shared().refreshRetired(ctx, conn)
}

func (r *queueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	plan := r.load(ctx, req.Plan.Get, &resp.Diagnostics)
	if r.apply(ctx, "create", changeTo(plan), &resp.Diagnostics) {
		resp.State.Raw = req.Plan.Raw
	}
}

func (r *queueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	plan, state := r.load(ctx, req.Plan.Get, &resp.Diagnostics), r.load(ctx, req.State.Get, &resp.Diagnostics)
	c := updateOf(state, plan)
	if r.apply(ctx, "update", c, &resp.Diagnostics) {
		if resp.Diagnostics.HasError() { // the next refresh finds out which were deleted
			c.model.setRetired(c.dropped)
		}
		resp.Diagnostics.Append(resp.State.Set(ctx, plan)...)
	}
}

func (r *queueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	c := deletionOf(r.load(ctx, req.State.Get, &resp.Diagnostics))
	c.AcceptLoss = tfutil.DeleteAnyway(ctx, req.Private, c.model.DeleteNonEmpty)
	if !r.apply(ctx, "delete", c, &resp.Diagnostics) {
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

// apply repeats the plan's checks, and writes if they pass. written is about the resource's current queue.
func (r *queueResource) apply(ctx context.Context, operation string, c change, diags *diag.Diagnostics) (written bool) {
	if diags.HasError() {
		return false
	}
	r.rt.Applying.Store(true)
	ctx, cancel := c.model.WithTimeout(ctx, operation)
	defer cancel()
	conn, err := r.rt.connect(ctx)
	// Literal names give Terraform no order, so another resource may still create a stream or delete a group.
	c.Applying = true
	for deadline := time.Now().Add(tfutil.RouteWait); err == nil; {
		var found diag.Diagnostics
		err = r.check(ctx, conn, c, &found)
		if !found.HasError() || time.Now().After(deadline) || sleep.For(ctx, 100*time.Millisecond) != nil {
			diags.Append(found.Errors()...) // the plan has shown the warnings
			break
		}
	}
	for _, step := range c.steps() {
		if err == nil && !diags.HasError() {
			err = admin.Write(ctx, conn, step.Change)
			written = written || err == nil && step.planned
		}
	}
	tfutil.AddError(diags, "Could not "+operation+" the "+r.noun, err)
	return written || !diags.HasError()
}
