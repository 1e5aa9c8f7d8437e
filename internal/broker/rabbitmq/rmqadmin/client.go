package rmqadmin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Client talks to one RabbitMQ cluster. It is safe for concurrent use. Call [New] once per Terraform run or command: a
// client caches facts about the broker, such as which vhosts are readable, and does not refresh them.
type Client struct {
	cfg             Config
	endpoints       []endpoint
	http            transport
	amqp            *amqpCounter  // nil without AMQP endpoints
	discovery       amqpDiscovery // used if amqp is nil
	currentEndpoint atomic.Int64  // the endpoint that answered last
	majority        majorityCheck
	silence         silence
	requests        atomic.Int64

	bindingListFails atomic.Bool
	hasLoggedIn      atomic.Bool

	exchangeLocks exchangeLocks
	policyWrites  chan struct{} // a semaphore
	countList     *sharedRead[totals]
	queueList     *sharedRead[[]LiveQueue]
	exchangeList  *sharedRead[[]LiveExchange]
	bindingList   *sharedRead[map[string][]rmqtopology.Binding]
	view          *View
	vhostChecks   singleflight.Group

	awaySince       syncMap[string, time.Time]    // when each absent node was first seen away
	deletionTimes   syncMap[objectKey, time.Time] // when this client deleted each queue
	recentDeletions syncMap[objectKey, time.Time] // by the object's description: see wasJustDeleted
	provenEmpty     syncMap[objectKey, bool]      // queues that were proven empty while other queues were deleted
	multiPageLists  syncMap[objectKey, bool]      // lists that are longer than a page, by kind
	anyNameChecks   syncMap[string, func() bool]  // by vhost: whether the user's permissions cover all names

	mu             sync.Mutex
	broker         *Broker
	readableVHosts map[endpointVHost]bool // vhosts that were readable, by endpoint
	missingVHosts  map[string]bool        // vhosts that do not exist

	// Tests override these waits and limits.
	pause            func(context.Context, time.Duration) error
	newCountTimeout  time.Duration
	newCountInterval time.Duration
	leaderTimeout    time.Duration
	restartTimeout   time.Duration
	pagingThreshold  int
}

const (
	// newCountTimeout is how long to wait for a queue to refresh its counts. At RabbitMQ's defaults that takes 5 to 10 s.
	newCountTimeout  = time.Minute
	newCountInterval = 500 * time.Millisecond

	dialTimeout         = 10 * time.Second
	idleTimeout         = 4 * time.Second // RabbitMQ closes an idle connection after 5 s, which can fail a request
	idleConnsPerHost    = 32
	tlsHandshakeTimeout = 10 * time.Second
)

// New makes a client. It checks the configuration and does no I/O: an unreachable broker shows in the first call, or
// in [Client.Ping].
func New(cfg Config) (*Client, error) {
	cfg = cfg.withDefaults()
	endpoints, endpointsErr := parseEndpoints(cfg.Endpoints)
	amqpEndpoints, amqpErr := parseAMQPEndpoints(cfg.AMQPEndpoints)
	if err := cmp.Or(cfg.validate(), endpointsErr, amqpErr); err != nil {
		return nil, fmt.Errorf("configuring the RabbitMQ client: %w", err)
	}
	c := &Client{
		cfg:       cfg,
		endpoints: endpoints,
		http: transport{inUse: &http.Transport{
			Proxy:               cfg.proxy(),
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:     cfg.TLS.Clone(),
			TLSHandshakeTimeout: tlsHandshakeTimeout,
			MaxIdleConnsPerHost: idleConnsPerHost,
			IdleConnTimeout:     idleTimeout,
		}},
		policyWrites:     make(chan struct{}, maxConcurrentPolicyWrites),
		readableVHosts:   map[endpointVHost]bool{},
		missingVHosts:    map[string]bool{},
		pause:            sleep.For,
		newCountTimeout:  newCountTimeout,
		newCountInterval: newCountInterval,
		leaderTimeout:    leaderTimeout,
		restartTimeout:   restartTimeout,
		majority:         majorityCheck{lock: make(chan struct{}, 1)},
		discovery:        amqpDiscovery{lock: make(chan struct{}, 1)},
		pagingThreshold:  pagingThreshold,
	}
	if len(amqpEndpoints) > 0 {
		c.amqp = c.newAMQPCounter(amqpEndpoints)
	}
	c.countList = newSharedRead(c.readCounts)
	c.queueList = newSharedRead(c.Queues)
	c.exchangeList = newSharedRead(c.Exchanges)
	c.bindingList = newSharedRead(c.bindingsByEnd)
	c.view = newView(c)
	return c, nil
}

// Requests is how many requests were sent to the management API so far, including requests that got no response.
func (c *Client) Requests() int64 { return c.requests.Load() }

// Close closes the client's connections. Calls that are running fail or finish. It may be called more than once.
func (c *Client) Close() {
	c.http.current().CloseIdleConnections()
	c.discovery.lock <- struct{}{}
	defer release(c.discovery.lock)
	for _, depths := range []*amqpCounter{c.amqp, c.discovery.counter} {
		if depths != nil {
			depths.close()
		}
	}
}

// transport is an HTTP transport that is replaced when its certificates change.
type transport struct {
	mu    sync.Mutex
	inUse *http.Transport
}

func (t *transport) current() *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.inUse.TLSClientConfig
	if !tlsconfig.Reloads(old) {
		return t.inUse
	}
	isSame := func(a, b tls.Certificate) bool { return slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal) }
	cfg := tlsconfig.Current(old)
	if cfg.RootCAs != old.RootCAs || !slices.EqualFunc(cfg.Certificates, old.Certificates, isSame) {
		t.inUse.CloseIdleConnections()
		t.inUse = t.inUse.Clone()
		t.inUse.TLSClientConfig = cfg
	}
	return t.inUse
}
