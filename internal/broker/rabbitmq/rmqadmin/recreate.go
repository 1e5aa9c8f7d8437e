package rmqadmin

import (
	"context"
	"sync"
	"time"
)

// recreateAfter is the minimum time between deleting a queue and recreating it. RabbitMQ 3.10 and 4.0 do not cancel a
// quorum queue's consumers if the queue exists again by the time their channel learns of the deletion. The channel
// attaches them to the new queue, but they never get a message. That was measured with gaps of up to 20 ms; from 50 ms
// on they are cancelled, and 4.3 closes their connection. The rest of the second is a margin for busy brokers.
const recreateAfter = time.Second

// deletions records when this client deleted each queue.
type deletions struct {
	mu sync.Mutex
	at map[queueAt]time.Time
}

type queueAt struct{ vhost, name string }

func (d *deletions) note(vhost, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at == nil {
		d.at = map[queueAt]time.Time{}
	}
	d.at[queueAt{vhost, name}] = time.Now()
}

// due returns how long to wait before the queue may be recreated.
func (d *deletions) due(vhost, name string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, ok := d.at[queueAt{vhost, name}]
	if !ok {
		return 0
	}
	return max(0, recreateAfter-time.Since(at))
}

// awaitConsumersGone gives the broker time to cancel the consumers of a queue that this client has deleted.
func (c *Client) awaitConsumersGone(ctx context.Context, vhost, name string) error {
	if due := c.deleted.due(vhost, name); due > 0 {
		return c.pause(ctx, due)
	}
	return nil
}

// absences are the objects that this client has deleted and not declared since. Each counts only for as long as a
// reused list may still have it.
type absences struct{ since sync.Map }

func (a *absences) note(vhost, object string)   { a.since.Store([2]string{vhost, object}, time.Now()) }
func (a *absences) forget(vhost, object string) { a.since.Delete([2]string{vhost, object}) }

func (a *absences) has(vhost, object string) bool {
	stored, _ := a.since.Load([2]string{vhost, object})
	since, ok := stored.(time.Time)
	return ok && time.Since(since) < maxCacheAge
}
