// Package redisops operates topics on Redis Streams. It reads messages with XRANGE, so a scan changes nothing.
package redisops

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/redis/go-redis/v9/logging"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Access holds the Redis settings from the command line. The environment has the other connection settings.
type Access struct {
	// URL overrides the URL in the environment. It must have no credentials.
	URL string
	// Login has the credentials and TLS settings of flags.
	Login ops.Login
	// Prefix limits discovery to the streams whose keys start with it, apart from the braces of a hash tag.
	Prefix string
}

// Broker is one database or cluster. It is safe for concurrent use.
type Broker struct {
	access Access

	mu   sync.Mutex
	conn *redisapi.Conn
}

// New returns a broker. It does not connect.
func New(access Access) *Broker { return &Broker{access: access} }

// Open binds a manifest to the connection.
func (b *Broker) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	conn, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	return newTopic(conn, m), nil
}

// Close ends the connection.
func (b *Broker) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil {
		_ = b.conn.Close()
		b.conn = nil
	}
}

// disableClientLog turns the client's global log off, which would repeat errors on stderr.
var disableClientLog = sync.OnceFunc(logging.Disable)

func (b *Broker) connect(ctx context.Context) (*redisapi.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil {
		return b.conn, nil
	}
	cfg, err := b.Config()
	if err != nil {
		return nil, err
	}
	if b.conn, err = redisapi.Dial(ctx, cfg); err == nil {
		b.conn.AddHook(aclAdviceHook{})
	}
	return b.conn, err
}

// Config reads the connection settings from the flags and the environment.
func (b *Broker) Config() (redisapi.Config, error) {
	flagSettings, err := ops.URLSetting("redis-url", b.access.URL, redisadmin.EnvName)
	if err != nil {
		return redisapi.Config{}, err
	}
	// Redis takes a token as the password.
	if file := b.access.Login.AddTo(flagSettings)["token_file"]; file != "" {
		flagSettings["password_file"] = file
	}
	settings := redisadmin.Settings{Given: flagSettings, Getenv: os.Getenv}
	if settings.Text("url") == "" {
		return redisapi.Config{}, fmt.Errorf("no Redis server is set: set --redis-url or %s, such as redis://localhost:6379",
			redisadmin.EnvName("url"))
	}
	disableClientLog()
	return settings.Read()
}
