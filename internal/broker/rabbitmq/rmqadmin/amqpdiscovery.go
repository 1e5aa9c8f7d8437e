package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

const (
	// discoveryConnectTimeout is short, because a firewalled port does not answer at all.
	discoveryConnectTimeout = 2 * time.Second
	// sameBrokerTimeout is how long a cluster node may take to see a queue that was declared on another node.
	sameBrokerTimeout = 2 * time.Second
	sameBrokerPoll    = 50 * time.Millisecond
)

// amqpDiscovery finds the broker's AMQP listener on the management API's host, if no AMQP endpoint is configured.
// Discovery runs once. If its first connection fails, the listener is not used again.
type amqpDiscovery struct {
	lock        chan struct{}
	hasSearched bool
	counter     *amqpCounter // nil if no listener was found
	// unavailableReason is the reason that AMQP is unavailable.
	unavailableReason string
}

// usableCounter returns the source of exact depths, or nil. The caller holds b.lock.
func (b *amqpDiscovery) usableCounter() *amqpCounter {
	if b.counter == nil || b.counter.discovery.hasFailed.Load() {
		return nil
	}
	return b.counter
}

// discoveredAMQP is the extra state of AMQP endpoints that were discovered instead of configured.
type discoveredAMQP struct {
	// cluster is the cluster name that the management API reports.
	cluster string
	// hasFailed is set by fail. The endpoints are then no longer used.
	hasFailed atomic.Bool
	// verifiedEndpoint is the last endpoint that passed verify.
	verifiedEndpoint atomic.Pointer[url.URL]
}

// fail ends the use of the endpoints, unless one has worked before. A failure may then be that of one node.
func (f *discoveredAMQP) fail() { f.hasFailed.Store(f.verifiedEndpoint.Load() == nil) }

var errDiscoveryFailed = errors.New("the last attempt failed")

// AMQPEndpoints returns the configured AMQP endpoints, or else the verified listener on the management API's host. It
// returns none if AMQP is not available. The verification declares a temporary queue whose name starts with the given
// queue's name.
func (c *Client) AMQPEndpoints(ctx context.Context, vhost, queue string) ([]*url.URL, error) {
	if c.amqp != nil {
		return c.nearest(c.Endpoint(ctx), c.amqp.endpoints), nil
	}
	if amqpCounts, err := c.exactDepths(ctx, vhost, []string{queue}); amqpCounts == nil {
		return nil, err
	}
	return []*url.URL{c.discovery.counter.discovery.verifiedEndpoint.Load()}, nil
}

// checkClusterName checks the cluster name of a listener without sending credentials. The port may belong to another
// broker, for example if the management API is reached through a tunnel.
func (c *Client) checkClusterName(ctx context.Context, broker *amqp.Broker, want string) error {
	name, err := broker.ClusterName(ctx)
	// Each node of a cluster without a name reports its own, so also accept that of the node that the client has moved to.
	if err == nil && (name == "" || name != want && name != c.currentClusterName(ctx)) {
		return fmt.Errorf("this is a different broker: its cluster is %q, but the management API's is %q", name, want)
	}
	return err
}

// currentClusterName returns the cluster's name as the current management endpoint reports it, or "".
func (c *Client) currentClusterName(ctx context.Context) string {
	type wireName struct {
		Name string `json:"name"`
	}
	response, _ := get[wireName](c.newCall(ctx, opRead, object{name: "the cluster's name"}, ""), nil, "cluster-name")
	return response.Name
}

// exactDepths reads exact depths over AMQP, from the configured endpoints or else from the management API's host. It
// returns nil if that host offers no usable AMQP.
func (c *Client) exactDepths(ctx context.Context, vhost string, queues []string) (map[string]amqpDepth, error) {
	if c.amqp != nil {
		if len(queues) > 0 {
			if err := c.CheckSameCluster(ctx, vhost, queues[0]); err != nil {
				return nil, err
			}
		}
		return c.amqp.depths(ctx, vhost, queues)
	}
	counter, err := c.findAMQP(ctx)
	if counter == nil || err != nil {
		return nil, err
	}
	amqpCounts, err := counter.depths(ctx, vhost, queues)
	var refusal *amqp091.Error
	switch {
	case err == nil:
		return amqpCounts, nil
	case ctx.Err() != nil, errors.As(err, &refusal) && refusal.Code == amqp091.ResourceLocked:
		return nil, err
	}
	c.disableAMQP(ctx, counter, err)
	return nil, nil
}

