package natsadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// checkTo finds what is in the way of the queue that is wanted.
func (c *checker) checkTo(ctx context.Context) error {
	to := *c.To
	live, err := read(ctx, c.conn, to)
	if err != nil {
		return err
	}
	sameStream := c.From != nil && c.From.Stream == to.Stream
	ownStream := sameStream && !c.From.Existing
	resumed := c.old.renamed != nil && c.old.renamed.Name() == to.Stream
	if ownStream && c.Replace {
		live = liveQueue{}
	}
	switch {
	case live.stream == nil:
		c.NoStream = to.Existing
	case resumed:
		add(&c.Conflicts, live.stream.Settings()[natstopology.Storage] != to.StreamSettings[natstopology.Storage],
			"An interrupted rename created stream %q with other storage. Finish or undo that rename first.", to.Stream)
	case !to.Existing && !ownStream:
		c.Taken = fmt.Sprintf("Stream %q", to.Stream)
	case live.consumer != nil && !c.old.owns(to.Stream, live.consumer.Name):
		c.Taken = fmt.Sprintf("Consumer %q of stream %q", live.consumer.Name, to.Stream)
	default:
		err = c.checkConsumer(ctx, live)
	}
	if c.NoStream || c.Taken != "" || err != nil {
		return err
	}
	if !to.Existing {
		if err := c.checkStream(ctx, live); err != nil {
			return err
		}
	}
	return c.checkQuotas(ctx, live)
}

func (c *checker) checkConsumer(ctx context.Context, live liveQueue) error {
	to := *c.To
	all := to.ConsumerSettings[natstopology.DeliverPolicy] == natstopology.DeliverAll
	if held := live.stream.State.Msgs; live.consumer == nil && !c.replacesConsumer {
		add(&c.Notes, to.Existing && all && held > 0,
			"Stream %q holds %s, and new consumer %q receives all that match its subjects.",
			to.Stream, messages(held), to.Consumer)
	}
	if stored := natstopology.ListOf(live.stream.Settings(), natstopology.Subjects); to.Existing && len(stored) > 0 {
		for _, subject := range to.Subjects {
			add(&c.Notes, !natstopology.OverlapsAny(stored, subject),
				"Subject %q matches none of the subjects of stream %q: %s.",
				subject, to.Stream, topology.QuotedList(stored))
		}
	}
	if !live.has(natstopology.RetentionWorkQueue) {
		return nil
	}
	add(&c.Conflicts, !all, "Stream %q is a work queue, whose consumers must start at the first message. "+
		"Remove deliver_policy.", to.Stream)
	filter := natstopology.FilterOf(to.ConsumerSettings)
	others, err := c.otherConsumers(ctx, to.Stream, filter)
	if len(others) == 0 {
		others = c.budget.claimFilter(to, filter)
	}
	add(&c.Conflicts, len(others) > 0,
		"Stream %q is a work queue, which allows one consumer for each subject, and already has %s. "+
			"Import or delete that consumer, or choose other subjects.", to.Stream, topology.QuotedList(others))
	return err
}

func (c *checker) checkStream(ctx context.Context, live liveQueue) error {
	to := *c.To
	replicas := natstopology.LimitOf(to.StreamSettings, natstopology.Replicas)
	// In a domain, the connection may end at a server that stores nothing.
	if c.conn.Domain == "" && (live.stream == nil || replicas > live.stream.Config.Number(natstopology.Replicas)) {
		add(&c.Conflicts, replicas > 1 && c.conn.ConnectedClusterName() == "",
			"Stream %q cannot have %d replicas, because the server is not in a cluster. Remove replicas.", to.Stream,
			replicas)
		servers := len(c.conn.Servers()) // the whole cluster, if it advertises its servers
		add(&c.Conflicts, len(c.conn.DiscoveredServers()) > 0 && replicas > int64(servers),
			"Stream %q cannot have %d replicas, because the cluster has only %d servers. Lower replicas.", to.Stream,
			replicas, servers)
	}
	for _, subject := range to.Subjects {
		streams, err := streamsOf(ctx, c.conn, subject)
		if err != nil {
			return err
		}
		streams = slices.DeleteFunc(streams, func(name string) bool {
			return name == to.Stream || c.From != nil && !c.From.Existing && name == c.From.Stream ||
				c.old.renamed != nil && name == c.old.renamed.Name()
		})
		add(&c.Conflicts, len(streams) > 0,
			"Subject %q of stream %q overlaps the subjects of stream %s. Choose another subject, "+
				"or bind a topic to that stream with existing_stream.", subject, to.Stream,
			topology.QuotedList(streams))
	}
	return nil
}

// otherConsumers names a stream's consumers that receive any of these subjects, except the queue's own.
func (c *checker) otherConsumers(ctx context.Context, stream string, subjects []string) (names []string, err error) {
	consumers, err := c.conn.Consumers(ctx, stream)
	for _, consumer := range consumers {
		if !c.old.owns(stream, consumer.Name) && natstopology.Intersect(consumer.Filter(), subjects) {
			names = append(names, consumer.Name)
		}
	}
	return names, err
}
