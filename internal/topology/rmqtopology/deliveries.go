package rmqtopology

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// safeDeliveryLimit is a delivery limit that peeks and replays do not exhaust.
const safeDeliveryLimit = 100_000

// ErrMayLose means that a queue may drop messages when they are requeued, or when it is full.
var ErrMayLose = errors.New("may lose messages")

// Deliveries has the known settings that decide a queue's delivery limit.
type Deliveries struct {
	// VHost is optional. If it is set, errors and warnings can include a complete rabbitmqctl command.
	VHost string
	Queue Queue
	// Policies are the vhost's policies. Policy names the policy that the broker reports for the queue.
	Policies []Policy
	Policy   string
	// Unstated is true if the manifest does not state the queue's type. The queue is then treated as a quorum queue.
	Unstated bool
	// AutoDelete is true if the broker is known to delete the queue when its last consumer leaves.
	AutoDelete bool
}

// DeliveriesOf returns the settings that the manifest states, without policies.
func DeliveriesOf(q topology.ManifestQueue) Deliveries {
	return Deliveries{Queue: Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}, Unstated: q.Type == "" && q.Arguments != nil}
}

// Limit returns the delivery limit on a RabbitMQ version. 0 is a real limit. Before 4.0, a negative limit acts as 0.
func (d Deliveries) Limit(version string) (limit int64, limited bool) {
	if d.Queue.Type != Quorum && !d.Unstated {
		return 0, false
	}
	declared, _ := d.Queue.Settings()[ArgDeliveryLimit].(int64)
	if declared < 0 && strings.HasPrefix(version, "3.") {
		return 0, true // no policy raises it
	}
	limit, hasLimit := d.Setting(ArgDeliveryLimit).(int64)
	switch {
	case strings.HasPrefix(version, "3."):
		return max(0, limit), hasLimit
	case hasLimit:
		return max(0, limit), limit >= 0
	default:
		return implicitDeliveryLimit, true
	}
}

// Check returns [ErrMayLose] if the limit is so low that a requeue may drop a message.
func (d Deliveries) Check(version string) error {
	limit, limited := d.Limit(version)
	if !limited || limit >= safeDeliveryLimit {
		return nil
	}
	if d.Unstated {
		return fmt.Errorf("reading queue %q %w: the manifest does not state its type, and a quorum queue of RabbitMQ %s drops a message after %d deliveries by default. "+
			"A classic queue is safe, and so is a high delivery limit", d.Queue.Name, ErrMayLose, version, limit)
	}
	return fmt.Errorf("reading queue %q %w: on RabbitMQ %s this quorum queue drops a message after %d deliveries. "+
		"Each requeue (after a peek, a failed move or an interruption) counts, and so do deliveries from the work queue. %s",
		d.Queue.Name, ErrMayLose, version, limit, d.advice(version))
}

// Setting returns the value of an argument under the policies, or nil.
func (d Deliveries) Setting(key string) any {
	return d.Queue.EffectiveSettings(d.Policies, d.Policy)[key]
}

// DeadLetters reports whether the queue has a dead-letter exchange of its own.
func (d Deliveries) DeadLetters() bool { return d.Setting(ArgDeadLetterExchange) != nil }

// DropsFailures reports whether a dead-letter or parked queue drops messages at a low delivery limit.
func (d Deliveries) DropsFailures(version string) bool {
	return d.Queue.isFailureQueue() && d.Check(version) != nil && !d.DeadLetters()
}

// RuleDeliveryLimit is the rule of [Deliveries.Hazards].
const RuleDeliveryLimit = "delivery_limit"

