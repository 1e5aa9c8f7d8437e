package rmqtopology

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// CustomQueue is a hold, dead-letter or parked queue of the convention [topology.Custom], which implies no names or
// arguments. It belongs to no topic, so topics can share it. It has the arguments and bindings that it states, and no
// exchanges.
type CustomQueue struct {
	Role        topology.Role
	VHost, Name string
	// Type is [Classic] if empty.
	Type topology.QueueType
	// Delay is a hold queue's x-message-ttl.
	Delay     time.Duration
	Arguments topology.Arguments
	// Bindings need no destination.
	Bindings []Binding
}

// Build computes the queue and its bindings.
func (c CustomQueue) Build() (Objects, error) {
	if c.Name == "" {
		return Objects{}, fmt.Errorf("the %s has no name, and the %s convention derives none; set name", c.Role.Text(), topology.Custom)
	}
	s := Spec{
		Identity:  Identity{Topic: c.Name, VHost: c.VHost, Convention: topology.Custom},
		QueueType: c.Type, Bindings: c.Bindings, Extra: map[topology.Role]topology.Arguments{c.Role: c.Arguments},
	}
	q := Queue{Role: c.Role, Name: c.Name, Type: s.queueType(), Arguments: topology.Arguments{ArgQueueType: string(s.queueType())}, Custom: true}
	var delayErr error
	if c.Role == topology.RoleHold {
		q.Delay, q.Arguments[ArgMessageTTL] = c.Delay, c.Delay.Milliseconds()
		delayErr = topology.Custom.ValidateDelays([]time.Duration{c.Delay})
	}
	if err := errors.Join(s.Identity.Validate(), s.validateQueueType(), s.validateBindings(), delayErr); err != nil {
		return Objects{}, err
	}
	return s.withExtra(Objects{Queues: []Queue{q}, Bindings: s.bindings()})
}

func (id Identity) isCustom() bool { return id.Convention == topology.Custom }

// withCustomHolds returns the spec with one tier for each hold queue, whatever their names are.
func (s Spec) withCustomHolds(refs []HoldRef) (Spec, error) {
	s.customHolds = refs
	for i, ref := range refs {
		if err := ValidateName("hold queue", ref.Name); err != nil {
			return Spec{}, err
		}
		switch {
		case ref.Shard != 0:
			return Spec{}, fmt.Errorf("hold queue %d (%q) has a shard, and the %s convention has none; leave shard out", i+1, ref.Name, topology.Custom)
		case slices.ContainsFunc(refs[:i], func(other HoldRef) bool { return other.Name == ref.Name }):
			return Spec{}, fmt.Errorf("hold queue %d (%q) is listed twice; list it once", i+1, ref.Name)
		case slices.Contains([]string{s.Topic, s.DeadLetterQueue, s.ParkedQueue}, ref.Name):
			return Spec{}, fmt.Errorf("hold queue %d (%q) is also the work, dead-letter or parked queue of topic %q; use a queue of its own", i+1, ref.Name, s.Topic)
		}
		s.HoldDelays = append(s.HoldDelays, ref.Delay)
	}
	return s, nil
}

// customLadder returns a custom topic's hold queues, with only their names and delays. Their own resources know their
// types and other arguments.
func (s Spec) customLadder() Objects {
	var out Objects
	for tier, ref := range s.customHolds {
		out.Queues = append(out.Queues, Queue{
			Role: topology.RoleHold, Name: ref.Name, Arguments: topology.Arguments{ArgMessageTTL: ref.Delay.Milliseconds()},
			Delay: ref.Delay, Tier: tier, Custom: true,
		})
	}
	return out
}

// validateLoop checks that the topic has the queues and the route that dead_letter_loop needs.
func (s Spec) validateLoop() error {
	switch {
	case !s.isCustom():
		return fmt.Errorf("retry strategy %q needs a work queue that dead-letters to a hold queue, and the %s convention has none; set convention = %q, or use %q",
			topology.DeadLetterLoop, s.Convention.OrDefault(), topology.Custom, topology.Republish)
	case len(s.HoldDelays) != 1:
		return fmt.Errorf("retry strategy %q waits in one hold queue, and topic %q has %d; set hold_queues to the queue that the work queue dead-letters to",
			topology.DeadLetterLoop, s.Topic, len(s.HoldDelays))
	case s.customHolds[0].Route != nil:
		return fmt.Errorf("hold queue %q has an exchange or a routing key, and retry strategy %q "+
			"takes the work queue's dead-letter route; leave them out",
			s.customHolds[0].Name, topology.DeadLetterLoop)
	}
	return nil
}

