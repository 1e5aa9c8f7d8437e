package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// liveQueue is a queue on the server. A missing stream or consumer is nil.
type liveQueue struct {
	stream   *api.Stream
	consumer *api.Consumer
}

func read(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) (live liveQueue, err error) {
	stream, err := c.Stream(ctx, q.Stream)
	if err != nil {
		return live, unlessMissing(err)
	}
	if cluster := stream.Cluster; cluster != nil && cluster.Name != "" && cluster.Leader == "" {
		return live, fmt.Errorf("stream %q has no leader, so its messages cannot be counted: try again when the cluster has recovered", q.Stream)
	}
	live.stream = &stream
	consumer, err := c.Consumer(ctx, q.Stream, q.Consumer)
	if err == nil {
		live.consumer = &consumer
	}
	return live, unlessMissing(err)
}

func (l liveQueue) has(retention string) bool {
	return l.stream.Settings()[natstopology.Retention] == retention
}

// backlog is the number of messages that the consumer has not acked.
func (l liveQueue) backlog() uint64 { return l.consumer.NumPending + l.unacked() }

func (l liveQueue) unacked() uint64 { return uint64(max(0, l.consumer.NumAckPending)) }

// mustRecreateConsumer reports whether an update cannot turn the live consumer into that of to. An update of the filter
// keeps the consumer's position, so a work queue would keep the earlier messages of an added subject forever.
func (l liveQueue) mustRecreateConsumer(to topology.JetStreamQueue) bool {
	if l.consumer == nil {
		return false
	}
	return l.consumer.Name != to.Consumer ||
		slices.ContainsFunc(natstopology.Consumer.Diff(to.ConsumerSettings, l.consumer.Settings()), func(d topology.Difference) bool {
			return natstopology.Consumer.Fixed(d.Key) || d.Key == natstopology.FilterSubjects && l.has(natstopology.RetentionWorkQueue)
		})
}

// filterOf is the subjects that a consumer receives.
func filterOf(consumer topology.JetStreamSettings) []string {
	if filter := natstopology.ListOf(consumer, natstopology.FilterSubjects); len(filter) > 0 {
		return filter
	}
	return []string{">"}
}

// countDropped counts a stream's messages whose subjects match before and do not match after.
func countDropped(ctx context.Context, c *api.Conn, stream string, before, after []string) (dropped uint64, err error) {
	type page struct {
		api.Stream
		Total int `json:"total"`
	}
	for _, pattern := range before {
		for offset, more := 0, !slices.Contains(after, pattern); more; {
			filter, _ := json.Marshal(pattern) // a string always encodes
			p, err := api.Call[page](ctx, c, "STREAM.INFO."+stream, fmt.Appendf(nil, `{"subjects_filter":%s,"offset":%d}`, filter, offset))
			if err != nil {
				return 0, fmt.Errorf("counting the subjects of stream %q: %w", stream, err)
			}
			for subject, n := range p.State.Subjects {
				if !natstopology.OverlapsAny(after, subject) {
					dropped += n
				}
			}
			offset += len(p.State.Subjects)
			more = len(p.State.Subjects) > 0 && offset < p.Total
		}
	}
	return dropped, nil
}

// streamsOf names the streams with a subject that overlaps this one.
func streamsOf(ctx context.Context, c *api.Conn, subject string) ([]string, error) {
	filter, _ := json.Marshal(subject) // a string always encodes
	names, err := api.Call[struct {
		Streams []string `json:"streams"`
	}](ctx, c, "STREAM.NAMES", fmt.Appendf(nil, `{"subject":%s}`, filter))
	return names.Streams, err
}

func messages(n uint64) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}
