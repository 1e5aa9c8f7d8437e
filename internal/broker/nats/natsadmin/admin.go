// Package natsadmin creates, updates and deletes streams and consumers on NATS JetStream. It knows nothing of Terraform.
//
// [Check] says what a [Change] would do, and [Write] applies it. After a failure, Write can be called again with the
// same change or with its reverse. A queue here is a stream together with a durable consumer.
//
// # Rules
//
// Before a delete counts the messages, the stream's subjects become _redeliver.deleting.STREAM, so that none arrives.
//
// Only the apply can choose a new stream's replicas. The manifest therefore has the default, and the stream notes if it
// has fewer.
package natsadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// Change creates a queue (From is nil), deletes a queue (To is nil), or updates a queue.
type Change struct {
	From, To *topology.JetStreamQueue
	// Replace says that From is deleted, and To is created afterwards. Write takes these as two changes.
	Replace bool
	// AcceptLoss lets Write delete a stream that has messages.
	AcceptLoss bool
	// RemovesMirror says that From is a mirror, and that the server can remove that setting in an update.
	RemovesMirror bool
	// HasDefaultReplicas says that the user has not chosen the replicas of a new stream. [Check] then accepts an account
	// that allows only replicated streams, and Write notes a number below the default on the stream.
	HasDefaultReplicas bool
	// FormerWait is how long the retries of a message can take with the retry policy from before the change.
	FormerWait time.Duration
	// Owner identifies the caller's resource. It is stored in the metadata of the streams and consumers that an update
	// creates, so that [FindStream] and [FindConsumer] can find them after a rename.
	Owner string
}

// Result describes the effects of a write, even if the write failed.
type Result struct {
	// Incomplete says that a create failed and could not remove its stream.
	Incomplete bool
	// Warnings describe the settings whose default exceeded a limit of the server, and was lowered to that limit.
	Warnings []string
}

type writer struct {
	Result
	conn  *natsapi.Conn
	owner string
	// callerCtx is the caller's context. It ends only the moving of messages: the other steps are short, and always
	// finish.
	callerCtx context.Context //nolint:containedctx // a writer lives for one call
}

// Write makes a change that has passed [Check].
func Write(ctx context.Context, conn *natsapi.Conn, c Change) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	w := &writer{conn: conn, owner: c.Owner, callerCtx: ctx}
	var err error
	switch ctx := context.WithoutCancel(ctx); {
	case c.From == nil:
		err = w.create(ctx, *c.To, c.HasDefaultReplicas)
	case c.To == nil:
		err = w.delete(ctx, *c.From, c.AcceptLoss)
	default:
		err = w.update(ctx, *c.From, *c.To)
	}
	return w.Result, err
}

// Apply creates or updates a queue's stream, unless that is managed elsewhere, and its consumer.
func Apply(ctx context.Context, conn *natsapi.Conn, q topology.JetStreamQueue) error {
	_, err := Write(ctx, conn, Change{From: &q, To: &q})
	return err
}

// create creates a queue's stream and consumer, and changes no existing object. If the consumer cannot be created, it
// deletes the new stream.
func (w *writer) create(ctx context.Context, q topology.JetStreamQueue, hasDefaultReplicas bool) error {
	if !q.Existing {
		config := natstopology.Stream.Write(nil, q.StreamSettings)
		if hasDefaultReplicas && config.Number(natstopology.Replicas) < natstopology.DefaultReplicas {
			config.SetNote(natstopology.LoweredReplicas, q.StreamSettings[natstopology.Replicas])
		}
		if err := w.writeStream(ctx, create, q.Stream, config); err != nil {
			return err
		}
	}
	err := w.writeConsumer(ctx, create, q.Stream, q.Consumer, natstopology.Consumer.Write(nil, q.ConsumerSettings))
	if err != nil && !q.Existing {
		w.Incomplete = w.delete(ctx, q, false) != nil
	}
	return err
}

func (w *writer) update(ctx context.Context, from, to topology.JetStreamQueue) error {
	live, err := readQueue(ctx, w.conn, from)
	if err != nil {
		return err
	}
	if live.renameTarget != nil && live.renameTarget.Name() != to.Stream {
		if err := w.undoRename(ctx, live, to); err != nil {
			return err
		}
	}
	if from.Stream != to.Stream {
		return w.rename(ctx, from, to)
	}
	if !to.Existing {
		if err := w.applyStream(ctx, to.Stream, to.StreamSettings); err != nil {
			return err
		}
	}
	return w.updateConsumer(ctx, from, to)
}

// delete deletes a queue's stream, or only its consumer if the stream is managed elsewhere.
func (w *writer) delete(ctx context.Context, q topology.JetStreamQueue, acceptLoss bool) error {
	live, err := readQueue(ctx, w.conn, q)
	switch {
	case err != nil || live.stream == nil:
		return err
	case q.Existing:
		for _, c := range live.leftoverConsumers {
			err = errors.Join(err, w.deleteConsumer(ctx, q.Stream, c.Name))
		}
		if live.consumer != nil && err == nil {
			err = w.deleteConsumer(ctx, q.Stream, live.consumer.Name)
		}
		return err
	case acceptLoss:
		return w.deleteStream(ctx, q.Stream)
	}
	return w.drainAndDelete(ctx, q, func() error { return nil })
}

// drainAndDelete calls drain, and deletes a queue's stream if it is then empty. NATS has no conditional delete, so the
// stream is first closed: its subjects are removed, so that no message can arrive between the check that it is empty
// and the delete. The subjects are restored if the stream is not deleted.
func (w *writer) drainAndDelete(ctx context.Context, q topology.JetStreamQueue, drain func() error) error {
	live, err := w.conn.Stream(ctx, q.Stream)
	if err != nil {
		return ignoreMissing(err)
	}
	if !natstopology.TakesPublishes(live.Settings()) {
		return w.deleteEmptyStream(ctx, q.Stream)
	}
	openConfig := live.Config
	// If an earlier attempt left the stream closed, take the subjects to restore from the queue's settings.
	if natstopology.IsClosed(q.Stream, live.Settings()) {
		openConfig = openConfig.WithSubjects(natstopology.ListOf(q.StreamSettings, natstopology.Subjects)...)
	}
	err = w.writeStream(ctx, update, q.Stream, openConfig.WithSubjects(natstopology.DeletingSubject(q.Stream)))
	if err == nil {
		err = drain()
	}
	if err == nil {
		err = w.deleteEmptyStream(ctx, q.Stream)
	}
	if err != nil {
		return errors.Join(err, ignoreMissing(w.writeStream(ctx, update, q.Stream, openConfig)))
	}
	return nil
}

func (w *writer) deleteEmptyStream(ctx context.Context, name string) error {
	live, err := w.conn.Stream(ctx, name)
	switch {
	case err != nil:
		return err
	case live.CheckLeader() != nil:
		return live.CheckLeader()
	case live.State.Msgs > 0:
		return fmt.Errorf("stream %q received %s and was not deleted: stop its publishers and drain it", name,
			plural.Messages(live.State.Msgs))
	}
	return w.deleteStream(ctx, name)
}
