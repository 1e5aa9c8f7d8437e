package rmqprovider

import (
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// settingsViaAttributes returns settings_via and merge_policy, which every queue resource has. With settings_via =
// "policy", each queue's settings go into a policy that matches only that queue, called the queue's own policy.
func settingsViaAttributes(object string) map[string]schema.Attribute {
	return map[string]schema.Attribute{
		"settings_via": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(rmqtopology.SettingsVias()),
			MarkdownDescription: "Where to store the settings of " + object + " that a policy can set: in `arguments`, which are immutable, " +
				"or in a `policy` per queue, which is updated in place and needs the user tag `policymaker`. Defaults to `arguments`, " +
				"to `policy` with the strategy `broker_delayed`, and to the current value for an existing queue. " +
				"Changing it recreates the queue; see [Changing a live queue](../guides/changing_arguments.md).",
		},
		"merge_policy": schema.BoolAttribute{
			Optional: true,
			MarkdownDescription: "Copy the keys of another policy that matches " + object + " into the queue's own, " +
				"higher-priority policy; keys that the provider computes are kept. Without it such a match is an error, " +
				"because RabbitMQ applies only one policy to a queue. Defaults to `false` with " +
				"`settings_via = \"policy\"`, and to `true` if the queue's own policy has only limits or a retention.",
		},
	}
}

const policyDescription = "as canonical JSON, by key: `name`, `pattern`, `apply-to`, `priority` and each setting, such as `message-ttl`. " +
	"Drift is corrected in place; if the policy copies another, it is known only after an apply that changes the " +
	"resource. Null with `settings_via = \"arguments\"`, unless the queue has limits or a retention."

func policyAttribute(object string) schema.Attribute {
	return schema.MapAttribute{
		Computed: true, ElementType: types.StringType,
		MarkdownDescription: "The own policy of " + object + " " + policyDescription,
	}
}

func policiesAttribute(object string) schema.Attribute {
	return schema.MapAttribute{
		Computed: true, ElementType: queueArgumentsType,
		MarkdownDescription: "With `settings_via = \"policy\"`, the policy of every " + object + ", by queue, " +
			policyDescription,
	}
}

// usesPolicy reports whether the settings of the resource's queues are in policies.
func (m *partModel) usesPolicy() bool {
	return m.SettingsVia.ValueString() == string(rmqtopology.ViaPolicy)
}

// planSettingsVia fills in settings_via from the configuration, or else the state, or else the default.
func (m *partModel) planSettingsVia(config, state *partModel, fallback types.String) {
	switch {
	case !config.SettingsVia.IsNull():
		m.SettingsVia = config.SettingsVia
	case state != nil:
		m.SettingsVia = state.SettingsVia // null in an old state, where it means arguments
	default:
		m.SettingsVia = fallback
	}
}

// defaultSettingsVia is the default of settings_via for a resource without a retry strategy.
func defaultSettingsVia() types.String { return types.StringValue(string(rmqtopology.ViaArguments)) }

// mergesPolicies reports whether the own policies of a resource's queues copy another policy that matches them.
func mergesPolicies(model queueModel) bool {
	m := model.part()
	if m.usesPolicy() {
		return m.MergePolicy.ValueBool()
	}
	return model.limits().areSet() && !m.MergePolicy.Equal(types.BoolValue(false))
}

// withPolicies gives the queues their own policies, as settings_via, their limits and merge_policy ask. It reads other
// policies only for a merge, and once in a run.
func withPolicies(
	ctx context.Context, rt *Runtime, model queueModel, objects rmqtopology.Objects,
) (rmqtopology.Objects, rmqplan.Findings, error) {
	m := model.part()
	switch {
	case m.usesPolicy():
		objects = objects.ViaPolicy()
	case model.limits().areSet():
		objects = objects.LimitsViaPolicy()
	}
	if !mergesPolicies(model) {
		return objects, nil, nil
	}

	vhost := m.VHost.ValueString()
	view, err := rt.View()
	if err != nil {
		return objects, nil, err
	}
	policies, err := rt.PlannedPolicies(ctx, view, vhost)
	if err != nil {
		return objects, nil, err
	}
	return objects, rmqplan.MergePolicies(vhost, objects.Queues, policies), nil
}

