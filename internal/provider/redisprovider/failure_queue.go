package redisprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// failureKind returns the resource type of a dead-letter or parked queue. The two differ only in their role.
func failureKind(role topology.Role, name string) kind {
	return kind{
		ResourceType: resourceIdentity(name, failureParams), Noun: role.Text(), Role: role,
		NewModel: func() model { return &failureModel{} },
		Description: fmt.Sprintf("Manages a topic's %s on Redis Streams: a stream with a consumer group. "+
			"The topic's consumers add the messages that %s to it.", role.Text(), lifecycle.FailureContents(role)),
		Attributes: func(ctx context.Context) map[string]schema.Attribute {
			return withSharedAttributes(ctx, map[string]schema.Attribute{
				"topic": schema.StringAttribute{
					Required: true, MarkdownDescription: "The topic's name. The default `name` depends on it.",
				},
				"existing_stream": schema.StringAttribute{
					Optional: true, Validators: lifecycle.NotEmpty(),
					MarkdownDescription: "The topic's `existing_stream`, if it has one. The default `name` takes its hash tag, which a cluster needs.",
				},
				"name": schema.StringAttribute{
					Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
					MarkdownDescription: fmt.Sprintf("The stream's key. Defaults to the key that the convention derives from the topic, such as `%s`. "+
						"Changing it creates a stream and retires the old one.", redistopology.Identity{Names: topology.Names{Topic: "orders"}}.FailureKey(role)),
				},
				"group": schema.StringAttribute{Computed: true, MarkdownDescription: "The consumer group that handlers of these messages use."},
			})
		},
	}
}

type failureModel struct {
	queueModel
	Topic          types.String `tfsdk:"topic"`
	ExistingStream types.String `tfsdk:"existing_stream"`
}

func (*failureModel) manifest() types.String { return types.StringNull() }

func (m *failureModel) identity() redistopology.Identity {
	return redistopology.Identity{Names: m.Names(m.Topic), ExistingStream: m.ExistingStream.ValueString()}
}

func (m *failureModel) applyDefaults(*queueModel) {
	switch {
	case !m.Name.IsNull():
	case m.Topic.IsUnknown() || m.ExistingStream.IsUnknown() || m.Convention.IsUnknown():
		m.Name = types.StringUnknown()
	default:
		m.Name = types.StringValue(m.identity().FailureKey(m.Role))
	}
	m.ID, m.Stream, m.Group = types.StringUnknown(), m.Name, types.StringValue(redistopology.FailureGroup)
}

func (m *failureModel) desiredState() desiredState {
	return desiredState{RedisQueue: m.queue(false), topic: m.identity()}
}

func (m *failureModel) validateAndSetOutputs(_ context.Context, diags *diag.Diagnostics) {
	m.ID = m.id()
	tfutil.AddError(diags, "Invalid "+m.Role.Text(), redistopology.FailureQueue{Identity: m.identity(), Role: m.Role, Name: m.Name.ValueString()}.Validate())
}
