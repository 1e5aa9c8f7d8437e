package natsadmin

import (
	"context"
	"fmt"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Obstacle explains why From cannot be updated to To while messages flow, and names an alternative. It returns "" if
// the update is possible.
func (c Change) Obstacle() string {
	if c.From == nil || c.To == nil || c.Replace {
		return ""
	}
	const (
		forceAdvice = " To replace it now, and accept the interruption and the loss of its messages, " +
			"set delete_non_empty = true."
		recreateAdvice = "Drain the queue, remove the resource in one apply, and add it in the next." + forceAdvice
		addTopicAdvice = "Add a second topic, and remove this one when it is drained." + forceAdvice
	)
	from, to := c.From, c.To
	if from.Stream == to.Stream {
		live := from.StreamSettings
		if c.RemovesMirror {
			live = natstopology.Promoted(live)
		}

		reachable := natstopology.Reachable(to.StreamSettings, live)
		differences := natstopology.Stream.Diff(to.StreamSettings, reachable)
		if len(differences) == 0 {
			return ""
		}
		return fmt.Sprintf("NATS cannot change %s of stream %q, and publishes fail while a stream is replaced. If the "+
			"queue's subject may change, give the queue a new name too, which moves its messages. There is also another way. %s",
			differences[0].Key, from.Stream, recreateAdvice)
	}
	oldSubjects, newSubjects := natstopology.ListOf(from.StreamSettings, natstopology.Subjects), to.Subjects
	switch {
	case from.Existing || to.Existing:
		return fmt.Sprintf("NATS cannot move consumer %q with its backlog from stream %q to stream %q. %s",
			from.Consumer, from.Stream, to.Stream, addTopicAdvice)
	case natstopology.Intersect(oldSubjects, newSubjects):
		return fmt.Sprintf("NATS cannot hand the subjects of stream %q to stream %q without refusing publishes in "+
			"between. %s", from.Stream, to.Stream, recreateAdvice)
	case onlySubject(from.StreamSettings) == "" || onlySubject(to.StreamSettings) == "":
		return fmt.Sprintf("The messages of stream %q cannot move to stream %q, "+
			"because one of them has wildcards or several subjects. %s", from.Stream, to.Stream, addTopicAdvice)
	case from.StreamSettings[natstopology.DenyDelete] != "" ||
		from.StreamSettings[natstopology.Retention] != natstopology.RetentionWorkQueue:
		return fmt.Sprintf("The messages of stream %q cannot move, because it denies deletes or is no work queue. %s",
			from.Stream, addTopicAdvice)
	}
	return ""
}

// onlySubject returns the subject of a stream that has exactly one subject, without wildcards. Otherwise it returns "".
func onlySubject(stream topology.JetStreamSettings) string {
	subjects := natstopology.ListOf(stream, natstopology.Subjects)
	if len(subjects) == 1 && natstopology.IsLiteral(subjects[0]) {
		return subjects[0]
	}
	return ""
}

// rename creates the new stream, moves the messages, and deletes the old stream. The metadata of each stream names the
// other stream, so that an interrupted rename can be resumed or undone.
func (w *writer) rename(ctx context.Context, from, to topology.JetStreamQueue) error {
	old, err := w.conn.Stream(ctx, from.Stream)
	if err == nil {
		old.Config.SetNote(natstopology.RenamingTo, to.Stream)
		err = w.writeStream(ctx, update, from.Stream, old.Config)
	}
	if ignoreMissing(err) != nil {
		return err
	}
	live, err := w.conn.Stream(ctx, to.Stream)
	if ignoreMissing(err) != nil {
		return err
	}
	verb, base := update, live.Config
	if err != nil {
		// Base the new stream on the old config, to keep its placement, compression and description.
		verb, base = create, old.Config
	}
	config := natstopology.Stream.Write(base, withoutSizeLimit(to.StreamSettings))
	config.SetNote(natstopology.RenamedFrom, from.Stream)
	config.AddFormerName(from.Stream)
	config.SetNote(natstopology.Owner, w.owner)
	if err := w.writeStream(ctx, verb, to.Stream, config); err != nil {
		return err
	}
	if err := w.updateConsumer(ctx, to, to); err != nil {
		return err
	}
	return w.mergeStream(ctx, from, to.Stream, func() error { return w.applyStream(ctx, to.Stream, to.StreamSettings) })
}

// undoRename moves the messages of an interrupted rename back, and deletes the stream that it created.
func (w *writer) undoRename(ctx context.Context, live liveQueue, to topology.JetStreamQueue) error {
	name, settings := live.stream.Name(), withoutSizeLimit(live.stream.Settings())
	if subject := onlySubject(to.StreamSettings); to.Stream == name && subject != "" {
		settings[natstopology.Subjects] = subject // the rename may have removed the stream's subjects
	}
	if err := w.applyStream(ctx, name, settings); err != nil {
		return err
	}
	return w.mergeStream(ctx, topology.JetStreamQueue{
		Stream: live.renameTarget.Name(), StreamSettings: live.renameTarget.Settings(),
	}, name, func() error { return nil })
}

// withoutSizeLimit removes the limit on a message's size, because a move adds headers to each message.
func withoutSizeLimit(stream topology.JetStreamSettings) topology.JetStreamSettings {
	out := maps.Clone(stream)
	delete(out, natstopology.MaxMessageSize)
	return out
}

// mergeStream moves a stream's messages to another stream, calls finish, and deletes the source stream. It moves in two
// passes: the backlog while the source still accepts publishes, and the rest after the source's subjects are removed.
func (w *writer) mergeStream(ctx context.Context, from topology.JetStreamQueue, to string, finish func() error) error {
	if err := w.move(w.callerCtx, from.Stream, to); err != nil { //nolint:contextcheck // this step may be interrupted
		return err
	}
	err := w.drainAndDelete(ctx, from, func() error {
		if err := w.move(ctx, from.Stream, to); err != nil {
			return err
		}
		return finish()
	})
	if err != nil {
		return err
	}
	return finish() // in case an earlier attempt had already deleted the source
}

func (w *writer) move(ctx context.Context, from, to string) error {
	if _, err := w.conn.Stream(ctx, from); err != nil {
		return ignoreMissing(err)
	}
	report, err := natstransfer.Move(ctx, natstransfer.Options{Conn: w.conn, Source: from, Target: natstransfer.Target{Stream: to}})
	if err == nil && len(report.Failures) > 0 {
		err = report.Failures[0].Err
	}
	if err != nil {
		return fmt.Errorf("moving the messages of stream %q to stream %q: %w; none is lost: apply again to resume, "+
			"or apply the old configuration to move them back", from, to, err)
	}
	return nil
}
