package rmqops

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqverify"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

func (t *topic) Verify(ctx context.Context) (verify.Report, error) {
	client, err := t.Admin(ctx)
	if err != nil {
		return verify.Report{}, err
	}
	return rmqverify.Manifest(ctx, client.View(), t.m)
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) {
	client, err := t.Admin(ctx)
	if err != nil {
		return ops.Status{}, err
	}
	s, err := readStatus(ctx, client.View(), client, t.m)
	if err == nil {
		s.ReportRefusal(client.Alarm(ctx))
	}
	return s, err
}

// statsReader is a client, or the statistics of a vhost that were read in bulk.
type statsReader interface {
	rmqadmin.ExchangeReader
	Exchanges(ctx context.Context, vhost string) ([]rmqadmin.LiveExchange, error)
	Stats(ctx context.Context, vhost, name string) (rmqadmin.Stats, error)
	Depths(ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)
}

// Statuses returns the status of each topic. If several topics share a vhost, it reads that vhost's statistics in bulk.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	client, err := b.Admin(ctx)
	if err != nil {
		return nil, err
	}
	topicCounts := map[string]int{}
	for _, m := range manifests {
		topicCounts[m.VHost]++
	}
	readers := map[string]statsReader{}
	for vhost, n := range topicCounts {
		client.Forget(vhost)
		readers[vhost] = client
		if n == 1 {
			continue
		}
		// If the bulk read fails, read the queues one by one, so that each reports its own error.
		if list, err := client.ListStats(ctx, vhost); err == nil {
			readers[vhost] = list
		}
	}
	alarm, alarmErr := client.Alarm(ctx)
	return ops.ReadStatuses(ctx, manifests, func(ctx context.Context, m topology.Manifest) (ops.Status, error) {
		s, err := readStatus(ctx, client.View(), readers[m.VHost], m)
		s.ReportRefusal(alarm, alarmErr)
		return s, err
	})
}

func readStatus(ctx context.Context, view *rmqadmin.View, client statsReader, m topology.Manifest) (ops.Status, error) {
	version, _ := view.Version(ctx) // cached by Broker.Admin
	hazards := rmqverify.TransientExchanges(ctx, client, version, m)
	queues := ops.QueuesOf(m)
	histories := make([]rmqadmin.History, len(queues))
	var uncounted []uncountedQueue
	for i := range queues {
		q := &queues[i]
		q.DelaysRetries = q.Role == topology.RoleWork && m.Retry.Strategy == topology.BrokerDelayed
		q.UnackedProvesClient = true
		var err error
		if q.Migration, err = rmqverify.Migration(ctx, client, m.VHost, q.Name); err != nil {
			return ops.Status{}, err
		}
		if q.Migration != "" {
			temp, _ := client.Stats(ctx, m.VHost, rmqtopology.Queue{Name: q.Name}.Migrating().TempQueue.Name)
			if temp.Messages != nil && *temp.Messages > 0 {
				q.Migration += " and release " + ops.MessageCount(*temp.Messages)
			}
		}
		stats, err := client.Stats(ctx, m.VHost, q.Name)
		switch {
		case errors.Is(err, rmqadmin.ErrNotFound):
			q.Missing = true
			continue
		case errors.Is(err, rmqadmin.ErrPermission), errors.Is(err, rmqadmin.ErrVHostUnreadable):
			q.UncheckedReason = err.Error()
			continue
		case err != nil:
			return ops.Status{}, err
		case stats.LacksMajority: // its counts are stale, or 0
			q.State = "minority"
			continue
		}
		q.Messages, q.Ready, q.Unacked, q.Consumers = stats.Messages, stats.Ready, stats.Unacknowledged, stats.Consumers
		q.In, q.Out, q.Acked, q.Oldest = stats.In, stats.Out, stats.Acked, stats.Oldest
		q.IsFull = stats.IsFull
		histories[i] = stats.History
		hazards = append(hazards, rmqverify.OneReplica(ctx, view, m.VHost,
			rmqtopology.Queue{Name: q.Name, Type: rmqtopology.Quorum}, stats.Members)...)
		if stats.NoCapacity && q.Role == topology.RoleWork {
			q.Reportf("has a length limit of 0, so it drops or rejects every message that no consumer takes at once: " +
				"raise or remove max-length or max-length-bytes in its arguments or policy")
		}
		// Without statistics, RabbitMQ 3 calls a running queue "live".
		if stats.State != "running" && stats.State != "live" {
			q.State = stats.State
		}
		if q.Messages == nil {
			uncounted = append(uncounted, uncountedQueue{q, stats.IsClassic})
		}
	}

	if err := fillCounts(ctx, client, m.VHost, uncounted); err != nil {
		return ops.Status{}, err
	}
	for i := range queues {
		queues[i].Due = countDue(m, queues[i])
	}

	reportFlow(queues, histories)
	reportUnroutable(ctx, view, m, &queues[0])
	keptNotes, err := reportKeptQueues(ctx, client, m.VHost, queues)
	if err != nil {
		return ops.Status{}, err
	}
	s := ops.NewStatus(m, queues, append(each.Map(hazards, topology.Finding.String), keptNotes...)...)
	s.DueIncludesRunning, s.ConsumerUnit = retriesWaitOnBroker(m), "subscription"
	return s, nil
}

// retriesWaitOnBroker reports whether long retries are known to wait on the broker. Otherwise they may wait unacked in
// the consumer.
func retriesWaitOnBroker(m topology.Manifest) bool {
	return m.Discovery == nil && m.Retry.Strategy != topology.InPlace
}

// countDue returns how many messages of a queue need a worker now, or nil if that is unknown.
func countDue(m topology.Manifest, q ops.Queue) *int64 {
	switch {
	case q.Ready == nil || q.Unacked == nil:
		return nil
	// A hold queue needs no worker, because the broker moves a message to the work queue when its delay ends.
	case q.Role != topology.RoleWork:
		return new(int64(0))
	// The queue is down, so its statistics are stale.
	case q.State != "" && q.State != "flow" && q.State != "idle":
		return nil
	case retriesWaitOnBroker(m):
		return new(*q.Ready + *q.Unacked)
	}
	return q.Ready
}

// uncountedQueue is a queue that has no statistics yet.
type uncountedQueue struct {
	*ops.Queue
	isClassic bool
}

// fillCounts counts the messages of all these queues at once, because each count lists the vhost.
func fillCounts(ctx context.Context, client statsReader, vhost string, queues []uncountedQueue) error {
	names := each.Map(queues, func(q uncountedQueue) string { return q.Name })
	depths, err := client.Depths(ctx, vhost, names)
	if err != nil {
		return err
	}

	for i, q := range queues {
		switch d := depths[i]; {
		case d.Known:
			q.Messages, q.Ready, q.Unacked = &d.Total, &d.Ready, &d.Unacknowledged
		case q.isClassic: // its node would have counted; the broker still reports the queue as running
			q.State = "down"
		default:
			q.UncheckedReason = fmt.Sprintf("the message count of queue %q: the broker has no statistics yet, "+
				"which is normal for a few seconds on a new queue", q.Name)
		}
	}
	return nil
}
