package rmqtransport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config has the settings for consuming one queue.
type Config struct {
	// URL is the broker's URL, with credentials. If it names a vhost, that must equal VHost.
	URL string
	// Credentials is called for each connection, and again before its result expires. If it is nil, the credentials in
	// URL are used.
	Credentials func(context.Context) (amqp.Credentials, error)
	// Addresses are further nodes ("host" or "host:port") with the same credentials.
	Addresses []string
	// TLS is used with amqps; nil is the library's default.
	TLS *tls.Config
	// Name is shown for the connections in the management UI.
	Name string
	// Key identifies the connection settings. Broker values with equal keys share connections; nil disables sharing.
	Key *shared.Key
	// Topic, VHost and Queue are the manifest's.
	Topic, VHost, Queue string
	// LoopQueue is the hold queue of a dead-letter loop; "" under other strategies.
	LoopQueue string
	// RejectQueue, if set, is the queue to which the consumer publishes a copy of a message instead of rejecting it. If
	// RejectKeepsKey is true, the copy keeps the message's routing key.
	RejectQueue    string
	RejectKeepsKey bool
	// RejectFallback, if set, is another route to RejectQueue, for a copy that reaches no queue.
	RejectFallback *topology.ManifestTarget
	// OptionalParkedQueue, if set, is a parked queue that the consumer can do without if it may not write to it.
	OptionalParkedQueue string
	// Headers are the manifest's header names. The error text in these headers is truncated if a republished message
	// would not fit a frame.
	Headers topology.Headers
	// Quorum says that the queue is a quorum queue.
	Quorum bool
	// SingleActive says that the queue sends its messages to one of its consumers, while the others stand by.
	SingleActive bool
	// AckEach sends every acknowledgement by itself.
	AckEach bool
	// Dead is set if the queue is a dead-letter queue.
	Dead *DeadQueue
	// Check, if set, gets the broker's version. An error from it fails the subscription.
	Check func(version string) error
	// OnBlocked, if set, is called when the broker blocks publishers, with its reason, and when it unblocks them. It
	// must return quickly.
	OnBlocked func(reason string, blocked bool)
	// Log receives warnings; nil discards them.
	Log *slog.Logger
}

// Broker dials the nodes of one broker. It implements consumer.Transport.
type Broker struct {
	cfg   Config
	nodes *amqp.Broker
	// newest is the latest session that has subscribed.
	newest atomic.Pointer[session]
	// needsOwnConn gives the next session a connection of its own: see endangersOthers.
	needsOwnConn atomic.Bool
	// nodeLostAt is when a single active consumer lost its node, in nanoseconds since 1970. A delivery clears it.
	nodeLostAt atomic.Int64
	// warnOfWornOut warns that a dead letter could not be renewed.
	warnOfWornOut sync.Once
}

// NewBroker reads the configuration. It does not connect.
func NewBroker(cfg Config) (*Broker, error) {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	nodes, err := amqp.NewBroker(amqp.Config{
		URL: cfg.URL, Credentials: cfg.Credentials, Addresses: cfg.Addresses, TLS: cfg.TLS,
		VHost: cfg.VHost, Name: cfg.Name,
		OnRenewalError: func(err error, expires time.Time) {
			cfg.Log.Warn("the credentials could not be renewed, and the broker closes the connection when they expire; "+
				"check Config.Credentials", "expires", expires, "error", err)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("rabbitmq config: %w", err)
	}
	b := &Broker{cfg: cfg, nodes: nodes}
	if urlVHost := nodes.VHost(); urlVHost != "" && urlVHost != cfg.VHost {
		return nil, b.bindError(redeliver.ErrVHost, nodes.Address(), fmt.Sprintf(
			"the URL names vhost %q, but the manifest names %q; remove the vhost from the URL, "+
				"or use the manifest of that vhost",
			urlVHost, cfg.VHost), nil)
	}
	return b, nil
}

// Dial connects to the first node that answers. purpose becomes part of the
// connection's name. The error is a *redeliver.BindError.
func (b *Broker) Dial(ctx context.Context, purpose string) (*amqp.Conn, error) {
	conn, err := b.nodes.Dial(ctx, purpose)
	return conn, b.connectError(err)
}

// connectError describes a dial error in terms of b's topic, even if another topic dialed the shared connection.
func (b *Broker) connectError(err error) error {
	if dialErr, ok := errors.AsType[*amqp.DialError](err); ok {
		return b.dialError(dialErr.Address, dialErr.Err)
	} else if err != nil {
		return b.dialError(b.nodes.Address(), err)
	}
	return nil
}
