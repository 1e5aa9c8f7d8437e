package consumer

import (
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// deferWithoutDelays is how long a deferred message waits under a policy that
// has no delays, which is only possible with max_retries = 0.
const deferWithoutDelays = time.Second

// maxNotBefore bounds a delay that is asked for, and how far ahead the time may be
// that a message waits for: a header that says more was not written by a consumer.
const maxNotBefore = 366 * 24 * time.Hour

// Policy is what a topic's manifest and the consumer's configuration say about
// settling messages. It does not change.
type Policy struct {
	// Capabilities are the broker's.
	topology.Capabilities
	// Strategy says where a message waits; "" is in_place.
	Strategy topology.Strategy
	// Queue is the work queue, whose rejections x-death counts under dead_letter_loop.
	Queue string
	// MaxRetries is the number of Retry outcomes that are honoured.
	MaxRetries int
	// Delays are the tiers, shortest first. Under broker_delayed, which has none, the broker waits DelayMin for every
	// retry, up to DelayMax.
	Delays             []time.Duration
	DelayMin, DelayMax time.Duration
	// Holds are the hold queues of each tier; empty where nothing is republished.
	Holds []holdTier
	// Rejects is where a confirmed copy goes in place of a reject: a retry under dead_letter_loop, and otherwise a dead
	// letter that the broker could drop. It is nil if rejects need no copy.
	Rejects *topology.ManifestTarget
	// HoldFrom is the shortest delay that waits in a hold queue, where there are any: 0 is all of them.
	HoldFrom time.Duration
	// Jitter is the factor by which the tiers' delays vary both ways, where they are waited in the consumer.
	Jitter float64
	// GiveUpAfter is the age at which a message is retried no more; 0 is never.
	GiveUpAfter time.Duration
	// Sequenced says that the messages of a key stay in order: a retry is handed to a handler of this process, since a
	// requeue would put it behind successors that were already delivered.
	Sequenced bool
	// NeverGivesUp says that whatever is not acknowledged comes back: a message of a dead-letter queue has nowhere else to
	// go. See [DeadPolicy].
	NeverGivesUp bool
	// Requeues says that the dead-letter queue drops no message that is requeued time and again.
	Requeues bool
	// DeadLetter is where messages go that failed for good; nil discards them.
	DeadLetter *topology.ManifestTarget
	// PublishFinal says that such a message is published there.
	PublishFinal bool
	// Parked is where messages are published that nobody could read; nil treats them as failed for good.
	Parked *topology.ManifestTarget
	// Headers are where the convention keeps a message's history. They are read and written where messages are republished.
	Headers topology.Headers
	// digest identifies the manifest.
	digest string
}

// holdTier are the hold queues of one tier.
type holdTier []holdShard

// holdShard is a hold queue and its delay.
type holdShard struct {
	delay  time.Duration
	target *topology.ManifestTarget
}

// NewPolicy derives the policy.
func NewPolicy(m topology.Manifest, can topology.Capabilities, cfg redeliver.Config) Policy {
	p := Policy{
		Capabilities: can,
		Strategy:     m.Retry.Strategy,
		Queue:        m.WorkQueue.Name,
		MaxRetries:   cfg.EffectiveMaxRetries(m.Retry.MaxRetries),
		Delays:       make([]time.Duration, len(m.Retry.Delays)),
		DelayMin:     time.Duration(m.Retry.DelayMin),
		DelayMax:     time.Duration(m.Retry.DelayMax),
		Jitter:       m.Retry.Jitter,
		GiveUpAfter:  time.Duration(m.Retry.GiveUpAfter),
		Rejects:      rmqtopology.RejectTarget(m),
		DeadLetter:   m.DeadLetter,
		PublishFinal: m.Final == topology.FinalPublish,
		Sequenced:    m.Sequence != nil,
		Headers:      m.Headers,
	}
	for i, delay := range m.Retry.Delays {
		p.Delays[i] = time.Duration(delay)
	}
	if m.Park == topology.ParkPublish {
		p.Parked = m.Parked
	}
	if p.republishes() {
		p.Holds = holdTiers(m)
		p.HoldFrom = time.Duration(m.Retry.HoldFrom)
	}
	return p
}

// deadPauses bound the pauses before a message of a dead-letter queue is handed
// out again.
const (
	deadPauseFirst = time.Second
	deadPauseLast  = 5 * time.Minute
	// othersTier is the first pause of a message that is another topic's: half a minute.
	othersTier = 5
)

// DeadPolicy is the policy of a consumer of a dead-letter or parked queue. A
// message that was not dealt with is handed out again here, after pauses that
// double, and goes back to the broker when the consumer timeout is near: given
// back at once, it would spend the queue's delivery limit in no time.
// If the broker can delay a requeued message, it waits there.
func DeadPolicy(m topology.Manifest, can topology.Capabilities) Policy {
	p := Policy{Capabilities: can, NeverGivesUp: true, MaxRetries: math.MaxInt32, Jitter: topology.DefaultJitter, Headers: m.Headers}
	if m.DeadLetter != nil && !can.Journals {
		p.Requeues = rmqtopology.DeliveriesOf(m.DeadLetter.ManifestQueue).Check("4") == nil
	}
	for pause := deadPauseFirst; pause < deadPauseLast; pause *= 2 {
		p.Delays = append(p.Delays, pause)
	}
	p.Delays = append(p.Delays, deadPauseLast)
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
	return a.Fate == FateDeadLettered && a.Target == p.Rejects
}

// Targets are the queues that messages may be published to: none under most
// manifests.
func (p *Policy) Targets() []*topology.ManifestTarget {
	var targets []*topology.ManifestTarget
	for _, tier := range p.Holds {
		for _, shard := range tier {
			targets = append(targets, shard.target)
		}
	}
	if p.Rejects != nil {
		targets = append(targets, p.Rejects)
	}
	if p.PublishFinal && p.DeadLetter != nil {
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
	// In a sequenced topic retries happen here, and what the broker counts as requeued are sessions that ended. If it counts
	// every delivery, it also dead-letters by that count, and the handler has to know it.
	counted := p.Counts == topology.CountsDeliveries || p.Counts == topology.CountsRequeues && !p.Sequenced
	if counted && p.Strategy != topology.Republish {
		count += clamp(d.Count, p.MaxRetries) // each is bounded, so that the sum cannot overflow
	}
	return int(clamp(max(count, int64(d.Retries)), p.MaxRetries))
}

// losses returns how many of a message's deliveries have certainly ended without an outcome.
func (p *Policy) losses(d *Delivery) int64 {
	if p.Journals {
		return d.Count
	}
	if p.Strategy == topology.Republish || p.Strategy == topology.DeadLetterLoop || p.Sequenced && p.Counts == topology.CountsRequeues {
		// No retry is a requeue, but deploys and renewals are. So only the deliveries near the limit are evidence.
		return d.Count - max(0, p.NativeLimit-topology.DeliveryHeadroom)
	}
	return d.Count - int64(p.MaxRetries)
}

// countsHandBack reports whether a message spends a retry if a session requeues it unhandled.
func (p *Policy) countsHandBack(s Session) bool {
	if p.Sequenced || p.NeverGivesUp {
		return false
	}
	if counter, ok := s.(Counter); ok {
		return p.trustsBroker() && counter.CountsHandBack()
	}
	return p.Counts == topology.CountsDeliveries && p.Defers != topology.DefersByHandBack
}

// limitsRequeues reports whether even an unhandled requeue counts towards a message's delivery limit.
func (p *Policy) limitsRequeues(s Session) bool {
	counter, ok := s.(Counter)
	return p.NativeLimit > 0 && (p.Sequenced || !ok || counter.CountsHandBack())
}

// requeuesFreely reports whether another instance can take a requeued message at once, and at no cost.
func (p *Policy) requeuesFreely(s Session) bool {
	isBound := p.Journals || p.Sequenced || p.Strategy == topology.BrokerDelayed
	return !isBound && !p.countsHandBack(s) && !p.limitsRequeues(s)
}

func clamp(count int64, most int) int64 { return max(0, min(count, int64(most))) }

// headerCount is what the convention's header says; a malformed one is 0.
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

// FirstSeen is when a message first came to a consumer: the convention's
// header, where messages are republished, or the publisher's timestamp; zero
// where neither says.
func (p *Policy) FirstSeen(m *redeliver.Message) time.Time {
	if p.republishes() {
		return firstSeen(m, p.Headers.FirstSeen)
	}
	return firstSeen(m, "")
}

// Remaining is how much longer a message waits that asked for a delay longer
// than every hold queue's; 0 where it may be handed out.
func (p *Policy) Remaining(m *redeliver.Message, now time.Time) time.Duration {
	if !p.republishes() || len(m.Headers) == 0 {
		return 0
	}
	ms, ok := topology.HeaderInteger(m.Headers[topology.HeaderNotBefore])
	if !ok || ms <= 0 || ms > now.Add(maxNotBefore+time.Hour).UnixMilli() {
		return 0
	}
	return max(0, time.UnixMilli(ms).Sub(now))
}

// delay is the delay of the tier for a retry count where it is waited in the
// consumer. r in [0, 1) places it within the jitter.
func (p *Policy) delay(retryCount int, r float64) time.Duration {
	switch {
	case p.Strategy == topology.BrokerDelayed:
		return p.brokerDelay(retryCount + 1)
	case len(p.Delays) == 0:
		return deferWithoutDelays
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

// holdShard is the hold queue in which a message of a retry count waits that
// asks for no delay of its own; ok is false where it waits in place. One that
// has no room to wait in place waits in a hold queue in any case.
func (p *Policy) holdShard(retryCount int, messageID string, noRoom bool) (shard holdShard, ok bool) {
	if len(p.Holds) == 0 {
		return holdShard{}, false
	}
	k := topology.TierFor(retryCount, len(p.Holds))
	tier := p.Holds[k]
	if len(tier) == 0 || p.Delays[k] < p.HoldFrom && !noRoom {
		return holdShard{}, false
	}
	return tier[rmqtopology.ShardOf(messageID, len(tier))], true
}

// hop is the hold queue in which a message waits next that has to wait for
// remaining; the wait is over after it where last. Only a tier's first shard
// has the tier's very delay, and no delay that was asked for ends early.
func (p *Policy) hop(remaining time.Duration) (shard holdShard, last, ok bool) {
	if len(p.Holds) == 0 {
		return holdShard{}, false, false
	}
	tier := p.Holds[topology.NextHop(p.Delays, remaining)]
	if len(tier) == 0 {
		return holdShard{}, false, false
	}
	return tier[0], tier[0].delay >= remaining, true
}

// Polls reports whether messages come from long polls, which can still deliver for seconds after a session has stopped.
func (p *Policy) Polls() bool { return p.ReceiveBatch > 0 }
