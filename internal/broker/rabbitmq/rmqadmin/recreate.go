package rmqadmin

import (
	"context"
	"sync"
	"time"
)

// recreateDelay is the minimum time between deleting a queue and recreating it. RabbitMQ 3.10 and 4.0 do not cancel a
// quorum queue's consumers if the queue exists again by the time their channel learns of the deletion. The channel
// attaches them to the new queue, but they never get a message. That was measured with gaps of up to 20 ms; from 50 ms
// on they are cancelled, and 4.3 closes their connection. The rest of the second is a margin for busy brokers.
const recreateDelay = time.Second

// deletions records when this client deleted each queue.
type deletions struct {
	mu        sync.Mutex
	deletedAt map[queueKey]time.Time
}

type queueKey struct{ vhost, name string }

func (d *deletions) record(vhost, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.deletedAt == nil {
		d.deletedAt = map[queueKey]time.Time{}
	}
	d.deletedAt[queueKey{vhost, name}] = time.Now()
}

// remainingDelay returns how long to wait before the queue may be recreated.
func (d *deletions) remainingDelay(vhost, name string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	deletedAt, ok := d.deletedAt[queueKey{vhost, name}]
	if !ok {
		return 0
	}
	return max(0, recreateDelay-time.Since(deletedAt))
}

// DeleteProbe deletes a queue that the caller has just declared on one node, under a name that no client consumes. It
// has no consumers to cancel, so its name can be declared again at once.
func (c *Client) DeleteProbe(ctx context.Context, vhost, name string) error {
	err := c.DeleteQueue(ctx, vhost, name)
	c.deletionTimes.mu.Lock()
	defer c.deletionTimes.mu.Unlock()
	delete(c.deletionTimes.deletedAt, queueKey{vhost, name})
	return err
}

// awaitConsumersGone gives the broker time to cancel the consumers of a queue that this client has deleted.
func (c *Client) awaitConsumersGone(ctx context.Context, vhost, name string) error {
	if delay := c.deletionTimes.remainingDelay(vhost, name); delay > 0 {
		return c.pause(ctx, delay)
	}
	return nil
}

// recentDeletions are the objects that this client has deleted and not declared since. An entry expires after
// maxCacheAge, when no cached list can still contain the object.
type recentDeletions struct{ deletedAt sync.Map }

func (a *recentDeletions) record(vhost, object string) {
	a.deletedAt.Store([2]string{vhost, object}, time.Now())
}

func (a *recentDeletions) forget(vhost, object string) { a.deletedAt.Delete([2]string{vhost, object}) }

func (a *recentDeletions) has(vhost, object string) bool {
	stored, _ := a.deletedAt.Load([2]string{vhost, object})
	deletedAt, ok := stored.(time.Time)
	return ok && time.Since(deletedAt) < maxCacheAge
}
