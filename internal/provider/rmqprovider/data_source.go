package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// dataSource is the common part of the data sources. They read through a view: a cache of the management API's
// responses that all resources of one plan or apply share.
type dataSource struct{ rmqconfig.Base }

func (d *dataSource) Configure(ctx context.Context, req datasource.ConfigureRequest, resp *datasource.ConfigureResponse) {
	d.Attach(ctx, req.ProviderData, &resp.Diagnostics)
}

// view returns the view of the broker. It adds an error if the broker is unavailable, because a data source needs it.
func (d *dataSource) view(diags *diag.Diagnostics) (*rmqadmin.View, bool) {
	view, err := d.Runtime.View()
	rmqchange.AddBrokerError(diags, "Could not read from RabbitMQ", err)
	return view, err == nil
}

// messagesType is the type of the attribute with a queue's message counts.
var messagesType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"total": types.Int64Type, "ready": types.Int64Type, "unacknowledged": types.Int64Type, "dead_lettering": types.Int64Type,
}}

func messagesAttribute() schema.Attribute {
	count := func(text string) schema.Attribute {
		return schema.Int64Attribute{Computed: true, MarkdownDescription: text}
	}
	return schema.SingleNestedAttribute{
		Computed: true,
		MarkdownDescription: "The queue's message counts, which can be 5 seconds old on a quorum queue. Null if the broker has none: " +
			"for a few seconds after a quorum queue is created, and while it has no leader.",
		Attributes: map[string]schema.Attribute{
			"total":          count("The total. Use this count, not `ready`, to check whether the queue is empty."),
			"ready":          count("Messages that are ready for delivery."),
			"unacknowledged": count("Messages that are delivered but not acknowledged, including retries that wait in place."),
			"dead_lettering": count("Messages that wait to be dead-lettered because their target is missing or rejects them."),
		},
	}
}

// messagesOf converts a depth to the messages attribute. An unknown depth is null.
func messagesOf(d *rmqadmin.Depth) types.Object {
	if d == nil || !d.Exists || !d.Known {
		return types.ObjectNull(messagesType.AttrTypes)
	}
	return types.ObjectValueMust(messagesType.AttrTypes, map[string]attr.Value{
		"total": types.Int64Value(d.Total), "ready": types.Int64Value(d.Ready), "unacknowledged": types.Int64Value(d.Unacknowledged),
		"dead_lettering": types.Int64Value(max(0, d.Total-d.Ready-d.Unacknowledged)),
	})
}

// overrideType describes a policy's effect on one argument.
var overrideType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"key": types.StringType, "argument": types.StringType, "effective": types.StringType, "policy": types.StringType, "operator": types.BoolType,
	"explanation": types.StringType,
}}

func overridesAttribute(text string) schema.Attribute {
	return schema.ListNestedAttribute{
		Computed: true, MarkdownDescription: text,
		NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
			"key": schema.StringAttribute{Computed: true, MarkdownDescription: "The argument's name, such as `x-message-ttl`."},
			"argument": schema.StringAttribute{Computed: true, MarkdownDescription: "The declared value as canonical JSON, " +
				"or null if the queue has no such argument."},
			"effective": schema.StringAttribute{Computed: true, MarkdownDescription: "The effective value as canonical JSON."},
			"policy":    schema.StringAttribute{Computed: true, MarkdownDescription: "The name of the policy that sets the value."},
			"operator":  schema.BoolAttribute{Computed: true, MarkdownDescription: "Whether it is an operator policy."},
			"explanation": schema.StringAttribute{
				Computed: true, MarkdownDescription: "The policy, its setting and the effect on messages, in one sentence.",
			},
		}},
	}
}

func overridesOf(queue string, effects []rmqtopology.Effect) types.List {
	elements := make([]attr.Value, len(effects))
	for i, e := range effects {
		elements[i] = types.ObjectValueMust(overrideType.AttrTypes, map[string]attr.Value{
			"key": types.StringValue(e.Key), "argument": tfutil.OptionalText(e.Argument), "effective": types.StringValue(e.Effective),
			"policy": types.StringValue(e.Policy.Name), "operator": types.BoolValue(e.Policy.Operator),
			"explanation": types.StringValue(e.Note(queue).String()),
		})
	}
	return types.ListValueMust(overrideType, elements)
}

// readTimingNote documents when Terraform reads the data sources.
const readTimingNote = "\n\nTerraform reads the data source during the plan if its arguments are known. If they, or " +
	"`depends_on`, refer to pending changes, Terraform reads it during the apply. All data sources and resources " +
	"of a run share their requests to the broker."
