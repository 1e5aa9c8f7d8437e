package rabbitmq

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/rmqtransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config specifies the broker, the topic and the handler.
type Config struct {
	// URL is the broker's URL, including the user and the password: "amqp://user:password@host:5672", or "amqps://" for
	// TLS. Percent-encode special characters (url.UserPassword does that). The vhost comes from the manifest; if the
	// URL names one, it must match. The query parameters of amqp091-go apply, such as heartbeat and cacertfile.
	//
	// Required.
	URL string

	// Credentials, if set, supplies the user and the password for every connection instead of the URL, so a new
	// connection uses a rotated password. For an OAuth 2 access token, it is called again before the token expires, and
	// the connection stays open. A failed renewal is logged and tried again.
	//
	// Defaults to the credentials in URL.
	Credentials func(ctx context.Context) (Credentials, error)

	// Addresses are other nodes of the same cluster, as "host" or "host:port". They are tried in order if the previous
	// node does not answer, closes the connection, or is cut off from its peers.
	//
	// Defaults to none: the node in URL.
	Addresses []string

	// TLS is the TLS configuration for amqps. It is not modified.
	//
	// Defaults to the system's certificate authorities and the URL's parameters.
	TLS *tls.Config

	// Manifest is the topic's manifest: see redeliver.LoadManifest.
	//
	// Required.
	Manifest redeliver.Manifest

	// Handler handles the messages.
	//
	// Required.
	Handler redeliver.Handler

	// Consumer configures workers, prefetch, timeouts and logging.
	//
	// Defaults to the defaults of redeliver.Config.
	Consumer redeliver.Config

	// Publisher configures [OpenPublisher]. Consumers do not use it.
	//
	// Defaults to the defaults of redeliver.PublisherConfig.
	Publisher redeliver.PublisherConfig

	// AcceptLoss lets [HandleDead] consume a dead-letter queue whose delivery limit may drop requeued messages.
	AcceptLoss bool

	// ConnectionName is the connection's name in RabbitMQ's management UI. Topics with different names share no
	// connection.
	//
	// Defaults to "redeliver:" and the topic that opened the connection.
	ConnectionName string
}

// Credentials are a user with a password, or with a token that expires.
type Credentials struct {
	// User may be empty with a token.
	User string
	// Password is the password or the token.
	Password string
	// Expires is when the token expires. Zero means the expiry of a JWT, or else never.
	Expires time.Time
}

// Consumer consumes one topic's work queue, or the shards of one. Its methods
// may be called from several goroutines.
type Consumer struct {
	retries
	follower *consumer.Follower
}

// retries lets redeliver.HealthHandler serve the failing messages.
type retries = retrying.Link

var _ redeliver.Runner = (*Consumer)(nil)

// Open connects, checks what the manifest needs, and subscribes to the work queue, or to each shard of a sharded topic.
// It tries once, unless cfg.Consumer.WaitForBroker is set, and does not wait for missing objects. It returns a
// *redeliver.BindError that says what the infrastructure must provide, or a configuration error.
//
// After Open, the broker delivers the first messages, which wait in this process until [Consumer.Run] is called.
// Call Run or [Consumer.Close] soon.
//
// Workers and the other limits of cfg.Consumer apply to each shard. The context applies only to opening.
func Open(ctx context.Context, cfg Config) (*Consumer, error) {
	doc := topology.ManifestOf(cfg.Manifest)
	if doc.Topic == "" {
		return nil, fmt.Errorf("opening a consumer: %w", redeliver.ErrNoManifest)
	}
	c, err := cfg.open(ctx, consumer.Options{Handler: cfg.Handler, Config: cfg.Consumer})
	if err != nil {
		return nil, fmt.Errorf("opening a consumer: %w", err)
	}
	return c, nil
}

