package redisprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// Refresh copies the server's settings into the state. A resource whose stream or group is gone stays in the state, so
// that the plan explains the loss and the repair ignores start_at.
func (rt *runtime) Refresh(
	ctx context.Context, conn *redisapi.Conn, state model, _ tfutil.PrivateState, _ *diag.Diagnostics,
) (tfutil.Drift, error) {
	q := state.desiredState().RedisQueue
	key, err := rt.inspect(ctx, conn, q.Stream)
	state.shared().StreamSettings = tfutil.StringMap(liveSettings(q, key))
	rt.NoteInState(ownedKey(q), groupKey(q.Stream, q.Group))
	if err != nil {
		return nil, err
	}
	return nil, state.shared().refreshRetired(ctx, conn)
}

// inspect reads a key. A plan reads each key once, and an apply every time.
func (rt *runtime) inspect(ctx context.Context, conn *redisapi.Conn, name string) (redisapi.Key, error) {
	if rt.Applying.Load() {
		return conn.Inspect(ctx, name)
	}
	return rt.seenKeys.Read(name, func() (redisapi.Key, error) { return conn.Inspect(ctx, name) })
}

// streamSettings is the attribute stream_settings. It leaves out the group's position and the time to live, which
// always change.
type streamSettings map[string]string

// The keys and values of streamSettings.
const (
	keyType, keyGroup, keyExpiry = "type", "group", "expiry"
	present, absent              = "present", "absent"
)

func desiredSettings(q topology.RedisQueue) streamSettings {
	settings := streamSettings{keyType: redisapi.TypeStream, keyGroup: present}
	if !q.Existing {
		settings[keyExpiry] = absent
	}
	return settings
}

func liveSettings(q topology.RedisQueue, key redisapi.Key) streamSettings {
	settings := desiredSettings(q)
	settings[keyType] = key.Type
	if _, found := key.Group(q.Group); !found {
		settings[keyGroup] = absent
	}
	if !q.Existing && key.Expiry > 0 {
		settings[keyExpiry] = present
	}
	return settings
}

// describeDrift explains the effect of each difference that an apply repairs. [runtime.check] refuses other
// differences.
func (settings streamSettings) describeDrift(role topology.Role, q topology.RedisQueue) *lifecycle.Drift {
	drift := &lifecycle.Drift{}
	if settings[keyType] == redisapi.TypeNone && !q.Existing {
		effect := redistopology.DeletedStreamEffect(role)
		drift.AddMissing("Stream", q.Stream, topology.Finding{Loss: topology.LossCertain, Effect: effect})
	}
	if settings[keyType] != redisapi.TypeStream {
		return drift
	}

	if settings[keyGroup] == absent {
		drift.AddMissing("Group", q.Group, topology.Finding{Effect: redistopology.DeletedGroupEffect})
	}
	if settings[keyExpiry] == present {
		drift.Add("The stream", topology.Difference{
			Key: keyExpiry, Live: present, Explanation: redistopology.ExpiryEffect,
			Cause: fmt.Sprintf("Stream %q has an expiry.", q.Stream),
		})
	}
	return drift
}
