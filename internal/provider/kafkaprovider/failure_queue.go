package kafkaprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// failureKind returns the resource type of a dead-letter or parked queue. The two differ only in their role.
func failureKind(role topology.Role, name string) kind {
	example := kafkatopology.Identity{Names: topology.Names{Topic: "orders"}}.FailureTopic(role)
	attributes := map[string]schema.Attribute{
		"topic": schema.StringAttribute{
			Required: true, MarkdownDescription: "The topic's name. The default `name` depends on it.",
		},
		"name": schema.StringAttribute{
			Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "The Kafka topic's name. Defaults to the name that the convention derives from the topic, " +
				"such as `" + example + "`. Changing it creates a Kafka topic and retires the old one.",
		},
		"allow_message_loss": lossAttribute("Allows a `retention` with a limit, and `retention.bytes` in " +
			"`extra_configs`, which both delete unread records. The topic needs this setting too."),
	}
	return kind{
		ResourceType: resourceIdentity(name, "name", tfutil.IdentityPart{
			Name: "topic", Description: "The topic's name, if the queue's name does not imply it.",
		}),
		Noun: role.Text(), Role: role, NewModel: func() model { return &failureModel{} },
		Description: fmt.Sprintf("Manages a topic's %s on Apache Kafka: a Kafka topic that is never compacted. "+
			"The topic's consumers copy the messages that %s to it.", role.Text(), lifecycle.FailureContents(role)),
		Attributes: func(ctx context.Context) map[string]schema.Attribute {
			return withSharedAttributes(ctx, "Defaults to `1`, or to the work topic's default under `shove` and `spring`.",
				"How long Kafka keeps a record, read or not. A duration needs `allow_message_loss`. Defaults to `forever`.",
				attributes)
		},
	}
}

type failureModel struct {
	queueModel
	Topic            types.String `tfsdk:"topic"`
	Name             types.String `tfsdk:"name"`
	AllowMessageLoss types.Bool   `tfsdk:"allow_message_loss"`
}

func (m *failureModel) applyDefaults(context.Context) {
	if m.AllowMessageLoss.IsNull() {
		m.AllowMessageLoss = types.BoolValue(false)
	}
	if !m.Name.IsNull() {
		return
	}
	m.Name = types.StringUnknown()
	if m.namesKnown(m.Topic) {
		m.Name = types.StringValue(m.identity(m.Topic).FailureTopic(m.Role))
	}
}

func (m *failureModel) spec(ctx context.Context, diags *diag.Diagnostics) kafkatopology.FailureQueue {
	return kafkatopology.FailureQueue{
		Identity: m.identity(m.Topic), TopicOptions: m.options(ctx, diags), Role: m.Role, Name: m.Name.ValueString(),
		AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
	}
}

func (m *failureModel) desiredState(ctx context.Context, diags *diag.Diagnostics) desiredState {
	q := m.spec(ctx, diags).Queue()
	return desiredState{isKnown: m.queuesKnown(m.Name), parentTopic: m.identity(m.Topic), Queues: kafkaadmin.Queues{
		Topics: []topology.KafkaQueue{q}, Sources: []kafkaadmin.Source{{Topic: q.Topic, Group: q.Group}},
		SizedBy: m.sizeReferenceTopic(m.Topic),
	}}
}

func (m *failureModel) validateAndSetOutputs(ctx context.Context, diags *diag.Diagnostics) {
	m.ID = m.importID(m.Name, map[string]string{"topic": tfutil.OmitIfImplied(m.impliedTopic(), m.Topic.ValueString())})
	tfutil.AddError(diags, "Invalid "+m.Role.Text(), m.spec(ctx, diags).Validate())
}
