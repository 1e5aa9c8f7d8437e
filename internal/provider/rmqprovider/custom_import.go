package rmqprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// importCustomQueue reads a queue that is being imported with convention = "custom", which implies no names or
// arguments. It fills in the attributes that all queue resources share.
func importCustomQueue(
	ctx context.Context, rt *Runtime, state queueModel, role topology.Role, name string,
) (*adopt.VHost, adopt.Queue, error) {
	part := state.part()
	vhost, err := rt.AdoptionSnapshot(ctx, part.VHost.ValueString())
	if err != nil {
		return nil, adopt.Queue{}, err
	}
	if reason := vhost.Unmanageable(name); reason != "" {
		return nil, adopt.Queue{},
			fmt.Errorf("queue %q cannot be managed, because %s; leave it out of the configuration", name, reason)
	}
	q := vhost.Queue(role, name)
	if len(q.Arguments) > 0 {
		part.ExtraArguments = types.DynamicValue(tfutil.AttrValue(map[string]any(q.Arguments)))
	}
	if len(q.Ignore) > 0 {
		part.IgnoreArguments = tfutil.StringSet(q.Ignore)
	}
	state.limits().set(q.Limits)
	if q.ViaPolicy {
		part.SettingsVia = types.StringValue(string(rmqtopology.ViaPolicy))
	}
	if len(q.Hazards) > 0 {
		state.changes().AcknowledgeWarnings = tfutil.StringSet(each.Map(q.Hazards, topology.Finding.ID))
	}
	return vhost, q, nil
}

// importCustom fills in a dead-letter, parked or hold queue that is being imported.
func (m *sideQueueModel) importCustom(
	ctx context.Context, rt *Runtime, state queueModel, role topology.Role,
) (adopt.Queue, error) {
	_, q, err := importCustomQueue(ctx, rt, state, role, m.Name.ValueString())
	m.Bindings = bindingSet(q.Bindings)
	if q.Type == rmqtopology.Quorum {
		m.QueueType = types.StringValue(string(q.Type))
	}
	return q, err
}

// importCustom fills in a topic that is being imported.
func (m *topicModel) importCustom(ctx context.Context, rt *Runtime) error {
	vhost, _, err := importCustomQueue(ctx, rt, m, topology.RoleWork, m.Name.ValueString())
	if err != nil {
		return err
	}
	t := vhost.Topic(m.Name.ValueString())
	m.QueueType, m.AllowMessageLoss = types.StringValue(string(t.QueueType)), types.BoolValue(t.AllowMessageLoss)
	m.DeadLetterQueue, m.ParkedQueue = tfutil.OptionalText(t.DeadLetterQueue), tfutil.OptionalText(t.ParkedQueue)
	m.DeadLetterVia, m.Park = tfutil.OptionalText(string(t.DeadLetterVia)), tfutil.OptionalText(string(t.Park))
	m.setGuessedRetry(ctx, t.Spec)
	if len(t.Holds) > 0 {
		m.HoldQueues = topicHoldList(t.Holds)
	}
	if len(t.Bindings) > 0 {
		m.Bindings = bindingSet(t.Bindings)
	}
	return nil
}

// importedSideQueue builds the model of a dead-letter, parked or hold queue from an import id. Under the custom
// convention the id names the queue instead of a topic.
func importedSideQueue(part *partModel, idName types.String, name string) sideQueueModel {
	m := sideQueueModel{Topic: idName, Name: tfutil.OptionalText(name), Bindings: types.SetNull(bindingType)}
	if part.isCustom() && name == "" {
		m.Topic, m.Name = types.StringNull(), idName
	}
	return m
}
