package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// holdRefModel is an element of a topic's hold_queues.
type holdRefModel struct {
	Delay      types.String `tfsdk:"delay"`
	Name       types.String `tfsdk:"name"`
	Shard      types.Int64  `tfsdk:"shard"`
	Exchange   types.String `tfsdk:"exchange"`
	RoutingKey types.String `tfsdk:"routing_key"`
}

var topicHoldType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"delay": types.StringType, "name": types.StringType, "shard": types.Int64Type, "exchange": types.StringType, "routing_key": types.StringType,
}}

func (m *topicModel) holdRefs(ctx context.Context) []holdRefModel {
	var refs []holdRefModel
	m.HoldQueues.ElementsAs(ctx, &refs, false)
	return refs
}

// route returns the exchange and routing key that retries are published with, or nil if neither is configured.
func (m holdRefModel) route() *topology.ManifestRoute {
	if m.Exchange.IsNull() && m.RoutingKey.IsNull() {
		return nil
	}
	route := &topology.ManifestRoute{Exchange: m.Exchange.ValueString(), RoutingKey: m.RoutingKey.ValueString()}
	if m.RoutingKey.IsNull() {
		route.RoutingKey = m.Name.ValueString()
	}
	return route
}

func topicHoldList(refs []rmqtopology.HoldRef) types.List {
	models := make([]holdRefModel, len(refs))
	for i, ref := range refs {
		models[i] = holdRefModel{Delay: types.StringValue(topology.FormatDuration(ref.Delay)), Name: types.StringValue(ref.Name), Shard: types.Int64Value(int64(ref.Shard))}
		if ref.Route != nil {
			models[i].Exchange, models[i].RoutingKey = types.StringValue(ref.Route.Exchange), types.StringValue(ref.Route.RoutingKey)
		}
	}
	list, _ := types.ListValueFrom(context.Background(), topicHoldType, models) // the model has the type's attributes
	return list
}
