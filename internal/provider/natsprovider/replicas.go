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
// replicas says so in its metadata.

// planReplicas fills in replicas if the configuration omits it, and decides the number in the manifest.
func planReplicas(ctx context.Context, e edit) {
	m := e.Plan.shared()
	existingStream := e.Plan.existingStream()

	switch {
	case !existingStream.IsNull() && !existingStream.IsUnknown():
	case e.IsNew && m.Replicas.IsNull():
		m.Replicas = types.Int64Unknown()
		m.choosesReplicas = existingStream.IsNull()
		m.publishesDefaultReplicas = true
	case !e.IsNew:
		kept := e.Predecessor.shared().Replicas
		adoptsDrift := !m.Replicas.IsNull() && hasFlag(ctx, e.Private, replicaDriftKey)
		if m.Replicas.IsNull() && !kept.IsNull() {
			m.Replicas = kept
			if existingStream.IsUnknown() {
				m.Replicas = types.Int64Unknown()
			}
		}
		m.publishesDefaultReplicas = m.Replicas.Equal(kept) && !adoptsDrift && hasDefaultReplicas(e.Predecessor.manifest())
	}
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
