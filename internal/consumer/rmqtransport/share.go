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

// The connections of the process. An alarm blocks those that publish, so they never consume.
var (
	consuming  shared.Pool[*trunk]
	publishing shared.Pool[*amqp.Conn]
)

// channelsPerSession allows for one consuming channel, one for the passive declare, and two that are still closing.
const channelsPerSession = 4

// trunk is a connection that sessions share, with its annexes.
type trunk struct {
	conn  *amqp.Conn
	nodes *amqp.Broker
	// sessions counts the sessions that have ever used the trunk.
	sessions atomic.Int64

	mu sync.Mutex
	// The next annex is not opened before annexAt, or after the last session has left.
	annexes []*annex
	annexAt time.Time
	vacated bool
}

// Fits implements shared.Conn.
func (t *trunk) Fits(sessions int) bool {
	return !t.conn.IsClosed() && sessions*channelsPerSession <= int(t.conn.Config.ChannelMax)
}

// join returns a trunk. The error is a *redeliver.BindError.
func (b *Broker) join(ctx context.Context, key *shared.Key) (*trunk, shared.Release, error) {
	t, release, err := consuming.Get(ctx, key, func(ctx context.Context) (*trunk, error) {
		conn, err := b.nodes.Dial(ctx, "")
		return &trunk{conn: conn, nodes: b.nodes}, err
	})
	return t, release, b.connectError(err)
}

// vacate returns the connections that the last session must close, newest first. The newest has the consumer, so
// closing them in this order delivers no message to it again.
func (t *trunk) vacate() (conns []*amqp.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.vacated = true
	for _, a := range slices.Backward(t.annexes) {
		conns = append(conns, a.conn)
	}
	return append(conns, t.conn)
}

func (t *trunk) close(ctx context.Context) (err error) {
	for _, conn := range t.vacate() {
		err = errors.Join(err, conn.Close(ctx))
	}
	return err
}

// endangers reports whether repeating a failed subscription would harm other topics. The broker closes the whole
// connection at a channel limit or if a quorum queue fails, and a channel whose queue does not answer cannot be closed.
func endangers(err error) bool {
	code := amqp.ReplyCode(err)
	return code == amqp091.NotAllowed || code == amqp091.InternalError || errors.Is(err, context.DeadlineExceeded)
}

// publisherDial returns the Dial of one amqp.Publisher. It stops sharing once a channel limit has closed a connection.
func (b *Broker) publisherDial() func(context.Context) (*amqp.Conn, error) {
	var last *amqp.Conn
	key := b.cfg.Key
	return func(ctx context.Context) (*amqp.Conn, error) {
		if last != nil && last.ExceededLimit() {
			key = nil
		}
		conn, release, err := publishing.Get(ctx, key, func(ctx context.Context) (*amqp.Conn, error) {
			return b.nodes.Dial(ctx, " (publisher)")
		})
		if err != nil {
			return nil, b.connectError(err)
		}
		last = conn
		return conn.Share(release), nil
	}
}
