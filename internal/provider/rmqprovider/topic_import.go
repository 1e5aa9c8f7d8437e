package rmqprovider

import (
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *topicResource) importID(m *topicModel) string {
	return tfutil.ImportID{Segments: []string{m.VHost.ValueString(), m.Name.ValueString()}, Params: m.params()}.String()
}

// recogniseShards finds out whether a topic that is being imported has shards in the place of a queue of its own name.
func (r *topicResource) recogniseShards(ctx context.Context, admin rmqchange.BrokerReader, state *topicModel) error {
	id := state.identityOf(state.Name)
	if id.SequenceExchangeName() == "" {
		return nil
	}
	queues, err := rmqchange.LiveQueues(ctx, admin, state.VHost.ValueString())
	if err != nil {
		return err
	}
	own := slices.ContainsFunc(queues, func(q rmqtopology.Queue) bool { return q.Name == id.WorkQueueName() })
	if shards := id.RecogniseShards(queues); shards > 0 && !own {
		state.Sequenced, state.SequenceShards = types.BoolValue(true), types.Int64Value(int64(shards))
	}
	return nil
}

// recognise fills in an imported topic's attributes from the broker. shown has the arguments of its work queue or
// shards.
func (r *topicResource) recognise(
	ctx context.Context, admin rmqchange.BrokerReader, state *topicModel, shown map[string]map[string]string,
) error {
	if state.custom() {
		return state.importCustom(ctx, r.Runtime)
	}
	vhost, id := state.VHost.ValueString(), state.identityOf(state.Name)
	shown, copied, err := state.recogniseVia(ctx, admin, shown)
	if err != nil {
		return err
	}
	first := slices.Sorted(maps.Keys(shown))[0]
	live := rmqchange.ParseMirror(first, shown[first])
	if slices.Contains(rmqtopology.QueueTypes(id.Convention), live.Type) {
		state.QueueType = types.StringValue(string(live.Type)) // a type that the convention cannot have shows as drift
	}
	if key, ok := live.Arguments[rmqtopology.ArgDeadLetterKey].(string); ok && key != "" {
		state.DeadLetterQueue = types.StringValue(key)
	}
	queues, err := rmqchange.LiveQueues(ctx, admin, vhost)
	if err != nil {
		return err
	}
	for _, q := range queues {
		switch {
		case q.Name == id.ParkedQueueName():
			state.ParkedQueue = types.StringValue(q.Name)
		case q.Name == id.DeadLetterQueueName() && state.DeadLetterQueue.IsNull():
			state.DeadLetterQueue = types.StringValue(q.Name)
		}
	}
	if refs, _ := id.RecogniseLadder(queues); len(refs) > 0 {
		state.HoldQueues = topicHoldList(refs)
	}
	home, err := state.home()
	if err != nil {
		return err
	}
	entry := rmqtopology.Binding{Destination: live.Name, DestinationType: rmqtopology.BindingToQueue}
	if state.SequenceShards.ValueInt64() > 0 {
		entry = rmqtopology.Binding{Destination: id.SequenceExchangeName(), DestinationType: rmqtopology.BindingToExchange}
	}
	bindings, err := rmqchange.DestinationBindings(ctx, admin, vhost, entry)
	if err != nil {
		return err
	}
	// The resource's bindings have no arguments. A binding with arguments belongs to a binding resource.
	own := slices.DeleteFunc(rmqchange.Without(bindings, home), func(b rmqtopology.Binding) bool {
		return len(b.Arguments) > 0
	})
	if len(own) > 0 {
		state.Bindings = bindingSet(own)
	}
	objects, err := state.routes(ctx)
	if err != nil {
		return err
	}
	// If an argument differs from the convention's default, assume that its attribute was configured.
	computed := objects.Queues[0].Arguments
	if limit, ok := live.Arguments[rmqtopology.ArgDeliveryLimit].(int64); ok && computed[rmqtopology.ArgDeliveryLimit] != limit && live.Type == rmqtopology.Quorum && limit > 0 {
		state.DeliveryLimit = types.Int64Value(limit)
	}
	if priority, ok := live.Arguments[rmqtopology.ArgMaxPriority].(int64); ok && computed[rmqtopology.ArgMaxPriority] != priority {
		state.MaxPriority = types.Int64Value(priority)
	}
	r.recogniseArguments(ctx, state, live.Arguments)
	if objects, err = state.routes(ctx); err != nil {
		return err
	}
	state.recogniseExtra(slices.DeleteFunc(objects.Queues, func(q rmqtopology.Queue) bool { return shown[q.Name] == nil }), shown, copied)
	state.recogniseRetry(ctx)
	return nil
}

// recogniseArguments infers sequenced and the broker_delayed strategy, which only the arguments reveal. It skips a
// setting that the topic cannot have.
func (r *topicResource) recogniseArguments(ctx context.Context, state *topicModel, live topology.Arguments) {
	try := func(change func(*topicModel)) {
		tried := *state
		change(&tried)
		if tried.buildable(ctx) {
			*state = tried
		}
	}
	if live[rmqtopology.ArgSingleActiveConsumer] == true {
		try(func(m *topicModel) { m.Sequenced = types.BoolValue(true) })
	}
	shortest, hasMin := live[rmqtopology.ArgDelayedRetryMin].(int64)
	longest, hasMax := live[rmqtopology.ArgDelayedRetryMax].(int64)
	if live[rmqtopology.ArgDelayedRetryType] == "all" && hasMin && hasMax && shortest > 0 {
		try(func(m *topicModel) { m.Retry = brokerDelayed(shortest, longest) })
	}
}

func (r *topicResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer topicForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !r.CanImport(&resp.Diagnostics) {
		return
	}
	m := topicModel{
		partModel: nullPart(), migrateModel: nullMigrate(), HoldQueues: types.ListNull(topicHoldType), Retry: types.ObjectNull(retryAttrTypes), Bindings: types.SetNull(bindingType),
		AllowMessageLoss: types.BoolValue(false), AcknowledgeWarnings: types.SetNull(types.StringType),
		Sequenced: types.BoolValue(false), Arguments: types.MapNull(types.StringType), ShardArguments: types.MapNull(queueArgumentsType),
		Policy: types.MapNull(types.StringType), ShardPolicies: types.MapNull(queueArgumentsType),
		HomeBindings: types.SetNull(bindingType),
	}
	_, topic, err := m.importPart(topicForm.ImportText(ctx, req, &resp.Diagnostics))
	AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
	if err != nil {
		return
	}
	m.Name = topic
	m.ID = types.StringValue(r.importID(&m))
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
