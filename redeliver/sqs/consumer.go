package sqs

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config specifies the topic, the handler and the connection to Amazon SQS.
type Config struct {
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

	// AWS is the AWS SDK configuration, such as credentials and the HTTP client. Its retryer is not used: this package
	// retries and counts failed requests itself.
	//
	// Defaults to the SDK's default chain: the environment, ~/.aws and the machine's role.
	AWS *aws.Config

	// Client is an existing SQS client to use. If it is set, AWS, Region and Endpoint must not be.
	//
	// Defaults to none.
	Client *sqs.Client

	// Region is the queues' region. It must match the manifest.
	//
	// Defaults to the manifest's.
	Region string

	// Endpoint is the address of an emulator or a VPC endpoint, such as
	// "http://127.0.0.1:4566".
	//
	// Defaults to AWS's own.
	Endpoint string
}

// Consumer consumes one topic's work queue. Its methods may be called from
// several goroutines.
type Consumer struct {
	retries
	follower *consumer.Follower
	client   sqstransport.Client
}

// retries lets redeliver.HealthHandler serve the failing messages.
type retries = retrying.Link

var _ redeliver.Runner = (*Consumer)(nil)

// Open checks what the manifest needs and makes the first receive. It tries once, unless cfg.Consumer.WaitForBroker is
// set, and does not wait for missing queues or permissions. It returns a *redeliver.BindError that says what the
// infrastructure must provide, or a configuration error. If only sqs:SendMessage is denied, it logs an error, and the
// redrive policy moves failed messages.
//
// After Open, up to Prefetch messages are received and wait in this process until [Consumer.Run] is called. Call Run or
// [Consumer.Close] soon. SQS has counted that receive toward each message's maxReceiveCount, so if the consumer is
// closed without running, SQS dead-letters those with no retry left.
//
// The context applies only to opening.
func Open(ctx context.Context, cfg Config) (*Consumer, error) {
	doc, err := cfg.sqsManifest()
	if err != nil {
		return nil, fmt.Errorf("opening a consumer: %w", err)
	}
	c, err := cfg.open(ctx, consumer.Options{Manifest: doc, Queue: doc.WorkQueue, Handler: cfg.Handler, Config: cfg.Consumer})
	if err != nil {
		return nil, fmt.Errorf("opening a consumer: %w", err)
	}
	return c, nil
}

// HandleDead opens a consumer of the topic's dead-letter queue. The handler receives why each message failed, if that
// is known; a redrive by SQS records no error. If the handler returns nil, the message is deleted. Otherwise it is
// received again, with backoff from one second to five minutes and no retry limit. Messages of other topics that share
// the queue stay there: see cfg.Consumer.OtherTopics.
//
// Dead letters are not handled in order, even within a FIFO message group. They are handled concurrently unless
// Consumer.Workers is 1, and a retried one comes after those handled in the meantime.
//
// It does not use cfg.Handler, or MaxRetries, MaxMessageSize and Sequence of cfg.Consumer. The caller needs a
// consumer's permissions on the dead-letter queue (the role operator of build_iam_policy includes them). Run and close
// the consumer like one from [Open].
func HandleDead(ctx context.Context, cfg Config, handler redeliver.DeadHandler) (*Consumer, error) {
	doc, err := cfg.sqsManifest()
	o, optionsErr := consumer.DeadOptions(doc, cfg.Consumer, handler)
	var c *Consumer
	if err = cmp.Or(err, optionsErr); err == nil {
		c, err = cfg.open(ctx, o)
	}
	if err != nil {
		return nil, fmt.Errorf("opening a consumer of dead letters: %w", err)
	}
	return c, nil
}

// sqsManifest returns the parsed manifest, or an error if it is missing or not for SQS.
func (cfg Config) sqsManifest() (topology.Manifest, error) {
	doc := topology.ManifestOf(cfg.Manifest)
	if doc.Topic == "" {
		return doc, redeliver.ErrNoManifest
	}
	return doc, brokers.All.Require(doc, sqstopology.Name)
}

func (cfg Config) open(ctx context.Context, o consumer.Options) (*Consumer, error) {
	client, err := cfg.client(ctx, o.Manifest)
	if err != nil {
		return nil, err
	}
	o.Connect = func(m topology.Manifest, queue topology.ManifestQueue, targets []*topology.ManifestTarget) (consumer.Transport, consumer.Publisher, error) {
		broker := sqstransport.NewBroker(sqstransport.Config{
			Client: client.Client, Topic: m.Topic, Queue: queue, Headers: m.Headers, AckEach: cfg.Consumer.AckEach,
			MaxReceives:  sqstopology.MaxReceiveCount(m),
			DrainTimeout: consumer.WithDefaults(cfg.Consumer).DrainTimeout,
			Log:          consumer.WithDefaults(cfg.Consumer).Logger.With("topic", m.Topic, "queue", queue.Name),
		})
		if len(targets) == 0 {
			return broker, nil, nil
		}
		return broker, sqstransport.NewPublisher(broker), nil
	}
	follower, err := consumer.Follow(ctx, cfg.Manifest, o)
	if err != nil {
		client.CloseIdle()
		return nil, err
	}
	return &Consumer{retrying.LinkTo(follower), follower, client}, nil
}

// client returns the configured client, or else creates a client.
func (cfg Config) client(ctx context.Context, doc topology.Manifest) (sqstransport.Client, error) {
	return sqstransport.NewClient(ctx, doc, sqstransport.ClientConfig{
		AWS: cfg.AWS, Client: cfg.Client, Region: cfg.Region, Endpoint: cfg.Endpoint,
	})
}

// Run handles messages until ctx is done or [Consumer.Close] is called. It then shuts down within its DrainTimeout:
// it lets open polls end, handles their messages if there is time, releases the messages that are not started, and
// waits for running handlers. A poll takes up to a quarter of the drain timeout, so an idle consumer needs that long.
//
// It returns nil after a clean shutdown, a *redeliver.DrainError that lists the messages whose handlers did not return
// in time, or the reason why it stopped reconnecting (see redeliver.Config.MaxReconnectAttempts). Call it only once.
func (c *Consumer) Run(ctx context.Context) error {
	defer c.client.CloseIdle()
	return c.follower.Run(ctx)
}

// Close shuts down as if Run's context had ended, waits, and returns the result of Run. It may be called at any time
// and more than once. Do not call it from a handler: it would wait for that handler until the drain timeout.
func (c *Consumer) Close() error {
	defer c.client.CloseIdle()
	return c.follower.Close()
}

// Stats reads the consumer's counters.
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

// ResetSequence resumes handling a FIFO message group after one of its messages failed permanently under
// redeliver.FailAll. It returns false if the group has not failed in this process.
func (c *Consumer) ResetSequence(group string) bool { return c.follower.ResetSequence(group) }
