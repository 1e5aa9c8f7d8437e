package rmqconfig

import (
	"context"
	"errors"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// VHostPart is the vhost in a resource's identity.
var VHostPart = tfutil.IdentityPart{Name: "vhost", Description: "The virtual host."}

// Runtime adds the provider's configuration to the state that the resources of one run share.
type Runtime struct {
	*rmqchange.Runtime
	// DefaultVHost is the provider's default. It may be unknown during a plan.
	DefaultVHost types.String
	// deferredSettings has the settings of a broker that is not contacted until a resource uses it.
	deferredSettings *config.Settings
	pingOnce         sync.Once
}

// NewRuntime returns the runtime of a provider that is not configured yet.
func NewRuntime(defaults *tfutil.Run) *Runtime {
	return &Runtime{Runtime: rmqchange.NewRuntime(defaults), DefaultVHost: types.StringValue(rmqtopology.DefaultVHost)}
}

// PlannedVHost returns the vhost for the plan of a resource that belongs to no topic. state is null for a new resource.
func (rt *Runtime) PlannedVHost(config, state types.String) types.String {
	if state.IsNull() {
		state = types.StringUnknown()
	}
	return tfutil.ValueOrDefault(config, rt.DefaultVHost, state)
}

// Base is embedded in every resource, data source and action. It holds the runtime that the framework passes to
// them.
type Base struct{ Runtime *Runtime }

// Attach takes the runtime from the provider's data, and contacts the broker if that was postponed.
func (c *Base) Attach(ctx context.Context, data any, diags *diag.Diagnostics) {
	tfutil.RuntimeOf(data, &c.Runtime, diags)
	if c.Runtime != nil {
		c.Runtime.pingDeferred(ctx, diags)
	}
}

// Resource is the [Base] of a resource.
type Resource struct {
	Base
	tfutil.ResourceType
}

// NewResource returns the base of a resource whose identity an update can change.
func NewResource(typeName string, identity tfutil.IdentityForm) Resource {
	return Resource{ResourceType: tfutil.ResourceType{TypeName: typeName, Identity: identity}}
}

// Configure implements [resource.ResourceWithConfigure].
func (r *Resource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.Attach(ctx, req.ProviderData, &resp.Diagnostics)
}

// ImportID returns the id of an import, or false if the import is refused.
func (r *Resource) ImportID(
	ctx context.Context, req resource.ImportStateRequest, diags *diag.Diagnostics,
) (tfutil.ImportID, bool) {
	if !r.CanImport(diags) {
		return tfutil.ImportID{}, false
	}
	id, err := r.Identity.Parse(r.Identity.ImportText(ctx, req, diags))
	rmqchange.AddBrokerError(diags, "Invalid import id", err)
	return id, err == nil
}

// CanImport refuses an import if the broker cannot be read. Every import gets the error, because it would otherwise
// continue with an empty state and fail with a misleading error.
func (c *Base) CanImport(diags *diag.Diagnostics) bool {
	if c.Runtime == nil {
		return true // Terraform runs a state move without configuring the provider, and refreshes afterwards
	}
	_, err := c.Runtime.Client()
	switch {
	case errors.Is(err, rmqchange.ErrConfigUnknown): // the refresh warns about it
		return true
	case err != nil:
		rmqchange.AddBrokerError(diags, "RabbitMQ is not configured", err)
	case c.Runtime.Unreachable != nil:
		rmqchange.AddBrokerError(diags, "RabbitMQ does not answer", c.Runtime.Unreachable)
	default:
		return true
	}
	return false
}

// BeginRead returns the last applied state and the view of the broker, or false if the Read is over.
func BeginRead[Model any](
	ctx context.Context, rt *Runtime, req resource.ReadRequest, diags *diag.Diagnostics,
) (state Model, view *rmqadmin.View, ok bool) {
	diags.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	if !diags.HasError() {
		view, ok = rt.Reader(diags)
	}
	return state, view, ok
}
