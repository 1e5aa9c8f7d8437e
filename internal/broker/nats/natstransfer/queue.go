package natstransfer

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

type queue struct {
	conn     *natsapi.Conn
	manifest topology.Manifest
	source   topology.JetStreamQueue
}

var _ transfer.Purger = queue{}

// Open opens a topic's dead-letter or parked queue.
func Open(conn *natsapi.Conn, m topology.Manifest, source topology.ManifestQueue) transfer.Queue[*Message] {
	return queue{conn, m, *source.JetStream}
}

func (queue) Abilities() transfer.Abilities {
	return transfer.Abilities{Broker: "NATS", RoutingKeys: true, MarksReplays: true}
}

func (q queue) Run(ctx context.Context, to transfer.Target, s Selection) (transfer.Report, error) {
	o := Options{Selection: s, Conn: q.conn, Source: q.source.Stream}
	var warnings []string
	if to.IsSet() {
		o.Target = TargetOf(q.manifest, to)
		if to.ReturnsToTopic() {
			o.Target.Topic, o.Target.AllGroups = q.manifest.WorkQueue.Name, to.AllGroups
		}
		if c, err := q.conn.Consumer(ctx, q.source.Stream, q.source.Consumer); err == nil && c.NumAckPending > 0 {
			warnings = []string{fmt.Sprintf("consumer %q had not acked %d of the messages, which its handler may also process.",
				q.source.Consumer, c.NumAckPending)}
		}
	}
	r, err := Move(ctx, o)
	r.Warnings = append(warnings, r.Warnings...)
	return r, err
}

// TargetOf resolves a target to the topic's work queue, or to the stream that it names.
func TargetOf(m topology.Manifest, to transfer.Target) Target {
	t := Target{
		Stream: to.Queue, Subject: to.RoutingKey, Redirect: to.Queue != "" || to.OtherTopics, AcceptLoss: to.AcceptLoss,
	}
	if work := m.TopicOf(to.Queue).WorkQueue; work.JetStream != nil && cmp.Or(to.Queue, work.Name) == work.Name {
		t.Stream, t.Consumer = work.JetStream.Stream, work.JetStream.Consumer
	}
	if to.Replay {
		t.ExcludedHeaders = transfer.HistoryHeaders(natstopology.Conventions(), natstopology.Headers)
		t.Replay = true
	}
	return t
}

func (q queue) Purge(ctx context.Context) (transfer.Report, error) {
	type purgeResponse struct {
		Purged int `json:"purged"`
	}
	stream, err := q.conn.Stream(ctx, q.source.Stream)
	if err = cmp.Or(err, stream.CheckLeader()); err != nil {
		return transfer.Report{}, err
	}
	r, err := natsapi.Call[purgeResponse](ctx, q.conn, "STREAM.PURGE."+q.source.Stream,
		fmt.Appendf(nil, `{"seq":%d}`, stream.State.LastSeq+1))
	if err != nil {
		err = fmt.Errorf("purging queue %q: %w", q.source.Stream, err)
	}
	return transfer.Report{Moved: r.Purged}, err
}
