package rmqadmin

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
)

const (
	// balancerTries is how many connections a client tries in one check.
	balancerTries = 4
	// maxFailedChecks is how many checks in a row find no majority before the cluster counts as smaller.
	maxFailedChecks = 30
)

// balancerCheck is the state of a client that chooses its node through a load balancer.
type balancerCheck struct {
	// hasRedialed is true if the connection is not the one that was checked.
	hasRedialed atomic.Bool
	// mostNodes is the largest number of nodes that any node has reached since the cluster last shrank.
	mostNodes    int
	failedChecks int
}

// FollowBalancer makes a client with one endpoint keep to the majority, in case that endpoint is a load balancer. The
// client then uses one connection, and replaces it if its node is cut off. Call it before the first request.
func (c *Client) FollowBalancer() {
	if len(c.endpoints) > 1 {
		return
	}
	b, dial := &balancerCheck{}, c.http.inUse.DialContext
	c.majority.balancer, c.http.inUse.MaxConnsPerHost = b, 1
	c.http.inUse.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		b.hasRedialed.Store(true)
		return dial(ctx, network, address)
	}
}

// checkBalancer reconnects until the node sees a majority. The caller holds the lock of c.majority.
func (c *Client) checkBalancer(ctx context.Context) {
	b := c.majority.balancer
	if !b.hasRedialed.Load() && time.Since(c.majority.checkedAt) < majorityInterval {
		return
	}
	isFirstCheck := b.mostNodes == 0
	b.failedChecks++
	for try := range balancerTries {
		if try > 0 {
			c.http.current().CloseIdleConnections()
		}
		count, err := c.countRunningNodes(ctx, 0)
		b.mostNodes = max(b.mostNodes, count)
		// At first, a node that is alone may be the whole cluster or be cut off.
		if 2*count > b.mostNodes && (count > 1 || !isFirstCheck) || count == 0 && connerr.Of(err) != connerr.TimedOut {
			b.failedChecks = 0
			break
		}
	}
	if b.failedChecks == maxFailedChecks {
		b.mostNodes, b.failedChecks = 0, 0
	}
	b.hasRedialed.Store(false)
	c.majority.checkedAt = time.Now()
}
