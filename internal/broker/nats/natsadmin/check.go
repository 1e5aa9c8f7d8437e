package natsadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

type checker struct {
	Change
	topology.StreamCheck
	conn   *natsapi.Conn
	budget *Budget
	// old is the live state of the queue before the change, [Change.From].
	old liveQueue
	// replacesConsumer says that an update replaces the consumer.
	replacesConsumer bool
}

// Check compares a change with the server, and changes nothing. Pass the same budget for all changes of one Terraform
// plan, so that their demands on the account's quotas add up.
func Check(ctx context.Context, conn *natsapi.Conn, change Change, budget *Budget) (topology.StreamCheck, error) {
	c := checker{Change: change, conn: conn, budget: budget}
	if obstacle := change.Obstacle(); obstacle != "" {
		c.Addf(topology.ChangeConflicts, "%s", obstacle)
		return c.StreamCheck, nil
	}
	var err error
	if c.From != nil {
		err = c.checkFrom(ctx)
	}
	if c.To != nil && err == nil {
		err = c.checkTo(ctx)
	}
	return c.StreamCheck, err
}

// checkFrom reports the effects of the change on the messages of the current queue, From.
func (c *checker) checkFrom(ctx context.Context) error {
	live, err := readQueue(ctx, c.conn, *c.From)
	if err != nil || live.stream == nil {
		return err
	}
	c.old = live
	deletes := c.To == nil || c.Replace
	if deletes {
		c.checkUse(live)
	}
	switch {
	case deletes && !c.From.Existing:
		return c.checkStreamDelete(ctx, live)
	case deletes:
		c.checkConsumerDelete(live)
		return nil
	case c.From.Stream != c.To.Stream:
		return c.checkRename(ctx, live)
	}
	if live.renameTarget != nil {
		c.Addf(topology.ChangeRepeats, "An interrupted rename is undone, so the messages of stream %q move back.",
			live.renameTarget.Name())
	}
	if !c.To.Existing {
		c.checkLimits(live)
	}
	c.AddIf(topology.ChangeAffectsClients, c.RemovesMirror,
		"Stream %q stops copying stream %q, and keeps its messages. Messages that "+
			"it has not copied yet are not delivered.", c.To.Stream, live.stream.Config.MirroredStream())
	if live.consumer != nil {
		var differences []topology.Difference
		if differences, c.replacesConsumer, err = live.compareConsumer(ctx, c.conn, *c.To); err != nil {
			return err
		}
		defaults := natstopology.Spec{}.Queue().ConsumerSettings
		for _, d := range differences {
			c.AddIf(topology.ChangeRepeats, slices.Contains(natstopology.RefusedSettings(), d.Key) && d.Want != defaults[d.Key],
				"Consumers that use the redeliver library refuse %s = %s. They stop, and their messages in progress are "+
					"delivered again.", d.Key, d.Want)
			c.AddIf(topology.ChangeRepeats, d.Key == natstopology.Stranded,
				"Stream %q has messages that reached max_deliver (%s = %s). They are delivered again.",
				c.To.Stream, d.Key, d.Live)
		}
		c.AddIf(topology.ChangeRepeats, c.replacesConsumer,
			"NATS cannot make this change to consumer %q of stream %q, so a new consumer continues at its "+
				"first unacked message. Retry counts and delays start again, "+
				"and messages from there on may be delivered twice.",
			c.From.Consumer, c.From.Stream)
		policy := natstopology.DeliverPolicy
		c.AddIf(topology.ChangeAffectsClients, c.From.ConsumerSettings[policy] != "" &&
			c.From.ConsumerSettings[policy] != c.To.ConsumerSettings[policy],
			"Consumer %q keeps its position, because deliver_policy applies only when it is created. "+
				"To start again, use -replace.", c.To.Consumer)
	}
	return c.checkSubjects(ctx, live)
}

// publisherActivityWindow is how long after its last message a stream counts as having publishers.
const publisherActivityWindow = 5 * time.Minute

// checkUse sets ActiveClients if the queue has active consumers or publishers.
func (c *checker) checkUse(live liveQueue) {
	c.LastPublish = live.stream.State.LastTime
	switch state := live.stream.State; {
	case live.consumer != nil && live.consumer.NumWaiting > 0:
		c.ActiveClients = fmt.Sprintf("Clients are pulling from consumer %q.", live.consumer.Name)
	case !c.Replace && !c.From.Existing && state.LastSeq > 0 && time.Since(state.LastTime) < publisherActivityWindow:
		c.ActiveClients = "It received a message in the last " + topology.FormatDuration(publisherActivityWindow) + "."
	}
}

