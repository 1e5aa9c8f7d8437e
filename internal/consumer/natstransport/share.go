package natstransport

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
)

// These limit how many sessions or publishers share a connection. The server drops a connection that lags by 64 MiB,
// and a session can account for twice pullBytes. Publishers have another connection, so that large messages delay no
// ack.
const (
	sessionsPerConn   = 7
	publishersPerConn = math.MaxInt
)

// connections is the process-wide connection pool.
var connections shared.Pool[*pooledConn]

type pooledConn struct {
	conn     *natsapi.Conn
	capacity int
	// status has an element once conn is closed. Fits checks it instead of conn.IsClosed, which would block while a
	// write hangs.
	status chan nats.Status
}

// Fits implements shared.Conn.
func (p *pooledConn) Fits(users int) bool { return users <= p.capacity && len(p.status) == 0 }

// dial returns a handle to a pooled connection, which has at most capacity handles. The connection closes at its first
// failure, and the caller dials again. The client's automatic reconnect is off, because it would send buffered data
// late.
func (cfg Config) dial(ctx context.Context, capacity int) (*natsapi.Share, error) {
	c := cfg.Connection
	key := &shared.Key{
		Settings: []string{c.URL, c.Domain, strconv.Itoa(capacity)}, Objects: []shared.Identity{shared.Pointer(c.TLS)},
	}
	for _, option := range c.Options {
		key.Objects = append(key.Objects, shared.Func(option))
	}
	noReconnect := func(o *nats.Options) error {
		o.AllowReconnect, o.RetryOnFailedConnect = false, false
		return nil
	}
	// Dial without the inbox prefix, because each share of the connection gets its own inbox.
	c.Inbox = ""
	c.Options = slices.Concat([]nats.Option{nats.PingInterval(15 * time.Second)}, c.Options, []nats.Option{noReconnect})
	p, release, err := connections.Get(ctx, key, func(ctx context.Context) (*pooledConn, error) {
		conn, err := natsapi.Dial(ctx, c)
		if err != nil {
			return nil, err
		}
		return &pooledConn{conn, capacity, conn.StatusChanged(nats.CLOSED)}, nil
	})
	if err != nil {
		return nil, err
	}
	return p.conn.Share(cfg.Connection.Inbox, release)
}
