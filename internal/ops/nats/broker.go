// Package nats operates topics on NATS JetStream. It reads messages by sequence, so a scan changes nothing.
package nats

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// Access is how NATS is reached. The environment has the other connection settings.
type Access struct {
	// URL replaces the one in the environment. It must have no credentials.
	URL string
	// Prefix limits discovery to the streams whose names start with it.
	Prefix string
}

// Broker is one account on NATS. It is safe for concurrent use.
type Broker struct {
	access Access

	mu   sync.Mutex
	conn *api.Conn
}

// New does not connect.
func New(access Access) *Broker { return &Broker{access: access} }

// Open binds a manifest to the connection.
func (b *Broker) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	conn, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	return &topic{conn: conn, m: m}, nil
}

// Close ends the connection.
func (b *Broker) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil {
		b.conn.Close()
	}
}

func (b *Broker) connect(ctx context.Context) (*api.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil && !b.conn.IsClosed() {
		return b.conn, nil
	}
	settings := config.Settings{Getenv: os.Getenv}
	switch url := b.access.URL; {
	case strings.Contains(url, "@"):
		return nil, ops.Invalidf("--nats-url contains credentials, which other users can see in the process list: set %s and %s instead",
			config.EnvName("username"), config.EnvName("password"))
	case url != "":
		settings.Given = map[string]string{"url": url}
	case settings.Text("url") == "":
		return nil, fmt.Errorf("no NATS server is set: set --nats-url or %s, such as nats://localhost:4222", config.EnvName("url"))
	}
	cfg, err := settings.Read()
	if err != nil {
		return nil, err
	}
	cfg.Name, cfg.Inbox = "redeliver command", natstopology.InboxPrefix("", topology.AccessOperator)
	b.conn, err = api.Dial(ctx, cfg)
	return b.conn, err
}

type topic struct {
	conn *api.Conn
	m    topology.Manifest
}