// HandleDead opens a consumer of the topic's dead-letter queue. The handler receives why and where each message failed.
// If it returns nil, the message is acknowledged and removed. Otherwise this process retries the message with backoff
// from one second to five minutes, and requeues it near the consumer timeout or at shutdown.
//
// There is no retry limit. More than MaxHeld failing messages therefore block the workers and delay the rest. So do
// unhandled messages of other topics that share the queue: see cfg.Consumer.OtherTopics.
//
// A quorum queue with a low delivery limit drops messages that are requeued too often; the default limit is 20 since
// RabbitMQ 4.0. This provider sets a high limit, except under conventions that declare no arguments for that queue. On
// RabbitMQ 4, HandleDead refuses a queue with a low limit, because one shutdown would drop the messages that arrived
// with a delivery count above the limit. Raise the limit with a policy and then set Config.AcceptLoss, since AMQP does
// not show policies.
//
// A policy can also lower the limit. If a message's delivery count suggests that, HandleDead copies the message to the
// back of the queue, and handles the copy. That needs write permission on "amq.default". Without it, HandleDead logs a
// warning, and handles such messages before it shuts down. A message that fails then too can be lost.
//
// It does not use cfg.Handler, or MaxRetries, MaxMessageSize and Sequence of cfg.Consumer. The user needs read
// permission on the dead-letter queue (the role operator of build_permissions includes it). Run and close the consumer
// like one from [Open].
func HandleDead(ctx context.Context, cfg Config, handler redeliver.DeadHandler) (*Consumer, error) {
	o, err := consumer.DeadOptions(topology.ManifestOf(cfg.Manifest), cfg.Consumer, handler)
	var c *Consumer
	if err == nil {
		c, err = cfg.open(ctx, o)
	}
	if err != nil {
		return nil, fmt.Errorf("opening a consumer of dead letters: %w", err)
	}
	return c, nil
}

func (cfg Config) open(ctx context.Context, o consumer.Options) (*Consumer, error) {
	o.Connect = cfg.connect
	follower, err := consumer.Follow(ctx, cfg.Manifest, o)
	if err != nil {
		return nil, err
	}
	return &Consumer{retrying.LinkTo(follower), follower}, nil
}

func (cfg Config) connect(m topology.Manifest, queue topology.ManifestQueue, targets []*topology.ManifestTarget) (consumer.Transport, consumer.Publisher, error) {
	broker, err := cfg.newBroker(m, queue)
	if err != nil {
		return nil, nil, err
	}
	if len(targets) == 0 {
		return broker, nil, nil
	}
	return broker, rmqtransport.NewPublisher(broker), nil
}

func (cfg Config) newBroker(m topology.Manifest, queue topology.ManifestQueue) (*rmqtransport.Broker, error) {
	if err := brokers.All.Require(m, rmqtopology.Name); err != nil {
		return nil, err
	}
	name := cmp.Or(cfg.ConnectionName, "redeliver:"+m.Topic)
	log := consumer.WithDefaults(cfg.Consumer).Logger.With("topic", m.Topic, "vhost", m.VHost)
	var credentials func(context.Context) (amqp.Credentials, error)
	if cfg.Credentials != nil {
		credentials = func(ctx context.Context) (amqp.Credentials, error) {
			c, err := cfg.Credentials(ctx)
			return amqp.Credentials(c), err
		}
	}
	loopQueue := ""
	if m.Retry.Strategy == topology.DeadLetterLoop && queue.Name == m.WorkQueue.Name {
		loopQueue = rmqtopology.RejectsTo(m)
	}
	rejectQueue := ""
	if target := rmqtopology.RejectTarget(m); target != nil {
		rejectQueue = target.Name
	}
	return rmqtransport.NewBroker(rmqtransport.Config{
		Key: &shared.Key{
			Settings: append([]string{cfg.URL, m.VHost, cfg.ConnectionName}, cfg.Addresses...),
			Objects:  []shared.Identity{shared.Pointer(cfg.TLS), shared.Func(cfg.Credentials)},
		},
		Dead:  deadQueue(m, queue),
		Check: cfg.deliveryLimitCheck(m, queue), LoopQueue: loopQueue, RejectQueue: rejectQueue, Log: log,
		RejectKeepsKey: rmqtopology.RejectsByKey(m) && m.WorkQueue.Arguments[rmqtopology.ArgDeadLetterExchange] != nil,
		RejectFallback: rmqtopology.RejectFallback(m), OptionalParkedQueue: rmqtopology.OptionalParkedQueue(m),
		URL: cfg.URL, Credentials: credentials, Addresses: cfg.Addresses, TLS: cfg.TLS, Name: name,
		Topic: m.Topic, VHost: m.VHost, Queue: queue.Name, Headers: m.Headers,
		Quorum: queue.Type == rmqtopology.Quorum, AckEach: cfg.Consumer.AckEach,
		SingleActive: queue.Arguments[rmqtopology.ArgSingleActiveConsumer] == true,
		OnBlocked: func(reason string, blocked bool) {
			if blocked {
				log.Warn("the broker blocks publishing: new messages and copies wait, and acks continue", "reason", reason)
			} else {
				log.Info("the broker accepts publishing again")
			}
		},
	})
}

