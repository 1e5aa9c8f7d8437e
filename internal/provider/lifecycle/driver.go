package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Driver is one broker's part of the lifecycle. M is the interface of its models, and C its connection.
type Driver[M Modeler, C any] interface {
	// Connect returns the run's connection. It reports invalid settings as a [SettingsError].
	Connect(context.Context) (C, error)
	// Import sets the attributes of a state that has only an id, a convention and delete_non_empty.
	Import(ctx context.Context, conn C, id tfutil.ImportID, state M) error
	// Refresh makes the state mirror the server. [ErrGone] removes the resource from the state.
	Refresh(ctx context.Context, conn C, state M, private tfutil.PrivateState, diags *diag.Diagnostics) error
	// Compute turns the configuration in e.Plan into a plan. known says that the configuration has no unknown value.
	Compute(ctx context.Context, e Edit[M], known bool, diags *diag.Diagnostics)
	// PlanUpdate explains drift and asks for a replacement, if the resource exists. It decides whether to call u.Check.
	PlanUpdate(ctx context.Context, u Update[M], resp *resource.ModifyPlanResponse)
	// Claim compares an edit with those that were planned before it. Of two that conflict, the second finds out.
	Claim(ctx context.Context, e Edit[M], diags *diag.Diagnostics)
	// Check compares a planned edit with the server. found gets the objections to the edit, and diags the rest.
	Check(ctx context.Context, conn C, e Edit[M], diags, found *diag.Diagnostics) error
	// Write repeats the checks, and writes if they pass. partial saves e.Plan as the state despite an error.
	Write(ctx context.Context, conn C, e Edit[M], diags *diag.Diagnostics) (partial bool, err error)
}

// Edit is what a plan or an apply does to one resource.
type Edit[M Modeler] struct {
	Identified
	// State is empty unless Exists is set. Plan is the state if Destroys is set.
	State, Plan      M
	Exists, Destroys bool
	// Unchanged says that the plan is empty but for a pause, and Applying that the edit is about to be written.
	Unchanged, Applying bool
	// AcceptLoss is delete_non_empty.
	AcceptLoss bool
	Private    tfutil.PrivateState
}

// Update is the planned edit of a resource that exists.
type Update[M Modeler] struct {
	Edit[M]
	Request resource.ModifyPlanRequest
	// Check calls [Driver.Claim] and [Driver.Check].
	Check func(found *diag.Diagnostics)
}

// ErrGone is what [Driver.Refresh] returns for a resource that leaves the state.
var ErrGone = errors.New("the resource no longer exists")

// SettingsError says that the provider's settings for the broker are invalid.
type SettingsError struct{ Err error }

func (e SettingsError) Error() string { return e.Err.Error() }

// Runtime is what the provider hands to a broker's resources.
type Runtime[M Modeler, C any] struct {
	Run    *Run
	Driver Driver[M, C]
}

func (rt Runtime[M, C]) connect(ctx context.Context) (conn C, err error) {
	if rt.Run.Unknown {
		return conn, fmt.Errorf("the provider's %s configuration is not known yet, "+
			"because it depends on a resource that has not been applied", rt.Run.Broker)
	}
	return rt.Driver.Connect(ctx)
}
