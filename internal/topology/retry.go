package topology

import (
	"cmp"
	"fmt"
	"time"
)

// MaxDelay is the longest delay of a hold queue, and the longest message TTL: ten years of 365 days. RabbitMQ refuses a
// queue with a longer one (measured on 3.10 and 4.3).
const MaxDelay = 10 * 365 * 24 * time.Hour

// DefaultMaxRetries is the maximum number of retries if none is configured.
const DefaultMaxRetries = 10

// DefaultDelays returns the delays of a topic that retries, and has neither delays nor a ladder.
func DefaultDelays() []time.Duration {
	return []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute}
}

// DefaultHoldFrom is the shortest delay for which the hybrid strategy uses a hold queue.
const DefaultHoldFrom = 30 * time.Second

// DefaultJitter is the fraction by which a wait in the consumer may be shorter or longer.
const DefaultJitter = 0.2

// DefaultConsumerTimeout is how long RabbitMQ lets a consumer hold a delivery
// unless x-consumer-timeout says otherwise.
const DefaultConsumerTimeout = 30 * time.Minute

// Role says what a queue is for.
type Role string

// The roles of a topic's queues.
const (
	RoleWork       Role = "work"
	RoleHold       Role = "hold"
	RoleDeadLetter Role = "dead_letter"
	RoleParked     Role = "parked"
)

// Text returns the role's display name, such as "hold queue".
func (r Role) Text() string {
	switch r {
	case RoleHold:
		return "hold queue"
	case RoleDeadLetter:
		return "dead-letter queue"
	case RoleParked:
		return "parked queue"
	default:
		return "work queue"
	}
}

// Strategy says how a consumer delays a message whose handler returns Retry or Defer.
type Strategy string

// The strategies.
const (
	InPlace       Strategy = "in_place"
	BrokerDelayed Strategy = "broker_delayed"
	Republish     Strategy = "republish"
	Hybrid        Strategy = "hybrid"
	// DeadLetterLoop rejects a message into a hold queue that dead-letters it back. Only [Custom] topics have such a loop.
	DeadLetterLoop Strategy = "dead_letter_loop"
)

// Strategies lists every strategy, the default first.
func Strategies() []Strategy {
	return []Strategy{InPlace, BrokerDelayed, Republish, Hybrid, DeadLetterLoop}
}

// ParkMode says what a consumer that retries in place does with a message whose handler returns Park.
type ParkMode string

// The park modes.
const (
	// ParkReject dead-letters a parked message: no write permission is needed.
	ParkReject ParkMode = "reject"
	// ParkPublish publishes it to the parked queue, then acknowledges it.
	ParkPublish ParkMode = "publish"
)

// RetryPolicy says how often, after how long and for how long a message is retried.
type RetryPolicy struct {
	// Strategy says where a message waits for its retry; "" is [InPlace].
	Strategy Strategy
	// MaxRetries is the number of Retry outcomes that are honoured. Zero means none: use [DefaultMaxRetries] for the
	// default.
	MaxRetries int
	// Delays are the tiers, shortest first; a message that was retried k times waits Delays[min(k, len-1)]. If
	// Delays is empty, the delays of the ladder (the topic's hold queues) are used. [BrokerDelayed] has none.
	Delays []time.Duration
	// LastDelayRepeats allows fewer delays than retries if each attempt has a hold queue of its own ([RabbitKit]).
	LastDelayRepeats bool
	// DelayMin and DelayMax replace Delays with the [BrokerDelayed] strategy. The broker then delays a message by
	// min(DelayMin * retries, DelayMax).
	DelayMin, DelayMax time.Duration
	// HoldFrom is the shortest delay for which [Hybrid] uses a hold queue; 0 is [DefaultHoldFrom].
	HoldFrom time.Duration
	// GiveUpAfter is the age at which a message is no longer retried; 0 is never.
	GiveUpAfter time.Duration
	// Jitter is the fraction, in [0, 1), by which a wait in the consumer may be shorter or longer. Waits in a broker
	// have no jitter.
	Jitter float64
}

// DeliveryHeadroom is the number of extra deliveries that the default delivery limit allows for consumer crashes.
const DeliveryHeadroom = 10

// DefaultDeliveryLimit returns the work queue's delivery limit: maxRetries plus ten deliveries lost to crashes, rounded
// up to one of a few fixed values. Rounding keeps a small increase of max_retries from replacing a live queue. Above
// the largest value it returns 0, and the user must configure the limit.
func DefaultDeliveryLimit(maxRetries int) int {
	for _, step := range []int{50, 100, 200, 500, 1000} {
		if maxRetries <= step-DeliveryHeadroom {
			return step
		}
	}
	return 0
}

