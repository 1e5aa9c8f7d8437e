package migration

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A queue is watched for messages sent by name (through the default exchange) for about this long before it is deleted:
// briefly if it has consumers, and longer if there are signs of such messages.
const shortWatchTime, longWatchTime = 2 * time.Second, 8 * time.Second

// isSentByName reports whether a client has published a message to its queue's name. It leaves out dead letters, whose
// sources have their own check, and messages that consumers have requeued.
func isSentByName(d *amqp091.Delivery) bool {
	return d.Exchange == "" && !d.Redelivered && d.Headers[topology.HeaderDeath] == nil
}

// guardsByName reports whether messages sent by name stop the migration. A renamed hold, dead-letter or parked queue is
// exempt: only consumers publish to it, and they get the new name from their manifest (the JSON description of the
// topology).
func (o Options) guardsByName() bool {
	return !o.AllowDefaultExchangeLoss && (o.From == "" || o.Queue.Role == topology.RoleWork)
}

// checkUnusedName refuses to recreate a queue if clients have published by name, and the queue may be their target.
func (m *run) checkUnusedName(ctx context.Context) error {
	if !m.NeedsUnusedName || !m.guardsByName() || m.From != "" {
		return nil
	}

	published, err := m.Client.PublishedByName(ctx, m.VHost)
	if published.Lately == 0 {
		return err
	}

	// Read the queue second, so that its counts are no older than the vhost's.
	mayBeTarget, err := m.Client.MayHaveHadArrivals(ctx, m.VHost, m.Queue.Name)
	if err != nil || !mayBeTarget {
		return err
	}
	return refusal{&rmqplan.UsedNameError{VHost: m.VHost, Queue: m.Queue.Name, Count: published.Lately}}
}

// NameUse says whether running consumers publish to a hold, dead-letter or parked queue by its name.
type NameUse int

const (
	// NameUnused means that the queue has bindings, or that its topic has no consumer.
	NameUnused NameUse = iota
	// NameIdle means that only our own consumers run, and that the statistics show no messages. These consumers notice a
	// missing queue, but RabbitMQ confirms and drops a message that is on its way when the queue is deleted.
	NameIdle
	// NameUsed means that messages arrive or may arrive unseen, or that consumers of another library run.
	NameUsed
)

// UseOfName returns the [NameUse] of a migration's old queue.
func UseOfName(ctx context.Context, o Options) (NameUse, error) {
	m := newRun(o, o.Client.View())
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.oldName())
	if err != nil || len(bindings) > 0 {
		return NameUnused, err
	}

	feeders, err := m.feeders(ctx)
	if err != nil {
		return NameUnused, err
	}
	var consumers []rmqadmin.Consumer
	for _, feeder := range feeders {
		ofFeeder, err := m.Client.CurrentConsumers(ctx, m.VHost, feeder)
		if err != nil {
			return NameUnused, err
		}
		consumers = append(consumers, ofFeeder...)
	}

	if len(consumers) == 0 {
		return NameUnused, nil
	}
	if slices.ContainsFunc(consumers, func(c rmqadmin.Consumer) bool { return !c.IsOurs }) || m.Client.KeepsNoRates() {
		return NameUsed, nil
	}

	getsMessages, err := m.Client.GetsMessages(ctx, m.VHost, m.oldName())
	if getsMessages {
		return NameUsed, nil
	}
	return NameIdle, err
}

// watchTime returns how long to wait before the first attempt to delete the queue. The parameter inBacklog is true if
// the queue's backlog included messages sent by name.
func (d *drain) watchTime(ctx context.Context, inBacklog, hasConsumers bool) time.Duration {
	if d.WatchesName && inBacklog {
		return shortWatchTime
	}
	if !d.guardsByName() || d.KeepOld {
		return 0
	}
	var wait time.Duration
	published, _ := d.Client.PublishedByName(ctx, d.VHost) // the statistics are only a hint
	mayBePublished := published.Lately > 0 || d.Client.KeepsNoRates()
	switch {
	case inBacklog, mayBePublished && d.Queue.Role == topology.RoleWork:
		wait = longWatchTime
	case hasConsumers:
		wait = shortWatchTime
	}
	if live, _ := d.Client.Queue(ctx, d.VHost, d.queue); live.Type == rmqtopology.Quorum && hasConsumers {
		// Shorten the wait, because the watch continues while the delete waits 5 to 10 s for the quorum queue to
		// refresh its message count.
		return wait / 3
	}
	return wait
}

// checkByName refuses the delete if a message has arrived by name.
func (d *drain) checkByName() error {
	n := d.sentByNameCount.Load()
	isGuarded := d.guardsByName() || d.WatchesName
	if n == 0 || !isGuarded {
		return nil
	}
	return lateByNameError(d.queue, n)
}

func lateByNameError(queue string, n int64) error {
	return &ByNameError{
		Queue: queue, Senders: fmt.Sprintf("%d arrived after its bindings were diverted", n),
		Fix: "Publish through an exchange, or stop those publishers during the apply",
	}
}
