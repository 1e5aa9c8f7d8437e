package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// lifecycle implements the framework's resource interfaces for any [Kind], by calling the broker's [Driver].
type lifecycle[M Modeler, C any] struct {
	Kind[M]
	rt Runtime[M, C]
}

var _ interface {
	resource.ResourceWithConfigure
	resource.ResourceWithModifyPlan
	resource.ResourceWithImportState
	resource.ResourceWithIdentity
} = (*lifecycle[Modeler, struct{}])(nil)

// Resources returns a resource constructor for each kind. The broker's provider data must be a [Runtime] with the same
// model type M and connection type C.
func Resources[C any, M Modeler](kinds ...Kind[M]) (resources []func() resource.Resource) {
	for _, kind := range kinds {
		resources = append(resources, func() resource.Resource { return &lifecycle[M, C]{Kind: kind} })
	}
	return resources
}

func (r *lifecycle[M, C]) Configure(
	_ context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse,
) {
	tfutil.RuntimeOf(req.ProviderData, &r.rt, &resp.Diagnostics)
}

func (r *lifecycle[M, C]) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	diags := &resp.Diagnostics
	defer r.Identity.SetIdentity(ctx, &req.State, resp.Identity, diags)
	state := r.load(ctx, tfutil.Applied(ctx, req.State, req.Private), diags)
	if diags.HasError() {
		return
	}
	r.rt.Run.Refreshed.Store(true)
	// ImportState sets only the id, so a state without a convention is being imported.
	isImport := state.Common().Convention.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	if isImport {
		if err := r.readImport(ctx, state); err != nil {
			tfutil.AddError(diags, "Could not import the "+r.Noun, err)
			return
		}
	}
	conn, err := r.rt.connect(ctx)
	var drift tfutil.Drift
	if err == nil {
		drift, err = r.rt.Driver.Refresh(ctx, conn, state, resp.Private, diags)
	}
	switch {
	case r.rt.Run.ConfigUnknown:
		r.rt.Run.warnUnchecked(err, diags)
	case errors.Is(err, ErrGone):
		resp.State.RemoveResource(ctx)
	case err != nil:
		tfutil.AddError(diags, "Could not read the "+r.Noun, err)
	default:
		tfutil.SaveRefresh(ctx, state, drift, resp)
	}
}

// readImport sets the attributes of a state that has only an id.
func (r *lifecycle[M, C]) readImport(ctx context.Context, state M) error {
	m := state.Common()
	id, err := r.ParseID(m.ID.ValueString())
	if err != nil {
		return err
	}
	conn, err := r.rt.connect(ctx)
	if err != nil {
		return err
	}
	m.Convention = types.StringValue(cmp.Or(id.Params["convention"], string(topology.Redeliver)))
	m.DeleteNonEmpty = types.BoolValue(false)
	return r.rt.Driver.Import(ctx, conn, id, state)
}

func (r *lifecycle[M, C]) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	diags := &resp.Diagnostics
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, diags)
	e := r.newEdit(r.load(ctx, req.Plan, diags), resp.Private)
	if r.apply(ctx, "create", e, diags) {
		diags.Append(resp.State.Set(ctx, e.Plan)...)
	}
}

func (r *lifecycle[M, C]) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	diags := &resp.Diagnostics
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, diags)
	if tfutil.ApplyPause(req, resp) {
		return
	}
	e := r.newEdit(r.load(ctx, req.Plan, diags), resp.Private)
	e.State, e.Exists = r.load(ctx, tfutil.Applied(ctx, req.State, req.Private), diags), true
	if r.apply(ctx, "update", e, diags) {
		tfutil.SaveUpdate(ctx, e.Plan, resp)
	}
}

func (r *lifecycle[M, C]) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	e := r.newDeletion(r.load(ctx, req.State, &resp.Diagnostics), resp.Private)
	e.AcceptLoss = tfutil.DeleteAnyway(ctx, req.Private, e.State.Common().DeleteNonEmpty)
	if !r.apply(ctx, "delete", e, &resp.Diagnostics) {
		tfutil.ClearDeleteAnyway(ctx, resp.Private, &resp.Diagnostics)
	}
}

// newEdit returns an edit with the given plan and an empty state, as for a create.
func (r *lifecycle[M, C]) newEdit(plan M, private tfutil.PrivateState) Edit[M] {
	return Edit[M]{
		ResourceType: r.ResourceType, State: r.NewModel(), Plan: plan, Private: private,
		AcceptLoss: plan.Common().DeleteNonEmpty.ValueBool(),
	}
}

func (r *lifecycle[M, C]) newDeletion(state M, private tfutil.PrivateState) Edit[M] {
	e := r.newEdit(state, private)
	e.State, e.Exists, e.Destroys = state, true, true
	return e
}

// apply writes an edit, and reports whether the state must record it.
func (r *lifecycle[M, C]) apply(ctx context.Context, operation string, e Edit[M], diags *diag.Diagnostics) bool {
	if diags.HasError() {
		return false
	}
	r.rt.Run.Applying.Store(true)
	e.Applying = true
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(e.Plan.Common().Timeouts, operation, 5*time.Minute))
	defer cancel()
	isPartial := false
	conn, err := r.rt.connect(ctx)
	if err == nil {
		isPartial, err = r.rt.Driver.Write(ctx, conn, e, diags)
	}
	tfutil.AddError(diags, "Could not "+operation+" the "+r.Noun, err)
	return isPartial || !diags.HasError()
}
