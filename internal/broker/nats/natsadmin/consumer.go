package natsadmin

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// updateConsumer changes a queue's consumer within its stream, and replaces it if the server cannot change it.
func (w *writer) updateConsumer(ctx context.Context, from, to topology.JetStreamQueue) error {
	live, err := readQueue(ctx, w.conn, from)
	if err != nil {
		return err
	}
	if live.consumer == nil {
		config := natstopology.Consumer.Write(nil, to.ConsumerSettings)
		config.SetNote(natstopology.Owner, w.owner)
		return w.writeConsumer(ctx, create, to.Stream, to.Consumer, config)
	}
	for _, c := range live.leftoverConsumers {
		if err := w.deleteConsumer(ctx, to.Stream, c.Name); err != nil {
			return err
		}
	}
	differences, replace, err := live.compareConsumer(ctx, w.conn, to)
	if replace && err == nil {
		*live.consumer, err = w.replaceConsumer(ctx, live, from.Consumer, to)
	}
	if err != nil || !replace && len(differences) == 0 {
		return err
	}
	// Write the desired settings. This also removes the metadata entry Replacing, which replaceConsumer has set.
	return w.writeConsumer(ctx, update, to.Stream, to.Consumer,
		natstopology.Consumer.Write(live.consumer.Config, to.ConsumerSettings))
}

// replaceConsumer replaces the live consumer, and returns the new consumer. Until the caller's last write, the metadata
// of every consumer involved holds stateName, the consumer's name in the Terraform state. [readQueue] finds the
// consumers by that name after an interruption.
func (w *writer) replaceConsumer(
	ctx context.Context, live liveQueue, stateName string, to topology.JetStreamQueue,
) (natsapi.Consumer, error) {
	old, base := *live.consumer, live.consumer.Config
	if old.Settings()[natstopology.DeliverSubject] != "" {
		// Copy nothing from a push consumer, because its other fields are invalid for a pull consumer too.
		base = nil
	}
	config := natstopology.Consumer.Write(base, to.ConsumerSettings)
	config.SetNote(natstopology.Replacing, stateName)
	config.SetNote(natstopology.Owner, w.owner)
	var err error
	switch {
	case live.hasRetention(natstopology.RetentionWorkQueue):
		// Delete the old consumer first, and restore it if the create fails. A work queue allows no second consumer,
		// and keeps its messages while it has no consumer.
		config.StartAt(0)
		if err = w.deleteConsumer(ctx, to.Stream, old.Name); err != nil {
			break
		}
		if err = w.writeConsumer(ctx, create, to.Stream, to.Consumer, config); err != nil {
			err = errors.Join(err, w.writeConsumer(ctx, create, to.Stream, old.Name, old.Config))
		}
	case old.Name == to.Consumer:
		// To reuse the name, hand over to a temporary consumer and back. The temporary consumer keeps the position, and
		// stops an interest stream from dropping its messages.
		temporaryName := fmt.Sprintf("redeliver-%08x", crc32.ChecksumIEEE([]byte(old.Name)))
		if err = w.handOver(ctx, to.Stream, old.Name, temporaryName, config); err == nil {
			err = w.handOver(ctx, to.Stream, temporaryName, to.Consumer, config)
		}
	default:
		err = w.handOver(ctx, to.Stream, old.Name, to.Consumer, config)
	}
	if err != nil {
		return old, err
	}
	return w.conn.Consumer(ctx, to.Stream, to.Consumer)
}

// handOver replaces the consumer "from" with a new consumer "to", which starts at the old consumer's first unacked
// message. The old consumer is deleted last.
func (w *writer) handOver(ctx context.Context, stream, from, to string, config natstopology.Config) error {
	old, err := w.conn.Consumer(ctx, stream, from)
	if err != nil {
		return err
	}
	old.Config.SetNote(natstopology.Replacing, config.Note(natstopology.Replacing))
	if err := w.writeConsumer(ctx, update, stream, from, old.Config); err != nil {
		return err
	}
	config.StartAt(old.Position())
	if err := w.writeConsumer(ctx, create, stream, to, config); err != nil {
		return err
	}
	return w.deleteConsumer(ctx, stream, from)
}