// deadQueue describes the topic's dead-letter queue. It returns nil for other queues.
func deadQueue(m topology.Manifest, queue topology.ManifestQueue) *rmqtransport.DeadQueue {
	if m.DeadLetter == nil || queue.Name != m.DeadLetter.Name {
		return nil
	}
	return &rmqtransport.DeadQueue{Settings: rmqtopology.DeliveriesOf(queue), MaxRetries: m.Retry.MaxRetries}
}

// deliveryLimitCheck returns a check that refuses a dead-letter queue whose delivery limit may drop requeued messages.
// It returns nil for other queues, and if AcceptLoss is set.
func (cfg Config) deliveryLimitCheck(m topology.Manifest, queue topology.ManifestQueue) func(version string) error {
	if cfg.AcceptLoss || m.DeadLetter == nil || queue.Name != m.DeadLetter.Name {
		return nil
	}
	return func(version string) error {
		if err := rmqtopology.DeliveriesOf(queue).Check(version); err != nil {
			return fmt.Errorf("%w; then set AcceptLoss, since AMQP does not show policies", err)
		}
		return nil
	}
}

// Run handles messages until ctx is done or [Consumer.Close] is called. It then shuts down within its DrainTimeout:
// it stops deliveries, requeues messages that are not started or are waiting for a retry, and waits for running
// handlers.
//
// It returns nil after a clean shutdown, a *redeliver.DrainError that lists the messages whose handlers did not return
// in time, or the reason why it stopped reconnecting (see redeliver.Config.MaxReconnectAttempts). Call it only once.
func (c *Consumer) Run(ctx context.Context) error { return c.follower.Run(ctx) }

// Close shuts down as if Run's context had ended, waits, and returns the result of Run. It may be called at any time
// and more than once. Do not call it from a handler: it would wait for that handler until the drain timeout.
func (c *Consumer) Close() error { return c.follower.Close() }

// Stats returns the consumer's counters, summed over all shards.
func (c *Consumer) Stats() redeliver.Stats { return c.follower.Stats() }

// Health returns the consumer's health, for readiness probes and operators: see redeliver.Health.
func (c *Consumer) Health() redeliver.Health { return c.follower.Health() }

// Manifest returns the manifest in use. It changes only if it is followed: see redeliver.FollowManifest.
func (c *Consumer) Manifest() redeliver.Manifest { return c.follower.Manifest() }

// Pause stops passing messages to the handler until [Consumer.Resume]. Running handlers continue, and up to Prefetch
// messages wait in this process. For a pause of more than a few minutes, close the consumer instead.
func (c *Consumer) Pause() { c.follower.Pause() }

// Resume ends a pause.
func (c *Consumer) Resume() { c.follower.Resume() }

// ResetSequence resumes handling a key after one of its messages failed permanently under redeliver.FailAll. It returns
// false if the key has not failed in this process.
func (c *Consumer) ResetSequence(key string) bool { return c.follower.ResetSequence(key) }