// InPlaceBound is how long a consumer may keep a delivery unacked while it waits for its retry: three quarters of the
// consumer timeout, which leaves a quarter for time spent in the client's buffer.
func InPlaceBound(consumerTimeout time.Duration) time.Duration { return consumerTimeout / 4 * 3 }

// StrategyOrDefault returns Strategy, or [InPlace] if it is empty.
func (r RetryPolicy) StrategyOrDefault() Strategy {
	return cmp.Or(r.Strategy, InPlace)
}

// WithDefaultDelays returns the policy with [DefaultDelays] if it needs delays and has none.
func (r RetryPolicy) WithDefaultDelays() RetryPolicy {
	if r.MaxRetries > 0 && len(r.Delays) == 0 && r.Strategy != BrokerDelayed {
		r.Delays = DefaultDelays()
	}
	return r
}

// HoldFromOrDefault returns HoldFrom, or [DefaultHoldFrom] if it is zero.
func (r RetryPolicy) HoldFromOrDefault() time.Duration {
	return cmp.Or(r.HoldFrom, DefaultHoldFrom)
}

// ValidateInPlace refuses a policy that does not suit a broker which delays a requeued message by itself.
func (r RetryPolicy) ValidateInPlace(topic, broker string) error {
	switch {
	case r.StrategyOrDefault() != InPlace:
		return Attribute("retry.strategy").Errorf(
			"%q: on %s a message waits invisible in the queue itself; use %q, or leave it out", r.Strategy, broker, InPlace)
	case r.DelayMin != 0 || r.DelayMax != 0 || r.HoldFrom != 0 || r.LastDelayRepeats:
		return fmt.Errorf("retry.delay_min, delay_max, hold_from and last_delay_repeats of topic %q: "+
			"they do not apply to %s; leave them out", topic, broker)
	case r.MaxRetries < 0:
		return Attribute("retry.max_retries").Errorf("%d: use 0 (never retry) or more", r.MaxRetries)
	case r.MaxRetries > 0 && len(r.Delays) == 0:
		return fmt.Errorf("topic %q retries %d times but has no delays; set retry.delays, or set retry.max_retries = 0", topic, r.MaxRetries)
	case !(r.Jitter >= 0 && r.Jitter < 1):
		return Attribute("retry.jitter").Errorf(
			"%v is out of range: use a fraction from 0 to below 1, such as 0.2 for 20%%", r.Jitter)
	case r.GiveUpAfter < 0 || r.GiveUpAfter%time.Millisecond != 0:
		return Attribute("retry.give_up_after").Errorf(
			"%s: use a positive duration in whole milliseconds, or leave it out to never give up by age", r.GiveUpAfter)
	}
	return nil
}

// InPlaceManifest is the manifest's form of a policy that [RetryPolicy.ValidateInPlace] accepts.
func (r RetryPolicy) InPlaceManifest(consumerTimeout time.Duration) ManifestRetry {
	out := ManifestRetry{
		Strategy: InPlace, MaxRetries: r.MaxRetries, Delays: []Duration{}, GiveUpAfter: Duration(r.GiveUpAfter),
		Jitter: r.Jitter, ConsumerTimeout: Duration(consumerTimeout),
	}
	for _, delay := range r.Delays {
		out.Delays = append(out.Delays, Duration(delay))
	}
	return out
}

// MaxMessageAge is how old a message can become before its retries are spent, in nanoseconds: the wait before its first
// delivery, each attempt's handler and all delays with jitter. It is a float64 because it can overflow a
// [time.Duration].
func (r ManifestRetry) MaxMessageAge(initialWait, handlerTimeout time.Duration) float64 {
	handlerTime := float64(handlerTimeout)
	total, lastDelay := float64(initialWait)+handlerTime, 0.0
	for tier, delay := range r.Delays {
		if tier >= r.MaxRetries {
			break
		}
		repetitions := 1.0
		if tier == len(r.Delays)-1 {
			repetitions = float64(r.MaxRetries - tier)
		}
		lastDelay = float64(delay) * (1 + r.Jitter)
		total += repetitions * (lastDelay + handlerTime)
	}
	if r.GiveUpAfter > 0 {
		return min(total, float64(r.GiveUpAfter)+lastDelay+handlerTime)
	}
	return total
}

// MaxWaitAge returns the maximum age until which a message may wait in a queue with this retention. The remaining
// time, five minutes or a tenth of a short retention, is reserved for receiving, handling and dead-lettering the
// message.
func MaxWaitAge(retention time.Duration) time.Duration {
	return retention - min(5*time.Minute, retention/10)
}
