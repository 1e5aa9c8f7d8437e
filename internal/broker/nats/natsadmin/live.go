package natsadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// liveQueue is a queue on the server. A missing stream or consumer is nil.
type liveQueue struct {
	stream *natsapi.Stream
	// consumer is the queue's durable consumer. If an update was interrupted while it replaced the consumer, and the
	// original is already deleted, this is its successor, which has another name.
	consumer *natsapi.Consumer
	// renameTarget is the stream that an interrupted rename created, and leftoverConsumers are the consumers that an
	// interrupted replacement left.
	renameTarget      *natsapi.Stream
	leftoverConsumers []natsapi.Consumer
}

func readQueue(ctx context.Context, c *natsapi.Conn, q topology.JetStreamQueue) (live liveQueue, err error) {
	stream, err := c.Stream(ctx, q.Stream)
	if err != nil {
		return live, ignoreMissing(err)
	}
	if err := stream.CheckLeader(); err != nil {
		return live, err
	}
	live.stream = &stream
	if name := stream.Config.Note(natstopology.RenamingTo); name != "" && !q.Existing {
		switch renameTarget, err := c.Stream(ctx, name); {
		case ignoreMissing(err) != nil:
			return live, err
		case renameTarget.Config.Note(natstopology.RenamedFrom) == q.Stream:
			live.renameTarget = &renameTarget
		}
	}
	return live, live.readConsumers(ctx, c, q)
}

func (l *liveQueue) readConsumers(ctx context.Context, c *natsapi.Conn, q topology.JetStreamQueue) error {
	consumer, err := c.Consumer(ctx, q.Stream, q.Consumer)
	if err == nil {
		l.consumer = &consumer
	}
	// Search for leftovers of an interrupted replacement only if the consumer is missing or is marked as being
	// replaced.
	if ignoreMissing(err) != nil || err == nil && consumer.Config.Note(natstopology.Replacing) == "" ||
		l.stream.State.Consumers == 0 {
		return ignoreMissing(err)
	}
	all, err := c.Consumers(ctx, q.Stream)
	l.leftoverConsumers = slices.DeleteFunc(all, func(other natsapi.Consumer) bool {
		return other.Name == q.Consumer || other.Config.Note(natstopology.Replacing) != q.Consumer
	})
	if l.consumer == nil && len(l.leftoverConsumers) > 0 {
		l.consumer, l.leftoverConsumers = &l.leftoverConsumers[0], l.leftoverConsumers[1:]
	}
	// Ignore a denied listing if the consumer is missing, so that creating it needs no permission to list the others.
	if natsapi.IsDenied(err) && l.consumer == nil {
		return nil
	}
	return err
}

// owns reports whether a consumer belongs to the queue.
func (l liveQueue) owns(stream, consumer string) bool {
	return l.consumer != nil && l.consumer.Stream == stream &&
		(l.consumer.Name == consumer || slices.ContainsFunc(l.leftoverConsumers, func(c natsapi.Consumer) bool {
			return c.Name == consumer
		}))
}

func (l liveQueue) hasRetention(retention string) bool {
	return l.stream.Settings()[natstopology.Retention] == retention
}

func (l liveQueue) unacked() uint64 { return uint64(max(0, l.consumer.NumAckPending)) }

// compareConsumer lists how the live consumer differs from the desired consumer, and reports whether it must be
// replaced instead of updated. A new name or a change to an immutable setting needs a replacement. On a work queue, so
// do stranded messages (which reached max_deliver) and a changed filter. An update keeps the consumer's position, so it
// would never deliver the stranded messages, or the earlier messages of an added subject.
func (l liveQueue) compareConsumer(
	ctx context.Context, c *natsapi.Conn, to topology.JetStreamQueue,
) (differences []topology.Difference, replace bool, err error) {
	settings, err := c.ComparableSettings(ctx, *l.stream, *l.consumer, to.ConsumerSettings)
	differences = natstopology.Consumer.Diff(to.ConsumerSettings, settings)
	return differences, l.consumer.Name != to.Consumer ||
		natstopology.NeedsNewConsumer(differences, l.hasRetention(natstopology.RetentionWorkQueue)), err
}

// maxLookups limits for how many subjects countExcluded reads the last message. It assumes that any further subject has
// unacked messages, and so may count too many.
const maxLookups = 256

// countExcluded counts a stream's messages whose subjects match oldPatterns but not newPatterns. The parameter position
// is a consumer's first unacked sequence, or 0. A subject is left out if all its messages are before that sequence.
func countExcluded(
	ctx context.Context, c *natsapi.Conn, stream string, oldPatterns, newPatterns []string, position uint64,
) (dropped uint64, err error) {
	counts, err := c.Subjects(ctx, stream, slices.DeleteFunc(oldPatterns, func(pattern string) bool {
		return slices.ContainsFunc(newPatterns, func(newPattern string) bool {
			return natstopology.Covers(newPattern, pattern)
		})
	}))
	lookups := 0
	for subject, n := range counts {
		if natstopology.OverlapsAny(newPatterns, subject) {
			continue
		}
		lookups++
		if position == 0 || lookups > maxLookups || !endsBefore(ctx, c, stream, subject, position) {
			dropped += n
		}
	}
	return dropped, err
}

// endsBefore reports whether a subject's last message is known to be before a position.
func endsBefore(ctx context.Context, c *natsapi.Conn, stream, subject string, position uint64) bool {
	text, _ := json.Marshal(subject) // a string always encodes
	last, err := natsapi.Call[struct {
		Message struct {
			Sequence uint64 `json:"seq"`
		} `json:"message"`
	}](ctx, c, "STREAM.MSG.GET."+stream, fmt.Appendf(nil, `{"last_by_subj":%s}`, text))
	return err == nil && last.Message.Sequence < position
}

// streamsWithSubject names the streams with a subject that overlaps the given subject.
func streamsWithSubject(ctx context.Context, c *natsapi.Conn, subject string) ([]string, error) {
	filter, _ := json.Marshal(subject) // a string always encodes
	names, err := natsapi.Read[struct {
		Streams []string `json:"streams"`
	}](ctx, c, "STREAM.NAMES", fmt.Appendf(nil, `{"subject":%s}`, filter))
	return names.Streams, err
}
