package natsprovider

import (
	"context"
	"fmt"
	"strconv"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Only the apply can find out how many replicas a new stream gets. The plan checks a stream with one replica, and
// leaves the number unknown. The manifest must be known at plan time, so it has the default, and a stream with fewer
// replicas says so in its metadata. Later plans read the number from the stream.

// planReplicas fills in replicas if the configuration omits it, and decides the number in the manifest.
func planReplicas(ctx context.Context, e edit) {
	m := e.Plan.shared()
	existingStream := e.Plan.existingStream()

	switch {
	case !existingStream.IsNull() && !existingStream.IsUnknown():
	case !e.Exists && m.Replicas.IsNull():
		m.Replicas = types.Int64Unknown()
		m.choosesReplicas = existingStream.IsNull()
		m.publishesDefaultReplicas = true
	case e.Exists && m.Replicas.IsNull() && existingStream.IsUnknown():
		m.Replicas = types.Int64Unknown()
	case e.Exists:
		if m.Replicas.IsNull() {
			m.Replicas = e.State.shared().liveReplicas(ctx)
		}

		// The stream's note is true only of the number that it was created with.
		isUnchanged := m.Replicas.Equal(e.State.shared().Replicas) && !hasFlag(ctx, e.Private, replicaDriftKey)
		m.publishesDefaultReplicas = isUnchanged && hasDefaultReplicas(e.State.manifest())
	}
}

// liveReplicas is the number of replicas that the last refresh found. It is null if the stream is managed elsewhere, or
// if the state has null for its single replica.
func (m *queueModel) liveReplicas(ctx context.Context) types.Int64 {
	replicas := natstopology.LimitOf(m.refreshedQueue(ctx).StreamSettings, natstopology.Replicas)
	if m.StreamSettings.IsNull() || m.Replicas.IsNull() && replicas == 1 {
		return types.Int64Null()
	}
	return types.Int64Value(replicas)
}

// replicaDriftKey is in the private state if the last refresh found another number of replicas than was applied.
const replicaDriftKey = "replica_drift"

// hasDefaultReplicas reports whether a manifest has [natstopology.DefaultReplicas].
func hasDefaultReplicas(manifest types.String) bool {
	m, err := (topology.Brokers{natstopology.Broker}).Decode([]byte(manifest.ValueString()))
	if err != nil {
		return false
	}
	settings := m.WorkQueue.JetStream.StreamSettings
	return natstopology.LimitOf(settings, natstopology.Replicas) == natstopology.DefaultReplicas
}

// setReplicasSetting changes the number of replicas in stream_settings.
func (m *queueModel) setReplicasSetting(value types.String) {
	settings := m.StreamSettings.Elements()
	settings[natstopology.Replicas] = value
	m.StreamSettings = types.MapValueMust(types.StringType, settings)
}

// saveReplicas puts the number of replicas that a create has chosen into the state.
func (m *queueModel) saveReplicas(r natsadmin.Replication) {
	m.Replicas = types.Int64Value(int64(r.Replicas))
	m.setReplicasSetting(types.StringValue(strconv.Itoa(r.Replicas)))
}

func warnOfFewerReplicas(stream string, r natsadmin.Replication, diags *diag.Diagnostics) {
	if r.Shortfall == "" {
		return
	}

	effect := "It has one replica, so its messages are lost with that server's disk."
	if r.Replicas > 1 {
		effect = "It has two replicas, so it stops working while either server is away."
	}
	diags.AddWarning(fmt.Sprintf("Stream %q has fewer than three replicas", stream),
		fmt.Sprintf("%s %s When that has changed, set replicas = %d.", effect, r.Shortfall, natstopology.DefaultReplicas))
}