// mergesAtApply reports whether the plan must leave the queues' own policies unknown. They may include the keys of
// other policies, which may change before the apply, and Terraform rejects a result that differs from the plan. An
// unchanged or paused resource is not written, so its policies stay known.
func (e *resolution) mergesAtApply(ctx context.Context) bool {
	req, resp := e.req, e.resp
	switch {
	case !mergesPolicies(e.plan):
		return false
	case req.State.Raw.IsNull():
		return true
	case !e.plan.part().MergePolicy.ValueBool() && !e.matchesOtherPolicy(ctx):
		return false // the plan can show the policy
	case tfutil.SameExceptPause(req.State.Raw, resp.Plan.Raw):
		return false
	}

	// Compare the plan and the state as objects, because a comparison of raw values depends on the order of sets.
	var plan, state types.Object
	resp.Diagnostics.Append(resp.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	for name, value := range plan.Attributes() {
		// A number from a state file can differ in its last bits, so compare its text too.
		if stateValue := state.Attributes()[name]; !value.Equal(stateValue) && value.String() != stateValue.String() {
			return true
		}
	}
	return false
}

// matchesOtherPolicy reports whether a live or planned policy may match one of the queues, besides its own.
func (e *resolution) matchesOtherPolicy(ctx context.Context) bool {
	view, err := e.Runtime.View()
	if err != nil {
		return true
	}

	live, _ := view.Policies(ctx, e.VHost) // after an error, the policies are unknown already
	planned, _ := e.Runtime.PlannedPolicies(ctx, view, e.VHost)
	return slices.ContainsFunc(e.Objects.Queues, func(q rmqtopology.Queue) bool {
		return len(q.OtherPolicies(live, ""))+len(q.OtherPolicies(planned, "")) > 0
	})
}

// policyOf returns the policy attribute of a resource with one queue.
func (m *partModel) policyOf(byQueue map[string]map[string]string, queue string) types.Map {
	policy, ok := byQueue[queue]
	if !ok && !m.usesPolicy() {
		return types.MapNull(types.StringType)
	}
	return tfutil.StringMap(policy)
}

// policiesOf returns the policies attribute of a resource with several queues.
func (m *partModel) policiesOf(byQueue map[string]map[string]string) types.Map {
	if len(byQueue) == 0 && !m.usesPolicy() {
		return types.MapNull(queueArgumentsType)
	}
	return tfutil.NestedMap(byQueue)
}

// readPolicies reads the queues' own policies, and fills in settings_via if an old state lacks it. If the queues need
// none, it still reads the policies but ignores an error.
func readPolicies(ctx context.Context, admin rmqchange.BrokerReader, state queueModel) (byQueue, error) {
	m := state.part()
	if m.SettingsVia.IsNull() {
		m.SettingsVia = defaultSettingsVia()
	}
	policies, err := admin.Policies(ctx, m.VHost.ValueString())
	if needsPolicies := m.usesPolicy() || state.limits().areSet(); err != nil && needsPolicies {
		return nil, err
	}
	return ownPolicies(policies, state.queueNames()), nil
}

// plannedPolicies returns the queues' wanted policies, as the state stores them.
func plannedPolicies(queues []rmqtopology.Queue) map[string]map[string]string {
	byQueue := map[string]map[string]string{}
	for _, q := range queues {
		if q.Policy != nil {
			byQueue[q.Name] = q.Policy.Canonical()
		}
	}
	return byQueue
}

// ownPolicies returns the queues' own live policies, as the state stores them.
func ownPolicies(policies []rmqtopology.Policy, queues []string) map[string]map[string]string {
	byQueue := map[string]map[string]string{}
	for _, name := range queues {
		if ownPolicy := rmqtopology.OwnPolicy(name, policies); ownPolicy != nil {
			byQueue[name] = ownPolicy.Canonical()
		}
	}
	return byQueue
}

// importPolicies infers the limits, or else settings_via, during an import. It returns the queues' arguments, combined
// with the other settings of their own policies. The result mergedSettings holds the settings that may have been merged
// from another policy.
func (l *lifecycle) importPolicies(
	ctx context.Context, admin rmqchange.BrokerReader, state queueModel, liveArgs byQueue,
) (settings byQueue, mergedSettings topology.Arguments, err error) {
	m := state.part()
	policies, err := admin.Policies(ctx, m.VHost.ValueString())
	if err != nil {
		return nil, nil, err
	}
	settings = map[string]map[string]string{}
	for name, arguments := range liveArgs {
		settings[name] = arguments
		ownPolicy := rmqtopology.OwnPolicy(name, policies)
		live := rmqplan.ParseStateArguments(name, arguments)
		q := rmqtopology.Queue{Role: l.role, Name: name, Type: live.Type}
		if ownPolicy == nil || len(q.Policies([]rmqtopology.Policy{*ownPolicy}, "")) == 0 {
			continue
		}
		if limits := q.LiveLimits(topology.Convention(m.Convention.ValueString()), policies); limits != nil {
			state.limits().set(limits)
			continue
		}

		m.SettingsVia = types.StringValue(string(rmqtopology.ViaPolicy))
		settings[name] = maps.Clone(arguments)
		maps.Copy(settings[name], ownPolicy.MergeWithArguments(live.Arguments).Canonical())
		if otherPolicies := q.OtherPolicies(policies, ""); len(otherPolicies) > 0 && !otherPolicies[0].MayMatch(q) {
			m.MergePolicy, mergedSettings = types.BoolValue(true), otherPolicies[0].MergeWithArguments(nil)
		}
	}
	return settings, mergedSettings, nil
}

// unknownPolicyValue returns the value of a policy attribute that depends on unknown values. It is null if the
// queues have no own policy.
func unknownPolicyValue(model queueModel, elementType attr.Type) types.Map {
	m := model.part()
	if !m.SettingsVia.IsUnknown() && !m.usesPolicy() && !model.limits().areSet() {
		return types.MapNull(elementType)
	}
	return types.MapUnknown(elementType)
}