// findAMQP returns the source of exact depths on the management API's host, or nil if there is none.
func (c *Client) findAMQP(ctx context.Context) (*amqpCounter, error) {
	b := &c.discovery
	if err := acquire(ctx, b.lock); err != nil {
		return nil, err
	}
	defer release(b.lock)
	if b.hasSearched {
		return b.usableCounter(), nil
	}
	endpoints, unavailableReason := c.discoverEndpoints(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b.hasSearched, b.unavailableReason = true, unavailableReason
	if len(endpoints) > 0 {
		broker, err := c.Ping(ctx)
		if err != nil {
			return nil, err
		}
		b.counter = c.newAMQPCounter(endpoints)
		b.counter.cfg.MaxRetries, b.counter.discovery = 0, &discoveredAMQP{cluster: broker.ClusterName}
	}
	return b.counter, nil
}

// disableAMQP records that the discovered listener does not work.
func (c *Client) disableAMQP(ctx context.Context, counter *amqpCounter, cause error) {
	c.cfg.Logf(ctx, "AMQP is not available on the management API's host: using statistics for queue depths", map[string]any{"error": cause.Error()})
	b := &c.discovery
	b.lock <- struct{}{}
	defer release(b.lock)
	if !errors.Is(cause, errDiscoveryFailed) {
		b.unavailableReason = cause.Error()
	}
	counter.discovery.fail()
}

// discoverEndpoints returns the AMQP listeners on the hosts of the management endpoints, or why there are none.
// Credentials go to no other host. If the management API uses TLS, AMQP must use it too.
func (c *Client) discoverEndpoints(ctx context.Context) (endpoints []*url.URL, unavailableReason string) {
	if c.cfg.Username == "" && c.cfg.Token == nil {
		return nil, "there are no credentials for AMQP"
	}
	proxy := c.cfg.proxy()
	for _, endpoint := range c.endpoints {
		u, err := url.Parse(string(endpoint))
		if err != nil {
			continue
		}
		if proxyURL, err := proxy(&http.Request{URL: u}); proxyURL != nil || err != nil {
			unavailableReason = fmt.Sprintf("%s is behind an HTTP proxy", u.Host)
			continue
		}
		schemes := []string{"amqp", "amqps"}
		if u.Scheme == "https" || c.cfg.External {
			schemes = schemes[1:]
		}
		previousCount := len(endpoints)
		for _, scheme := range schemes {
			for _, port := range c.amqpPorts(ctx, scheme) {
				endpoints = append(endpoints, &url.URL{Scheme: scheme, Host: net.JoinHostPort(u.Hostname(), strconv.Itoa(port))})
			}
			if len(endpoints) > previousCount {
				break
			}
		}
		if len(endpoints) == previousCount {
			unavailableReason = fmt.Sprintf("the broker reports no %s listener", strings.Join(schemes, " or "))
		}
	}
	return endpoints, unavailableReason
}

// amqpPorts returns the ports on which the broker listens for this scheme. The broker lists its listeners only if it
// keeps statistics and the user has the tag "monitoring". Otherwise it can only be asked about a given port, so
// amqpPorts asks about the default port.
func (c *Client) amqpPorts(ctx context.Context, scheme string) []int {
	protocol, defaultPort := "amqp", 5672
	if scheme == "amqps" {
		protocol, defaultPort = "amqp/ssl", 5671
	}
	broker, err := c.Ping(ctx)
	if err != nil {
		return nil
	}
	if len(broker.listeners) == 0 {
		if c.listensAt(ctx, defaultPort) {
			return []int{defaultPort}
		}
		return nil
	}
	var ports []int
	for _, l := range broker.listeners {
		if l.Protocol == protocol && !slices.Contains(ports, l.Port) {
			ports = append(ports, l.Port)
		}
	}
	return ports
}

// listensAt reports whether the broker listens on a port. It bypasses the usual retries, because the health check
// answers 503 if there is no such listener.
func (c *Client) listensAt(ctx context.Context, port int) bool {
	x := c.newCall(ctx, opRead, object{name: "the broker's listeners"}, "")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet,
		placeholderURL+"/api/health/checks/port-listener/"+strconv.Itoa(port), nil)
	if err != nil {
		return false
	}
	req.SetBasicAuth(c.cfg.Username, c.cfg.Password)
	if err := c.cfg.authorize(req.Header); err != nil {
		return false
	}
	out, _ := x.tryEndpoints(req)
	return out.response != nil && out.response.status == http.StatusOK
}
