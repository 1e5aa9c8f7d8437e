package rmqtopology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Queue is one queue of a topic. Every queue that this package computes is durable.
type Queue struct {
	Role topology.Role
	Name string
	Type topology.QueueType
	// Arguments are all declared arguments, including x-queue-type. They exclude the settings in Policy.
	Arguments topology.Arguments
	// Policy is the policy that the provider writes for this queue alone ([Queue.ViaPolicy]). It is nil if all
	// settings are arguments.
	Policy *Policy
	// Limits are the settings that come from the attributes of [LimitAttributes]. They are also in Arguments or Policy.
	Limits topology.Arguments
	// Delay is how long a message waits in a hold queue. It is 0 for other roles.
	Delay time.Duration
	// Tier and Shard are a hold queue's position in its ladder (the topic's hold queues, with one tier for each
	// delay), both from 0. Shard also numbers the work queues of a sequenced topic.
	Tier, Shard int
	// Custom is true if the queue follows no convention ([topology.Custom]). Policies may then decide any setting that
	// the queue does not state.
	Custom bool
}

// Exchange is one exchange. Every exchange that this package computes is durable.
type Exchange struct {
	Name string
	// Type is direct, or [ExchangeConsistentHash] for the exchange that spreads a sequenced topic over its shards.
	Type string
	// Shared is true if all topics of the vhost use the exchange. It is then never deleted.
	Shared bool
}

// Binding routes messages from an exchange to a queue or another exchange.
type Binding struct {
	Source      string
	Destination string
	// DestinationType is [BindingToQueue] or [BindingToExchange]; "" is a queue.
	DestinationType string
	RoutingKey      string
	Arguments       topology.Arguments
}

// ReturnsToWorkQueue reports whether some convention uses the binding to return messages from hold queues to the work
// queue. Such a binding is not meant for publishers.
func (b Binding) ReturnsToWorkQueue() bool {
	return b.Source != "" && slices.ContainsFunc(topology.Conventions(), func(c topology.Convention) bool {
		return schemeOf(c).returnExchange == b.Source
	})
}

// Objects are the exchanges, queues and bindings that must exist on the broker, in creation order. The work queue is
// the last queue, so that the queues for its failed and delayed messages already exist.
type Objects struct {
	Exchanges []Exchange
	Queues    []Queue
	Bindings  []Binding
}

// failureQueueDeliveryLimit lets a dead letter survive being peeked at and requeued. Without an explicit limit,
// RabbitMQ 4.x drops it after 20 requeues. With -1, RabbitMQ 3.10 drops it after one.
const failureQueueDeliveryLimit = 1_000_000

// Build validates the spec, and computes all objects of the topic in creation order.
func (s Spec) Build() (Objects, error) {
	if err := s.Validate(); err != nil {
		return Objects{}, err
	}
	work, err := s.workQueueObjects()
	if err != nil {
		return Objects{}, err
	}

	var all Objects
	if s.DeadLetterQueue != "" {
		all.add(s.failureQueue(topology.RoleDeadLetter, s.DeadLetterQueue))
	}
	if s.ParkedQueue != "" {
		all.add(s.failureQueue(topology.RoleParked, s.ParkedQueue))
	}
	all.add(s.ladder())
	if all, err = s.withExtra(all); err != nil {
		return Objects{}, err
	}

	all.add(work)
	return all, nil
}

// BuildWorkQueue validates the spec, and computes the objects that the topic resource owns: the work queue, the
// exchanges that it needs, and its bindings.
func (s Spec) BuildWorkQueue() (Objects, error) {
	if err := s.Validate(); err != nil {
		return Objects{}, err
	}
	return s.workQueueObjects()
}

// workQueueObjects is [Spec.workObjects] with the extra arguments and the limits.
func (s Spec) workQueueObjects() (Objects, error) {
	objects, err := s.withExtra(s.workObjects())
	if err != nil {
		return Objects{}, err
	}
	return objects.WithLimits(s.Convention, s.Limits)
}

// BuildLadder computes the hold queues of HoldDelays. Only the identity and the
// ladder's own fields are read.
func (s Spec) BuildLadder() (Objects, error) {
	if err := s.Identity.Validate(); err != nil {
		return Objects{}, err
	}
	if len(s.HoldDelays) == 0 {
		return Objects{}, fmt.Errorf("a hold ladder of topic %q has no delays; list at least one", s.Topic)
	}
	if err := s.ValidateLadder(); err != nil {
		return Objects{}, err
	}
	return s.withExtra(s.ladder())
}

