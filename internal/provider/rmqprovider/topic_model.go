package rmqprovider

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

type topicModel struct {
	partModel
	migrateModel
	Name              types.String `tfsdk:"name"`
	QueueType         types.String `tfsdk:"queue_type"`
	DeadLetterQueue   types.String `tfsdk:"dead_letter_queue"`
	DeadLetterVia     types.String `tfsdk:"dead_letter_via"`
	ParkedQueue       types.String `tfsdk:"parked_queue"`
	HoldQueues        types.List   `tfsdk:"hold_queues"`
	Retry             types.Object `tfsdk:"retry"`
	Sequenced         types.Bool   `tfsdk:"sequenced"`
	SequenceShards    types.Int64  `tfsdk:"sequence_shards"`
	Park              types.String `tfsdk:"park"`
	DeliveryLimit     types.Int64  `tfsdk:"delivery_limit"`
	MaxPriority       types.Int64  `tfsdk:"max_priority"`
	MaxLength         types.Int64  `tfsdk:"max_length"`
	MaxLengthBytes    types.Int64  `tfsdk:"max_length_bytes"`
	MessageTTL        types.String `tfsdk:"message_ttl"`
	AllowMessageLoss  types.Bool   `tfsdk:"allow_message_loss"`
	Paused            types.Bool   `tfsdk:"paused"`
	Bindings          types.Set    `tfsdk:"bindings"`
	ExclusiveBindings types.Bool   `tfsdk:"exclusive_bindings"`
	UnmanagedBindings types.Set    `tfsdk:"unmanaged_bindings"`
	Arguments         types.Map    `tfsdk:"arguments"`
	ShardArguments    types.Map    `tfsdk:"shard_arguments"`
	Policy            types.Map    `tfsdk:"policy"`
	ShardPolicies     types.Map    `tfsdk:"shard_policies"`
	HomeBindings      types.Set    `tfsdk:"home_bindings"`
	Manifest          types.String `tfsdk:"manifest"`
}

type bindingModel struct {
	Exchange   types.String `tfsdk:"exchange"`
	RoutingKey types.String `tfsdk:"routing_key"`
}

// resetToConfig resets the optional computed attributes, except vhost, convention and consumer_group, to their
// configured values. It also resets unmanaged_bindings.
func (m *topicModel) resetToConfig(config *topicModel) {
	m.QueueType, m.Park, m.Retry = config.QueueType, config.Park, config.Retry
	m.DeadLetterVia = config.DeadLetterVia
	m.UnmanagedBindings = plannedUnmanagedBindings(config.ExclusiveBindings)
}

// markComputedUnknown marks the computed attributes that are not configured as unknown, except the queues' arguments
// and policies.
func (m *topicModel) markComputedUnknown(ctx context.Context) {
	m.ID, m.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
	if m.QueueType.IsNull() {
		m.QueueType = types.StringUnknown()
	}
	if m.Park.IsNull() {
		m.Park = types.StringUnknown()
	}
	m.Retry = m.retryWithUnknowns(ctx)
	m.HomeBindings = types.SetUnknown(bindingType)
	m.Manifest = types.StringUnknown()
}

// bindings returns the bindings in the topic's bindings attribute.
func (m *topicModel) bindings() []rmqtopology.Binding { return m.bindingsIn(m.Bindings) }

// bindingsIn returns the elements of a set as bindings to the topic.
func (m *topicModel) bindingsIn(set types.Set) []rmqtopology.Binding {
	inbound := m.inbound()
	return bindingsOf(set, inbound.Destination, inbound.DestinationType)
}

// inbound returns a binding without a source to the topic's work queue, or to the hash exchange of its shards.
func (m *topicModel) inbound() rmqtopology.Binding {
	if m.SequenceShards.ValueInt64() > 0 {
		return rmqtopology.Binding{
			Destination: m.identityOf(m.Name).SequenceExchangeName(), DestinationType: rmqtopology.BindingToExchange,
		}
	}
	return rmqtopology.Binding{Destination: m.Name.ValueString(), DestinationType: rmqtopology.BindingToQueue}
}

// queueNames returns the topic's shards, or else the queue that has the topic's name.
func (m *topicModel) queueNames() []string {
	if m.SequenceShards.ValueInt64() == 0 {
		return []string{m.Name.ValueString()}
	}
	names := make([]string, m.SequenceShards.ValueInt64())
	for shard := range names {
		names[shard] = m.identityOf(m.Name).ShardQueueName(shard)
	}
	return names
}

func (m *topicModel) hasKnownNames() bool {
	return tfutil.AllKnown([]attr.Value{m.Convention, m.Name, m.SequenceShards})
}

