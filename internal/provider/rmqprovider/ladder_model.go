package rmqprovider

import (
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

type holdLadderModel struct {
	partModel
	sideQueueModel
	changeModel
	AllowMessageLoss types.Bool    `tfsdk:"allow_message_loss"`
	Delays           types.List    `tfsdk:"delays"`
	JitterShards     types.Int64   `tfsdk:"jitter_shards"`
	JitterFactor     types.Float64 `tfsdk:"jitter_factor"`
	SequenceShards   types.Int64   `tfsdk:"sequence_shards"`
	Queues           types.List    `tfsdk:"queues"`
	Arguments        types.Map     `tfsdk:"arguments"`
	Policies         types.Map     `tfsdk:"policies"`
}

var holdRefType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"delay": types.StringType, "name": types.StringType, "shard": types.Int64Type,
}}

func holdRefList(refs []rmqtopology.HoldRef) types.List {
	elements := make([]attr.Value, len(refs))
	for i, ref := range refs {
		elements[i] = types.ObjectValueMust(holdRefType.AttrTypes, map[string]attr.Value{
			"delay": types.StringValue(topology.FormatDuration(ref.Delay)), "name": types.StringValue(ref.Name), "shard": types.Int64Value(int64(ref.Shard)),
		})
	}
	return types.ListValueMust(holdRefType, elements)
}

func (m *holdLadderModel) queueArguments(ctx context.Context) byQueue {
	return argumentsByQueue(ctx, m.Arguments)
}

func (m *holdLadderModel) queuePolicies(ctx context.Context) byQueue {
	return argumentsByQueue(ctx, m.Policies)
}

func (m *holdLadderModel) setQueueArguments(arguments byQueue) {
	m.Arguments = tfutil.NestedMap(arguments)
}

func (m *holdLadderModel) setQueuePolicies(policies byQueue) { m.Policies = m.policiesOf(policies) }

func (m *holdLadderModel) markPoliciesUnknown() {
	m.Policies = unknownPolicyValue(m, queueArgumentsType)
}

// queueNames returns the sorted names of the ladder's hold queues. It combines the arguments attribute, which has the
// queues that the last refresh found, with the computed queues attribute.
func (m *holdLadderModel) queueNames() []string {
	names := slices.Collect(maps.Keys(m.Arguments.Elements()))
	for _, element := range m.Queues.Elements() {
		if object, ok := element.(types.Object); ok {
			if name, ok := object.Attributes()["name"].(types.String); ok {
				names = append(names, name.ValueString())
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func (m *holdLadderModel) hasKnownNames() bool { return !m.Queues.IsUnknown() }

func (*holdLadderModel) onChange() string { return "" }
