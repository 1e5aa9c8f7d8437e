// Package redisapi is a connection to Redis or Valkey for consumers, publishers and administration. It keeps secrets out of
// errors, and finds out by itself whether the server is a cluster.
//
// # Failover
//
// Clients follow what most nodes say. With Sentinel, a write waits for the replicas that may be promoted. If one is
// silent, only the sentinels can confirm it: see replication.go.
package redisapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/go-version"
	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/hedge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// RequestTimeout bounds a command that does not block.
const RequestTimeout = 15 * time.Second

// Config says how to connect.
type Config struct {
	// URL is a redis://, rediss:// or unix:// URL, and may hold credentials. In a cluster it names any nodes, as in
	// redis://HOST,HOST. With Sentinel it is redis+sentinel://HOST,HOST/MASTER[/DATABASE] or rediss+sentinel://, with
	// the master's credentials.
	URL string
	// Username and Password, if set, replace the credentials in URL.
	Username, Password string
	// SentinelUsername and SentinelPassword are for sentinels that need credentials.
	SentinelUsername, SentinelPassword string
	// Credentials, if set, is called for each connection. Its fields that are set replace those above.
	Credentials func(context.Context) (Credentials, error)
	// TLS, if set, makes TLS mandatory.
	TLS *tls.Config
	// PoolSize and PipelinePoolSize bound the connections outside a cluster, unless URL does. 0 is the default.
	PoolSize, PipelinePoolSize int
}

// Conn is a pool of connections. It is safe for concurrent use.
type Conn struct {
	redis.UniversalClient
	// Address is the server's address, without credentials.
	Address string
	// Cluster says that the keys of one command must have the same hash tag.
	Cluster bool
	// Replica says that the server is a replica outside a cluster, and refuses writes.
	Replica bool

	isBorrowed bool
	// stopLookups, if set, ends the background lookups of the masters.
	stopLookups func()
	// failover is nil without sentinels.
	failover *failover
}

// Options reads the configuration. Its error quotes nothing of the URL, because any part may be a password.
// With Sentinel or several nodes, Addr only describes them.
func (cfg Config) Options() (*redis.Options, error) {
	plainURL, hosts := splitHosts(cfg.URL)
	o, err := redis.ParseURL(plainURL)
	if u, _ := url.Parse(plainURL); err != nil || u.Fragment != "" || u.Scheme != "unix" && u.Host == "" ||
		u.User == nil && strings.Contains(cfg.URL, "@") {
		return nil, errors.New("the Redis URL is empty or invalid: use redis://HOST:6379, rediss://HOST:6379 or " +
			sentinelForm + ", and percent-encode special characters in a user or password")
	}
	o.Username, o.Password = cmp.Or(cfg.Username, o.Username), cmp.Or(cfg.Password, o.Password)
	if cfg.Credentials != nil {
		cfg.renewLogins(o)
	}
	if cfg.TLS != nil {
		// Verify every node against the URL's host. The certificates of a cluster's nodes have that name, not the
		// nodes' addresses.
		host, _, _ := net.SplitHostPort(o.Addr)
		o.TLSConfig = cfg.TLS.Clone()
		o.TLSConfig.ServerName = cmp.Or(cfg.TLS.ServerName, host)
	}
	if hosts.addresses != nil {
		o.Addr = hosts.String()
	}
	// Turn off the client's retries. A command that is sent twice could add an entry twice, so callers decide what to
	// repeat.
	o.MaxRetries, o.DialerRetries, o.DisableIdentity, o.ContextTimeoutEnabled, o.Protocol = -1, 1, true, true, 2
	o.PoolSize = cmp.Or(o.PoolSize, cfg.PoolSize)
	o.PipelinePoolSize = cmp.Or(o.PipelinePoolSize, cfg.PipelinePoolSize)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, RequestTimeout)
	return o, nil
}

