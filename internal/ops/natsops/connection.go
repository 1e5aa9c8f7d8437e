package natsops

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
)

// checkInterval is how long a connection is used after its server has served.
const checkInterval = 5 * time.Second

// connection is the connection for one inbox prefix and domain. It moves away from a server that is cut from its
// cluster, which would go on answering with old counts.
type connection struct {
	mu        sync.Mutex
	conn      *natsapi.Conn
	checkedAt time.Time
}

func (c *connection) get(
	ctx context.Context, config func() (natsapi.Config, error), probe natsapi.Probe,
) (*natsapi.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isOpen := c.conn != nil && !c.conn.IsClosed()
	if isOpen && time.Since(c.checkedAt) < checkInterval {
		return c.conn, nil
	}
	defer func() { c.checkedAt = time.Now() }()
	if isOpen && c.conn.CheckServing(ctx, probe) == nil {
		return c.conn, nil
	}
	cfg, err := config()
	if err != nil {
		return nil, err
	}
	if !isOpen {
		c.conn, err = natsapi.DialServing(ctx, cfg, probe)
		return c.conn, err
	}
	// Stay if no server does better, because other operations may be using the connection.
	if conn, err := natsapi.FindServer(ctx, cfg, probe); err == nil {
		c.conn.Close()
		c.conn = conn
	}
	return c.conn, nil
}

func (c *connection) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		c.conn.Close()
	}
}
