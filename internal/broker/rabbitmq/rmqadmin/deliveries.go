package rmqadmin

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Deliveries returns the live settings that decide how often a queue delivers a message. On an error it also returns
// the settings that q, the queue's entry in the manifest, specifies.
func (v *View) Deliveries(ctx context.Context, vhost string, q topology.ManifestQueue) (rmqtopology.Deliveries, error) {
	live, err := v.Queue(ctx, vhost, q.Name)
	if err != nil {
		return rmqtopology.DeliveriesOf(q), err
	}
	policies, err := v.Policies(ctx, vhost)
	if err != nil {
		return rmqtopology.DeliveriesOf(q), err
	}
	queue := rmqtopology.Queue{Name: q.Name, Type: live.Type, Arguments: live.Arguments}
	return rmqtopology.Deliveries{
		VHost: vhost, Queue: queue, Policies: policies, Policy: live.Policy, AutoDelete: live.AutoDelete,
	}, nil
}

// IsMigrating reports whether a queue has an unfinished migration. It does not use the cache.
func (v *View) IsMigrating(ctx context.Context, vhost, queue string) (bool, error) {
	return IsMigrating(ctx, v.c, vhost, queue)
}

// Unacked counts a queue's unacked messages. It returns nil if the count is unknown.
//
// It lists the vhost's totals only if the queue's own answer does not settle the question, because a command for all
// topics would otherwise list the vhost once for each queue.
func (v *View) Unacked(ctx context.Context, vhost, queue string, hasConsumers bool) *int64 {
	live, err := v.Queue(ctx, vhost, queue)
	switch {
	case err != nil || !isRunning(live.State):
	case live.Type == rmqtopology.Classic:
		if n := v.c.classicUnacked(ctx, vhost, queue); n != nil {
			return n
		}
	case !hasConsumers && isZero(live.Unacknowledged):
		return new(int64)
	}

	depths, err := v.c.Depths(ctx, vhost, []string{queue})
	if err != nil || !depths[0].Known {
		return nil
	}
	return &depths[0].Unacknowledged
}

// classicUnacked asks a classic queue's process. It returns nil after an error, and on RabbitMQ 3.10, which has totals
// only in lists. The same request is no use for a quorum queue, because only its leader's node has the totals.
func (c *Client) classicUnacked(ctx context.Context, vhost, queue string) *int64 {
	params := query("disable_stats", "true", "enable_queue_totals", "true", "columns", "state,messages_unacknowledged")
	q, err := get[wireQueue](c.newCall(ctx, opRead, object{kindQueue, queue}, vhost), params, "queues", vhost, queue)
	if err != nil || !isRunning(q.State) {
		return nil
	}
	return q.Unacknowledged
}

func isZero(count *int64) bool { return count != nil && *count == 0 }

// IsEmpty reports whether a queue has most of its replicas, if any, and no ready message in its last report.
func (v *View) IsEmpty(ctx context.Context, vhost, queue string) bool {
	q, err := v.c.currentMembers(ctx, vhost, queue)
	if err != nil || q.Type != rmqtopology.Classic && 2*len(q.Online) <= len(q.Members) {
		return false
	}

	// A queue with all its replicas needs no election, so its own statistics do. The vhost's totals are newer.
	if q.Type == rmqtopology.Quorum && len(q.Online) == len(q.Members) {
		if live, err := v.c.queue(ctx, vhost, queue); err == nil && isRunning(live.State) && isZero(live.Messages) {
			return true
		}
	}

	depths, err := v.c.Depths(ctx, vhost, []string{queue})
	return err == nil && depths[0].Known && depths[0].Ready == 0
}

// Version returns the RabbitMQ version, such as "3.10.8". The broker is asked once.
func (v *View) Version(ctx context.Context) (string, error) {
	broker, err := v.c.Ping(ctx)
	return broker.Version, err
}