// Addresses lists the servers or the sentinels as HOST:PORT. A Unix socket has none.
func (cfg Config) Addresses() ([]string, error) {
	o, err := cfg.Options()
	if _, hosts := splitHosts(cfg.URL); err != nil || hosts.addresses != nil || o.Network == "unix" {
		return hosts.addresses, err
	}
	return []string{o.Addr}, nil
}

// HasSentinels reports whether the URL lists sentinels.
func (cfg Config) HasSentinels() bool {
	_, hosts := splitHosts(cfg.URL)
	return hosts.master != ""
}

// balancedDials is how often a silent address is dialed. It may be a load balancer's.
const balancedDials = 4

// Dial connects, and refuses a server that is too old.
func Dial(ctx context.Context, cfg Config) (*Conn, error) {
	o, err := cfg.Options()
	if err != nil {
		return nil, err
	}
	o.Dialer = quietDialer(o)
	_, hosts := splitHosts(cfg.URL)
	attempts := hedge.Attempts[*Conn]{
		Limit:   balancedDials,
		Try:     func(ctx context.Context, _ int) (*Conn, error) { return dialNode(ctx, *o, o.Addr) },
		IsFinal: func(error) bool { return true },
		Discard: func(c *Conn) { _ = c.Close() },
	}
	switch {
	case hosts.master != "":
		if o.TLSConfig != nil && (cfg.TLS == nil || cfg.TLS.ServerName == "") {
			o.TLSConfig.ServerName = "" // each server is verified by the name under which it is dialed
		}
		attempts.Try = func(ctx context.Context, _ int) (*Conn, error) { return cfg.dialMaster(ctx, hosts, *o) }
	case hosts.addresses != nil:
		attempts.Limit = len(hosts.addresses)
		attempts.Try = func(ctx context.Context, n int) (*Conn, error) { return dialListedNode(ctx, hosts.addresses, n, *o) }
		attempts.IsFinal = func(err error) bool { return connerr.IsPermanent(err) || isReply(err) && !IsStarting(err) }
	}
	return attempts.First(ctx)
}

// dialNode connects to a server, or to its cluster.
func dialNode(ctx context.Context, o redis.Options, seeds ...string) (*Conn, error) {
	client := redis.NewClient(new(o))
	c, err := Wrap(ctx, client, o.Addr)
	if err != nil || c.Cluster {
		_ = client.Close()
	}
	if err == nil && c.Cluster {
		c.UniversalClient, c.stopLookups = newClusterClient(ctx, &o, seeds)
	}
	return c, err
}

// dialListedNode connects to one of a URL's several hosts. Outside a cluster, each would have other messages.
func dialListedNode(ctx context.Context, addresses []string, n int, o redis.Options) (*Conn, error) {
	o.Addr = addresses[n]
	c, err := dialNode(ctx, o, addresses...)
	if err == nil && !c.Cluster {
		_ = c.Close()
		return nil, connerr.Permanent(fmt.Errorf("the Redis URL lists several hosts, but %s is not in a cluster: "+
			"name only the master, or use a URL such as %s", o.Addr, sentinelForm))
	}
	return c, err
}

// Wrap makes a Conn from a client. It reads the server's version, mode and role with HELLO, which needs no permission.
func Wrap(ctx context.Context, client redis.UniversalClient, address string) (*Conn, error) {
	hello := redis.NewMapStringInterfaceCmd(ctx, "hello")
	if err := client.Process(ctx, hello); err != nil {
		return nil, connectError(address, err)
	}
	if hello.Val()["mode"] == "sentinel" {
		return nil, connerr.Permanent(fmt.Errorf("the server at %s is a sentinel: use a URL such as %s", address,
			sentinelForm))
	}
	text, _ := hello.Val()["version"].(string)
	if serverVersion, err := version.NewVersion(text); err == nil &&
		serverVersion.LessThan(version.Must(version.NewVersion(redistopology.MinServerVersion))) {
		return nil, connerr.Permanent(fmt.Errorf("the Redis server at %s has version %s: upgrade it to %s or later", address,
			serverVersion, redistopology.MinServerVersion))
	}
	cluster := hello.Val()["mode"] == "cluster"
	return &Conn{
		UniversalClient: client, Address: address, Cluster: cluster, Replica: !cluster && hello.Val()["role"] == "replica",
	}, nil
}

