// Package rmqops operates topics on RabbitMQ. It reads the state of queues from the management API, and reads and moves
// messages over AMQP.
//
//	broker.go    the connections, which all topics share
//	status.go    Verify and Status
//	messages.go  Peek, Move and Purge
//	advice.go    what to do about an error
//	discover.go  the topics of a vhost
//	audit.go     Audit, of a live broker or a definitions file
//	check.go     Verify and Audit for the web page
package rmqops

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Access holds the broker's addresses and credentials.
type Access struct {
	Config rmqadmin.Config
	// AMQP returns the AMQP dialer for a vhost.
	AMQP func(vhost string) (*amqp.Broker, error)
	// Missing names the settings that Config lacks.
	Missing error
	// NoTestRead leaves a dead-letter or parked queue that seems empty unread, if its live settings are unknown.
	NoTestRead bool
}

// Broker is a RabbitMQ broker. It is safe for concurrent use.
type Broker struct {
	// RunsForLong makes the broker leave a cut-off node behind a load balancer. Set it before the first use.
	RunsForLong bool

	loadAccess func(context.Context) (Access, error)

	mu     sync.Mutex
	access *Access          // nil until it is needed
	client *rmqadmin.Client // nil until it is needed
}

// New returns a broker that gets its connection settings from loadAccess, which is called when a topic is first opened,
// and again only after an error.
func New(loadAccess func(context.Context) (Access, error)) *Broker {
	return &Broker{loadAccess: loadAccess}
}

// Open binds a manifest to the broker.
func (b *Broker) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	access, err := b.cachedAccess(ctx)
	if err != nil {
		return nil, err
	}
	t := &topic{Broker: b, access: access, m: m}
	t.FailedMessages = t.failedMessages()
	return t, nil
}

// AMQPConfig returns the settings of an AMQP connection to a vhost.
func (b *Broker) AMQPConfig(ctx context.Context, vhost string) (amqp.Config, error) {
	access, err := b.cachedAccess(ctx)
	if err != nil {
		return amqp.Config{}, err
	}
	broker, err := access.AMQP(vhost)
	if err != nil {
		return amqp.Config{}, err
	}
	return broker.Config(), nil
}

// Close ends connections that are idle.
func (b *Broker) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client != nil {
		b.client.Close()
	}
}

func (b *Broker) cachedAccess(ctx context.Context) (Access, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.access == nil {
		access, err := b.loadAccess(ctx)
		if err != nil {
			return Access{}, err
		}
		b.access = &access
	}
	return *b.access, nil
}

// Admin returns the client of the management API. It pings the broker, so that an outage or a failed login is reported
// once and not for every object.
func (b *Broker) Admin(ctx context.Context) (*rmqadmin.Client, error) {
	access, err := b.cachedAccess(ctx)
	if err != nil {
		return nil, err
	}
	client, err := b.sharedClient(access.Config)
	if err != nil {
		return nil, err
	}
	_, err = client.Ping(ctx) // sends no request after its first success
	return client, err
}

// sharedClient returns the client, and creates it on first use. It sends no request.
func (b *Broker) sharedClient(cfg rmqadmin.Config) (*rmqadmin.Client, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client != nil {
		return b.client, nil
	}
	if len(cfg.Endpoints) == 0 || cfg.Anonymous() {
		return nil, cmp.Or(b.access.Missing, errors.New("the management API needs a URL and a username"))
	}
	cfg.AMQPEndpoints = nil // the client needs AMQP only to delete queues, which this package never does
	cfg.External = false
	var err error
	if b.client, err = rmqadmin.New(cfg); err == nil && b.RunsForLong {
		b.client.FollowBalancer()
	}
	return b.client, err
}

// topic is one topic of the broker.
type topic struct {
	*Broker
	ops.FailedMessages[*amqp091.Delivery]
	access Access
	m      topology.Manifest
}
