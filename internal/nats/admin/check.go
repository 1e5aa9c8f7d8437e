package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// Change creates a queue (From is nil), deletes one (To is nil), or updates one within its stream.
type Change struct {
	From, To *topology.JetStreamQueue
	// Replace says that From is deleted, and To is created afterwards.
	Replace bool
}

// Report is what a change would do to the server. Its texts are whole sentences.
type Report struct {
	// Taken names the stream or consumer that To would create, and that exists already.
	Taken string
	// NoStream says that the existing stream of To is missing.
	NoStream bool
	// Conflicts make the change impossible, and each names its fix.
	Conflicts []string
	// Losses are the ways in which the change loses, strands or repeats messages.
	Losses []string
	// Notes are other effects on consumers.
	Notes []string
}

type checker struct {
	Change
	Report
	conn *api.Conn
}

func add(list *[]string, applies bool, format string, args ...any) {
	if applies {
		*list = append(*list, fmt.Sprintf(format, args...))
	}
}

// Check compares a change with the server, and changes nothing.
func Check(ctx context.Context, conn *api.Conn, change Change) (Report, error) {
	c := checker{Change: change, conn: conn}
	var err error
	if c.From != nil {
		err = c.checkFrom(ctx)
	}
	if c.To != nil && err == nil {
		err = c.checkTo(ctx)
	}
	return c.Report, err
}

// checkFrom finds what happens to the messages of the queue that exists.
func (c *checker) checkFrom(ctx context.Context) error {
	live, err := read(ctx, c.conn, *c.From)
	if err != nil || live.stream == nil {
		return err
	}
	deletes := c.To == nil || c.Replace
	switch {
	case deletes && !c.From.Existing:
		return c.checkStreamDelete(ctx, live)
	case deletes:
		c.checkConsumerDelete(live)
		return nil
	case live.mustRecreateConsumer(*c.To):
		add(&c.Notes, true, "NATS cannot make this change to consumer %q of stream %q, so the consumer is deleted and created again.", c.From.Consumer, c.From.Stream)
		c.checkConsumerDelete(live)
	}
	if !c.To.Existing {
		c.checkLimits(live)
	}
	return c.checkSubjects(ctx, live)
}

func (c *checker) checkStreamDelete(ctx context.Context, live liveQueue) error {
	held := live.stream.State.Msgs
	add(&c.Losses, held > 0, "Stream %q holds %s, and this change deletes the stream.", c.From.Stream, messages(held))
	others, err := c.otherConsumers(ctx, c.From.Stream, []string{">"})
	add(&c.Conflicts, len(others) > 0, "Stream %q has other consumers, which would be deleted with it: %s. "+
		"Delete them first, or keep the stream with a removed block.", c.From.Stream, topology.QuotedList(others))
	return err
}

func (c *checker) checkConsumerDelete(live liveQueue) {
	if live.consumer == nil {
		return
	}
	consumer := fmt.Sprintf("Consumer %q of stream %q", c.From.Consumer, c.From.Stream)
	recreated := c.To != nil && c.To.Stream == c.From.Stream
	switch backlog := live.backlog(); {
	case !recreated:
		add(&c.Losses, backlog > 0, "%s has not acked %s, and this change deletes the consumer.", consumer, messages(backlog))
	case live.has(natstopology.RetentionInterest):
		add(&c.Losses, backlog > 0, "%s has not acked %s, which an interest stream drops with the consumer.", consumer, messages(backlog))
		add(&c.Losses, c.Replace || c.To.Consumer == c.From.Consumer, "%s would be missing for a moment, and an interest stream drops the "+
			"messages that arrive then; a consumer with a new name has no such gap.", consumer)
	case c.To.ConsumerSettings[natstopology.DeliverPolicy] == natstopology.DeliverNew:
		add(&c.Losses, backlog > 0, "%s has not acked %s, which the new consumer would skip.", consumer, messages(backlog))
		add(&c.Losses, backlog == 0, "%s would be replaced by one that starts after the last message, and skips those that arrive meanwhile.", consumer)
	default:
		add(&c.Losses, live.unacked() > 0, "%s has %s in progress or waiting for a retry, and a new consumer resets retry counts and delays.", consumer, messages(live.unacked()))
		add(&c.Losses, live.has(natstopology.RetentionLimits) && live.stream.State.Msgs > backlog,
			"%s would start again at the first of the stream's %s, and repeat those that it has acked.", consumer, messages(live.stream.State.Msgs))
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
			add(&c.Losses, state.Msgs > limit, "Stream %q holds %s. At max_messages = %d it refuses new ones, and the server may delete the oldest.", c.To.Stream, messages(state.Msgs), limit)
		case natstopology.MaxBytes:
			add(&c.Losses, state.Bytes > limit, "Stream %q holds %d bytes. At max_bytes = %d it refuses new messages, and the server may delete the oldest.", c.To.Stream, state.Bytes, limit)
		case natstopology.MaxAge:
			age, next, now := time.Since(state.FirstTime), natstopology.DurationOf(want, d.Key), natstopology.DurationOf(stream.Settings(), d.Key)
			lowered := now == 0 || next < now
			if lowered && live.consumer != nil {
				add(&c.Losses, live.unacked() > 0, "Stream %q has %s in progress or waiting for a retry. NATS does not tell when a retry is due, "+
					"and deletes one that waits beyond max_age = %q.", c.To.Stream, messages(live.unacked()), d.Want)
			}
			add(&c.Losses, lowered && age > topology.WaitsUntil(next),
				"The oldest message of stream %q is %s old, and NATS deletes it at max_age = %q.", c.To.Stream, topology.FormatDuration(age.Round(time.Second)), d.Want)
		}
	}
}