// BuildDeadLetterQueue computes the dead-letter queue. If DeadLetterQueue is empty, the convention names it.
func (s Spec) BuildDeadLetterQueue() (Objects, error) {
	return s.buildFailureQueue(topology.RoleDeadLetter, cmp.Or(s.DeadLetterQueue, s.DeadLetterQueueName()))
}

// BuildParkedQueue computes the parked queue. If ParkedQueue is empty, the convention names it.
func (s Spec) BuildParkedQueue() (Objects, error) {
	if err := s.Identity.Validate(); err != nil {
		return Objects{}, err
	}
	if !s.Convention.HasParkedQueue() {
		return Objects{}, fmt.Errorf("the %s convention has no parked queue; remove it, and unreadable messages go to the dead-letter queue", s.Convention.OrDefault())
	}
	return s.buildFailureQueue(topology.RoleParked, cmp.Or(s.ParkedQueue, s.ParkedQueueName()))
}

func (s Spec) buildFailureQueue(role topology.Role, name string) (Objects, error) {
	if err := cmp.Or(s.Identity.Validate(), s.validateQueueType(), s.ValidateFailureQueue(role, name)); err != nil {
		return Objects{}, err
	}
	return s.withExtra(s.failureQueue(role, name))
}

// workObjects returns the work queue with its dead-letter route and its bindings.
func (s Spec) workObjects() Objects {
	scheme := schemeOf(s.Convention)
	args := topology.Arguments{ArgQueueType: string(s.queueType())}
	var out Objects
	if scheme.deadLetterExchange != nil && s.DeadLetterQueue != "" {
		exchange := scheme.deadLetterExchange(s.base())
		args[ArgDeadLetterExchange] = exchange
		args[ArgDeadLetterKey] = s.DeadLetterQueue
		if scheme.preventsLoss {
			args[ArgDeadLetterStrategy] = "at-least-once"
			args[ArgOverflow] = "reject-publish"
		}
		out.addExchange(scheme.exchange(exchange))
	}
	if limit := s.deliveryLimit(); limit > 0 {
		args[ArgDeliveryLimit] = int64(limit)
	}
	if s.Retry.StrategyOrDefault() == topology.BrokerDelayed {
		args[ArgDelayedRetryType] = "all"
		args[ArgDelayedRetryMin] = s.Retry.DelayMin.Milliseconds()
		args[ArgDelayedRetryMax] = s.Retry.DelayMax.Milliseconds()
	}
	if priority := s.maxPriority(); priority > 0 {
		args[ArgMaxPriority] = int64(priority)
	}
	if s.Sequenced {
		args[ArgSingleActiveConsumer] = true
	}
	work := Queue{
		Role: topology.RoleWork, Name: s.WorkQueueName(), Type: s.queueType(), Arguments: args, Custom: s.isCustom(),
	}
	if s.SequenceShards > 0 {
		out.add(s.shards(work))
	} else {
		out.Queues = []Queue{work}
	}
	if scheme.returnExchange != "" {
		// Expired messages leave their hold queue through this exchange. The binding returns them to the work queue.
		out.addExchange(scheme.exchange(scheme.returnExchange))
		out.Bindings = append(out.Bindings, bindQueue(scheme.returnExchange, s.WorkQueueName(), s.WorkQueueName()))
	}
	out.Bindings = append(out.Bindings, subtractBindings(s.bindings(), out.Bindings)...)
	return out
}

// bindings returns the configured bindings with their destinations filled in, sorted and without duplicates.
func (s Spec) bindings() []Binding {
	var out []Binding
	for _, b := range s.Bindings {
		b.Destination, b.DestinationType = s.WorkQueueName(), BindingToQueue
		if s.SequenceShards > 0 {
			b.Destination, b.DestinationType = s.SequenceExchangeName(), BindingToExchange
		}
		if normalised, err := topology.NormaliseArguments(b.Arguments); err == nil && len(normalised) > 0 {
			b.Arguments = normalised
		} else {
			b.Arguments = nil // refused by Validate, or empty
		}
		out = append(out, b)
	}
	slices.SortFunc(out, func(a, b Binding) int { return strings.Compare(a.Key(), b.Key()) })
	return slices.CompactFunc(out, func(a, b Binding) bool { return a.Key() == b.Key() })
}

// deliveryLimit is the work queue's x-delivery-limit; 0 is none.
func (s Spec) deliveryLimit() int {
	switch {
	case s.DeliveryLimit > 0 || s.queueType() != Quorum || !schemeOf(s.Convention).preventsLoss:
		return s.DeliveryLimit
	default:
		return topology.DefaultDeliveryLimit(s.Retry.MaxRetries)
	}
}

