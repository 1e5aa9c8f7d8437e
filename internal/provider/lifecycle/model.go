// Package lifecycle implements plan, create, read, update, delete and import for the NATS, Redis and Kafka resources.
// A broker supplies its schemas as [Kind] values, and a [Driver]. Start reading at resource.go and plan.go.
package lifecycle

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Modeler is a resource's configuration, plan or state.
type Modeler interface{ Common() *Base }

// Base has the attributes of every resource.
type Base struct {
	ID                  types.String   `tfsdk:"id"`
	Convention          types.String   `tfsdk:"convention"`
	DeleteNonEmpty      types.Bool     `tfsdk:"delete_non_empty"`
	AcknowledgeWarnings types.Set      `tfsdk:"acknowledge_warnings"`
	Timeouts            timeouts.Value `tfsdk:"timeouts"`

	Role topology.Role `tfsdk:"-"`
}

// Common implements [Modeler].
func (m *Base) Common() *Base { return m }

// Model has the attributes of a resource that is one stream.
type Model struct {
	Base
	Name   types.String `tfsdk:"name"`
	Stream types.String `tfsdk:"stream"`
}

// Attributes returns the schema of [Model], except for name and acknowledge_warnings.
func Attributes(ctx context.Context, conventions []topology.Convention) map[string]schema.Attribute {
	const timeout = "Defaults to `5m`."
	return map[string]schema.Attribute{
		"id":     schema.StringAttribute{Computed: true, MarkdownDescription: "The import id."},
		"stream": schema.StringAttribute{Computed: true, MarkdownDescription: "The name of the stream."},
		"convention": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(conventions),
			MarkdownDescription: "The scheme of names and headers: `redeliver` or `shove`. Defaults to the provider's convention.",
		},
		"delete_non_empty": tfutil.FlagAttribute("Allows a delete, a replacement or a change that loses, strands or " +
			"repeats messages. Before a destroy, set it in an apply of its own. Defaults to `false`."),
		"timeouts": tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
			Create: true, Update: true, Delete: true, CreateDescription: timeout, UpdateDescription: timeout, DeleteDescription: timeout,
		}),
	}
}

// setDefaults fills in the attributes that the configuration omits. state is empty for a new resource.
func (m *Base) setDefaults(run *tfutil.Run, state *Base) {
	m.Convention, _ = run.Names(m.Convention, types.StringNull(), state.Convention, types.StringNull())
	if m.Convention.IsNull() {
		m.Convention = types.StringUnknown()
	}
	if m.DeleteNonEmpty.IsNull() {
		m.DeleteNonEmpty = types.BoolValue(false)
	}
}

// Names returns a topic's naming scheme under the resource's convention.
func (m *Base) Names(topic types.String) topology.Names {
	return topology.Names{Topic: topic.ValueString(), Convention: topology.Convention(m.Convention.ValueString())}
}

// NotEmpty returns validators that reject the empty string.
func NotEmpty() []validator.String { return []validator.String{stringvalidator.LengthAtLeast(1)} }

// FailureContents describes the messages in a dead-letter or parked queue, for a resource's documentation. The text
// follows the words "the messages that".
func FailureContents(role topology.Role) string {
	if role == topology.RoleParked {
		return "they cannot read"
	}
	return "were rejected, ran out of retries or grew too old"
}
