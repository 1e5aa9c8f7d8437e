package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/redistransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config specifies the topic, the handler and the connection to Redis or Valkey.
type Config struct {
	// URL is a redis://, rediss:// or unix:// URL, such as "redis://user:password@host:6379/0". In a cluster it names
	// any nodes, as in "redis://a:6379,b:6379", and the library finds the others. With Sentinel it is
	// "redis+sentinel://user:password@a:26379,b:26379/master", or starts with rediss+sentinel://.
	//
	// Required, unless Client is set.
	URL string

	// Manifest is the topic's manifest: see redeliver.LoadManifest.
	//
	// Required.
	Manifest redeliver.Manifest

	// Handler handles the messages.
	//
	// Required.
	Handler redeliver.Handler

	// Consumer configures workers, prefetch, timeouts and logging. Sequence is refused, because Redis cannot keep order while
	// a retry waits. AckEach has no effect: an ack waits at most two milliseconds for others.
	//
	// Defaults to the defaults of redeliver.Config.
	Consumer redeliver.Config

	// Publisher configures [OpenPublisher]. Consumers do not use it.
	//
	// Defaults to the defaults of redeliver.PublisherConfig.
	Publisher redeliver.PublisherConfig

	// WaitForReplicas is how many replicas must have a message before a publisher confirms it. A failover can lose
	// confirmed messages unless this counts every replica that may be promoted. Publishing fails while fewer are
	// connected. The user also needs the ACL rule +wait. Consumers do not use it.
	//
	// Defaults to 0. If URL lists sentinels, the publisher then waits for the replicas that they may promote, and goes
	// on without a replica that has failed. Otherwise, or without +wait, the master alone confirms.
	WaitForReplicas int

	// Credentials replace the user and the password in URL, and log in to sentinels.
	//
	// Defaults to those in URL, and none for sentinels.
	Credentials Credentials

	// CredentialsFunc is called for each connection, so that passwords and tokens can change. The fields that it sets
	// replace those of Credentials. Each connection is then replaced after a minute, so renew a token earlier than that
	// before it expires.
	//
	// Defaults to none.
	CredentialsFunc func(ctx context.Context) (Credentials, error)

	// TLS, if set, makes TLS mandatory.
	//
	// Defaults to TLS with the system's roots if the URL starts with rediss://.
	TLS *tls.Config

	// Client replaces URL and TLS. It must send all commands to masters, and follow failovers by itself. Prefer URL with
	// Sentinel, because go-redis's failover client can stay with a master that is cut from the others.
	//
	// Idle consumers wait in blocking reads. With a *redis.Client, they share up to three connections for that. With
	// any other type of client, each consumer uses one connection. The library never closes the client.
	//
	// Defaults to a client of the library's own.
	Client redis.UniversalClient
}

// Credentials are the logins to a server and to its sentinels.
type Credentials struct {
	// Username and Password are for the server.
	Username, Password string
	// SentinelUsername and SentinelPassword are for sentinels that need a login.
	SentinelUsername, SentinelPassword string
}

// transportConfig validates the manifest and the connection settings.
func (cfg Config) transportConfig() (redistransport.Config, error) {
	return cfg.transportConfigFor(topology.ManifestOf(cfg.Manifest))
}

func (cfg Config) transportConfigFor(m topology.Manifest) (redistransport.Config, error) {
	login := cfg.Credentials
	connection := redisapi.Config{
		URL: cfg.URL, TLS: cfg.TLS, Username: login.Username, Password: login.Password,
		SentinelUsername: login.SentinelUsername, SentinelPassword: login.SentinelPassword,
	}
	if cfg.CredentialsFunc != nil {
		connection.Credentials = func(ctx context.Context) (redisapi.Credentials, error) {
			c, err := cfg.CredentialsFunc(ctx)
			return redisapi.Credentials(c), err
		}
	}
	transportCfg := redistransport.Config{
		Manifest: m, Client: cfg.Client, Connection: connection,
		CredentialsID: shared.Func(cfg.CredentialsFunc),
	}
	if transportCfg.Manifest.Topic == "" {
		return transportCfg, redeliver.ErrNoManifest
	}
	err := brokers.All.Require(transportCfg.Manifest, redistopology.Name)
	switch {
	case err != nil:
	case cfg.Client == nil:
		_, err = transportCfg.Connection.Options()
	case login != Credentials{} || cfg.CredentialsFunc != nil:
		err = errors.New("Config.Credentials have no effect on Config.Client: remove one of them")
	case cfg.URL != "" || cfg.TLS != nil:
		err = errors.New("URL and TLS have no effect on Config.Client: remove them, or remove Client")
	}
	return transportCfg, err
}

