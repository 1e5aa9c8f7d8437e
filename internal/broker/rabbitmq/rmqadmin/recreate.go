package rmqadmin

import (
	"context"
	"time"
)

// recreateDelay is the minimum time between deleting a queue and recreating it. RabbitMQ 3.10 and 4.0 do not cancel a
// quorum queue's consumers if the queue exists again by the time their channel learns of the deletion. The channel
// attaches them to the new queue, but they never get a message. That was measured with gaps of up to 20 ms; from 50 ms
// on they are cancelled, and 4.3 closes their connection. The rest of the second is a margin for busy brokers.
const recreateDelay = time.Second

// remainingDelay returns how long to wait before the queue may be recreated.
func (c *Client) remainingDelay(vhost, name string) time.Duration {
	return max(0, recreateDelay-time.Since(c.deletionTimes.get(objectKey{vhost, name})))
}

// DeleteProbe deletes a queue that the caller has just declared on one node, under a name that no client consumes. It
// has no consumers to cancel, so its name can be declared again at once.
func (c *Client) DeleteProbe(ctx context.Context, vhost, name string) error {
	defer c.deletionTimes.forget(objectKey{vhost, name})
	return c.DeleteQueue(ctx, vhost, name)
}

// awaitConsumersGone gives the broker time to cancel the consumers of a queue that this client has deleted.
func (c *Client) awaitConsumersGone(ctx context.Context, vhost, name string) error {
	if delay := c.remainingDelay(vhost, name); delay > 0 {
		return c.pause(ctx, delay)
	}
	return nil
}

// wasJustDeleted reports whether this client has deleted an object and not declared it since. It is false after
// maxCacheAge, when no cached list can still contain the object.
func (c *Client) wasJustDeleted(vhost, object string) bool {
	return time.Since(c.recentDeletions.get(objectKey{vhost, object})) < maxCacheAge
}
