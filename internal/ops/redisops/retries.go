package redisops

import (
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// retriesOf returns the entries of the work queue that are pending until their retry.
func retriesOf(conn *redisapi.Conn, m topology.Manifest) ops.StoredRetries[*redistransfer.Entry] {
	return ops.StoredRetries[*redistransfer.Entry]{
		Queues: []topology.ManifestHoldQueue{{ManifestQueue: m.WorkQueue}}, IsComplete: true,
		Open: func(topology.ManifestQueue) (transfer.Queue[*redistransfer.Entry], error) {
			return redistransfer.OpenWaiting(conn, m), nil
		},
		Message: func(q topology.ManifestHoldQueue, e *redistransfer.Entry) ops.Message {
			msg := messageOf(m, *q.Redis, e)
			if e.Deliveries == 0 {
				return msg
			}
			// An entry does not change when it fails. Its fields can describe only a failure before a replay.
			msg.LastError, msg.FailedAt = "", time.Time{}
			return msg.Waiting(m, q, int(e.Deliveries), e.DueAt)
		},
		WithHeaders: func(e *redistransfer.Entry, headers map[string]any) *redistransfer.Entry {
			addedAt := topology.TimestampText(redistopology.AddedAt(e.ID))
			if addedAt != "" && !slices.Contains(e.Fields, topology.HeaderTimestamp) {
				e = e.With(topology.HeaderTimestamp, addedAt)
			}
			for _, name := range slices.Sorted(maps.Keys(headers)) {
				e = e.With(name, ops.HeaderText(headers[name]))
			}
			return e
		},
	}
}