func (s Spec) ladder() Objects {
	if s.isCustom() {
		return s.customLadder()
	}
	scheme := schemeOf(s.Convention)
	var out Objects
	for tier, delay := range s.HoldDelays {
		for shard := range s.holdShards() {
			name, workQueue := s.holdQueueName(tier, delay, shard), s.WorkQueueName()
			if s.SequenceShards > 0 {
				workQueue = s.ShardQueueName(shard)
			}
			ttl := s.shardTTL(tier, shard)
			args := topology.Arguments{
				ArgQueueType:          string(scheme.holdType),
				ArgMessageTTL:         ttl,
				ArgDeadLetterExchange: scheme.returnExchange,
				ArgDeadLetterKey:      workQueue,
			}
			if scheme.preventsLoss {
				args[ArgDeadLetterStrategy] = "at-least-once"
				args[ArgOverflow] = "reject-publish"
			}
			out.Queues = append(out.Queues, Queue{
				Role: topology.RoleHold, Name: name, Type: scheme.holdType, Arguments: args,
				Delay: time.Duration(ttl) * time.Millisecond, Tier: tier, Shard: shard,
			})
			if scheme.holdExchange != nil {
				exchange := scheme.holdExchange(s.base())
				out.addExchange(scheme.exchange(exchange))
				out.Bindings = append(out.Bindings, bindQueue(exchange, name, name))
			}
		}
	}
	if len(out.Queues) > 0 && scheme.returnExchange != "" {
		out.addExchange(scheme.exchange(scheme.returnExchange))
	}
	return out
}

func (s Spec) failureQueue(role topology.Role, name string) Objects {
	if s.isCustom() { // only the queue's own resource knows its type and arguments
		return Objects{Queues: []Queue{{Role: role, Name: name, Arguments: topology.Arguments{}, Custom: true}}}
	}
	scheme := schemeOf(s.Convention)
	kind := cmp.Or(scheme.failureQueueType, s.queueType())
	args := topology.Arguments{ArgQueueType: string(kind)}
	if scheme.preventsLoss {
		args[ArgDeliveryLimit] = int64(failureQueueDeliveryLimit)
	}
	out := Objects{Queues: []Queue{{Role: role, Name: name, Type: kind, Arguments: args}}}
	if scheme.failureExchange != nil {
		exchange := scheme.failureExchange(s.base())
		out.addExchange(scheme.exchange(exchange))
		out.Bindings = append(out.Bindings, bindQueue(exchange, name, name))
	}
	return out
}

func (sc scheme) exchange(name string) Exchange {
	return Exchange{Name: name, Type: "direct", Shared: slices.Contains(sc.sharedExchanges, name)}
}

func bindQueue(exchange, queue, key string) Binding {
	return Binding{Source: exchange, Destination: queue, DestinationType: BindingToQueue, RoutingKey: key}
}

// add appends other's objects, without duplicating exchanges.
func (o *Objects) add(other Objects) {
	for _, e := range other.Exchanges {
		o.addExchange(e)
	}
	o.Queues = append(o.Queues, other.Queues...)
	o.Bindings = append(o.Bindings, other.Bindings...)
}

// addExchange adds an exchange unless it is a duplicate or the default exchange, which always exists.
func (o *Objects) addExchange(e Exchange) {
	if e.Name != "" && !slices.ContainsFunc(o.Exchanges, func(other Exchange) bool { return other.Name == e.Name }) {
		o.Exchanges = append(o.Exchanges, e)
	}
}

// withExtra adds [Spec].Extra to the queues of each role.
func (s Spec) withExtra(o Objects) (Objects, error) {
	for i, q := range o.Queues {
		extra, err := s.extraArguments(q.Role)
		if err != nil {
			return Objects{}, err
		}
		args := q.Arguments.Clone()
		for _, key := range slices.Sorted(maps.Keys(extra)) {
			computed, isComputed := args[key]
			if isComputed && topology.CanonicalJSON(computed) != topology.CanonicalJSON(extra[key]) {
				return Objects{}, topology.Attribute("extra_arguments").Errorf(
					"%q: the provider computes this argument of queue %q as %s; remove it, "+
						"and change the attribute that sets it%s",
					key, q.Name, topology.CanonicalJSON(computed), map[string]string{ArgQueueType: " (queue_type)", ArgMessageTTL: " (delays)"}[key])
			}
			args[key] = extra[key]
		}
		o.Queues[i].Arguments = args
	}
	return o, nil
}
