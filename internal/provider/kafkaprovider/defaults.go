package kafkaprovider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// safeDefaultsKey marks, in the private state, a resource that was created with the safe defaults. The values depend on
// the cluster, so the apply chooses them, and no attribute has them.
const safeDefaultsKey = "safe_defaults"

// keptAttributes are the attributes that a resource keeps through every update and replacement.
func keptAttributes() []string { return []string{"replication_factor"} }

// planDefaults keeps the replicas of an existing resource, and gives a new resource the safe defaults.
func (rt *runtime) planDefaults(e edit) {
	replicas := e.Predecessor.shared().ReplicationFactor
	switch {
	case !e.IsNew:
	case e.Plan.object().IsUnknown(): // the resource may turn out to be a replacement
		replicas = types.Int64Unknown()
	default:
		rt.createSafely(e.Plan)
	}

	if m := e.Plan.shared(); m.ReplicationFactor.IsNull() {
		m.ReplicationFactor = replicas
	}
}

// createSafely gives a resource the safe defaults if this run creates it. A create gets no private state, but Terraform
// plans it again in the same run. A replacement also deletes its predecessor in that run.
func (rt *runtime) createSafely(m model) {
	rt.mu.Lock()
	defer rt.mu.Unlock()

	rt.createsSafely[keyOf(m)] = true
}

func (rt *runtime) hasSafeDefaults(ctx context.Context, e edit) bool {
	if e.Exists {
		mark, _ := e.Private.GetKey(ctx, safeDefaultsKey)
		return len(mark) > 0 || hasVanished(ctx, e.State)
	}

	rt.mu.Lock()
	defer rt.mu.Unlock()

	return rt.createsSafely[keyOf(e.Plan)]
}

// hasVanished reports whether the last refresh missed the work topic, or all Kafka topics of a queue or a ladder. Such
// a resource stays in the state, but is new.
func hasVanished(ctx context.Context, state model) bool {
	applied := state.desiredState(ctx, &diag.Diagnostics{})
	live := liveSettings(ctx, state)

	if slices.Contains(applied.Owned(), applied.WorkTopic) {
		return live[applied.WorkTopic] == nil
	}
	return len(applied.Owned()) > 0 && len(live) == 0
}

// showsSafeDefaults reports whether an imported resource has the values of a new one. Its age limit must then keep
// following the retention, and a replacement must keep its replicas.
func showsSafeDefaults(desired desiredState, live map[string]kafkatopology.Topic) bool {
	if desired.WorkTopic != "" {
		return live[desired.WorkTopic].HasSafeDefault(kafkatopology.AgeLimit)
	}
	return live[desired.Topics[0].Topic].HasSafeDefault(kafkatopology.MinInSync)
}

// keepSafeDefaults passes the safe defaults of a written edit on to the next edit, or to a replacement.
func (rt *runtime) keepSafeDefaults(ctx context.Context, e edit, diags *diag.Diagnostics) {
	if e.Destroys {
		rt.createSafely(e.State)
		return
	}
	diags.Append(e.Private.SetKey(ctx, safeDefaultsKey, []byte("true"))...)
}

// objectKey identifies a resource among all Kafka resources.
type objectKey struct {
	role   topology.Role
	object string
}

func keyOf(m model) objectKey { return objectKey{m.Common().Role, m.object().ValueString()} }

// objectOf identifies the resource of a topic and a consumer group.
func (m *queueModel) objectOf(topic types.String) types.String {
	if !m.namesKnown(topic) {
		return types.StringUnknown()
	}
	if m.inheritsGroup() {
		return topic
	}
	return types.StringValue(topic.ValueString() + " " + m.ConsumerGroup.ValueString())
}

// inheritsGroup reports whether a state can have a consumer group that its configuration leaves to the provider.
func (m *queueModel) inheritsGroup() bool {
	return topology.Convention(m.Convention.ValueString()).HasConsumerGroups()
}

func (m *topicModel) object() types.String { return m.objectOf(m.Name) }

func (m *ladderModel) object() types.String { return m.objectOf(m.Topic) }

func (m *failureModel) object() types.String {
	switch {
	case m.inheritsGroup():
		return m.objectOf(m.Topic)
	case !m.Name.IsNull() && m.namesKnown():
		return m.Name
	case !m.namesKnown(m.Topic):
		return types.StringUnknown()
	}
	return types.StringValue(m.identity(m.Topic).FailureTopic(m.Role))
}