// checkSubjects finds the messages whose subjects the stream or the consumer's filter would no longer have.
func (c *checker) checkSubjects(ctx context.Context, live liveQueue) error {
	if !c.To.Existing {
		n, err := countDropped(ctx, c.conn, c.To.Stream, natstopology.ListOf(live.stream.Settings(), natstopology.Subjects), c.To.Subjects)
		add(&c.Losses, n > 0, "Stream %q holds %s on subjects that this change removes; after a failure they could not be replayed.", c.To.Stream, messages(n))
		return err
	}
	if live.consumer == nil || live.backlog() == 0 {
		return nil
	}
	n, err := countDropped(ctx, c.conn, c.To.Stream, filterOf(live.consumer.Settings()), filterOf(c.To.ConsumerSettings))
	add(&c.Losses, n > 0, "Consumer %q of stream %q has not acked up to %s on subjects that this change removes from its filter.",
		c.From.Consumer, c.To.Stream, messages(min(n, live.backlog())))
	return err
}

// checkTo finds what is in the way of the queue that is wanted.
func (c *checker) checkTo(ctx context.Context) error {
	to := *c.To
	live, err := read(ctx, c.conn, to)
	if err != nil {
		return err
	}
	sameStream := c.From != nil && c.From.Stream == to.Stream
	ownStream := sameStream && !c.From.Existing
	if ownStream && c.Replace {
		live = liveQueue{}
	}
	switch {
	case live.stream == nil:
		c.NoStream = to.Existing
	case !to.Existing && !ownStream:
		c.Taken = fmt.Sprintf("Stream %q", to.Stream)
		return nil
	case live.consumer != nil && (!sameStream || c.From.Consumer != to.Consumer):
		c.Taken = fmt.Sprintf("Consumer %q of stream %q", to.Consumer, to.Stream)
		return nil
	default:
		err = c.checkConsumer(ctx, live)
	}
	if to.Existing || err != nil {
		return err
	}
	return c.checkStream(ctx)
}

func (c *checker) checkConsumer(ctx context.Context, live liveQueue) error {
	to := *c.To
	all := to.ConsumerSettings[natstopology.DeliverPolicy] == natstopology.DeliverAll
	if held := live.stream.State.Msgs; live.consumer == nil {
		add(&c.Notes, to.Existing && all && held > 0, "Stream %q holds %s, and new consumer %q receives all that match its subjects.", to.Stream, messages(held), to.Consumer)
	}
	if stored := natstopology.ListOf(live.stream.Settings(), natstopology.Subjects); to.Existing && len(stored) > 0 {
		for _, subject := range to.Subjects {
			add(&c.Notes, !natstopology.OverlapsAny(stored, subject), "Subject %q matches none of the subjects of stream %q: %s.", subject, to.Stream, topology.QuotedList(stored))
		}
	}
	if !live.has(natstopology.RetentionWorkQueue) {
		return nil
	}
	add(&c.Conflicts, !all, "Stream %q is a work queue, whose consumers must start at the first message. Remove deliver_policy.", to.Stream)
	others, err := c.otherConsumers(ctx, to.Stream, filterOf(to.ConsumerSettings))
	add(&c.Conflicts, len(others) > 0, "Stream %q is a work queue, which allows one consumer for each subject, and already has %s. "+
		"Import or delete that consumer, or choose other subjects.", to.Stream, topology.QuotedList(others))
	return err
}

func (c *checker) checkStream(ctx context.Context) error {
	to := *c.To
	replicas := natstopology.LimitOf(to.StreamSettings, natstopology.Replicas)
	add(&c.Conflicts, replicas > 1 && c.conn.ConnectedClusterName() == "",
		"Stream %q cannot have %d replicas, because the server is not in a cluster. Remove replicas.", to.Stream, replicas)
	for _, subject := range to.Subjects {
		streams, err := streamsOf(ctx, c.conn, subject)
		if err != nil {
			return err
		}
		streams = slices.DeleteFunc(streams, func(name string) bool {
			return name == to.Stream || c.From != nil && !c.From.Existing && name == c.From.Stream
		})
		add(&c.Conflicts, len(streams) > 0, "Subject %q of stream %q overlaps the subjects of stream %s. Choose another subject, "+
			"or bind a topic to that stream with existing_stream.", subject, to.Stream, topology.QuotedList(streams))
	}
	return nil
}

// otherConsumers names a stream's consumers that receive any of these subjects, except the queue's own.
func (c *checker) otherConsumers(ctx context.Context, stream string, subjects []string) (names []string, err error) {
	consumers, err := c.conn.Consumers(ctx, stream)
	for _, consumer := range consumers {
		own := c.From != nil && c.From.Stream == stream && c.From.Consumer == consumer.Name
		if !own && slices.ContainsFunc(filterOf(consumer.Settings()), func(s string) bool { return natstopology.OverlapsAny(subjects, s) }) {
			names = append(names, consumer.Name)
		}
	}
	return names, err
}
