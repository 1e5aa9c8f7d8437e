package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// endpointVHost is a vhost as seen through one endpoint, given as an index into the client's management API URLs.
// Endpoints are tracked separately, because one endpoint of several may have a wrong path prefix, behind which
// everything is "not found".
type endpointVHost struct {
	endpoint int
	vhost    string
}

// probeExchange exists in every vhost and cannot be deleted, so reading it tests access to the vhost. GET
// /api/vhosts/NAME would be simpler, but only administrators may use it.
const probeExchange = "amq.direct"

// requireReadableVHost succeeds if the endpoint lets the user read the vhost. A success is remembered, and concurrent
// callers share one request.
func (c *Client) requireReadableVHost(ctx context.Context, endpoint int, vhost string) error {
	_, err, _ := c.vhostChecks.Do(fmt.Sprint(endpoint, " ", vhost), func() (any, error) { return nil, c.checkVHost(ctx, endpoint, vhost) })
	return err
}

func (c *Client) checkVHost(ctx context.Context, endpoint int, vhost string) error {
	c.mu.Lock()
	isReadable := c.readableVHosts[endpointVHost{endpoint, vhost}]
	c.mu.Unlock()
	if isReadable {
		return nil
	}
	x := c.newCall(ctx, opRead, object{kindContents, "its contents"}, vhost)
	x.endpoint = endpoint
	response, err := x.getExchange(nil, vhost, probeExchange)
	if err != nil {
		return err
	}
	if response.Name != probeExchange || response.VHost != vhost {
		return fmt.Errorf("asked for exchange %q in vhost %q, %s answered about %q in %q: is that RabbitMQ's management API?",
			probeExchange, vhost, c.endpoints[endpoint], response.Name, response.VHost)
	}
	c.markVHostReadable(endpoint, vhost)
	return nil
}

// markVHostReadable remembers that an endpoint showed an object of the vhost.
func (c *Client) markVHostReadable(endpoint int, vhost string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readableVHosts[endpointVHost{endpoint, vhost}] = true
	delete(c.missingVHosts, vhost)
}

// Users with these tags see all connections, and also vhosts in which they have no permission (3.10 and 4.3).
const (
	tagMonitoring    = "monitoring"
	tagAdministrator = "administrator"
)

// VHostGone reports whether the vhost is known not to exist. It is false if that is unknown.
func (c *Client) VHostGone(ctx context.Context, vhost string) bool {
	c.mu.Lock()
	isMissing := c.missingVHosts[vhost]
	for key := range c.readableVHosts {
		if key.vhost == vhost {
			c.mu.Unlock()
			return false
		}
	}
	c.mu.Unlock()
	if isMissing {
		return true
	}
	_, err, _ := c.vhostChecks.Do("gone "+vhost, func() (any, error) { return c.Exchange(ctx, vhost, probeExchange) })
	return errors.Is(err, ErrVHostGone)
}

// isVHostMissing reports whether an unreadable vhost is missing from the list of all vhosts. It returns false if the
// request is refused. It also does if the list is empty, because such a list may come from a proxy.
func (c *Client) isVHostMissing(ctx context.Context, vhost string) bool {
	c.mu.Lock()
	isMissing := c.missingVHosts[vhost]
	c.mu.Unlock()
	if isMissing {
		return true
	}
	if canSeeAll, err := c.canSeeAllObjects(ctx); err != nil || !canSeeAll {
		return false
	}
	all, err := c.listVHosts(ctx)
	delete(all, "")
	if _, isListed := all[vhost]; err != nil || isListed || len(all) == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missingVHosts[vhost] = true
	return true
}

// VHost describes a vhost, from the management API's list.
type VHost struct {
	// DefaultQueueType is the type of a queue that is declared without a type. "" means classic.
	DefaultQueueType topology.QueueType
	// Nodes counts the cluster nodes that run the vhost or should run it.
	Nodes int

	nodeNames []string
}

// listVHosts lists the vhosts that the user may see, by name. Only administrators may read a single vhost.
func (c *Client) listVHosts(ctx context.Context) (map[string]VHost, error) {
	response, err := getExisting[LiveVHost](c.newCall(ctx, opList, object{name: "the vhosts"}, ""),
		query("columns", "name,default_queue_type,cluster_state"), "vhosts")
	out := make(map[string]VHost, len(response))
	for _, w := range response {
		v := VHost{Nodes: len(w.ClusterState), nodeNames: slices.Sorted(maps.Keys(w.ClusterState))}
		if w.DefaultQueueType != "undefined" { // brokers before 4.0 send this for "not set"
			v.DefaultQueueType = topology.QueueType(w.DefaultQueueType)
		}
		out[w.Name] = v
	}
	return out, err
}
