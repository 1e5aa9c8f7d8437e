package natsprovider

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// reconnectWait is how long an operation tries to replace a lost connection.
	reconnectWait = 15 * time.Second
	// failoverWait is how long it tries a cluster's other servers, and waits for new leaders.
	failoverWait = 45 * time.Second
)

// Connect returns the run's connection, and dials again if it was lost.
func (rt *runtime) Connect(ctx context.Context) (*natsapi.Conn, error) {
	return rt.replaceConn(ctx, nil)
}

// replaceConn is Connect, but prefers another server if the run still uses the connection failed. That connection stays
// open, because other resources may be using it.
func (rt *runtime) replaceConn(ctx context.Context, failed *natsapi.Conn) (*natsapi.Conn, error) {
	rt.dialMu.Lock()
	defer rt.dialMu.Unlock()
	isConnected := rt.conn != nil && rt.conn.IsConnected()
	if isConnected && rt.conn != failed {
		return rt.conn, nil
	}
	cfg, err := rt.settings.Read()
	if err != nil {
		return nil, lifecycle.SettingsError{Err: err}
	}
	cfg.Name, cfg.Options = "terraform-provider-redeliver", append(cfg.Options, nats.NoReconnect())
	if isConnected {
		rt.conn, err = natsapi.DialElsewhere(ctx, cfg, failed)
	} else {
		rt.conn, err = natsapi.Dial(ctx, cfg)
	}
	return rt.conn, err
}

// withFailover runs an operation, and repeats it on a new connection if its server is lost, is cut from its cluster, or
// waits for a leader. It repeats the whole operation, because a count is valid only on the connection that deletes.
func (rt *runtime) withFailover(ctx context.Context, conn *natsapi.Conn, operation func(*natsapi.Conn) error) error {
	isClustered, wait := conn.ConnectedClusterName() != "", reconnectWait
	if isClustered {
		wait = failoverWait
	}
	err := operation(conn)
	for deadline := time.Now().Add(wait); time.Now().Before(deadline); {
		mayPassElsewhere := err != nil && !conn.IsConnected() || isClustered && isUnavailable(err)
		if !mayPassElsewhere || sleep.For(ctx, 250*time.Millisecond) != nil {
			break
		}
		if next, dialErr := rt.replaceConn(ctx, conn); dialErr == nil {
			conn, err = next, operation(next)
		}
	}
	return err
}

// isUnavailable also knows the errors of a move whose stream has lost its leader.
func isUnavailable(err error) bool {
	return natsapi.IsUnavailable(err) || errors.Is(err, natstransfer.ErrUnconfirmed) ||
		errors.Is(err, jetstream.ErrNoStreamResponse)
}
