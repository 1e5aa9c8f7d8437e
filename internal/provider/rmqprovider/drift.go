package rmqprovider

import (
	"context"
	"maps"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// liveChanges returns the live value of each argument in which a refreshed resource differs from its last applied
// queues. The value of a missing argument is nil. It leaves out an argument on which the queues disagree.
func liveChanges(ctx context.Context, state queueModel, applied []rmqtopology.Queue) topology.Arguments {
	m, arguments, policies := state.part(), state.queueArguments(ctx), state.queuePolicies(ctx)
	var common topology.Arguments
	for _, q := range applied {
		changes, live := topology.Arguments{}, maps.Clone(arguments[q.Name])
		if live == nil {
			continue
		}
		for key, value := range policies[q.Name] {
			key = "x-" + key

			// A key that the queue does not set may come from a merged policy.
			isSetting := q.Arguments[key] != nil || !m.MergePolicy.ValueBool() && rmqtopology.IsArgument(key)
			if q.Limits[key] != nil || m.usesPolicy() && isSetting {
				live[key] = value
			}
		}
		for _, d := range rmqplan.QueueDifferences(q, live, tfutil.StringsOf(ctx, m.IgnoreArguments)) {
			changes[d.Key] = rmqplan.ParseStateArguments(q.Name, live).Arguments[d.Key]
		}
		if common == nil {
			common = changes
		}
		for key, value := range common {
			if other, ok := changes[key]; !ok || topology.CanonicalJSON(other) != topology.CanonicalJSON(value) {
				delete(common, key)
			}
		}
	}
	return common
}

// extraDrift returns the drift of extra_arguments. It cannot hold a change to the other applied arguments.
func extraDrift(attribute types.Dynamic, applied, changes topology.Arguments) tfutil.Drift {
	extra, _, _ := tfutil.DynamicArguments(attribute)
	extra = rmqtopology.TypedArguments(extra)
	live := extra.Clone()
	for key, value := range changes {
		if value == nil {
			delete(live, key)
		} else if extra[key] != nil || applied[key] == nil {
			live[key] = value
		}
	}
	if maps.Equal(live.Canonical(), extra.Canonical()) {
		return tfutil.Drift{}
	}
	return tfutil.Drift{"extra_arguments": tfutil.DynamicLike(attribute, live, rmqtopology.TypedArguments)}
}

// drift returns the drift of a refreshed ladder, or dead-letter or parked queue.
func (l *sideLifecycle) drift(ctx context.Context, state sideQueue) tfutil.Drift {
	extra, _ := state.part().extraArguments(&diag.Diagnostics{})
	objects, err := state.objects(ctx, l.role, extra)
	if err != nil {
		return nil // an imported state need not be valid
	}
	changes := liveChanges(ctx, state, objects.Queues)
	drift := extraDrift(state.part().ExtraArguments, objects.Queues[0].Arguments, changes)
	maps.Copy(drift, state.limits().drift(l.role, changes))
	convention := topology.Convention(state.part().Convention.ValueString())
	switch kind, differs := changes[rmqtopology.ArgQueueType].(string); {
	case differs && state.part().isCustom():
		drift["queue_type"] = types.StringValue(kind)
	case differs && l.role == topology.RoleDeadLetter && convention == topology.RabbitKit:
		drift["work_queue_type"] = types.StringValue(kind)
	}
	return drift
}

// drift returns the drift of a refreshed topic.
func (m *topicModel) drift(ctx context.Context) tfutil.Drift {
	spec, _ := m.workQueueSpec(ctx)
	objects, err := spec.BuildWorkQueue()
	if err != nil {
		return nil // an imported state need not be valid
	}
	extra, changes := spec.Extra[topology.RoleWork], liveChanges(ctx, m, objects.Queues)
	settings := changes.Clone()
	delete(settings, rmqtopology.ArgDelayedRetryType) // the strategy does not drift, because the delays depend on it
	live, liveSpec := *m, spec.WithLiveArguments(settings)
	drift := live.setSettings(ctx, spec, liveSpec)
	maps.Copy(drift, m.limits().drift(topology.RoleWork, changes))
	// An argument that a setting accounts for is no extra argument.
	liveSpec.Retry.MaxRetries = 0
	if liveObjects, err := liveSpec.BuildWorkQueue(); err == nil {
		maps.DeleteFunc(changes, func(key string, _ any) bool {
			return extra[key] == nil && liveObjects.Queues[0].Arguments[key] != nil
		})
	}
	maps.Copy(drift, extraDrift(m.ExtraArguments, objects.Queues[0].Arguments, changes))
	return drift
}

// setSettings sets and returns the attributes in which live differs from applied.
func (m *topicModel) setSettings(ctx context.Context, applied, live rmqtopology.Spec) tfutil.Drift {
	drift := tfutil.Drift{}
	if live.QueueType != applied.QueueType {
		m.QueueType = types.StringValue(string(live.QueueType))
		drift["queue_type"] = m.QueueType
	}
	if live.DeadLetterQueue != applied.DeadLetterQueue {
		m.DeadLetterQueue = types.StringValue(live.DeadLetterQueue)
		drift["dead_letter_queue"] = m.DeadLetterQueue
	}
	if live.DeliveryLimit != applied.DeliveryLimit {
		m.DeliveryLimit = types.Int64Value(int64(live.DeliveryLimit))
		drift["delivery_limit"] = m.DeliveryLimit
	}
	if live.MaxPriority != applied.MaxPriority {
		m.MaxPriority = types.Int64Value(int64(*live.MaxPriority))
		drift["max_priority"] = m.MaxPriority
	}
	if live.Sequenced != applied.Sequenced {
		m.Sequenced = types.BoolValue(live.Sequenced)
		drift["sequenced"] = m.Sequenced
	}
	for name, values := range map[string][2]string{
		"strategy":  {string(applied.Retry.Strategy), string(live.Retry.Strategy)},
		"delay_min": {topology.FormatDuration(applied.Retry.DelayMin), topology.FormatDuration(live.Retry.DelayMin)},
		"delay_max": {topology.FormatDuration(applied.Retry.DelayMax), topology.FormatDuration(live.Retry.DelayMax)},
	} {
		if values[0] != values[1] {
			m.Retry = tfutil.WithField(ctx, m.Retry, name, types.StringValue(values[1]))
			drift["retry"] = m.Retry
		}
	}
	return drift
}

// liveWorkQueue gives a manifest the settings that the work queue has in the state, or gets in the plan. They differ
// from the manifest's after drift, and with ignore_arguments.
func (m *topicModel) liveWorkQueue(ctx context.Context) func(*topology.Manifest) {
	return func(manifest *topology.Manifest) {
		name := manifest.WorkQueue.Name
		live := rmqplan.ParseStateArguments(name, m.queueArguments(ctx)[name])
		policy, err := rmqtopology.ParsePolicy(m.queuePolicies(ctx)[name])
		if live.Type == "" || err != nil || m.Policy.IsUnknown() || m.ShardPolicies.IsUnknown() {
			return
		}
		rmqtopology.SetLiveWorkQueue(manifest, live, policy)
	}
}

// drift returns the drift of an exchange's arguments. Read sets its other attributes directly.
func (m *exchangeModel) drift(live topology.Arguments) tfutil.Drift {
	applied, _, _ := tfutil.DynamicArguments(m.ExtraArguments)
	changes := topology.Arguments{}
	for _, d := range rmqtopology.DiffArguments(applied, live) {
		changes[d.Key] = live[d.Key]
	}
	return extraDrift(m.ExtraArguments, nil, changes)
}
