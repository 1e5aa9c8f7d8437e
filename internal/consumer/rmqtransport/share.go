package rmqtransport

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
)

// The connections of the process. An alarm blocks the connections that publish, so they never consume.
var (
	consumerConns  shared.Pool[*sharedConn]
	publisherConns shared.Pool[*amqp.Conn]
)

// channelsPerSession allows for one consuming channel, one for the passive declare, and two that are still closing.
const channelsPerSession = 4

// sharedConn is a connection that sessions share, with the extra connections that supply more channels.
type sharedConn struct {
	conn  *amqp.Conn
	nodes *amqp.Broker
	// sessions counts the sessions that have ever used the connection.
	sessions atomic.Int64
	// servedAt is when a quorum queue last answered a probe on conn, in nanoseconds since 1970: see [session.check].
	servedAt atomic.Int64

	mu sync.Mutex
	// The next extra connection is not opened before nextExtraAt, or after the last session has left.
	extraConns  []*extraConn
	nextExtraAt time.Time
	isClosing   bool
}

// Fits implements shared.Conn.
func (t *sharedConn) Fits(sessions int) bool {
	return t.conn.IsUsable() && sessions*channelsPerSession <= int(t.conn.Config.ChannelMax)
}

// acquireConn returns a shared connection. The error is a *redeliver.BindError.
func (b *Broker) acquireConn(ctx context.Context, key *shared.Key) (*sharedConn, shared.Release, error) {
	t, release, err := consumerConns.Get(ctx, key, func(ctx context.Context) (*sharedConn, error) {
		conn, err := b.nodes.Dial(ctx, "")
		return &sharedConn{conn: conn, nodes: b.nodes}, err
	})
	return t, release, b.connectError(err)
}

// beginClose returns the connections that the last session must close, newest first. The newest has the consumer, so
// closing them in this order delivers no message to it again.
func (t *sharedConn) beginClose() (conns []*amqp.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isClosing = true
	for _, a := range slices.Backward(t.extraConns) {
		conns = append(conns, a.conn)
	}
	return append(conns, t.conn)
}

func (t *sharedConn) close(ctx context.Context) (err error) {
	for _, conn := range t.beginClose() {
		err = errors.Join(err, conn.Close(ctx))
	}
	return err
}

// endangersOthers reports whether repeating a failed subscription would harm other topics. The broker closes the whole
// connection at a channel limit or if a quorum queue fails, and a channel whose queue does not answer cannot be closed.
func endangersOthers(err error) bool {
	code := amqp.ReplyCode(err)
	return code == amqp091.NotAllowed || code == amqp091.InternalError || errors.Is(err, context.DeadlineExceeded)
}

// blamesNode reports whether a publish may have failed because of the node. A cut-off node also lacks new bindings.
func (b *Broker) blamesNode(err error) bool {
	return errors.Is(err, amqp.ErrUnconfirmed) || errors.Is(err, amqp.ErrNacked) ||
		errors.Is(err, amqp.ErrUnroutable) && len(b.cfg.Addresses) > 0
}

// publisherDial returns the Dial of one amqp.Publisher. It stops sharing once a channel limit has closed a connection.
func (b *Broker) publisherDial() func(context.Context) (*amqp.Conn, error) {
	var lastConn *amqp.Conn
	key := b.cfg.Key
	return func(ctx context.Context) (*amqp.Conn, error) {
		if lastConn != nil && lastConn.ExceededLimit() {
			key = nil
		}
		conn, release, err := publisherConns.Get(ctx, key, func(ctx context.Context) (*amqp.Conn, error) {
			return b.nodes.Dial(ctx, " (publisher)")
		})
		if err != nil {
			return nil, b.connectError(err)
		}
		lastConn = conn
		return conn.Share(release), nil
	}
}
