package redeliver

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/capacity"
)

// The defaults of [Config]. DefaultMaxHeld applies only to some queues: see Config.MaxHeld and [DefaultMaxWaiting].
const (
	DefaultWorkers        = capacity.DefaultWorkers // 8
	DefaultMaxHeld        = capacity.DefaultMaxHeld // 64
	DefaultMaxMessageSize = 10 << 20
	DefaultDrainTimeout   = 20 * time.Second
)

// The defaults of [Outage].
const (
	DefaultOutageAfter    = 64
	DefaultOutageMaxPause = 5 * time.Second
	DefaultOutageMaxDelay = time.Minute
)

// Outage configures what a consumer does while every message fails. It still tries new messages, but keeps retries back
// for a while, and tries them one at a time. A message's last attempt waits longest. An Ack releases the earlier
// retries and three last attempts. Steady Acks end the outage; a Reject does not.
type Outage struct {
	// Disabled keeps every retry on its schedule. Health still reports that nothing succeeds.
	Disabled bool

	// After is how many different messages must fail, without a success between them, before it is an outage. If After
	// is 64 or less, an outage also starts once failing calls have kept all workers busy for five seconds. Poison
	// messages do not count: these had already been failing for MaxDelay, or by default a minute, when a handler last
	// succeeded.
	//
	// Defaults to 64.
	After int

	// MaxPause is the longest pause between two retries. The pause starts at 100 milliseconds and doubles. If last
	// attempts may wait for more than a minute, their messages take turns as probes. Such a probe spends no attempt, and
	// its Message.LastAttempt is false.
	//
	// Defaults to 5 seconds.
	MaxPause time.Duration

	// MaxDelay is the most that an outage adds to the delay of a message's last retry. An earlier retry gets MaxDelay
	// divided by the number of retries that are left.
	//
	// Defaults to 1 minute for the earlier retries. The last retry then waits for three times the sum of the delays of
	// all retries, at least a minute and at most an hour. give_up_after and the broker's limits can shorten that wait to
	// a minute.
	MaxDelay time.Duration
}

// These limits apply to a consumer that sets neither MaxHeld nor Prefetch.
const (
	// DefaultMaxWaiting is how many messages may wait in the consumer with their bodies, which may total 64 MiB.
	DefaultMaxWaiting = 10_000
	// DefaultMaxRetrying is how many messages may wait in all. Retries on a quorum queue or a Kafka topic need no body,
	// because the broker delivers them again. A Kafka commit lists only a few thousand scattered retries of a partition,
	// and a restart repeats acked records beyond that. Use more partitions then, or the strategy republish.
	DefaultMaxRetrying = 100_000
)

// NoRetries is the [Config].MaxRetries that disables retries.
const NoRetries = -1

// maxPrefetch is the largest prefetch count that AMQP can encode.
const maxPrefetch = capacity.MaxPrefetch

