package redistransfer

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

type queue struct {
	conn     *redisapi.Conn
	manifest topology.Manifest
	source   string
}

// Open opens a topic's dead-letter or parked queue.
func Open(conn *redisapi.Conn, m topology.Manifest, source topology.ManifestQueue) transfer.Queue[*Entry] {
	return queue{conn, m, source.Redis.Stream}
}

func (queue) Abilities() transfer.Abilities {
	return transfer.Abilities{Broker: "Redis", MarksReplays: true}
}

func (q queue) Run(ctx context.Context, to transfer.Target, s Selection) (transfer.Report, error) {
	o := Options{Selection: s, Conn: q.conn, Source: q.source}
	var warnings []string
	if to.IsSet() {
		o.Target = TargetOf(q.manifest, to)
		if to.ReturnsToTopic() && !to.AllGroups {
			o.Target.MarkFor = q.manifest.WorkQueue.Name
		}
		if p, err := q.conn.XPending(ctx, q.source, redistopology.FailureGroup).Result(); err == nil && p.Count > 0 {
			warnings = []string{fmt.Sprintf("a handler of dead letters had not acked %d of the messages, and may also process them.", p.Count)}
		}
	}
	r, err := Move(ctx, o)
	r.Warnings = append(warnings, r.Warnings...)
	return r, err
}

// TargetOf resolves a target to the topic's work queue, or to the stream that it names.
func TargetOf(m topology.Manifest, to transfer.Target) Target {
	t := Target{Stream: to.Queue, AcceptLoss: to.AcceptLoss}
	work := m.TopicOf(to.Queue).WorkQueue
	if work.Redis != nil && (to.Queue == "" || to.Queue == work.Name || to.Queue == work.Redis.Stream) {
		t.Stream, t.Group = work.Redis.Stream, work.Redis.Group
	}
	if to.Replay {
		t.ExcludedFields = transfer.HistoryHeaders(redistopology.Conventions(), redistopology.Headers)
		t.Replay = true
	}
	return t
}
