package streams

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// ErrGone is what [Reading.Refresh] returns for a resource that leaves the state.
var ErrGone = errors.New("the resource no longer exists")

// Reading is how one resource is read. S is its model.
type Reading[S any] struct {
	// Noun names the resource in errors.
	Noun  string
	State S
	// Imported says that the state has only an id. Import then sets the attributes from the server.
	Imported bool
	Import   func(context.Context, S) error
	// Refresh mirrors the server.
	Refresh func(context.Context, S, *diag.Diagnostics) error
}

// Read answers [resource.Resource.Read].
func (x Reading[S]) Read(ctx context.Context, run *Run, resp *resource.ReadResponse) {
	if resp.Diagnostics.HasError() {
		return
	}
	run.Refreshed.Store(true)
	if tfutil.NoteImported(ctx, x.Imported, resp); x.Imported {
		if err := x.Import(ctx, x.State); err != nil {
			tfutil.AddError(&resp.Diagnostics, "Could not import the "+x.Noun, err)
			return
		}
	}
	switch err := x.Refresh(ctx, x.State, &resp.Diagnostics); {
	case errors.Is(err, ErrGone):
		resp.State.RemoveResource(ctx)
	case err != nil:
		tfutil.AddError(&resp.Diagnostics, "Could not read the "+x.Noun, err)
	default:
		resp.Diagnostics.Append(resp.State.Set(ctx, x.State)...)
	}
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