// Config configures a consumer. The zero value is valid, because every field has a default. The
// retry policy comes from the topic's manifest.
type Config struct {
	// Workers is how many messages are handled concurrently.
	//
	// Defaults to 8, or to the number of messages that Batch needs.
	Workers int

	// Batch limits the batches of a handler from [TypedBatch] or [JSONBatch]. Set it only for such a handler.
	//
	// Defaults to no batches.
	Batch BatchConfig

	// MaxHeld limits how many retried or deferred messages wait in this process. Each uses a prefetch slot and some
	// memory, but no worker. Beyond the limit, a waiting message blocks its worker.
	//
	// If publishing a message to a hold, dead-letter or parked queue fails, the message waits here even beyond the
	// limit, up to Prefetch. With the hybrid strategy, a message may return from the hold queues with some delay left.
	// It then waits here and counts toward the limit. With broker_delayed, Workers replaces any value set here or in
	// Prefetch.
	//
	// Defaults to Prefetch - Workers if Prefetch is set. If neither is set, the prefetch grows with the waiting
	// messages, so that failing messages do not block others: see [DefaultMaxRetrying] and [DefaultMaxWaiting]. The
	// consumers of a process then share one budget of memory. Except on Kafka, the default is 64 for a dead-letter
	// queue, and for an unsequenced queue with a single active consumer. A sequenced topic of RabbitMQ prefetches 72
	// messages of any size, or Workers + 32 if that is more.
	MaxHeld int

	// Prefetch is how many unacknowledged messages the broker delivers to this process, including those that are being
	// handled or are waiting. A crash redelivers all of them, which uses one retry of each on a quorum queue. So does a
	// lost connection, if they go to another instance. A higher value is faster and a lower one is safer.
	//
	// It must be at least Workers + MaxHeld, so that waiting messages cannot starve the workers, and at most 65535.
	// Under the strategy broker_delayed it is always Workers, because a lost connection also delays every prefetched
	// message.
	//
	// On Amazon SQS, messages wait for their retries in the queue, and Prefetch only limits the messages in this
	// process.
	//
	// Defaults to Workers + MaxHeld if MaxHeld is set. Otherwise it follows the handler's speed, within the bounds in
	// docs/guides/strategies.md#prefetch. Brokers limit the prefetch by count, so large messages that follow small ones
	// can fill it once before it shrinks. For a strict bound, set Prefetch or NoPrefetch.
	Prefetch int

	// NoPrefetch receives a message only when a worker is free. If slow jobs follow quick jobs, they are then spread
	// over all instances instead of being prefetched by one. Messages that wait for a retry do not count, so they block
	// nothing. It has no effect if Prefetch or MaxHeld is set, or on a sequenced topic of RabbitMQ or Kafka.
	//
	// Defaults to false.
	NoPrefetch bool

	// RateLimit is the most handler calls per second, including retries. Calls are evenly spaced. It applies to this
	// process, and to each shard of a sharded topic.
	//
	// Defaults to 0: no limit.
	RateLimit float64

	// KeyLimit limits the concurrent handler calls for each key, such as a customer.
	//
	// Defaults to no limit.
	KeyLimit KeyLimit

	// Outage tunes or disables the slowing of retries while every message fails.
	Outage Outage

	// MaxRetries lowers the manifest's max_retries. A value above the manifest's has no effect. NoRetries (-1) disables
	// retries.
	//
	// Defaults to 0: the manifest's.
	MaxRetries int

	// HandlerTimeout is how long a handler may take. After that, the handler's context is cancelled with a
	// *TimeoutError as its cause. If the handler then returns Retry, TimeoutOutcome applies instead; any other outcome,
	// such as a late Ack, applies unchanged. A handler that ignores its context keeps its worker and its message until
	// it returns.
	//
	// Keep it well below the broker's consumer timeout (30 minutes by default), after which the broker requeues the
	// message.
	//
	// Defaults to none.
	HandlerTimeout time.Duration

	// TimeoutOutcome is the outcome of a message whose handler exceeded HandlerTimeout, such as Reject(nil) or
	// RetryAfter(time.Minute, nil). If it has no error, the *TimeoutError is used.
	//
	// Defaults to Retry.
	TimeoutOutcome Outcome

	// MaxMessageSize is the largest body, in bytes, that is passed to a handler. A larger message is parked with a
	// *SizeError. The limit applies after delivery, so it protects the handler, not the network.
	//
	// Defaults to 10 MiB.
	MaxMessageSize int

	// DrainTimeout limits the whole shutdown: stopping deliveries, requeueing messages that were not started, waiting
	// for handlers, and closing. After three quarters of it, the contexts of running handlers are cancelled with
	// ErrDraining. If the broker would count a requeue as a retry, prefetched messages are still handled in its first
	// quarter. On SQS, that quarter is also the length of a long poll, from 1 to 20 seconds.
	//
	// Defaults to 20 seconds.
	DrainTimeout time.Duration

	// AckEach acknowledges every message separately and immediately. Otherwise acknowledgements are batched for up to
	// five milliseconds, and one acknowledgement covers all messages up to the first unfinished one. Batching is much
	// faster, but the broker redelivers the batch if the connection is lost in that time.
	//
	// Defaults to false.
	AckEach bool

	// Sequence configures the ordering key of a sequenced topic, and is an error for other topics. The manifest says
	// whether the topic is sequenced. On Amazon SQS and Kafka the broker has the key, so only OnFailure may be set.
	//
	// Defaults to the order of the publisher's OrderingKey, or else of the routing key.
	Sequence *Sequence

	// OtherTopics makes HandleDead also handle messages of other topics that share the dead-letter queue. Otherwise
	// they are left for those topics' consumers: each is received, waits for at least 30 seconds, and is requeued.
	//
	// Defaults to false.
	OtherTopics bool

	// Telemetry collects the consumer's metrics and traces: see packages redeliverprom and redeliverotel.
	//
	// Defaults to none.
	Telemetry Telemetry

	// WaitForBroker is how long Open keeps trying while the broker cannot be reached or says that it is not ready.
	// Other errors, such as a wrong password, an untrusted certificate or a missing queue, are returned at once. An
	// attempt that has begun runs to its own timeout, unless Open's context ends. Serve [HealthProbes] meanwhile.
	//
	// Defaults to 0: Open tries once.
	WaitForBroker time.Duration

	// MaxReconnectAttempts is how many consecutive reconnects may fail before the consumer stops and Run returns the
	// error. Attempts back off to at most 30 seconds apart.
	//
	// Defaults to 0: no limit.
	MaxReconnectAttempts int

	// ActionToken lets operators list waiting messages and running calls, end retries, find a message and pause the
	// consumer, through [HealthHandler]. To find a message, the process remembers its latest outcomes in 4 MiB.
	//
	// It returns the token that their requests must have, and is called concurrently for each request, so the token may
	// change: see File in package redeliver/secrets. An empty token permits nothing. Its errors are logged, so they must
	// contain no secret.
	//
	// Defaults to none: operators see only counts.
	ActionToken func() (string, error)

	// Logger receives operational events, such as lost and restored connections and failed messages. Bodies and
	// credentials are never logged.
	//
	// Defaults to slog.Default().
	Logger *slog.Logger

	// OnEvent, if set, is called for every event that Stats counts. It is called concurrently and must return quickly,
	// because the message is not settled until it does. A panic in it is logged. It must not exit its goroutine, as
	// testing's FailNow does.
	//
	// Defaults to none.
	OnEvent func(Event)
}

