// Package lifecycle is the one lifecycle of the provider's resources on brokers of streams and logs. A broker supplies its
// schemas as [Kind] values, and a [Driver]. Start reading at resource.go and plan.go.
package lifecycle

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/booldefault"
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

// Attributes describes [Model], except for the name and the warnings.
func Attributes(ctx context.Context, conventions []topology.Convention) map[string]schema.Attribute {
	const timeout = "Defaults to `5m`."
	return map[string]schema.Attribute{
		"id":     schema.StringAttribute{Computed: true, MarkdownDescription: "The import id."},
		"stream": schema.StringAttribute{Computed: true, MarkdownDescription: "The name of the stream."},
		"convention": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(conventions),
			MarkdownDescription: "The scheme of names and headers: `redeliver` or `shove`. Defaults to the provider's convention.",
		},
		"delete_non_empty": schema.BoolAttribute{
			Optional: true, Computed: true, Default: booldefault.StaticBool(false),
			MarkdownDescription: "Allows a delete, a replacement or a change that loses, strands or repeats messages. " +
				"Before a destroy, set it in an apply of its own. Defaults to `false`.",
		},
		"timeouts": tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
			Create: true, Update: true, Delete: true, CreateDescription: timeout, UpdateDescription: timeout, DeleteDescription: timeout,
		}),
	}
}

// setDefaults completes a configuration. before is the state, which is empty if there is none.
func (m *Base) setDefaults(run *tfutil.Run, before *Base) {
	if m.Convention, _ = run.Names(m.Convention, types.StringNull(), before.Convention, types.StringNull()); m.Convention.IsNull() {
		m.Convention = types.StringUnknown()
	}
	if m.DeleteNonEmpty.IsNull() {
		m.DeleteNonEmpty = types.BoolValue(false)
	}
}

// Names are those of a topic under the resource's convention.
func (m *Base) Names(topic types.String) topology.Names {
	return topology.Names{Topic: topic.ValueString(), Convention: topology.Convention(m.Convention.ValueString())}
}

// NotEmpty refuses "".
func NotEmpty() []validator.String { return []validator.String{stringvalidator.LengthAtLeast(1)} }

// FailureContents completes "the messages that" for a dead-letter or parked queue.
func FailureContents(role topology.Role) string {
	if role == topology.RoleParked {
		return "they cannot read"
	}
	return "were rejected, ran out of retries or grew too old"
}