func (c *checker) checkStreamDelete(ctx context.Context, live liveQueue) error {
	messageCount := live.stream.State.Msgs
	c.AddIf(topology.ChangeLoses, messageCount > 0,
		"Stream %q holds %s, and this change deletes the stream.", c.From.Stream,
		plural.Messages(messageCount))
	c.AddIf(topology.ChangeLoses, messageCount > 0 && natstopology.IsClosed(c.From.Stream, live.stream.Settings()),
		"It refuses publishes, because an earlier delete was interrupted. To reopen it, keep the resource and apply.")
	if live.renameTarget != nil {
		c.Addf(topology.ChangeConflicts,
			"The rename of stream %q to %q was interrupted. Apply either name before you delete the queue.",
			c.From.Stream, live.renameTarget.Name())
	}
	return c.checkOtherConsumers(ctx)
}

func (c *checker) checkOtherConsumers(ctx context.Context) error {
	others, err := c.otherConsumers(ctx, c.From.Stream, func(natsapi.Consumer) bool { return true })
	c.AddIf(topology.ChangeConflicts, len(others) > 0,
		"Stream %q has other consumers, which would be deleted with it: %s. "+
			"Delete them first, or keep the stream with a removed block.", c.From.Stream, topology.QuotedList(others))
	return err
}

// copyOverhead bounds the bytes that a message gains when a rename republishes it to the new stream. The names of the
// streams and the subject are counted separately.
const copyOverhead = 160

func (c *checker) checkRename(ctx context.Context, live liveQueue) error {
	from, to := c.From.Stream, c.To.Stream
	c.Addf(topology.ChangeRepeats, "Stream %q moves its messages to stream %q, and is deleted. "+
		"Their retry counts and delays start again, and a message in progress may be delivered twice.", from, to)
	c.AddIf(topology.ChangeConflicts, live.stream.Config["sources"] != nil,
		"Stream %q has sources, which a new stream would read again from the start. Remove them first.", from)
	messageCount, size := live.stream.State.Msgs, live.stream.State.Bytes
	size += messageCount * uint64(copyOverhead+len(from)+len(to)+len(c.To.Subjects[0]))
	if live.renameTarget != nil {
		messageCount, size = messageCount+live.renameTarget.State.Msgs, size+live.renameTarget.State.Bytes
	}
	for name, required := range map[string]uint64{natstopology.MaxMessages: messageCount, natstopology.MaxBytes: size} {
		limit := uint64(max(0, natstopology.LimitOf(c.To.StreamSettings, name)))
		c.AddIf(topology.ChangeConflicts, limit > 0 && required > limit,
			"The messages of stream %q do not fit into stream %q. Raise its %s to %d, or drain the queue first.",
			from, to, strings.Replace(name, "msgs", "messages", 1), required)
	}
	return c.checkOtherConsumers(ctx)
}

func (c *checker) checkConsumerDelete(live liveQueue) {
	if live.consumer == nil {
		return
	}
	consumer := fmt.Sprintf("Consumer %q of stream %q", c.From.Consumer, c.From.Stream)
	isRecreated := c.To != nil && c.To.Stream == c.From.Stream
	startsAtEnd := isRecreated && c.To.ConsumerSettings[natstopology.DeliverPolicy] == natstopology.DeliverNew
	switch backlog := live.consumer.Backlog(); {
	case !isRecreated:
		c.AddIf(topology.ChangeLoses, backlog > 0, "%s has not acked %s, and this change deletes the consumer.", consumer,
			plural.Messages(backlog))
	case live.hasRetention(natstopology.RetentionInterest):
		c.AddIf(topology.ChangeLoses, backlog > 0, "%s has not acked %s, which an interest stream drops with the consumer.",
			consumer, plural.Messages(backlog))
		c.Addf(topology.ChangeLoses, "%s would be missing for a moment, and an interest stream drops the "+
			"messages that arrive then; changing its name instead has no such gap.", consumer)
	case startsAtEnd:
		c.AddIf(topology.ChangeLoses, backlog > 0, "%s has not acked %s, which the new consumer would skip.", consumer,
			plural.Messages(backlog))
		c.AddIf(topology.ChangeLoses, backlog == 0,
			"%s would be replaced by one that starts after the last message, and skips those that arrive meanwhile.",
			consumer)
	default:
		c.AddIf(topology.ChangeLoses, live.unacked() > 0,
			"%s has %s in progress or waiting for a retry, and a new consumer resets retry counts and delays.",
			consumer, plural.Messages(live.unacked()))
		c.AddIf(topology.ChangeLoses, live.hasRetention(natstopology.RetentionLimits) && live.stream.State.Msgs > backlog,
			"%s would start again at the first of the stream's %s, and repeat those that it has acked.", consumer,
			plural.Messages(live.stream.State.Msgs))
	}

	if startsAtEnd || isRecreated && !live.hasRetention(natstopology.RetentionWorkQueue) {
		c.Advise("Do not replace the resource")
	}
}

