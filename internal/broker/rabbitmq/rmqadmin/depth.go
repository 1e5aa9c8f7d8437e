package rmqadmin

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Depth is how many messages a queue holds.
type Depth struct {
	Queue string
	// Total counts all messages: ready, unacknowledged, and those that wait to be dead-lettered or redelivered, which
	// no other count shows.
	Total, Ready, Unacknowledged int64
	// Exists is false if RabbitMQ says that there is no such queue.
	Exists bool
	// Known is false if the broker has no counts yet: on a quorum queue for some seconds after it was created, and as
	// long as it has no leader. The counts are then 0 and mean nothing.
	Known bool
}

// Waiting counts the messages that wait to be dead-lettered or redelivered. No client can read them.
func (d Depth) Waiting() int64 { return max(0, d.Total-d.Ready-d.Unacknowledged) }

// count is a queue's [Depth], with the facts that say how far it can be trusted. Each function that returns one says
// what it asks the broker.
type count struct {
	Depth
	kind topology.QueueType
	// isCurrent is true if the total was counted when it was asked for. The broker asks a classic queue's process
	// directly, but a quorum queue refreshes its counts only periodically (quorum_tick_interval).
	isCurrent bool
	// isDown is true if the queue's node is away.
	isDown bool
	// amqp is the result of a passive declare, or zero without one.
	amqp amqpDepth
	// readyBytes is the size of the ready messages. Only watchCounts sets it.
	readyBytes int64
	// The field live is set if the queue was also read individually.
	live LiveQueue
}

func (n count) isEmpty() bool { return n.Known && n.Total == 0 }

func (w wireQueue) count() count {
	return count{
		Depth: Depth{
			Queue: w.Name, Exists: true, Known: w.Messages != nil && isRunning(w.State),
			Total: valueOrZero(w.Messages), Ready: valueOrZero(w.Ready), Unacknowledged: valueOrZero(w.Unacknowledged),
		},
		kind: w.Type, isDown: w.State == stateDown, readyBytes: valueOrZero(w.ReadyBytes),
	}
}

func depthsOf(counts []count, err error) ([]Depth, error) {
	out := make([]Depth, len(counts))
	for i, n := range counts {
		out[i] = n.Depth
	}
	return out, err
}

// totals are the counts of a vhost's queues, by name.
type totals map[string]count

// of returns the counts of the named queues. An unlisted queue neither exists nor is known.
func (t totals) of(names ...string) []count {
	out := make([]count, len(names))
	for i, name := range names {
		out[i] = t[name]
		out[i].Queue = name
	}
	return out
}

// readCounts reads the names and counts of a vhost's queues. It asks for "queue totals" without statistics, which are
// the API's freshest counts. Statistics lag more: queues report every 5 s, and their reports are collected every 5 s.
// After a publish, statistics showed 0 for up to 9.4 s, and totals for 5.1 s (measured on 3.10 and 4.3).
func (c *Client) readCounts(ctx context.Context, vhost string) (totals, error) {
	wire, err := c.listQueues(ctx, vhost, query("disable_stats", "true", "enable_queue_totals", "true",
		"columns", "name,type,state,messages,messages_ready,messages_unacknowledged"))
	if err != nil {
		return nil, err
	}
	out := make(totals, len(wire))
	for _, w := range wire {
		n := w.count()
		n.isCurrent = n.Known && n.kind == rmqtopology.Classic
		out[w.Name] = n
	}
	return out, nil
}

// stateDown is the state of a queue whose node is away.
const stateDown = "down"

// isRunning reports whether a queue in this state has counts that mean something. Queues that are down, stopped,
// crashed or in a minority may be reported as empty.
func isRunning(state string) bool {
	switch state {
	case "", "running", "idle", "flow", "live", "syncing":
		return true
	}
	return false
}

func valueOrZero(n *int64) int64 {
	if n == nil {
		return 0
	}
	return *n
}

// Depths returns how many messages queues hold, without waiting. A quorum queue's counts may lack the messages of the
// last 5 s: see [Client.SafeDelete].
func (c *Client) Depths(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	return depthsOf(c.counts(ctx, vhost, queues, nil))
}

// ExactDepths is [Client.Depths] with the current ready count from AMQP. Without AMQP, it waits until the queues have
// refreshed their message counts. A queue that reports no new count is unknown.
func (c *Client) ExactDepths(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	amqpCounts, err := c.exactDepths(ctx, vhost, queues)
	if err != nil {
		return nil, err
	}
	counts, err := c.counts(ctx, vhost, queues, amqpCounts)
	if err == nil && amqpCounts == nil {
		err = c.recount(ctx, vhost, counts, func(n count) bool { return n.Exists && !n.isCurrent })
	}
	return depthsOf(counts, err)
}

// LatestDepth is [Client.Depths] from the list of totals alone, for polling. It does not prove that a queue is empty.
func (c *Client) LatestDepth(ctx context.Context, vhost, queue string) (Depth, error) {
	list, err := c.countList.readFresh(ctx, vhost)
	return list.of(queue)[0].Depth, err
}

// setReady corrects the counts with the ready count from a passive declare.
func (d *Depth) setReady(n int) {
	d.Exists, d.Known, d.Ready = true, true, int64(n)
	d.Total = max(d.Total, d.Ready+d.Unacknowledged)
}

// counts reads the totals, verifies those that show no messages, and adds the caller's passive declares, if it has any.
func (c *Client) counts(
	ctx context.Context, vhost string, names []string, amqpCounts map[string]amqpDepth,
) ([]count, error) {
	if len(names) == 0 {
		return nil, nil
	}
	list, err := c.countList.readFresh(ctx, vhost)
	if err != nil {
		return nil, err
	}
	out := list.of(names...)
	for i, n := range out {
		if !n.Known || n.Total == 0 {
			if n, err = c.verifyCount(ctx, vhost, n); err != nil {
				return nil, err
			}
		}
		if n.amqp = amqpCounts[n.Queue]; n.amqp.messages > 0 || n.amqp.exists && !n.isCurrent {
			n.setReady(n.amqp.messages)
		}
		out[i] = n
	}
	return out, nil
}

// verifyCount reads a queue individually, because the list of totals does not prove that it is empty or gone. The list
// says 0 for a quorum queue that has never reported, whereas the statistics have no count. It omits queues whose
// leader's node is down. And only a 404 proves that a queue is gone, unless the list says that it is down.
func (c *Client) verifyCount(ctx context.Context, vhost string, n count) (count, error) {
	live, err := c.queue(ctx, vhost, n.Queue)
	if err != nil && n.isDown {
		return n, ignoreNotFound(err)
	} else if err != nil {
		return count{Depth: Depth{Queue: n.Queue, Known: true}}, ignoreNotFound(err)
	}
	n.Exists, n.Known = true, n.Known && isRunning(live.State)
	n.kind, n.live = live.Type, live.toLiveQueue()
	switch {
	case !n.Known || n.isCurrent:
	case live.Messages == nil:
		// If statistics are disabled, the totals are the only counts.
		var broker Broker
		broker, err = c.Ping(ctx)
		n.Known = broker.StatisticsDisabled
	case *live.Messages > 0:
		// Either the statistics are older, or the queue has a new leader, whose node says 0 until it has counted.
		n.Depth = live.count().Depth
	}
	return n, err
}
