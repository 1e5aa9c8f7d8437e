package nats

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/natstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config specifies the topic, the handler and the connection to NATS.
type Config struct {
	// URL is one or more servers, separated by commas, such as "nats://user:password@host:4222". List every node of a
	// cluster, or a name that resolves to all of them: the library reconnects only to these.
	//
	// Required.
	URL string

	// Manifest is the topic's manifest: see redeliver.LoadManifest. It names the JetStream domain, if the provider has
	// one.
	//
	// Required.
	Manifest redeliver.Manifest

	// Handler handles the messages.
	//
	// Required.
	Handler redeliver.Handler

	// Consumer configures workers, prefetch, timeouts and logging. Sequence is refused, because NATS cannot keep order while
	// a retry waits. AckEach has no effect, because every ack is sent at once.
	//
	// Defaults to the defaults of redeliver.Config.
	Consumer redeliver.Config

	// Publisher configures [OpenPublisher]. Consumers do not use it.
	//
	// Defaults to the defaults of redeliver.PublisherConfig.
	Publisher redeliver.PublisherConfig

	// TLS, if set, makes TLS mandatory.
	//
	// Defaults to TLS with the system's roots if the URL or the server asks for it.
	TLS *tls.Config

	// Options are further options of the client, such as nats.UserCredentials. Those for reconnecting have no effect,
	// because the library reconnects by itself. The permissions that "redeliver permissions" lists allow only the
	// library's own inbox prefix.
	//
	// Defaults to none.
	Options []nats.Option
}

// transportConfig validates the manifest, and returns the connection settings for a role.
func (cfg Config) transportConfig(role topology.AccessRole) (natstransport.Config, error) {
	doc := topology.ManifestOf(cfg.Manifest)
	if doc.Topic == "" {
		return natstransport.Config{}, redeliver.ErrNoManifest
	}
	if err := brokers.All.Require(doc, natstopology.Name); err != nil {
		return natstransport.Config{Manifest: doc}, err
	}
	return natstransport.Config{Manifest: doc, Connection: natsapi.Config{
		URL: cfg.URL, Domain: natstopology.DomainOf(doc), TLS: cfg.TLS, Options: cfg.Options,
		Name: fmt.Sprintf("redeliver %s of %s", role, doc.Topic), Inbox: natstopology.InboxPrefix(doc.Topic, role),
	}}, nil
}

// Consumer consumes one topic's work queue. Its methods may be called from several goroutines.
type Consumer struct {
	retries
	follower *consumer.Follower
}

// retries lets redeliver.HealthHandler serve the failing messages.
type retries = retrying.Link

var _ redeliver.Runner = (*Consumer)(nil)

// Open connects, checks the streams, the durable consumer and the permissions, and subscribes. It tries once, unless
// cfg.Consumer.WaitForBroker is set. It returns a *redeliver.BindError that says what the infrastructure must provide,
// or a configuration error.
//
// After Open, the server may deliver messages, which wait in this process until [Consumer.Run] is called. Call Run or
// [Consumer.Close] soon. The context applies only to opening.
func Open(ctx context.Context, cfg Config) (*Consumer, error) {
	transportCfg, err := cfg.transportConfig(topology.AccessConsumer)
	var c *Consumer
	switch {
	case err != nil:
	case cfg.Consumer.Sequence != nil:
		err = fmt.Errorf("topic %q: NATS delivers later messages while a retry waits, so it cannot keep order; "+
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
	transportCfg, err := cfg.transportConfig(topology.AccessOperator)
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

func (cfg Config) open(ctx context.Context, transportCfg natstransport.Config, o consumer.Options) (*Consumer, error) {
	o.Connect = func(m topology.Manifest, queue topology.ManifestQueue, targets []*topology.ManifestTarget,
	) (consumer.Transport, consumer.Publisher, error) {
		transportCfg.Manifest = m
		broker := natstransport.NewBroker(transportCfg, queue, o.Config)
		if len(targets) == 0 {
			return broker, nil, nil
		}
		return broker, natstransport.NewPublisher(broker), nil
	}
	follower, err := consumer.Follow(ctx, cfg.Manifest, o)
	if err != nil {
		return nil, err
	}
	return &Consumer{retrying.LinkTo(follower), follower}, nil
}

// Run handles messages until ctx is done or [Consumer.Close] is called. It then shuts down within its DrainTimeout:
// it stops pulling, releases messages that are deferred or not started, and waits for running handlers.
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
