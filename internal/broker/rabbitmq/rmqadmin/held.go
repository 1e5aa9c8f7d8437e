package rmqadmin

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// maxAMQPCountsPerPlan is how many queue depths a Terraform plan reads over AMQP in one vhost. Each takes a round trip.
const maxAMQPCountsPerPlan = 100

// NonEmptyQueues returns the queues that hold messages or whose depth is unknown. Such a queue fails a Terraform plan,
// so if a depth may be stale, NonEmptyQueues waits for the queue to refresh it, which takes some seconds. A passive
// declare over AMQP finds messages that the management API has not counted yet. If AMQP fails, NonEmptyQueues returns
// the error together with the result from the management API.
func (v *View) NonEmptyQueues(ctx context.Context, vhost string, queues []string) (nonEmptyQueues []Depth, err error) {
	counts, err := v.counts(ctx, vhost, queues)
	if err != nil {
		return nil, err
	}
	amqpCounts, amqpErr := v.cacheOf(vhost).amqpCounter.count(ctx, v.c, vhost, queues)
	isStale := func(n count) bool { return n.Known && n.Total > 0 && !n.isCurrent && amqpCounts[n.Queue].messages == 0 }
	err = v.c.recount(ctx, vhost, counts, isStale)
	for _, n := range counts {
		if ready := amqpCounts[n.Queue].messages; ready > 0 {
			n.setReady(ready)
		}
		if n.Exists && !n.isEmpty() && (err == nil || !isStale(n)) {
			nonEmptyQueues = append(nonEmptyQueues, n.Depth)
		}
	}
	return nonEmptyQueues, errors.Join(err, amqpErr)
}

// ReadyDepths is [View.Depths] with the current ready count from AMQP, which is what a length limit applies to. It does
// not wait for the other counts, which a busy queue never shows as 0. If AMQP fails, it returns the error together with
// the result from the management API.
func (v *View) ReadyDepths(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	depths, err := v.Depths(ctx, vhost, queues)
	if err != nil {
		return nil, err
	}

	amqpCounts, err := v.cacheOf(vhost).amqpCounter.count(ctx, v.c, vhost, queues)
	for i, d := range depths {
		if current := amqpCounts[d.Queue]; current.exists {
			depths[i].Total -= d.Ready
			depths[i].setReady(current.messages)
		}
	}
	return depths, err
}

// backlogWait is how long [View.Backlog] polls for a ready count of 0, which shows that consumers keep up. It is longer
// than the interval at which a quorum queue refreshes its counts.
const backlogWait, backlogPoll = 6 * time.Second, 250 * time.Millisecond

// Backlog returns the queues whose messages wait for a consumer or a dead-letter target. Unacked messages and delayed
// retries do not count.
func (v *View) Backlog(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	for deadline := time.Now().Add(backlogWait); ; {
		amqpCounts, amqpErr := v.c.exactDepths(ctx, vhost, queues)
		list, err := v.c.countList.readFresh(ctx, vhost)
		if err != nil {
			return nil, err
		}
		var backlog []Depth
		var backlogNames []string
		mayDrain := false
		for _, n := range list.of(queues...) {
			d, name := n.Depth, n.Queue
			hasStuckDeadLetters := d.Waiting() > 0 && !v.DelaysRetries(ctx, vhost, name)
			amqpCount, hasAMQPCount := amqpCounts[name]
			if hasAMQPCount {
				d.Total -= d.Ready
				d.setReady(amqpCount.messages)
			}
			if d.Ready > 0 || hasStuckDeadLetters {
				backlog, backlogNames = append(backlog, d), append(backlogNames, name)
				mayDrain = mayDrain || hasStuckDeadLetters || !hasAMQPCount || amqpCount.consumers > 0
			}
		}
		if !mayDrain || time.Now().After(deadline) {
			return backlog, amqpErr
		}
		queues = backlogNames
		if err := sleep.For(ctx, backlogPoll); err != nil {
			return nil, err
		}
	}
}

// DelaysRetries reports whether a queue is known to delay requeued messages.
func (v *View) DelaysRetries(ctx context.Context, vhost, queue string) bool {
	live, _, _ := v.FindQueue(ctx, vhost, queue)
	policies, _ := v.Policies(ctx, vhost)
	return hasDelayedRetry(live, policies)
}

func hasDelayedRetry(q LiveQueue, policies []rmqtopology.Policy) bool {
	kind := effectiveSettings(q, policies)[rmqtopology.ArgDelayedRetryType]
	return kind != "" && kind != topology.CanonicalJSON("disabled")
}

// ConsumerCount counts a queue's consumers over AMQP. Without AMQP it uses the statistics, which are some seconds old.
func (c *Client) ConsumerCount(ctx context.Context, vhost, queue string) (int, error) {
	amqpCounts, err := c.exactDepths(ctx, vhost, []string{queue})
	if err != nil || amqpCounts != nil {
		return amqpCounts[queue].consumers, err
	}
	live, err := c.Queue(ctx, vhost, queue)
	return max(live.Consumers, len(live.ConsumerDetails)), ignoreNotFound(err)
}

// limitedAMQPCounter reads queue depths over AMQP until it reaches its limit or fails.
type limitedAMQPCounter struct {
	mu              sync.Mutex
	remainingQueues int
}

func (a *limitedAMQPCounter) count(
	ctx context.Context, c *Client, vhost string, queues []string,
) (map[string]amqpDepth, error) {
	a.mu.Lock() // callers share one connection
	defer a.mu.Unlock()
	if a.remainingQueues < len(queues) {
		return nil, nil
	}
	a.remainingQueues -= len(queues)
	depths, err := c.exactDepths(ctx, vhost, queues)
	if err != nil {
		a.remainingQueues = 0
	}
	return depths, err
}
