package natsprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// failureKind returns the resource type of a dead-letter or parked queue. The two differ only in their role.
func failureKind(role topology.Role, name string) kind {
	return kind{
		ResourceType: resourceIdentity(name, role, failureIdentity), Noun: role.Text(), Role: role,
		NewModel: func() model { return &failureModel{} },
		Description: fmt.Sprintf("Manages a topic's %s on NATS JetStream: a work-queue stream with a durable consumer. "+
			"The topic's consumers publish the messages that %s to it.", role.Text(), lifecycle.FailureContents(role)),
		Attributes: func(ctx context.Context) map[string]schema.Attribute {
			return withSharedAttributes(ctx, map[string]schema.Attribute{
				"topic": schema.StringAttribute{
					Required:            true,
					MarkdownDescription: "The topic's name. Changing it renames the stream, unless `name` is set.",
				},
				"name": schema.StringAttribute{
					Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
					MarkdownDescription: fmt.Sprintf("The name of the stream and its subject. Defaults to the name that the convention derives "+
						"from the topic, such as `%s`. Changing it moves the messages to a new stream.",
						defaultName(role, "orders")),
				},
				"consumer": schema.StringAttribute{Computed: true, MarkdownDescription: "The name of the durable consumer that handlers of these messages use."},
			})
		},
	}
}

type failureModel struct {
	queueModel
	Topic types.String `tfsdk:"topic"`
}

// defaultName is the name of a topic's dead-letter or parked queue. All conventions on NATS agree on it.
func defaultName(role topology.Role, topic string) string {
	return natstopology.FailureQueue{Names: topology.Names{Topic: topic}, Role: role}.QueueName()
}

func (*failureModel) manifest() types.String { return types.StringNull() }

func (*failureModel) existingStream() types.String { return types.StringNull() }

func (m *failureModel) applyDefaults() {
	if m.Name.IsNull() {
		m.Name = deriveName(m.Topic, func(topic string) string { return defaultName(m.Role, topic) })
	}
	m.Stream, m.Consumer = m.Name, deriveName(m.Name, natstopology.ConsumerName)
}

func (m *failureModel) spec(diags *diag.Diagnostics) natstopology.FailureQueue {
	return natstopology.FailureQueue{Names: m.Names(m.Topic), StreamOptions: m.options(diags), Role: m.Role, Name: m.Name.ValueString()}
}

func (m *failureModel) desiredState(_ context.Context, diags *diag.Diagnostics) desiredState {
	return desiredState{JetStreamQueue: m.spec(diags).Queue(), isKnown: m.queueKnown(), topic: m.Topic.ValueString()}
}

func (m *failureModel) validateAndSetOutputs(_ context.Context, known bool, diags *diag.Diagnostics) {
	m.ID = types.StringUnknown()
	if known {
		m.ID = m.id()
		tfutil.AddError(diags, "Invalid "+m.Role.Text(), m.spec(diags).Validate())
	}
}
