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

// Client talks to one RabbitMQ cluster. Its methods may be called from several goroutines. Make one with [New], one
// per run: what it learned about the broker (which vhosts are readable) is never asked again.
type Client struct {
	cfg       Config
	endpoints []endpoint
	http      *http.Transport
	amqp      *amqpDepths  // nil without AMQP endpoints
	beside    amqpBeside   // for want of those
	current   atomic.Int64 // the endpoint that answered last
	requests  atomic.Int64

	bindingListFails atomic.Bool

	exchanges    exchangeLocks
	deleted      deletions
	emptied      emptied
	policyWrites chan struct{} // a slot for each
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
	large    map[string]bool  // what has more than a page in a vhost, by kind and vhost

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
	// unknownWait is how long counts that are absent are waited for.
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
		beside:       amqpBeside{turn: make(chan struct{}, 1)},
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
	c.beside.turn <- struct{}{}
	defer release(c.beside.turn, 1)
	for _, depths := range []*amqpDepths{c.amqp, c.beside.depths} {
		if depths != nil {
			depths.close()
		}
	}
}
