package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Driver implements the broker-specific steps of a resource's lifecycle. M is the interface of the broker's resource
// models, and C is its connection type.
type Driver[M Modeler, C any] interface {
	// Connect returns the connection that all resources share during a plan or an apply. It reports invalid settings as
	// a [SettingsError].
	Connect(context.Context) (C, error)
	// Import sets the attributes of a state that has only an id, a convention and delete_non_empty.
	Import(ctx context.Context, conn C, id tfutil.ImportID, state M) error
	// Refresh updates the state's computed attributes with the server's live values. It returns [ErrGone] to remove the
	// resource from the state.
	Refresh(
		ctx context.Context, conn C, state M, private tfutil.PrivateState, diags *diag.Diagnostics,
	) (tfutil.Drift, error)
	// Compute turns the configuration in e.Plan into a plan. isKnown is true if the configuration has no unknown
	// value.
	Compute(ctx context.Context, e Edit[M], isKnown bool, diags *diag.Diagnostics)
	// PlanUpdate plans the change of an existing resource. It explains drift, requires a replacement if necessary, and
	// decides whether to call u.Check.
	PlanUpdate(ctx context.Context, u Update[M], resp *resource.ModifyPlanResponse)
	// Claim records the objects that an edit affects, and reports conflicts with the edits planned before it. If two
	// edits conflict, the error is reported for the second.
	Claim(ctx context.Context, e Edit[M], diags *diag.Diagnostics)
	// Check compares a planned edit with the server. The parameter objections collects the reasons to refuse the edit,
	// and diags collects all other diagnostics. They are separate so that PlanUpdate can turn a refusal into a warning.
	Check(ctx context.Context, conn C, e Edit[M], diags, objections *diag.Diagnostics) error
	// Write repeats the checks, and writes if they pass. If isPartial is true, e.Plan is saved as the state despite an
	// error.
	Write(ctx context.Context, conn C, e Edit[M], diags *diag.Diagnostics) (isPartial bool, err error)
}

// Edit describes the create, update or destroy of one resource, during a plan or an apply.
type Edit[M Modeler] struct {
	ResourceType
	// State is empty unless Exists is set. A destroy has no planned values, so Plan then equals State.
	State, Plan      M
	Exists, Destroys bool
	// Unchanged is true if the plan is empty, or only pauses or resumes the topic. Applying is true if the edit is
	// about to be written.
	Unchanged, Applying bool
	// IsSecondPlan marks the create half of a replacement.
	IsSecondPlan bool
	// AcceptLoss is the value of the delete_non_empty attribute.
	AcceptLoss bool
	Private    tfutil.PrivateState
	// Asker is set for [Driver.Check].
	Asker Asker

	onlyRepairs bool
}

// GuardsTraffic reports whether the edit deletes a topic, and must first find that no messages arrive.
func (e Edit[M]) GuardsTraffic() bool {
	return e.Destroys && !e.AcceptLoss && e.State.Common().Role == topology.RoleWork
}

// Update is the planned edit of a resource that exists.
type Update[M Modeler] struct {
	Edit[M]
	Request resource.ModifyPlanRequest
	// Check calls [Driver.Claim] and [Driver.Check]. onlyRepairs is true if an objection takes the update out of the
	// plan, instead of failing it.
	Check func(objections *diag.Diagnostics, onlyRepairs bool)
}

// ErrGone is returned by [Driver.Refresh] if the resource must be removed from the state.
var ErrGone = errors.New("the resource no longer exists")

// SettingsError says that the provider's settings for the broker are invalid.
type SettingsError struct{ Err error }

func (e SettingsError) Error() string { return e.Err.Error() }

// Runtime is the provider data that a broker's resources receive in Configure.
type Runtime[M Modeler, C any] struct {
	Run    *Run
	Driver Driver[M, C]
}

func (rt Runtime[M, C]) connect(ctx context.Context) (conn C, err error) {
	if rt.Run.ConfigUnknown {
		return conn, fmt.Errorf("the provider's %s configuration is not known yet, "+
			"because it depends on a resource that has not been applied", rt.Run.Broker)
	}
	return rt.Driver.Connect(ctx)
}