// setQueueArguments sets the arguments attribute, or shard_arguments if the topic has shards. The map is keyed by
// queue name.
func (m *topicModel) setQueueArguments(arguments map[string]map[string]string) {
	if m.SequenceShards.ValueInt64() > 0 {
		m.Arguments, m.ShardArguments = tfutil.StringMap(nil), tfutil.NestedMap(arguments)
		return
	}
	m.Arguments, m.ShardArguments = tfutil.StringMap(arguments[m.Name.ValueString()]), types.MapNull(queueArgumentsType)
}

// queueArguments returns the arguments of the work queue or the shards, by queue name.
func (m *topicModel) queueArguments(ctx context.Context) map[string]map[string]string {
	if m.SequenceShards.ValueInt64() > 0 {
		return argumentsByQueue(ctx, m.ShardArguments)
	}
	return map[string]map[string]string{m.Name.ValueString(): tfutil.MapOf(ctx, m.Arguments)}
}

// setQueuePolicies sets the policy attribute, or shard_policies if the topic has shards. The map is keyed by queue
// name.
func (m *topicModel) setQueuePolicies(policies map[string]map[string]string) {
	if m.SequenceShards.ValueInt64() > 0 {
		m.Policy, m.ShardPolicies = types.MapNull(types.StringType), m.policiesOf(policies)
		return
	}
	m.Policy, m.ShardPolicies = m.policyOf(policies, m.Name.ValueString()), types.MapNull(queueArgumentsType)
}

// queuePolicies returns the policies of the work queue or the shards, by queue name.
func (m *topicModel) queuePolicies(ctx context.Context) map[string]map[string]string {
	if m.SequenceShards.ValueInt64() > 0 {
		return argumentsByQueue(ctx, m.ShardPolicies)
	}
	return map[string]map[string]string{m.Name.ValueString(): tfutil.MapOf(ctx, m.Policy)}
}

// defaultSettingsVia returns the default of settings_via, which depends on the strategy.
func (m *topicModel) defaultSettingsVia(ctx context.Context) types.String {
	strategy := m.retry(ctx).Strategy
	if m.Retry.IsUnknown() || strategy.IsUnknown() {
		return types.StringUnknown()
	}
	return types.StringValue(string(rmqtopology.DefaultSettingsVia(topology.Strategy(strategy.ValueString()))))
}

// spec converts the model to a spec. The result known is false if names or arguments depend on an unknown value. That
// value then counts as unset, and errors wait until all are known.
func (m *topicModel) spec(ctx context.Context, diags *diag.Diagnostics) (spec rmqtopology.Spec, known bool) {
	extra, known := m.extraArguments(diags)
	known = known && !diags.HasError() && tfutil.AllKnown([]attr.Value{
		m.QueueType, m.DeadLetterQueue, m.ParkedQueue, m.HoldQueues, m.Retry, m.Sequenced, m.SequenceShards, m.Park,
		m.DeadLetterVia, m.DeliveryLimit, m.MaxPriority, m.AllowMessageLoss, m.Bindings,
	}) && m.limits().areKnown() && !m.awaitsParkDefault()
	if !known {
		diags = &diag.Diagnostics{}
	}
	spec = rmqtopology.Spec{
		Identity: m.identityOf(m.Name), QueueType: topology.QueueType(m.QueueType.ValueString()),
		DeadLetterQueue: m.DeadLetterQueue.ValueString(), AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
		DeadLetterVia: rmqtopology.DeadLetterVia(m.DeadLetterVia.ValueString()), Bindings: m.bindings(),
		ParkedQueue: m.ParkedQueue.ValueString(), Park: topology.ParkMode(m.Park.ValueString()),
		Sequenced: m.Sequenced.ValueBool(), SequenceShards: int(m.SequenceShards.ValueInt64()),
		DeliveryLimit: int(m.DeliveryLimit.ValueInt64()), MaxPriority: m.maxPriority(), Limits: m.limits().arguments(),
		Extra: map[topology.Role]topology.Arguments{topology.RoleWork: extra},
	}
	spec.IsParkedQueueUnused = slices.Contains(m.acknowledged(ctx), rmqplan.WarningUnusedParkedQueue)

	var refs []rmqtopology.HoldRef
	for i, ref := range m.holdRefs(ctx) {
		delay, err := topology.ParseDuration(ref.Delay.ValueString())
		if ref.Name.IsNull() || ref.Delay.IsNull() {
			err = fmt.Errorf("hold queue %d needs a name and a delay; take both from a %s", i+1, ladderTypeName)
		}
		if err != nil {
			diags.AddAttributeError(path.Root("hold_queues").AtListIndex(i), "Invalid hold queue", topology.Sentence(err))
			return spec, known
		}
		refs = append(refs, rmqtopology.HoldRef{Name: ref.Name.ValueString(), Delay: delay, Shard: int(ref.Shard.ValueInt64()), Route: ref.route()})
	}
	spec, err := spec.WithHoldQueues(refs)
	if err != nil {
		diags.AddAttributeError(path.Root("hold_queues"), "Invalid hold queues", topology.Sentence(err))
		return spec, known
	}
	spec.Retry = m.retryPolicy(ctx, spec.HoldDelays, diags).WithDefaultDelays()
	return spec, known
}