// RejectsTo names the queue that a message must reach when a consumer rejects it; "" if consumers rely on none.
func RejectsTo(m topology.Manifest) string {
	switch {
	case m.Retry.Strategy == topology.DeadLetterLoop:
		return m.HoldQueues[0].Name
	case m.DeadLetter != nil && m.Final == topology.FinalBroker:
		return m.DeadLetter.Name
	default:
		return ""
	}
}

// RejectTarget returns the destination for a consumer that imitates a reject: it publishes the message along the work
// queue's dead-letter route, to the queue of [RejectsTo], and waits for the confirm. Consumers do so for retries with
// the dead_letter_loop strategy, and for dead letters that the broker would drop if they were unroutable. In other
// cases the result is nil, unless consumers publish every dead letter and a reject would reach the same queue. If
// [RejectsByKey] is true, each message's own routing key replaces the target's.
//
// If a policy sets the route, the manifest does not name it. Retries then use the default exchange. For dead letters
// the result is then nil, so consumers reject them: publishing directly to the dead-letter queue would miss any other
// queues on the policy's route.
func RejectTarget(m topology.Manifest) *topology.ManifestTarget {
	exchange, hasExchange := m.WorkQueue.Arguments[ArgDeadLetterExchange].(string)
	var target topology.ManifestTarget
	switch {
	case rejectsUnpublished(m):
		return m.DeadLetter
	case m.Retry.Strategy == topology.DeadLetterLoop:
		target = *m.HoldTarget(m.HoldQueues[0])
	case RejectsTo(m) != "" && hasExchange && m.WorkQueue.Arguments[ArgDeadLetterStrategy] != "at-least-once":
		target = *m.DeadLetter
	default:
		return nil
	}
	target.Exchange = exchange
	if !hasExchange {
		target.RoutingKey = target.Name
	} else if key, hasKey := m.WorkQueue.Arguments[ArgDeadLetterKey].(string); hasKey {
		target.RoutingKey = key
	}
	return &target
}

// RejectFallback returns the manifest's own route to the dead-letter queue, if [RejectTarget] takes another. Otherwise
// it returns nil. A retry of dead_letter_loop has no such route: the hold queue may need its key to send it back.
func RejectFallback(m topology.Manifest) *topology.ManifestTarget {
	target := RejectTarget(m)
	if target == nil || m.Retry.Strategy == topology.DeadLetterLoop {
		return nil
	}

	isSameRoute := target.Exchange == m.DeadLetter.Exchange && target.RoutingKey == m.DeadLetter.RoutingKey
	if isSameRoute && !RejectsByKey(m) {
		return nil
	}
	return m.DeadLetter
}

// RejectsByKey reports whether a rejected message may be routed by the key that it was published with.
func RejectsByKey(m topology.Manifest) bool {
	return m.Convention == topology.Custom && RejectsTo(m) != "" && m.WorkQueue.Arguments[ArgDeadLetterKey] == nil
}

// WithExampleHolds returns the spec with one hold queue for each delay. It makes up their names under [topology.Custom].
func (s Spec) WithExampleHolds(delays []time.Duration) Spec {
	s.HoldDelays, s.customHolds = delays, nil
	if s.isCustom() {
		for i, delay := range delays {
			s.customHolds = append(s.customHolds, HoldRef{Name: fmt.Sprintf("%s.wait.%d", s.Topic, i+1), Delay: delay})
		}
	}
	return s
}

// DeadLettersWithoutReject reports whether a queue can dead-letter a message that no consumer rejected.
func DeadLettersWithoutReject(kind topology.QueueType, settings topology.Arguments) bool {
	return kind == Quorum || settings[ArgMessageTTL] != nil || settings[ArgMaxLength] != nil || settings[ArgMaxLengthBytes] != nil
}
