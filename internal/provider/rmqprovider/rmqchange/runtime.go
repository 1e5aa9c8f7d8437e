package rmqchange

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
)

// Runtime is the state that all resources of one run share. It lives as long as the provider's process, which is
// one plan or one apply.
type Runtime struct {
	*tfutil.Run
	Connection
	Claims    Claims
	Deletions Deletions
	// DestroyedQueues has the queues that may lose their dead-letter route with a policy.
	DestroyedQueues DestroyedQueues
	// guardedDeletes maps the key of each guarded queue that the plan deletes to its [Object].
	guardedDeletes sync.Map
	// VainPolicyWaits counts the removed policies that have waited for the owners of their queues without an answer.
	VainPolicyWaits atomic.Int32
	// reportedKeys has the keys of the findings that the run has reported.
	reportedKeys sync.Map
	// changes has the parts of changes that the run has not finished yet, by vhost.
	changes cache[*vhostChanges]

	// routing has the live and planned routes, by vhost.
	routing cache[*Routing]
	// snapshots has each vhost as imports with convention = "custom" read it.
	snapshots cache[*adopt.VHost]
	// trials has RabbitMQ's reason for refusing the object of each trial, or "".
	trials cache[string]
}

// NewRuntime returns the runtime of a provider that is not configured yet.
func NewRuntime(defaults *tfutil.Run) *Runtime { return &Runtime{Run: defaults} }

// Terraform plans each resource again during an apply, and does not say so. A resource chooses a method by its purpose:
// Reader for a refresh, ClientForWrite for a write, and ClientForChecks or ViewForChecks for a plan. The first two tell
// the others which kind of run this is.

var errApplying = errors.New("an apply skips the checks of a plan")

// ClientForChecks returns the client for a plan's optional checks. It fails once the run is known to be an apply, whose
// writes check for themselves.
func (rt *Runtime) ClientForChecks() (*rmqadmin.Client, error) {
	if rt.Applying.Load() {
		return nil, errApplying
	}
	return rt.ReachableClient()
}

// ViewForChecks is [Runtime.ClientForChecks] for checks that need only the shared view.
func (rt *Runtime) ViewForChecks() (*rmqadmin.View, error) {
	client, err := rt.ClientForChecks()
	if err != nil {
		return nil, err
	}
	return client.View(), nil
}

// IsUpdatePlan reports whether the plan is certainly not that of terraform destroy, which refreshes and keeps nothing.
// Other plans look the same at first: Terraform may plan a removed resource before it refreshes any, and -refresh=false
// refreshes none.
func (rt *Runtime) IsUpdatePlan() bool { return rt.Refreshed.Load() || rt.Claims.KeepsAny.Load() }

// ClientForWrite returns the management API client for a write, and marks the run as an apply.
func (rt *Runtime) ClientForWrite() (*rmqadmin.Client, error) {
	rt.Applying.Store(true)
	return rt.Client()
}

// Reader returns the view, a shared cache of reads from the broker, for a refresh. If the provider's configuration is
// unknown, it warns, and the caller keeps its state. Only the first resource reports an unreachable broker: that fails
// the whole refresh, and keeps every state.
func (rt *Runtime) Reader(diags *diag.Diagnostics) (*rmqadmin.View, bool) {
	rt.Refreshed.Store(true)
	client, err := rt.Client()
	switch {
	case errors.Is(err, ErrConfigUnknown):
		diags.AddWarning("Not compared with the broker", "The provider's RabbitMQ configuration is not known yet, "+
			"so this plan uses the state without refreshing it.")
	case err != nil:
		rt.RefuseUnconfigured(diags)
	case rt.Unreachable != nil:
		rt.ReportOnce.Do(func() { AddBrokerError(diags, "RabbitMQ does not answer", rt.Unreachable) })
	default:
		return client.View(), true
	}
	return nil, false
}

// NoteDeleted records a deleted object, and the bindings of other owners that were deleted with it.
func (rt *Runtime) NoteDeleted(o Object, foreignBindings []rmqtopology.Binding) {
	rt.ForgetCreated(o.Key())
	rt.Deletions.Add(o, foreignBindings)
}

// AdoptionSnapshot returns a vhost's queues and routes, for imports and lists. A run reads each vhost once.
func (rt *Runtime) AdoptionSnapshot(ctx context.Context, vhost string) (*adopt.VHost, error) {
	client, err := rt.Client()
	if err != nil {
		return nil, err
	}
	return rt.snapshots.Once(vhost, func() (*adopt.VHost, error) {
		snapshot, err := client.Snapshot(ctx, vhost)
		return adopt.New(snapshot), err
	})
}