// Borrow is [Wrap] for a client that [Conn.Close] leaves open.
func Borrow(ctx context.Context, client redis.UniversalClient, address string) (*Conn, error) {
	c, err := Wrap(ctx, client, address)
	if err == nil {
		c.isBorrowed = true
	}
	return c, err
}

// Close closes the client, unless it is borrowed.
func (c *Conn) Close() error {
	if c.isBorrowed {
		return nil
	}
	if c.stopLookups != nil {
		c.stopLookups()
	}
	return c.UniversalClient.Close()
}

// Master returns a client of the server that has a key. Its pipelines use one connection, and follow no redirection.
func (c *Conn) Master(ctx context.Context, key string) (redis.UniversalClient, error) {
	if cluster, ok := c.UniversalClient.(*redis.ClusterClient); ok {
		return cluster.MasterForKey(ctx, key)
	}
	return c.UniversalClient, nil
}

// Refresh makes a cluster's client look up the masters again, in the background. A dead master sends no redirection, so
// the client would try it for a minute.
func (c *Conn) Refresh(ctx context.Context) {
	if cluster, ok := c.UniversalClient.(*redis.ClusterClient); ok {
		cluster.ReloadState(ctx)
	}
}

func connectError(address string, err error) error {
	return fmt.Errorf("cannot connect to Redis at %s: %w%s", address, err, hint(err))
}

func hint(err error) string {
	switch text := err.Error(); {
	case errors.Is(err, errNoMaster) && errors.Is(err, redis.Nil):
		return "; the sentinels know no such master, so check its name"
	case errors.Is(err, errNoMaster) && redis.IsAuthError(err):
		return "; check sentinel_username and sentinel_password (REDELIVER_REDIS_SENTINEL_USERNAME and _PASSWORD)"
	case redis.IsAuthError(err):
		return "; check the user and password"
	case strings.Contains(text, "DB index is out of range"), strings.Contains(text, "SELECT is not allowed"):
		return "; the server has no such database, so correct or remove the number in the URL"
	case strings.Contains(text, "unknown authority"):
		return "; provide the server's CA certificate"
	case strings.Contains(text, "certificate required"):
		return "; provide a client certificate"
	case strings.Contains(text, "connection refused"):
		return "; check the host and port"
	}
	return ""
}

// IsDenied reports whether an ACL refused a command, even inside a script.
func IsDenied(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply) && (strings.Contains(reply.Error(), "NOPERM") || strings.Contains(reply.Error(), "ACL failure") ||
		strings.Contains(reply.Error(), "The user executing the script can't"))
}

var errOperatorRules = errors.New(`give the user what "redeliver permissions --role operator" prints for each topic involved`)

// AdviseOperator appends to an ACL denial how to grant the operator role's permissions. It adds the advice only once.
func AdviseOperator(err error) error {
	if !IsDenied(err) || errors.Is(err, errOperatorRules) {
		return err
	}
	return fmt.Errorf("%w; %w", err, errOperatorRules)
}

// EachMaster calls do for the server, or concurrently for every master of a cluster.
func (c *Conn) EachMaster(ctx context.Context, do func(ctx context.Context, node redis.UniversalClient, address string) error) error {
	if cluster, ok := c.UniversalClient.(*redis.ClusterClient); ok {
		return cluster.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error { return do(ctx, node, node.Options().Addr) })
	}
	return do(ctx, c.UniversalClient, c.Address)
}

// IsStarting reports whether Redis answered that it cannot serve yet, or no sentinel answered.
func IsStarting(err error) bool {
	return redis.IsLoadingError(err) || redis.IsMasterDownError(err) || redis.IsClusterDownError(err) ||
		redis.IsNoReplicasError(err) || errors.Is(err, errNoMaster) && !isReply(err)
}

func isReply(err error) bool { return errors.As(err, new(redis.Error)) }
