package kafkaprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/listvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func ladderKind() kind {
	attributes := map[string]schema.Attribute{
		"topic": schema.StringAttribute{
			Required: true, MarkdownDescription: "The topic's name. The hold queues' names depend on it.",
		},
		"delays": schema.ListAttribute{
			Required: true, ElementType: types.StringType,
			Validators: []validator.List{listvalidator.SizeAtLeast(1), listvalidator.ValueStringsAre(tfutil.Duration)},
			MarkdownDescription: "The tiers' delays, shortest first, such as `[\"5s\", \"1m\", \"1h\"]`. To remove a tier " +
				"under traffic, first take it out of the topic's `retry.delays` and redeploy the consumers.",
		},
		"queues": schema.ListNestedAttribute{
			Computed: true, MarkdownDescription: "The hold queues. Pass them to the topic's `hold_queues`.",
			NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
				"delay": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's delay."},
				"name":  schema.StringAttribute{Computed: true, MarkdownDescription: "The Kafka topic's name."},
			}},
		},
	}
	return kind{
		ResourceType: resourceIdentity("hold_ladder", "topic"), Noun: "hold ladder", Role: topology.RoleHold,
		NewModel: func() model { return &ladderModel{} },
		Description: "Manages a topic's hold queues on Apache Kafka: one Kafka topic for each delay. Under the strategy " +
			"`republish`, consumers copy a failed record there and read it when it is due.",
		Attributes: func(ctx context.Context) map[string]schema.Attribute {
			return withSharedAttributes(ctx, fmt.Sprintf("Defaults to `%d`.", kafkatopology.DefaultPartitions),
				"How long Kafka keeps a record after its delay, read or not, or `forever`. Defaults to `"+
					topology.FormatDuration(kafkatopology.DefaultRetention)+"`.", attributes)
		},
	}
}

type ladderModel struct {
	queueModel
	Topic  types.String `tfsdk:"topic"`
	Delays types.List   `tfsdk:"delays"`
	Queues types.List   `tfsdk:"queues"`
}

var holdType = types.ObjectType{AttrTypes: map[string]attr.Type{"delay": types.StringType, "name": types.StringType}}

// holdQueuesValue returns the value of a ladder's queues attribute, which is also a topic's hold_queues.
func holdQueuesValue(l kafkatopology.Ladder) types.List {
	var elements []attr.Value
	for tier, q := range l.Queues() {
		elements = append(elements, types.ObjectValueMust(holdType.AttrTypes, map[string]attr.Value{
			"delay": types.StringValue(topology.FormatDuration(l.Delays[tier])), "name": types.StringValue(q.Topic),
		}))
	}
	return types.ListValueMust(holdType, elements)
}

func (m *ladderModel) applyDefaults(ctx context.Context) {
	m.Queues = types.ListUnknown(holdType)
	if m.namesKnown(m.Topic, m.Delays) {
		m.Queues = holdQueuesValue(m.spec(ctx, &diag.Diagnostics{}))
	}
}

func (m *ladderModel) spec(ctx context.Context, diags *diag.Diagnostics) kafkatopology.Ladder {
	delays, _, err := tfutil.Durations(ctx, m.Delays)
	tfutil.AddError(diags, "Invalid delays", err)
	return kafkatopology.Ladder{Identity: m.identity(m.Topic), TopicOptions: m.options(ctx, diags), Delays: delays}
}

func (m *ladderModel) desiredState(ctx context.Context, diags *diag.Diagnostics) desiredState {
	desired := desiredState{isKnown: m.queuesKnown(m.Topic, m.Delays)}
	desired.Topics, desired.SizedBy = m.spec(ctx, diags).Queues(), m.sizeReferenceTopic(m.Topic)
	for _, q := range desired.Topics {
		// Leave the source's Group empty, because only the topic resource knows the consumer group.
		desired.Sources = append(desired.Sources, kafkaadmin.Source{Topic: q.Topic})
	}
	return desired
}

func (m *ladderModel) validateAndSetOutputs(ctx context.Context, diags *diag.Diagnostics) {
	m.ID = m.importID(m.Topic, map[string]string{})
	tfutil.AddError(diags, "Invalid hold ladder", m.spec(ctx, diags).Validate())
}
