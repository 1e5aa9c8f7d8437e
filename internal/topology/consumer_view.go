package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// BoundsAmong lists the given settings that are set and not -1, for [Limits.Bounds].
func BoundsAmong(settings map[string]string, keys ...string) (bounds []string) {
	for _, key := range keys {
		if value := settings[key]; value != "" && value != "-1" {
			bounds = append(bounds, key+" = "+value)
		}
	}
	return bounds
}

// SameSubscription reports whether a consumer can change between two manifests without subscribing again. They may
// differ in delays and retry limits, and in settings that consumers do not act on.
func (b Brokers) SameSubscription(before, after Manifest) bool {
	subscriptionKey := func(m Manifest) string {
		v := b.consumerView(m)
		v.Retry, v.DeliveryLimit, v.Redeliveries = ManifestRetry{Strategy: m.Retry.Strategy}, 0, 0
		// With the DeadLetterLoop strategy, a consumer retries a message by rejecting it, and the work queue's
		// arguments route it to the hold queue. So compare the fingerprint, which covers those arguments.
		if m.Retry.Strategy == DeadLetterLoop {
			return fmt.Sprint(m.Fingerprint, v.settings())
		}
		return fmt.Sprint(m.Topic, m.Convention, v.sources(), v.settings())
	}
	return subscriptionKey(before) == subscriptionKey(after)
}

// Limits are the settings of a work queue that matter to consumers besides its [Capabilities].
type Limits struct {
	// Redeliveries is the maximum number of times that the queue redelivers a message. It applies only if Limited is
	// true.
	Redeliveries int64
	Limited      bool
	// Lease is how long a consumer asks the broker to hide a received message; 0 if the broker needs no lease.
	Lease time.Duration
	// Trims says that consumers delete acked messages from the stream.
	Trims bool
	// RejectsUnpublished says that consumers reject a dead letter that they cannot publish, unless the queue could drop
	// it.
	RejectsUnpublished bool
	// Bounds names the settings that limit the backlog while no consumer reads the queue, besides
	// [Capabilities.Retention].
	Bounds []string
	// Other has any further settings that consumers act on, in a comparable form.
	Other string
}

// consumerView combines a manifest with its broker's capabilities and limits.
type consumerView struct {
	Manifest
	Capabilities
	Limits
	// retired are the earlier queues that still exist.
	retired []target
}

func (b Brokers) consumerView(m Manifest) consumerView {
	capabilities := b.Capabilities(m, RoleWork)
	broker, _ := b.Find(m.Broker) // Capabilities found it
	return consumerView{Manifest: m, Capabilities: capabilities, Limits: broker.Limits(m)}
}

// problem is a way in which consumers fail. Its text is its kind with any names and figures.
type problem struct{ kind, text string }

type problems []problem

// without leaves out the kinds that others has.
func (ps problems) without(others problems) problems {
	return slices.DeleteFunc(slices.Clone(ps), func(p problem) bool {
		return slices.ContainsFunc(others, func(other problem) bool { return other.kind == p.kind })
	})
}

// problemsOn lists the problems that occur if consumers with this manifest run on another version of the topic's
// queues. The parameter live describes that version.
func (v consumerView) problemsOn(live consumerView) (found problems) {
	if !slices.Equal(v.sources(), live.sources()) {
		const wrongQueues = "consume from the wrong queues"
		return problems{{wrongQueues, wrongQueues}}
	}
	add := func(applies bool, kind, details string) {
		if applies {
			found = append(found, problem{kind, kind + details})
		}
	}

	// The queue's own dead-letter route takes a message that consumers cannot publish.
	needed := v
	if v.RejectsUnpublished && !v.DropsDeadLetters && !live.DropsDeadLetters {
		needed.Final = FinalBroker
	}

	var missing []string
	for _, t := range needed.targets() {
		if !slices.ContainsFunc(live.queues(), func(q target) bool { return q.route == t.route && q.delay >= t.delay }) {
			missing = append(missing, t.route.queue)
		}
	}
	add(len(missing) > 0, "publish to queues that the topic lacks", " or that have a shorter delay: "+QuotedList(missing))

	loses := func(s Strategy) bool { return v.Retry.Strategy == s && live.Retry.Strategy != s }
	add(loses(BrokerDelayed), "expect the broker to delay retries", ", and it does not")
	add(loses(DeadLetterLoop), "reject messages to retry them", ", and rejected messages no longer come back")

	retriesByRequeue := v.Counts == CountsRequeues && v.Sequence == nil && v.Retry.Strategy != Republish
	brokerCounts := v.Counts == CountsDeliveries || retriesByRequeue
	add(brokerCounts && live.Counts == CountsNothing, "expect the queue to count retries", ", and it does not")
	add(brokerCounts && live.Limited && live.Redeliveries < int64(v.Retry.MaxRetries), "expect too many retries",
		fmt.Sprintf(". They expect %d retries, and the queue allows %d", v.Retry.MaxRetries, live.Redeliveries))
	add(v.NativeDeadLetter && v.Final == FinalBroker && !live.NativeDeadLetter,
		"expect the queue to dead-letter failed messages", ", and it does not")

	add(live.MaxUnacked < v.MaxUnacked, "can hold messages beyond the consumer timeout",
		" of "+ShowDuration(time.Duration(live.Retry.ConsumerTimeout)))
	isShorter := live.Retention < v.Retention || v.Retention == 0
	add(live.Retention > 0 && isShorter, "can delay messages beyond the retention", " of "+ShowDuration(live.Retention))
	add(v.Trims && !live.Trims, "trim a stream that is managed elsewhere", "")
	return found
}

