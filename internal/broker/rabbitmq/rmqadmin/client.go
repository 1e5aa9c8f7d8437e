package rmqadmin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Client talks to one RabbitMQ cluster. It is safe for concurrent use. Call [New] once per run: a client caches facts
// about the broker, such as which vhosts are readable, and does not refresh them.
type Client struct {
	cfg       Config
	endpoints []endpoint
	http      *http.Transport
	amqp      *amqpDepths   // nil without AMQP endpoints
	discovery amqpDiscovery // used if amqp is nil
	current   atomic.Int64  // the endpoint that answered last
	requests  atomic.Int64

	bindingListFails atomic.Bool

	exchanges    exchangeLocks
	deleted      deletions
	emptied      emptied
	policyWrites chan struct{} // a semaphore
	counts       *sharedRead[map[string]counts]
	queues       *sharedRead[[]LiveQueue]
	exchangeList *sharedRead[[]LiveExchange]
	bindingList  *sharedRead[map[string][]rmqtopology.Binding]
	absent       absences
	view         *View
	vhostChecks  singleflight.Group
	anyName      sync.Map // by vhost, a func() bool: whether the user may use any name

	mu       sync.Mutex
	broker   *Broker
	readable map[vhostAt]bool // vhosts that were readable, by endpoint
	gone     map[string]bool  // vhosts that do not exist
	large    map[string]bool  // lists that are longer than a page, by kind and vhost

	// Tests shorten these.
	pause       func(context.Context, time.Duration) error
	unknownWait time.Duration
	unknownPoll time.Duration
	countWait   time.Duration
	countPoll   time.Duration
	leaderWait  time.Duration
	pageAbove   int
}

const (
	// unknownWait is how long to wait for a queue that has no counts yet.
	unknownWait = 15 * time.Second
	unknownPoll = time.Second
	// countWait is how long new counts are waited for. At RabbitMQ's defaults they take 5 to 10 s.
	countWait = time.Minute
	countPoll = 500 * time.Millisecond

	dialTimeout         = 10 * time.Second
	idleTimeout         = 90 * time.Second
	idleConnsPerHost    = 32
	tlsHandshakeTimeout = 10 * time.Second
)

// New makes a client. It checks the configuration and does no I/O: an unreachable broker shows in the first call, or
// in [Client.Ping].
func New(cfg Config) (*Client, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("configuring the RabbitMQ client: %w", err)
	}
	endpoints, err := parseEndpoints(cfg.Endpoints)
	if err != nil {
		return nil, fmt.Errorf("configuring the RabbitMQ client: %w", err)
	}
	amqpEndpoints, err := parseAMQPEndpoints(cfg.AMQPEndpoints)
	if err != nil {
		return nil, fmt.Errorf("configuring the RabbitMQ client: %w", err)
	}
	c := &Client{
		cfg:       cfg,
		endpoints: endpoints,
		http: &http.Transport{
			Proxy:               cfg.proxy(),
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:     cfg.TLS.Clone(),
			TLSHandshakeTimeout: tlsHandshakeTimeout,
			MaxIdleConnsPerHost: idleConnsPerHost,
			IdleConnTimeout:     idleTimeout,
		},
		policyWrites: make(chan struct{}, policyWritesAtOnce),
		readable:     map[vhostAt]bool{},
		gone:         map[string]bool{},
		large:        map[string]bool{},
		pause:        sleep.For,
		unknownWait:  unknownWait,
		unknownPoll:  unknownPoll,
		countWait:    countWait,
		countPoll:    countPoll,
		leaderWait:   leaderWait,
		discovery:    amqpDiscovery{lock: make(chan struct{}, 1)},
		pageAbove:    pageAbove,
	}
	if len(amqpEndpoints) > 0 {
		c.amqp = newAMQPDepths(cfg, amqpEndpoints)
	}
	c.counts = newSharedRead(c.readCounts)
	c.queues = newSharedRead(c.Queues)
	c.exchangeList = newSharedRead(c.listExchanges)
	c.bindingList = newSharedRead(c.bindingsByEnd)
	c.view = newView(c)
	return c, nil
}

// Requests is how many requests were sent to the management API so far, those that got no answer included.
func (c *Client) Requests() int64 { return c.requests.Load() }

// Close closes the client's connections. Calls that are running fail or finish. It may be called more than once.
func (c *Client) Close() {
	c.http.CloseIdleConnections()
	c.discovery.lock <- struct{}{}
	defer release(c.discovery.lock, 1)
	for _, depths := range []*amqpDepths{c.amqp, c.discovery.depths} {
		if depths != nil {
			depths.close()
		}
	}
}
