package rmqprovider

import (
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// importShards marks an imported topic as sequenced and sharded if the broker has shard queues for it, and no queue
// with the topic's own name.
func (r *topicResource) importShards(ctx context.Context, admin rmqchange.BrokerReader, state *topicModel) error {
	id := state.identityOf(state.Name)
	if id.SequenceExchangeName() == "" {
		return nil
	}
	queues, err := rmqchange.LiveQueues(ctx, admin, state.VHost.ValueString())
	if err != nil {
		return err
	}
	hasWorkQueue := slices.ContainsFunc(queues, func(q rmqtopology.Queue) bool { return q.Name == id.WorkQueueName() })
	if shards := id.RecogniseShards(queues); shards > 0 && !hasWorkQueue {
		state.Sequenced, state.SequenceShards = types.BoolValue(true), types.Int64Value(int64(shards))
	}
	return nil
}

// importAttributes fills in an imported topic's attributes from the broker. The parameter liveArgs holds the arguments
// of its work queue or shards.
func (r *topicResource) importAttributes(
	ctx context.Context, admin rmqchange.BrokerReader, state *topicModel, liveArgs map[string]map[string]string,
) error {
	if state.isCustom() {
		return state.importCustom(ctx, r.Runtime)
	}
	vhost, id := state.VHost.ValueString(), state.identityOf(state.Name)
	liveArgs, mergedSettings, err := r.importPolicies(ctx, admin, state, liveArgs)
	if err != nil {
		return err
	}
	firstQueue := slices.Sorted(maps.Keys(liveArgs))[0]
	live := rmqplan.ParseStateArguments(firstQueue, liveArgs[firstQueue])
	queues, err := rmqchange.LiveQueues(ctx, admin, vhost)
	if err != nil {
		return err
	}
	for _, q := range queues {
		switch {
		case q.Name == id.ParkedQueueName():
			state.ParkedQueue = types.StringValue(q.Name)
		case q.Name == id.DeadLetterQueueName():
			state.DeadLetterQueue = types.StringValue(q.Name)
		}
	}
	state.DeadLetterVia = state.deadLetterViaOrDefault() // the broker does not show how consumers dead-letter

	spec, _ := state.workQueueSpec(ctx)
	spec.QueueType = "" // a type that the convention lacks stays null, and shows as drift
	state.setSettings(ctx, spec, spec.WithLiveArguments(live.Arguments))
	if refs, _ := id.RecogniseLadder(queues); len(refs) > 0 {
		state.HoldQueues = topicHoldList(refs)
	}
	requiredBindings, err := state.conventionBindings()
	if err != nil {
		return err
	}
	bindings, err := rmqchange.DestinationBindings(ctx, admin, vhost, state.inbound())
	if err != nil {
		return err
	}
	// Skip bindings with arguments. The topic's bindings attribute cannot express them, so they need a separate binding
	// resource.
	ownBindings := slices.DeleteFunc(rmqplan.SubtractBindings(bindings, requiredBindings),
		func(b rmqtopology.Binding) bool {
			return len(b.Arguments) > 0
		})
	if len(ownBindings) > 0 {
		state.Bindings = bindingSet(ownBindings)
	}
	objects, err := state.baseObjects(ctx)
	if err != nil {
		return err
	}
	liveQueues := slices.DeleteFunc(objects.Queues, func(q rmqtopology.Queue) bool { return liveArgs[q.Name] == nil })
	state.importExtraArguments(liveQueues, liveArgs, mergedSettings)

	policies, err := admin.Policies(ctx, vhost)
	if err != nil {
		return err
	}
	workQueue := rmqtopology.Queue{Name: firstQueue, Type: live.Type, Arguments: live.Arguments}
	state.inferRetry(ctx, workQueue.EffectiveSettings(policies, ""))
	return nil
}

func (r *topicResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	m := topicModel{
		partModel: nullPart(), migrateModel: nullMigrateModel(), HoldQueues: types.ListNull(topicHoldType),
		Retry: types.ObjectNull(retryAttrTypes), Bindings: types.SetNull(bindingType),
		AllowMessageLoss: types.BoolValue(false),
		Sequenced:        types.BoolValue(false), Arguments: types.MapNull(types.StringType),
		ShardArguments: types.MapNull(queueArgumentsType),
		Policy:         types.MapNull(types.StringType), ShardPolicies: types.MapNull(queueArgumentsType),
		HomeBindings: types.SetNull(bindingType), UnmanagedBindings: types.SetNull(bindingType),
	}
	r.importState(ctx, &m, req, resp, func(_ tfutil.ImportID, topic types.String) error {
		m.Name = topic
		m.ID = types.StringValue(m.idOf(m.Name.ValueString()).String())
		return nil
	})
}

// inferRetry gives an imported topic a retry policy. The generated configuration is then valid, and shows the settings
// to review. live has the work queue's settings, with those of policies.
func (m *topicModel) inferRetry(ctx context.Context, live topology.Arguments) {
	if m.DeadLetterQueue.IsNull() {
		m.AllowMessageLoss = types.BoolValue(true) // the live topic already loses its failed messages
	}
	if !m.Retry.IsNull() {
		return
	}
	var diags diag.Diagnostics
	spec, _ := m.spec(ctx, &diags)
	if policy, isDefault := spec.GuessRetry(live); !isDefault && !diags.HasError() {
		spec.Retry = policy
		m.setGuessedRetry(ctx, spec)
	}
}

// setGuessedRetry gives an imported topic the spec's retry policy.
func (m *topicModel) setGuessedRetry(ctx context.Context, spec rmqtopology.Spec) {
	m.Retry = retryObject(spec.Retry.Strategy, spec.Retry.MaxRetries)
	if len(spec.Retry.Delays) > 0 {
		m.Retry = tfutil.WithField(ctx, m.Retry, "delays", tfutil.DurationList(spec.Retry.Delays...))
	}

	if warnings := rmqplan.ImportedWarnings(spec); len(warnings) > 0 {
		m.AcknowledgeWarnings = tfutil.StringSet(append(warnings, m.acknowledged(ctx)...))
	}
}

// holdDelays returns the hold queues' delays in the form of retry.delays. It is null if there are none, or if a delay
// is unknown.
func (m *topicModel) holdDelays() types.List {
	var delays []attr.Value
	for _, ref := range m.holdRefs(context.Background()) {
		if ref.Shard.ValueInt64() == 0 {
			delays = append(delays, ref.Delay)
		}
	}
	if len(delays) == 0 || !tfutil.AllKnown(delays) {
		return types.ListNull(types.StringType)
	}
	return types.ListValueMust(types.StringType, delays)
}