// settings returns all settings that consumers act on, in a comparable form. It leaves out bindings and most
// arguments.
func (v consumerView) settings() string {
	var redeliveryLimit int64 // consumers act on the limit only if every delivery counts
	if v.Counts == CountsDeliveries {
		redeliveryLimit = v.Redeliveries
	}
	// Ignore NativeLimit, the broker's own delivery limit: a change affects only messages that are about to reach that
	// limit.
	v.NativeLimit = 0
	return fmt.Sprint(CanonicalJSON(v.Retry), v.Headers, v.Capabilities, redeliveryLimit, v.Lease,
		v.Sequence != nil, v.targets(), v.deadLetter(), v.Trims, v.Other, v.WorkQueue.URL)
}

// route is the address of a queue.
type route struct{ queue, address, exchange, key string }

// target is a queue that consumers can publish to. Only hold queues have a delay.
type target struct {
	route route
	delay time.Duration
}

// sources identifies the queues that are consumed. An SQS queue has one ARN, but a URL for each endpoint.
func (v consumerView) sources() []string {
	sources := []string{v.Broker, v.VHost}
	for _, q := range v.WorkQueues() {
		sources = append(sources, q.Name, cmp.Or(q.ARN, q.URL))
		if s := q.Stream(); s != nil {
			stream, reader := s.Address()
			sources = append(sources, stream, reader)
		}
	}
	return sources
}

// queues are the topic's hold, dead-letter and parked queues.
func (v consumerView) queues() []target {
	return slices.Concat(v.holdQueues(), v.deadLetter(), targetOf(v.Parked), v.retired)
}

// failureQueuesReplacedIn returns the dead-letter and parked queues in whose place another view has other queues.
func (v consumerView) failureQueuesReplacedIn(next consumerView) (replaced []target) {
	for _, pair := range [][2]*ManifestTarget{{v.DeadLetter, next.DeadLetter}, {v.Parked, next.Parked}} {
		before, after := targetOf(pair[0]), targetOf(pair[1])
		if len(after) > 0 && !slices.Equal(before, after) {
			replaced = append(replaced, before...)
		}
	}
	return replaced
}

// targets are the queues that consumers publish to.
func (v consumerView) targets() []target {
	var targets []target
	if v.Retry.Strategy == Republish || v.Retry.Strategy == Hybrid {
		targets = v.holdQueues()
	}
	if v.Final == FinalPublish {
		targets = append(targets, v.deadLetter()...)
	}
	if v.Park == ParkPublish {
		targets = append(targets, targetOf(v.Parked)...)
	}
	return targets
}

// writeTargets lists the objects that consumers need write permission for: exchanges or, if the broker has none,
// queues.
func (v consumerView) writeTargets() []string {
	var writeTargets []string
	for _, t := range v.targets() {
		writeTargets = append(writeTargets, t.route.exchange+t.route.address)
	}
	slices.Sort(writeTargets)
	return slices.Compact(writeTargets)
}

func (v consumerView) holdQueues() []target {
	holdQueues := make([]target, len(v.HoldQueues))
	for i, q := range v.HoldQueues {
		to := v.HoldTarget(q)
		holdQueues[i] = target{route{queue: q.Name, exchange: to.Exchange, key: to.RoutingKey}, time.Duration(q.Delay)}
	}
	return holdQueues
}

func (v consumerView) deadLetter() []target { return targetOf(v.DeadLetter) }

func targetOf(t *ManifestTarget) []target {
	if t == nil {
		return nil
	}
	address := cmp.Or(t.ARN, t.URL)
	if s := t.Stream(); s != nil {
		address, _ = s.Address()
	}
	return []target{{route: route{t.Name, address, t.Exchange, t.RoutingKey}}}
}
