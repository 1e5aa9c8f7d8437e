package rmqadmin

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// A node that is cut off from its peers still answers, with stale objects and without its quorum queues. A client with
// several endpoints therefore keeps to a node that sees most of them.

// majorityInterval is how long an endpoint is used before it is checked again.
const majorityInterval = 10 * time.Second

// majorityCheck records the last check of an endpoint. Its lock is a semaphore.
type majorityCheck struct {
	lock      chan struct{}
	endpoint  int
	checkedAt time.Time
	// balancer is set by [Client.FollowBalancer].
	balancer *balancerCheck
}

// Endpoint returns the index of the endpoint that requests go to. It first moves to the next endpoint whose node is in
// the majority, if the current one is not. Without such a node, the endpoint stays.
func (c *Client) Endpoint(ctx context.Context) int {
	check := &c.majority
	if len(c.endpoints) == 1 && check.balancer == nil || acquire(ctx, check.lock) != nil {
		return int(c.currentEndpoint.Load())
	}
	defer release(check.lock)
	if check.balancer != nil {
		c.checkBalancer(ctx)
		return 0
	}
	current := int(c.currentEndpoint.Load())
	if current == check.endpoint && time.Since(check.checkedAt) < majorityInterval {
		return current
	}
	for i := range c.endpoints {
		candidate := (current + i) % len(c.endpoints)
		count, err := c.countRunningNodes(ctx, candidate)
		if 2*count > len(c.endpoints) {
			current = candidate
			c.currentEndpoint.Store(int64(current))
			break
		}
		// The other nodes would repeat a refusal, and asking them would evade a rate limit.
		if StatusOf(err)/100 == 4 {
			break
		}
	}
	if ctx.Err() == nil {
		check.endpoint, check.checkedAt = current, time.Now()
	}
	return current
}

// HasLeft reports whether the client has left an endpoint whose node does not answer or is in the minority. It is false
// if only a single request has failed there.
func (c *Client) HasLeft(ctx context.Context, endpoint int) bool {
	if c.Endpoint(ctx) == endpoint {
		return false
	}
	count, _ := c.countRunningNodes(ctx, endpoint)
	return 2*count <= len(c.endpoints)
}

// countRunningNodes returns how many nodes an endpoint's node can reach. It reads the vhosts, because the list of nodes
// needs the tag "monitoring".
func (c *Client) countRunningNodes(ctx context.Context, endpoint int) (count int, err error) {
	x := c.newCall(ctx, opList, object{name: "the vhosts"}, "")
	x.endpoint, x.triesOnce = endpoint, true
	vhosts, err := getExisting[LiveVHost](x, query("disable_stats", "true", "columns", "cluster_state"), "vhosts")
	if len(vhosts) == 0 {
		return 0, err
	}
	for _, state := range vhosts[0].ClusterState {
		if state != "nodedown" { // RabbitMQ 4 leaves such a node out
			count++
		}
	}
	return count, nil
}

// InMajority returns a function that dials a broker, first at the node that answers the client's requests.
func (c *Client) InMajority(b *amqp.Broker) func(ctx context.Context, purpose string) (*amqp.Conn, error) {
	return func(ctx context.Context, purpose string) (*amqp.Conn, error) {
		return b.DialInOrder(ctx, purpose, func(urls []*url.URL) []*url.URL { return c.nearest(c.Endpoint(ctx), urls) })
	}
}

// nearest orders AMQP endpoints so that the node of a management endpoint comes first. That is the endpoint on the same
// host or, if the hosts do not tell, at the same position.
func (c *Client) nearest(current int, endpoints []*url.URL) []*url.URL {
	management, err := url.Parse(string(c.endpoints[current]))
	if err != nil {
		return endpoints
	}
	first := current % len(endpoints)
	rotated := slices.Concat(endpoints[first:], endpoints[:first])
	first = max(0, slices.IndexFunc(rotated, func(u *url.URL) bool { return u.Hostname() == management.Hostname() }))
	return slices.Concat(rotated[first:], rotated[:first])
}