// Hazards describes a queue of which [Deliveries.DropsFailures] is true.
func (d Deliveries) Hazards(version string) []topology.Finding {
	if !d.DropsFailures(version) {
		return nil
	}

	cause := "RabbitMQ's default"
	if d.Queue.Settings()[ArgDeliveryLimit] != nil {
		cause = "its own setting"
	}
	for _, e := range d.Queue.Effects(d.Policies, d.Policy) {
		if e.Key == ArgDeliveryLimit {
			cause = e.Policy.String()
		}
	}

	q := d.Queue
	limit, _ := d.Limit(version)
	return []topology.Finding{{
		Rule: RuleDeliveryLimit, Loss: topology.LossPossible,
		Object: q.Name, Related: []string{exactPattern([]string{q.Name})},
		Title: "The queue drops messages at its delivery limit: " + cause,
		Effect: "The broker drops a message that is requeued too often, and deliveries from the work queue can count " +
			"too. One peek in the management UI or one consumer restart can therefore lose messages.",
		Cause: fmt.Sprintf("The %s %q has a delivery limit of %d on RabbitMQ %s.", q.Role.Text(), q.Name, limit, version),
		Fix:   d.advice(version) + ".",
	}}
}

// CheckNew refuses to create a dead-letter or parked queue that would keep RabbitMQ's default delivery limit.
func (d Deliveries) CheckNew(version string) error {
	if !d.DropsFailures(version) || d.Setting(ArgDeliveryLimit) != nil {
		return nil
	}

	return fmt.Errorf("one peek can delete the messages in the %s %q. RabbitMQ %s gives a quorum queue a delivery limit "+
		"of %d, and deliveries from the work queue can count too. There are two fixes.\nSet extra_arguments = { %q = %d }. "+
		"An application that declares the queue must then declare that argument too.\n%s",
		d.Queue.Role.Text(), d.Queue.Name, version, implicitDeliveryLimit, ArgDeliveryLimit, failureQueueDeliveryLimit,
		d.advice(version))
}

// advice says how to raise a low limit. The lowest of the argument, the policy and the operator policy applies.
// Only one policy applies to a queue, so a new policy must outrank the current policy and repeat its settings.
func (d Deliveries) advice(version string) string {
	const key = "delivery-limit"
	isLow := func(value any) bool {
		n, hasLimit := value.(int64)
		return hasLimit && n < safeDeliveryLimit && (n >= 0 || strings.HasPrefix(version, "3."))
	}
	if isLow(d.Queue.Arguments[ArgDeliveryLimit]) {
		return fmt.Sprintf("Recreate the queue with %s = %d, because a policy cannot raise that argument",
			ArgDeliveryLimit, failureQueueDeliveryLimit)
	}

	// A policy for limits copies the new policy. If that repeated the limits, they would outlive their attributes.
	hasLiveLimits := d.Queue.Policy == nil && d.Queue.LiveLimits(topology.Custom, d.Policies) != nil
	nextStep := ""
	if d.Queue.HasPolicyForLimits() || hasLiveLimits {
		d.Policies = d.Queue.withoutOwnPolicy(d.Policies)
		d.Policy = ""
		nextStep = ", and run terraform apply, which copies it into the queue's own policy"
	}

	definition, priority := topology.Arguments{}, 0
	for _, p := range d.Queue.Policies(d.Policies, d.Policy) {
		if !p.Operator {
			maps.Copy(definition, p.Definition)
			priority = max(0, p.Priority+1)
		} else if isLow(p.Definition[key]) {
			return fmt.Sprintf("Set %s to %d in %s", key, failureQueueDeliveryLimit, p)
		}
	}
	definition[key] = int64(failureQueueDeliveryLimit)
	pattern, settings := shellQuote(exactPattern([]string{d.Queue.Name})), shellQuote(topology.CanonicalJSON(definition))
	if d.VHost == "" {
		return fmt.Sprintf("Raise the limit with a policy (pattern %s, definition %s)%s", pattern, settings, nextStep)
	}
	return fmt.Sprintf("Raise the limit with a policy (rabbitmqctl set_policy -p %s --apply-to queues --priority %d %s %s %s)",
		shellQuote(d.VHost), priority, shellQuote(key+"-"+d.Queue.Name), pattern, settings) + nextStep
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// isFailureQueue reports whether the queue is a dead-letter or parked queue.
func (q Queue) isFailureQueue() bool {
	return q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked
}