// checkLimits finds the new limits that the stream already exceeds.
func (c *checker) checkLimits(live liveQueue) {
	stream := live.stream
	want, state := c.To.StreamSettings, stream.State
	for _, d := range natstopology.Stream.Diff(want, stream.Settings()) {
		if d.Want == "" || state.Msgs == 0 {
			continue
		}
		switch limit := uint64(max(0, natstopology.LimitOf(want, d.Key))); d.Key {
		case natstopology.MaxMessages:
			c.AddIf(topology.ChangeLoses, state.Msgs > limit,
				"Stream %q holds %s. At max_messages = %d it refuses new ones, and the server may delete the oldest.",
				c.To.Stream, plural.Messages(state.Msgs), limit)
		case natstopology.MaxBytes:
			c.AddIf(topology.ChangeLoses, state.Bytes > limit,
				"Stream %q holds %d bytes. At max_bytes = %d it refuses new messages, and the server may delete the oldest.",
				c.To.Stream, state.Bytes, limit)
		case natstopology.MaxAge:
			age, newMaxAge, oldMaxAge := time.Since(state.FirstTime), natstopology.DurationOf(want, d.Key),
				natstopology.DurationOf(stream.Settings(), d.Key)
			isLowered := oldMaxAge == 0 || newMaxAge < oldMaxAge
			if isLowered && live.consumer != nil {
				// Report a loss if the configured retries can outlast the new max_age. Otherwise add only a note,
				// because only a delay that a handler chose can be too long.
				rule := topology.ChangeAffectsClients
				if c.FormerWait > topology.MaxWaitAge(newMaxAge)-age {
					rule = topology.ChangeLoses
				}
				c.AddIf(rule, live.unacked() > 0, "Stream %q has %s in progress or waiting for a retry. "+
					"NATS does not tell when a retry is due, "+
					"and deletes one that waits beyond max_age = %q.", c.To.Stream, plural.Messages(live.unacked()), d.Want)
			}
			c.AddIf(topology.ChangeLoses, isLowered && age > topology.MaxWaitAge(newMaxAge),
				"The oldest message of stream %q is %s old, and NATS deletes it at max_age = %q.", c.To.Stream, topology.FormatDuration(age.Round(time.Second)), d.Want)
		}
	}
}

// checkSubjects finds the messages whose subjects the stream or the consumer's filter would no longer have.
func (c *checker) checkSubjects(ctx context.Context, live liveQueue) error {
	if !c.To.Existing {
		n, err := countExcluded(ctx, c.conn, c.To.Stream,
			natstopology.ListOf(live.stream.Settings(), natstopology.Subjects), c.To.Subjects, 0)
		c.AddIf(topology.ChangeAffectsClients, n > 0,
			"Stream %q holds %s on subjects that this change removes. They are still delivered; "+
				"if they fail, replay them with --routing-key.", c.To.Stream, plural.Messages(n))
		return err
	}
	if live.consumer == nil || live.consumer.Backlog() == 0 {
		return nil
	}
	n, err := countExcluded(ctx, c.conn, c.To.Stream, live.consumer.Filter(),
		natstopology.FilterOf(c.To.ConsumerSettings),
		live.consumer.Position())
	c.AddIf(topology.ChangeLoses, n > 0,
		"Consumer %q of stream %q has not acked up to %s on subjects that this change removes from its filter.",
		c.From.Consumer, c.To.Stream, plural.Messages(min(n, live.consumer.Backlog())))
	return err
}
