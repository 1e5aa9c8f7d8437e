package rabbitmq

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// enoughDeliveries is a delivery limit that looks and replays do not use up.
	enoughDeliveries = 100_000
	// limitSince4 is the delivery limit of quorum queues that state none, since RabbitMQ 4.0.
	limitSince4 = 20
)

// ErrMayLose says that a queue may drop messages that are taken from it and given back, or that it has no room for.
var ErrMayLose = errors.New("may lose messages")

// Deliveries is what decides how often a queue delivers a message, as far as it is known.
type Deliveries struct {
	Queue Queue
	// Policies are those of its vhost, and Policy is the one that the broker says it applies.
	Policies []Policy
	Policy   string
	// Unstated: the manifest does not state the queue's type, so it counts as a quorum queue.
	Unstated bool
}

// DeliveriesOf is what the manifest alone knows.
func DeliveriesOf(q topology.ManifestQueue) Deliveries {
	return Deliveries{Queue: Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}, Unstated: q.Type == "" && q.Arguments != nil}
}

// Limit is the delivery limit on a version of RabbitMQ. 0 is a limit, and before 4.0 a negative one is that too.
func (d Deliveries) Limit(version string) (limit int64, limited bool) {
	if d.Queue.Type != Quorum && !d.Unstated {
		return 0, false
	}
	limit, stated := d.Queue.Settings()[ArgDeliveryLimit].(int64)
	for _, e := range d.Queue.Effects(d.Policies, d.Policy) {
		if n, err := strconv.ParseInt(e.Effective, 10, 64); e.Key == ArgDeliveryLimit && err == nil {
			limit, stated = n, true
			break
		}
	}
	switch {
	case strings.HasPrefix(version, "3."):
		return max(0, limit), stated
	case stated:
		return max(0, limit), limit >= 0
	default:
		return limitSince4, true
	}
}

// Check is [ErrMayLose] where the limit is so low that giving a message back may drop it.
func (d Deliveries) Check(version string) error {
	limit, limited := d.Limit(version)
	if !limited || limit >= enoughDeliveries {
		return nil
	}
	if d.Unstated {
		return fmt.Errorf("reading queue %q %w: the manifest does not state its type, and a quorum queue of RabbitMQ %s drops a message after %d deliveries by default. "+
			"A classic queue is safe, and so is a high delivery limit", d.Queue.Name, ErrMayLose, version, limit)
	}
	return fmt.Errorf("reading queue %q %w: on RabbitMQ %s this quorum queue drops a message after %d deliveries. Each requeue (after a peek, "+
		"a failed move or an interruption) counts, and so do deliveries from the work queue. "+
		"Raise the limit with a policy (definition {\"delivery-limit\":%d} for pattern %q), and remove any lower limit in the queue's arguments",
		d.Queue.Name, ErrMayLose, version, limit, failureQueueDeliveryLimit, "^"+regexp.QuoteMeta(d.Queue.Name)+"$")
}

// Warning describes how a dead-letter or parked queue drops messages at its delivery limit. It is "" for other queues,
// if the limit is high enough, or if the queue has a dead-letter exchange of its own.
func (d Deliveries) Warning(version string) string {
	q := d.Queue
	if !q.keepsFailures() || d.Check(version) == nil ||
		q.Settings()[ArgDeadLetterExchange] != nil || has(q.Effects(d.Policies, d.Policy), ArgDeadLetterExchange) {
		return ""
	}
	limit, _ := d.Limit(version)
	return fmt.Sprintf("The %s %q has a delivery limit of %d on RabbitMQ %s. "+
		"The broker drops a message that is requeued more often, and deliveries from the work queue can count too. "+
		"One inspection or consumer restart can therefore lose messages. "+
		"Raise the limit with a policy (definition {\"delivery-limit\":%d}, pattern %q), and remove any lower limit.",
		q.Role.Text(), q.Name, limit, version, failureQueueDeliveryLimit, exactly([]string{q.Name}))
}

// keepsFailures reports whether the queue is a dead-letter or parked queue.
func (q Queue) keepsFailures() bool {
	return q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked
}

// isHighLimit reports whether a delivery limit, in canonical JSON, is too high to be reached.
func isHighLimit(limit string) bool {
	n, err := strconv.ParseInt(limit, 10, 64)
	return err == nil && n >= enoughDeliveries
}
