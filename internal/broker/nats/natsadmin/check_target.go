package natsadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// checkTo finds the conflicts that prevent creating or updating the desired queue, To.
func (c *checker) checkTo(ctx context.Context) error {
	to := *c.To
	live, err := readQueue(ctx, c.conn, to)
	if err != nil {
		return err
	}
	sameStream := c.From != nil && c.From.Stream == to.Stream
	ownsStream := sameStream && !c.From.Existing
	resumesRename := c.old.renameTarget != nil && c.old.renameTarget.Name() == to.Stream
	if ownsStream && c.Replace {
		live = liveQueue{}
	}
	switch {
	case live.stream == nil:
		c.NoStream = to.Existing
	case resumesRename:
		c.AddIf(topology.ChangeConflicts,
			live.stream.Settings()[natstopology.Storage] != to.StreamSettings[natstopology.Storage],
			"An interrupted rename created stream %q with other storage. Finish or undo that rename first.", to.Stream)
	case !to.Existing && !ownsStream:
		c.ExistingObject = fmt.Sprintf("Stream %q", to.Stream)
	case live.consumer != nil && !c.old.owns(to.Stream, live.consumer.Name):
		c.ExistingObject = fmt.Sprintf("Consumer %q of stream %q", live.consumer.Name, to.Stream)
	default:
		err = c.checkConsumer(ctx, live)
	}
	if c.NoStream || c.ExistingObject != "" || err != nil {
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
	deliversAll := to.ConsumerSettings[natstopology.DeliverPolicy] == natstopology.DeliverAll
	if messageCount := live.stream.State.Msgs; live.consumer == nil && !c.replacesConsumer {
		keepsAcked := live.hasRetention(natstopology.RetentionLimits)
		c.AddIf(topology.ChangeAffectsClients, (to.Existing || keepsAcked) && deliversAll && messageCount > 0,
			"Stream %q holds %s, and new consumer %q receives all that match its subjects.",
			to.Stream, plural.Messages(messageCount), to.Consumer)

		wasDeleted := c.old.stream != nil && c.old.consumer == nil
		c.AddIf(topology.ChangeAffectsClients, wasDeleted && !deliversAll && messageCount > 0,
			"Stream %q holds %s. New consumer %q skips them, also those that the deleted consumer had not acked. "+
				`To receive them, set deliver_policy = "all" before you apply.`,
			to.Stream, plural.Messages(messageCount), to.Consumer)
	}
	streamSubjects := natstopology.ListOf(live.stream.Settings(), natstopology.Subjects)
	if to.Existing && len(streamSubjects) > 0 {
		for _, subject := range to.Subjects {
			c.AddIf(topology.ChangeAffectsClients, !natstopology.OverlapsAny(streamSubjects, subject),
				"Subject %q matches none of the subjects of stream %q: %s.",
				subject, to.Stream, topology.QuotedList(streamSubjects))
		}
	}
	if !live.hasRetention(natstopology.RetentionWorkQueue) {
		return nil
	}
	c.AddIf(topology.ChangeConflicts, !deliversAll,
		"Stream %q is a work queue, whose consumers must start at the first message. "+
			"Remove deliver_policy.", to.Stream)
	filter := natstopology.FilterOf(to.ConsumerSettings)
	others, err := c.otherConsumers(ctx, to.Stream, func(other natsapi.Consumer) bool {
		return !other.Config.IsSourcing() && natstopology.Intersect(other.Filter(), filter)
	})
	if len(others) == 0 {
		others = c.budget.claimFilter(to, filter)
	}
	c.AddIf(topology.ChangeConflicts, len(others) > 0,
		"Stream %q is a work queue, which allows one consumer for each subject, and already has %s. "+
			"Import or delete that consumer, or choose other subjects. "+
			"For several services, use a stream with another retention.", to.Stream, topology.QuotedList(others))
	return err
}

func (c *checker) checkStream(ctx context.Context, live liveQueue) error {
	to := *c.To
	replicas := natstopology.LimitOf(to.StreamSettings, natstopology.Replicas)
	// Check that the cluster has enough servers for the replicas. Skip this with a JetStream domain, because the
	// connected server may not belong to the cluster that stores the stream.
	if c.conn.Domain == "" && (live.stream == nil || replicas > live.stream.Config.Number(natstopology.Replicas)) {
		c.AddIf(topology.ChangeConflicts, replicas > 1 && c.conn.ConnectedClusterName() == "",
			"Stream %q cannot have %d replicas, because the server is not in a cluster. Remove replicas.", to.Stream,
			replicas)
		servers := len(c.conn.Servers()) // the running servers, if the cluster advertises them
		c.AddIf(topology.ChangeConflicts, len(c.conn.DiscoveredServers()) > 0 && replicas > int64(servers) &&
			!c.placesOnAbsentServers(ctx, replicas),
			"Stream %q cannot have %d replicas, because the cluster has only %d running servers. If a server is away, "+
				"apply when it has returned. Otherwise lower replicas.", to.Stream, replicas, servers)
	}
	for _, subject := range to.Subjects {
		streams, err := streamsWithSubject(ctx, c.conn, subject)
		if err != nil {
			return err
		}
		streams = slices.DeleteFunc(streams, func(name string) bool {
			return name == to.Stream || c.From != nil && !c.From.Existing && name == c.From.Stream ||
				c.old.renameTarget != nil && name == c.old.renameTarget.Name()
		})
		c.AddIf(topology.ChangeConflicts, len(streams) > 0,
			"Subject %q of stream %q overlaps the subjects of stream %s, and NATS gives a subject to one stream only. "+
				"To move the subject, remove it from that stream in one apply, and add it here in a second apply. "+
				"Publishes to it fail between the two, so pause its publishers or let them retry. "+
				"Otherwise choose another subject, or bind a topic to that stream with existing_stream.",
			subject, to.Stream, topology.QuotedList(streams))
	}
	return nil
}

// placesOnAbsentServers reports whether the cluster has enough servers if it counts the absent servers, as NATS does
// since 2.12. The evidence is another stream with as many replicas.
func (c *checker) placesOnAbsentServers(ctx context.Context, replicas int64) bool {
	if !c.conn.HasVersion("2.12") {
		return false
	}
	streams, _ := c.conn.Streams(ctx) // An error leaves no evidence.
	return slices.ContainsFunc(streams, func(s natsapi.Stream) bool {
		return s.Config.Number(natstopology.Replicas) >= replicas
	})
}

// otherConsumers names a stream's consumers that match, except the queue's own.
func (c *checker) otherConsumers(
	ctx context.Context, stream string, matches func(natsapi.Consumer) bool,
) (names []string, err error) {
	consumers, err := c.conn.Consumers(ctx, stream)
	for _, consumer := range consumers {
		if !c.old.owns(stream, consumer.Name) && matches(consumer) {
			names = append(names, consumer.Name)
		}
	}
	return names, err
}