// Consumer consumes one topic's work queue. Its methods may be called from several goroutines.
type Consumer struct {
	retries
	follower *consumer.Follower
}

// retries lets redeliver.HealthHandler serve the failing messages.
type retries = retrying.Link

var _ redeliver.Runner = (*Consumer)(nil)

// Open connects, checks the streams, the consumer group and the permissions, and subscribes. It tries once, unless
// cfg.Consumer.WaitForBroker is set. It returns a *redeliver.BindError that says what the infrastructure must provide,
// or a configuration error.
//
// After Open, the server may deliver messages, which wait in this process until [Consumer.Run] is called. Call Run or
// [Consumer.Close] soon. The context applies only to opening.
func Open(ctx context.Context, cfg Config) (*Consumer, error) {
	transportCfg, err := cfg.transportConfig()
	var c *Consumer
	switch {
	case err != nil:
	case cfg.Consumer.Sequence != nil:
		err = fmt.Errorf("topic %q: Redis delivers later messages while a retry waits, so it cannot keep order; "+
			"remove Config.Sequence", transportCfg.Manifest.Topic)
	default:
		c, err = cfg.open(ctx, transportCfg, consumer.Options{Handler: cfg.Handler, Config: cfg.Consumer})
	}
	if err != nil {
		return nil, fmt.Errorf("opening a consumer: %w", err)
	}
	return c, nil
}

// HandleDead opens a consumer of the topic's dead-letter queue. The handler receives why each message failed. If it
// returns nil, the message is deleted. Otherwise the message is redelivered, with backoff from one second to five minutes
// and no retry limit. Messages of other topics that share the queue stay there: see cfg.Consumer.OtherTopics.
//
// It does not use cfg.Handler, or MaxRetries, MaxMessageSize and Sequence of cfg.Consumer. The user needs the permissions
// of the role operator. Run and close the consumer like one from [Open].
func HandleDead(ctx context.Context, cfg Config, handler redeliver.DeadHandler) (*Consumer, error) {
	transportCfg, err := cfg.transportConfig()
	o, optionsErr := consumer.DeadOptions(transportCfg.Manifest, cfg.Consumer, handler)
	var c *Consumer
	if err = cmp.Or(err, optionsErr); err == nil {
		c, err = cfg.open(ctx, transportCfg, o)
	}
	if err != nil {
		return nil, fmt.Errorf("opening a consumer of dead letters: %w", err)
	}
	return c, nil
}

func (cfg Config) open(ctx context.Context, transportCfg redistransport.Config, o consumer.Options) (*Consumer, error) {
	o.Connect = func(m topology.Manifest, queue topology.ManifestQueue, _ []*topology.ManifestTarget,
	) (consumer.Transport, consumer.Publisher, error) {
		transportCfg.Manifest = m
		broker := redistransport.NewBroker(transportCfg, queue, o.Config)
		return broker, broker, nil // broker is also the publisher, whose Close ends the connection
	}
	follower, err := consumer.Follow(ctx, cfg.Manifest, o)
	if err != nil {
		return nil, err
	}
	return &Consumer{retrying.LinkTo(follower), follower}, nil
}

// Run handles messages until ctx is done or [Consumer.Close] is called. It then shuts down within its DrainTimeout:
// it stops reading, releases messages that are not started, and waits for running handlers.
//
// It returns nil after a clean shutdown, a *redeliver.DrainError that lists the messages whose handlers did not return
// in time, or the reason why it stopped reconnecting (see redeliver.Config.MaxReconnectAttempts). Call it only once.
func (c *Consumer) Run(ctx context.Context) error { return c.follower.Run(ctx) }

// Close shuts down as if Run's context had ended, waits, and returns the result of Run. It may be called at any time
// and more than once. Do not call it from a handler: it would wait for that handler until the drain timeout.
func (c *Consumer) Close() error { return c.follower.Close() }

// Stats reads the consumer's counters.
func (c *Consumer) Stats() redeliver.Stats { return c.follower.Stats() }

// Health returns the consumer's health, for readiness probes and operators: see redeliver.Health.
func (c *Consumer) Health() redeliver.Health { return c.follower.Health() }

// Manifest returns the manifest in use. It changes only if it is followed: see redeliver.FollowManifest.
func (c *Consumer) Manifest() redeliver.Manifest { return c.follower.Manifest() }

// Pause stops passing messages to the handler until [Consumer.Resume]. Running handlers continue, and up to Prefetch
// messages wait in this process.
func (c *Consumer) Pause() { c.follower.Pause() }

// Resume ends a pause.
func (c *Consumer) Resume() { c.follower.Resume() }