// workQueueSpec is the spec of the topic without what its work queue does not depend on. The queue can thus be planned
// while a hold queue, for example, is unknown. The result known is false if the queue depends on an unknown value.
func (m *topicModel) workQueueSpec(ctx context.Context) (spec rmqtopology.Spec, known bool) {
	queue, r := *m, m.retry(ctx)
	queue.ParkedQueue, queue.Park, queue.DeadLetterVia = types.StringNull(), types.StringNull(), types.StringNull()
	queue.HoldQueues, queue.AllowMessageLoss = types.ListNull(topicHoldType), types.BoolValue(true)
	spec, _ = queue.spec(ctx, &diag.Diagnostics{})
	_, known = m.extraArguments(&diag.Diagnostics{})
	known = known && !m.Retry.IsUnknown() && tfutil.AllKnown([]attr.Value{
		m.Name, m.VHost, m.Convention, m.ConsumerGroup, m.QueueType, m.DeadLetterQueue, m.Sequenced, m.SequenceShards,
		m.DeliveryLimit, m.MaxPriority, r.MaxRetries, r.Strategy, r.DelayMin, r.DelayMax,
	})
	if kinds := rmqtopology.QueueTypes(spec.Convention); spec.QueueType == "" && len(kinds) > 0 {
		spec.QueueType = kinds[0]
	}
	policy := spec.Retry
	spec.Retry = topology.RetryPolicy{}
	switch {
	case policy.Strategy == topology.BrokerDelayed && (r.DelayMin.IsNull() || r.DelayMax.IsNull()):
		known = false
	case policy.Strategy == topology.BrokerDelayed:
		spec.Retry = topology.RetryPolicy{
			Strategy: policy.Strategy, MaxRetries: policy.MaxRetries, DelayMin: policy.DelayMin, DelayMax: policy.DelayMax,
		}
	case spec.QueueType != rmqtopology.Classic && !m.isCustom():
		// max_retries may set the delivery limit. The delay only makes the spec valid.
		spec.Retry = topology.RetryPolicy{MaxRetries: policy.MaxRetries, Delays: []time.Duration{time.Millisecond}}
	}
	return spec, known
}

// conventionBindings returns the bindings that the convention itself needs, even if the configuration repeats them.
func (m *topicModel) conventionBindings() ([]rmqtopology.Binding, error) {
	withoutBindings := *m
	withoutBindings.Bindings = types.SetNull(bindingType)
	objects, err := withoutBindings.baseObjects(context.Background())
	return objects.Bindings, err
}

// homeBindings returns the home_bindings attribute, which shows the bindings that the convention needs. It lists an
// exchange and key once, and only if the binding was found for every destination, such as all shards of a topic.
func homeBindings(requiredBindings, liveBindings []rmqtopology.Binding) types.Set {
	isSameRoute := func(a, b rmqtopology.Binding) bool { return a.Source == b.Source && a.RoutingKey == b.RoutingKey }
	missingBindings := rmqplan.SubtractBindings(requiredBindings, liveBindings)
	completeBindings := slices.DeleteFunc(slices.Clone(requiredBindings), func(b rmqtopology.Binding) bool {
		return slices.ContainsFunc(missingBindings, func(m rmqtopology.Binding) bool { return isSameRoute(m, b) })
	})
	return bindingSet(slices.CompactFunc(completeBindings, isSameRoute))
}

// baseObjects computes the topic's objects as far as they do not depend on its retry policy: exchanges, bindings, and
// most queue arguments. It does include the arguments of broker_delayed.
func (m *topicModel) baseObjects(ctx context.Context) (rmqtopology.Objects, error) {
	spec, _ := m.workQueueSpec(ctx)
	spec.Extra, spec.Retry.MaxRetries, spec.Retry.Delays = nil, 0, nil
	spec.Limits = nil
	return spec.BuildWorkQueue()
}

// configuredQueues returns the work queues with all their settings. It returns none for a nil or invalid topic.
func (m *topicModel) configuredQueues(ctx context.Context) []rmqtopology.Queue {
	if m == nil {
		return nil
	}

	spec, _ := m.workQueueSpec(ctx)
	objects, _ := spec.BuildWorkQueue()
	return objects.Queues
}

// maxPriority returns nil if the convention's default applies.
func (m *topicModel) maxPriority() *int {
	if m.MaxPriority.IsNull() {
		return nil
	}
	return new(int(m.MaxPriority.ValueInt64()))
}
