package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config specifies the topic, the handler and the connection to Kafka.
type Config struct {
	// Brokers are the bootstrap servers, such as "kafka-1:9092" or "SASL_SSL://kafka-1:9093".
	//
	// Required.
	Brokers []string

	// Manifest is the topic's manifest: see redeliver.LoadManifest.
	//
	// Required.
	Manifest redeliver.Manifest

	// Handler handles the messages.
	//
	// Required.
	Handler redeliver.Handler

	// Consumer configures workers, timeouts and logging. A sequenced topic is ordered by the record's key, so
	// Sequence.Key is refused. AckEach has no effect: the consumer commits five times a second.
	//
	// Defaults to the defaults of redeliver.Config.
	Consumer redeliver.Config

	// Publisher configures [OpenPublisher]. Consumers do not use it.
	//
	// Defaults to the defaults of redeliver.PublisherConfig.
	Publisher redeliver.PublisherConfig

	// TLS, if set, makes TLS mandatory. Add a certificate for mutual TLS.
	//
	// Defaults to no TLS, except with AWS_MSK_IAM or an address that starts with SSL:// or SASL_SSL://.
	TLS *tls.Config

	// SASL is how to log in.
	//
	// Defaults to no login.
	SASL SASL

	// Options are further options for each franz-go client, such as kgo.SessionTimeout, kgo.InstanceID, kgo.Rack or
	// kgo.Balancers. kgo.ServerSideBalancer selects the consumer group protocol of KIP-848. The library overrides
	// options for acks, isolation and start offsets. Do not set a group, topics, a transactional id or automatic commits.
	// A consumer sizes its fetches to bound its memory. kgo.FetchMaxBytes replaces that bound, and
	// kgo.FetchMaxPartitionBytes and kgo.FetchMinBytes can raise it.
	//
	// Defaults to classic groups and a heartbeat every second. The balancer is cooperative-sticky, or roundrobin while
	// another member needs that. The rebalance timeout is Consumer.DrainTimeout plus 30 seconds, and at least a minute.
	Options []kgo.Opt
}

// SASL is a login to Kafka.
type SASL struct {
	// Mechanism is "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER" or "AWS_MSK_IAM". The last is untested.
	Mechanism string
	// Username and Password are for PLAIN and SCRAM.
	Username, Password string
	// Credentials, if set, replaces Username and Password. It is called for each login.
	Credentials func(context.Context) (username, password string, err error)
	// Token returns a token for OAUTHBEARER. It is called for each login.
	Token func(context.Context) (string, error)
	// Extensions are sent with the token, such as logicalCluster and identityPoolId for Confluent Cloud.
	Extensions map[string]string
	// AWS returns credentials for AWS_MSK_IAM. It is called for each login.
	AWS func(context.Context) (aws.Auth, error)
}

// transportConfig validates the manifest and the connection settings.
func (cfg Config) transportConfig() (kafkatransport.Config, error) {
	return cfg.transportConfigFor(topology.ManifestOf(cfg.Manifest))
}

func (cfg Config) transportConfigFor(m topology.Manifest) (kafkatransport.Config, error) {
	transportCfg := kafkatransport.Config{Manifest: m, Connection: kafkaapi.Config{
		Brokers: cfg.Brokers, TLS: cfg.TLS, Mechanism: cfg.SASL.Mechanism, Username: cfg.SASL.Username,
		Password: cfg.SASL.Password, Token: cfg.SASL.Token, AWS: cfg.SASL.AWS, Options: cfg.Options,
		Credentials: cfg.SASL.Credentials, Extensions: cfg.SASL.Extensions,
	}}
	if transportCfg.Manifest.Topic == "" {
		return transportCfg, redeliver.ErrNoManifest
	}
	opts, err := transportCfg.Connection.Opts()
	if optionsErr := kafkaapi.ValidateOpts(opts...); err == nil && optionsErr != nil {
		err = fmt.Errorf("Config.Options are invalid: %w", optionsErr)
	}
	return transportCfg, cmp.Or(brokers.All.Require(transportCfg.Manifest, kafkatopology.Name), err)
}

// Consumer consumes one topic as a member of its group. Its methods may be called from several goroutines.
type Consumer struct {
	retries
	follower *consumer.Follower
}

// retries lets redeliver.HealthHandler serve the failing messages.
type retries = retrying.Link

var _ redeliver.Runner = (*Consumer)(nil)

// Open connects, checks the Kafka topics and the ACLs, and starts to join the group. It returns a *redeliver.BindError
// that says what the infrastructure must provide, or a configuration error. A missing hold topic only degrades health.
//
// After Open, the group may assign partitions, whose records wait until [Consumer.Run] is called. Call Run or
// [Consumer.Close] soon. The context applies only to opening.
func Open(ctx context.Context, cfg Config) (*Consumer, error) {
	transportCfg, err := cfg.transportConfig()
	var c *Consumer
	if err == nil {
		c, err = cfg.open(ctx, transportCfg, consumer.Options{Handler: cfg.Handler, Config: cfg.Consumer})
	}
	if err != nil {
		return nil, fmt.Errorf("opening a consumer: %w", err)
	}
	return c, nil
}

// HandleDead opens a consumer of the topic's dead-letter queue. The handler receives why each message failed. If it
// returns nil, the message is marked as done by moving the queue's cursor past it, as a replay does. Otherwise the
// message is handled again, with backoff from one second to five minutes and no retry limit. Messages of other topics
// that share the queue stay there: see cfg.Consumer.OtherTopics.
//
// The cursor is the committed position of a consumer group on the dead-letter topic, and this consumer joins that
// group. Close it before a replay or a purge, which cannot move the cursor of an active group.
//
// It does not use cfg.Handler, or MaxRetries, MaxMessageSize and Sequence of cfg.Consumer. The user needs the ACLs of
// the role operator. Run and close the consumer like one from [Open].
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

func (cfg Config) open(ctx context.Context, transportCfg kafkatransport.Config, o consumer.Options) (*Consumer, error) {
	o.Connect = func(m topology.Manifest, queue topology.ManifestQueue, targets []*topology.ManifestTarget,
	) (consumer.Transport, consumer.Publisher, error) {
		transportCfg.Manifest = m
		return kafkatransport.NewBroker(transportCfg, queue, o.Config),
			kafkatransport.NewPublisher(transportCfg, targets, o.Config), nil
	}
	follower, err := consumer.Follow(ctx, cfg.Manifest, o)
	if err != nil {
		return nil, err
	}
	return &Consumer{retrying.LinkTo(follower), follower}, nil
}

// Run handles messages until ctx is done or [Consumer.Close] is called. It then shuts down within its DrainTimeout:
// it waits for running handlers, commits, and leaves the group.
//
// It returns nil after a clean shutdown, a *redeliver.DrainError that lists the messages whose handlers did not return
// in time and counts those that could not be committed, or the reason why it stopped reconnecting (see
// redeliver.Config.MaxReconnectAttempts). Call it only once.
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

// Pause stops passing messages to the handler until [Consumer.Resume]. Running handlers continue. The consumer keeps
// its partitions, so no other consumer handles them meanwhile.
func (c *Consumer) Pause() { c.follower.Pause() }

// Resume ends a pause.
func (c *Consumer) Resume() { c.follower.Resume() }

// ResetSequence lets the messages of a key be handled again after one of them failed permanently under
// redeliver.FailAll. It returns false if the key has not failed.
func (c *Consumer) ResetSequence(key string) bool { return c.follower.ResetSequence(key) }