// Validate returns an error if the configuration is inconsistent. It takes the defaults into account.
func (c Config) Validate() error {
	limits := capacity.Limits{
		Workers: c.Workers, MaxHeld: c.MaxHeld, Prefetch: c.Prefetch, NoPrefetch: c.NoPrefetch,
		BatchSize: c.Batch.Size, BatchConcurrency: c.Batch.Concurrency,
	}.WithDefaults()
	c.Workers = limits.Workers
	c.MaxHeld = limits.MaxHeld
	c.Prefetch = limits.Prefetch
	c.Batch.Concurrency = limits.BatchConcurrency

	if err := c.validateBatch(); err != nil {
		return err
	}
	if err := c.validateKeyLimit(); err != nil {
		return err
	}
	errorIf := func(isInvalid bool, format string, args ...any) error {
		if isInvalid {
			return fmt.Errorf("consumer config: "+format, args...)
		}
		return nil
	}
	return errors.Join(
		errorIf(c.Workers < 0 || c.Workers > maxPrefetch, "Workers is %d; use 1 to %d, or 0 for the default of %d",
			c.Workers, maxPrefetch, DefaultWorkers),
		errorIf(c.MaxHeld < 0 || c.MaxHeld > maxPrefetch, "MaxHeld is %d; use 1 to %d, or 0 for the default", c.MaxHeld,
			maxPrefetch),
		errorIf((c.Prefetch < 0 || c.Prefetch > maxPrefetch) && c.Workers <= maxPrefetch && c.MaxHeld <= maxPrefetch,
			"Prefetch is %d; use 1 to %d, or 0 for Workers + MaxHeld", c.Prefetch, maxPrefetch),
		errorIf(c.Prefetch > 0 && c.Prefetch < c.Workers, "Prefetch is %d, below Workers (%d; the default is %d): "+
			"some workers would never get a message; raise it, or lower Workers",
			c.Prefetch, c.Workers, DefaultWorkers),
		errorIf(c.Workers >= 0 && c.MaxHeld > 0 && c.Prefetch >= c.Workers && c.Prefetch < c.Workers+c.MaxHeld,
			"Prefetch is %d, below Workers (%d) + MaxHeld (%d): waiting messages would starve the workers; raise it, or leave it unset",
			c.Prefetch, c.Workers, c.MaxHeld),
		errorIf(c.MaxRetries < NoRetries, "MaxRetries is %d; use NoRetries (%d) for none, 0 for the manifest's",
			c.MaxRetries, NoRetries),
		errorIf(c.HandlerTimeout < 0, "HandlerTimeout is %s; use a positive duration, or 0 for none", c.HandlerTimeout),
		errorIf(c.TimeoutOutcome.Kind() == OutcomeAck, "TimeoutOutcome is Ack: a message whose handler timed out would "+
			"be lost; use Retry, Reject, Defer or Park"),
		errorIf(c.MaxMessageSize < 0, "MaxMessageSize is %d; use a positive number of bytes, or 0 for the default of %d",
			c.MaxMessageSize, DefaultMaxMessageSize),
		errorIf(c.DrainTimeout < 0, "DrainTimeout is %s; use a positive duration, or 0 for the default of %s",
			c.DrainTimeout, DefaultDrainTimeout),
		errorIf(!(c.RateLimit >= 0), "RateLimit is %g; use a positive number of calls per second, or 0 for no limit",
			c.RateLimit),
		errorIf(c.Outage.After < 0, "Outage.After is %d; use a positive number, or set Outage.Disabled", c.Outage.After),
		errorIf(c.Outage.MaxPause < 0, "Outage.MaxPause is %s; use a positive duration, or set Outage.Disabled",
			c.Outage.MaxPause),
		errorIf(c.Outage.MaxDelay < 0, "Outage.MaxDelay is %s; use a positive duration, or set Outage.Disabled",
			c.Outage.MaxDelay),
		errorIf(c.WaitForBroker < 0, "WaitForBroker is %s; use a positive duration, or 0 to try once", c.WaitForBroker),
		errorIf(c.MaxReconnectAttempts < 0, "MaxReconnectAttempts is %d; use a positive number, or 0 to never give up",
			c.MaxReconnectAttempts),
	)
}
