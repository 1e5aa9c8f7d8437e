package consumer

import (
	"cmp"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// fallbackDeferDelay is how long a deferred message waits under a policy that
// has no delays, which is only possible with max_retries = 0.
const fallbackDeferDelay = time.Second

// maxRequestedDelay limits a requested delay, and how far in the future a due time may be. A header with a later time
// was not written by a consumer.
const maxRequestedDelay = 366 * 24 * time.Hour

// Policy has the rules for settling messages, from a topic's manifest and the consumer's configuration. It is
// immutable.
type Policy struct {
	// Capabilities describe the broker's features.
	topology.Capabilities
	// Strategy says where a message waits; "" is in_place.
	Strategy topology.Strategy
	// Queue is the work queue. With the dead_letter_loop strategy, its rejections in the x-death header count as
	// retries.
	Queue string
	// MaxRetries is the number of Retry outcomes that are honoured.
	MaxRetries int
	// Delays are the delays of the retry tiers, shortest first. With the broker_delayed strategy, which has no tiers,
	// the broker waits DelayMin times the number of the retry, up to DelayMax.
	Delays             []time.Duration
	DelayMin, DelayMax time.Duration
	// HoldTiers are the hold queues of each tier. It is empty unless the strategy republishes.
	HoldTiers []holdTier
	// RejectTarget is the queue to which the consumer publishes a copy of a message, with a confirm, instead of
	// rejecting it. With the dead_letter_loop strategy, this applies to retries. Otherwise it applies to dead letters
	// that the broker could drop, or that record their error. It is nil if rejects need no copy.
	RejectTarget *topology.ManifestTarget
	// HoldFrom is the shortest delay that uses a hold queue, if there are hold queues. With 0, every delay does.
	HoldFrom time.Duration
	// Jitter is the factor by which a tier's delay varies up and down, if the message waits in the consumer.
	Jitter float64
	// GiveUpAfter is the age at which a message is retried no more; 0 is never.
	GiveUpAfter time.Duration
	// Sequenced says that the messages of a key stay in order: a retry is handed to a handler of this process, since a
	// requeue would put it behind successors that were already delivered.
	Sequenced bool
	// NeverGivesUp is true if every outcome but Ack is retried, because a dead letter has nowhere else to go. See
	// [DeadPolicy].
	NeverGivesUp bool
	// CanRequeue is true if the dead-letter queue keeps a message however often it is requeued.
	CanRequeue bool
	// DeadLetter receives the messages that failed permanently. If it is nil, they are discarded.
	DeadLetter *topology.ManifestTarget
	// PublishFinal is true if the consumer publishes to DeadLetter instead of rejecting.
	PublishFinal bool
	// Parked receives unreadable messages. If it is nil, they count as permanent failures.
	Parked *topology.ManifestTarget
	// Headers names the headers that record a message's history, as the topic's naming convention defines them. They
	// are read and written if messages are republished.
	Headers topology.Headers
	// expiry says which messages the work queue deletes at the end of their TTL.
	expiry expiry
	// digest identifies the manifest, and description is the retry policy in words.
	digest, description string
	// queueRetries is the number of retries that the queue allows.
	queueRetries int
	// failsToCount and failsToDelay are true once the queue has contradicted the manifest: see [staleCheck]. declared
	// is then the manifest's policy.
	failsToCount, failsToDelay bool
	declared                   *Policy
}

// holdTier has the hold queues of one tier.
type holdTier []holdShard

// holdShard is a hold queue and its delay.
type holdShard struct {
	delay  time.Duration
	target *topology.ManifestTarget
}

// NewPolicy derives the policy.
func NewPolicy(m topology.Manifest, capabilities topology.Capabilities, cfg redeliver.Config) Policy {
	p := Policy{
		Capabilities: capabilities,
		Strategy:     m.Retry.Strategy,
		Queue:        m.WorkQueue.Name,
		MaxRetries:   MaxRetries(cfg, m.Retry.MaxRetries),
		Delays:       make([]time.Duration, len(m.Retry.Delays)),
		DelayMin:     time.Duration(m.Retry.DelayMin),
		DelayMax:     time.Duration(m.Retry.DelayMax),
		Jitter:       m.Retry.Jitter,
		GiveUpAfter:  time.Duration(m.Retry.GiveUpAfter),
		RejectTarget: rmqtopology.RejectTarget(m),
		DeadLetter:   m.DeadLetter,
		PublishFinal: m.Final == topology.FinalPublish,
		Sequenced:    m.Sequence != nil,
		Headers:      m.Headers,
		expiry:       expiryOf(m),
	}
	for i, delay := range m.Retry.Delays {
		p.Delays[i] = time.Duration(delay)
	}
	if m.Park == topology.ParkPublish {
		p.Parked = m.Parked
	}
	if p.republishes() {
		p.HoldTiers = holdTiers(m)
		p.HoldFrom = time.Duration(m.Retry.HoldFrom)
	}
	return p
}

// These bound the pause before a dead letter is handled again.
const (
	initialDeadPause = time.Second
	maxDeadPause     = 5 * time.Minute
	// otherTopicTier is the tier of the first pause for another topic's message: half a minute.
	otherTopicTier = 5
)

// DeadPolicy is the policy for a dead-letter or parked queue. A failed message is retried in this process, after pauses
// that double, and is requeued when the consumer timeout is near. Immediate requeues would quickly exhaust the queue's
// delivery limit. If the broker can delay a requeued message, the message waits in the broker.
func DeadPolicy(m topology.Manifest, capabilities topology.Capabilities) Policy {
	p := Policy{
		Capabilities: capabilities, NeverGivesUp: true, MaxRetries: math.MaxInt32,
		Jitter: topology.DefaultJitter, Headers: m.Headers,
	}
	if m.DeadLetter != nil && !capabilities.Partitioned {
		// Assume RabbitMQ 4, whose quorum queues have a delivery limit by default.
		p.CanRequeue = rmqtopology.DeliveriesOf(m.DeadLetter.ManifestQueue).Check("4") == nil
	}

	backoff := sleep.Backoff{Initial: initialDeadPause, Max: maxDeadPause}
	for pause := backoff.Initial; pause < backoff.Max; pause = backoff.After(pause) {
		p.Delays = append(p.Delays, pause)
	}
	p.Delays = append(p.Delays, maxDeadPause)
	return p
}

// holdTiers arranges the manifest's hold queues by tier and shard.
func holdTiers(m topology.Manifest) []holdTier {
	tiers := make([]holdTier, len(m.Retry.Delays))
	for _, q := range m.HoldQueues {
		tiers[q.Tier] = append(tiers[q.Tier], holdShard{
			delay:  time.Duration(q.Delay),
			target: m.HoldTarget(q),
		})
	}
	return tiers
}

// republishes says whether messages may wait in hold queues.
func (p *Policy) republishes() bool {
	return p.Strategy == topology.Republish || p.Strategy == topology.Hybrid
}

// copiesReject reports whether an action publishes a dead letter in place of a reject.
func (p *Policy) copiesReject(a Action) bool {
	return a.Fate == FateDeadLettered && a.Target == p.RejectTarget
}

// Targets are the queues that messages may be published to: none under most
// manifests.
func (p *Policy) Targets() []*topology.ManifestTarget {
	var targets []*topology.ManifestTarget
	for _, tier := range p.HoldTiers {
		for _, shard := range tier {
			targets = append(targets, shard.target)
		}
	}
	if p.RejectTarget != nil {
		targets = append(targets, p.RejectTarget)
	}
	if p.PublishFinal && p.DeadLetter != nil && p.DeadLetter != p.RejectTarget {
		targets = append(targets, p.DeadLetter)
	}
	if p.Parked != nil {
		targets = append(targets, p.Parked)
	}
	return targets
}

// RetryCount is the retry count of a message as it comes from the broker.
// Neither the broker's count nor a header is taken on trust: a publisher can
// forge both.
func (p *Policy) RetryCount(d *Delivery) int {
	var count int64
	if p.republishes() {
		count = p.headerCount(d.Message.Headers)
	} else if p.Strategy == topology.DeadLetterLoop {
		// A copy has its count in a header, because RabbitMQ 4 discards a published x-death.
		rejectsSinceCopy := rmqtopology.Rejections(d.Message.Headers, p.Queue)
		count = p.headerCount(d.Message.Headers) + clamp(rejectsSinceCopy, p.MaxRetries)
	}
	// A sequenced topic retries in this process, so the broker's requeue count only reflects ended sessions. But a
	// broker that counts every delivery also dead-letters by that count, so the handler has to know it.
	usesBrokerCount := p.Counts == topology.CountsDeliveries || p.Counts == topology.CountsRequeues && !p.Sequenced
	if usesBrokerCount && p.Strategy != topology.Republish {
		count += clamp(d.Count-d.excused, p.MaxRetries) // each is bounded, so that the sum cannot overflow
	}
	return int(clamp(max(count, int64(d.Retries)), p.MaxRetries))
}

// lostDeliveries returns how many of a message's deliveries have certainly ended without an outcome.
func (p *Policy) lostDeliveries(d *Delivery) int64 {
	if p.StoresRetryState {
		return d.Count
	}
	if p.Strategy == topology.Republish || p.Strategy == topology.DeadLetterLoop || p.Sequenced && p.Counts == topology.CountsRequeues {
		// Retries do not requeue here, but deploys and replaced sessions do, and they raise d.Count without a crash. So
		// allow for some of those, but not within DeliveryHeadroom of the queue's limit.
		const ordinaryRequeues = 10
		return d.Count - min(ordinaryRequeues, max(0, p.NativeLimit-topology.DeliveryHeadroom))
	}
	return d.Count - int64(p.MaxRetries)
}

// spareDeliveries returns how many deliveries a message can lose, and still have all its retries within the broker's
// delivery limit.
func (p *Policy) spareDeliveries() int64 {
	lastCount := cmp.Or(p.DeliveryLimit, p.RedriveLimit, p.NativeLimit+1) - 1
	return max(0, lastCount-int64(p.MaxRetries))
}

// countsHandBack reports whether a message spends a retry if a session requeues it unhandled.
func (p *Policy) countsHandBack(s Session) bool {
	if p.Sequenced || p.NeverGivesUp {
		return false
	}
	if counter, ok := s.(RequeueCounter); ok {
		return p.reliesOnBroker() && counter.RequeueUsesRetry()
	}
	return p.Counts == topology.CountsDeliveries && p.Defers != topology.DefersByRequeue
}

// limitsRequeues reports whether even an unhandled requeue counts towards a message's delivery limit.
func (p *Policy) limitsRequeues(s Session) bool {
	counter, ok := s.(RequeueCounter)
	return p.NativeLimit > 0 && (p.Sequenced || !ok || counter.RequeueUsesRetry())
}

// requeuesFreely reports whether another instance can take a requeued message at once, and at no cost.
func (p *Policy) requeuesFreely(s Session) bool {
	isRestricted := p.Partitioned || p.Sequenced || p.Strategy == topology.BrokerDelayed
	return !isRestricted && !p.countsHandBack(s) && !p.limitsRequeues(s)
}

func clamp(count int64, limit int) int64 { return max(0, min(count, int64(limit))) }

// headerCount returns the retry count in the convention's header, or 0 if the header is malformed.
func (p *Policy) headerCount(headers map[string]any) int64 {
	for _, name := range append([]string{p.Headers.RetryCount}, p.Headers.RetryCountAlso...) {
		if value, ok := headers[name]; ok && name != "" {
			count, ok := topology.HeaderInteger(value)
			if !ok {
				return 0
			}
			return clamp(clamp(count, math.MaxInt32)-int64(p.Headers.RetryCountFrom), p.MaxRetries)
		}
	}
	return 0
}

// FirstSeen returns when a message first reached a consumer. It uses the convention's header if the strategy
// republishes, and falls back to the publisher's timestamp. It is zero without either.
func (p *Policy) FirstSeen(m *redeliver.Message) time.Time {
	if p.republishes() {
		return firstSeen(m, p.Headers.FirstSeen)
	}
	return firstSeen(m, "")
}

// RemainingDelay returns the rest of a requested delay that exceeds the longest hold queue, or 0 if the message is due.
func (p *Policy) RemainingDelay(m *redeliver.Message, now time.Time) time.Duration {
	if !p.republishes() || len(m.Headers) == 0 {
		return 0
	}
	ms, ok := topology.HeaderInteger(m.Headers[topology.HeaderNotBefore])
	if !ok || ms <= 0 || ms > now.Add(maxRequestedDelay+time.Hour).UnixMilli() {
		return 0
	}
	return max(0, time.UnixMilli(ms).Sub(now))
}

// delay returns how long a message with this retry count waits in the consumer. r in [0, 1) selects the jitter.
func (p *Policy) delay(retryCount int, r float64) time.Duration {
	switch {
	case p.Strategy == topology.BrokerDelayed:
		return p.brokerDelay(retryCount + 1)
	case len(p.Delays) == 0:
		return fallbackDeferDelay
	default:
		return topology.Jitter(p.Delays[topology.TierFor(retryCount, len(p.Delays))], p.Jitter, r)
	}
}

// brokerDelay is how long RabbitMQ 4.3 delays a message that came back
// deliveries times.
func (p *Policy) brokerDelay(deliveries int) time.Duration {
	if deliveries > 1 && p.DelayMin > p.DelayMax/time.Duration(deliveries) {
		return p.DelayMax
	}
	return min(p.DelayMin*time.Duration(max(1, deliveries)), p.DelayMax)
}

// holdShard returns the hold queue for a retry without a requested delay. ok is false if the message waits in place. If
// exceedsHold is true, the delay is too long to wait in place, so even a delay below HoldFrom uses its hold queue.
func (p *Policy) holdShard(retryCount int, messageID string, exceedsHold bool) (shard holdShard, ok bool) {
	if len(p.HoldTiers) == 0 {
		return holdShard{}, false
	}
	k := topology.TierFor(retryCount, len(p.HoldTiers))
	tier := p.HoldTiers[k]
	if len(tier) == 0 || p.Delays[k] < p.HoldFrom && !exceedsHold {
		return holdShard{}, false
	}
	return tier[rmqtopology.ShardOf(messageID, len(tier))], true
}

// nextHop returns the next hold queue for a message with the given remaining delay. The result last is true if the wait
// ends after that queue. It uses a tier's first shard, because only that shard has the tier's exact delay, and a
// requested delay must not end early.
func (p *Policy) nextHop(remaining time.Duration) (shard holdShard, last, ok bool) {
	if len(p.HoldTiers) == 0 {
		return holdShard{}, false, false
	}
	tier := p.HoldTiers[topology.NextHop(p.Delays, remaining)]
	if len(tier) == 0 {
		return holdShard{}, false, false
	}
	return tier[0], tier[0].delay >= remaining, true
}

// Polls reports whether messages come from long polls, which can still deliver for seconds after a session has stopped.
func (p *Policy) Polls() bool { return p.ReceiveBatch > 0 }
