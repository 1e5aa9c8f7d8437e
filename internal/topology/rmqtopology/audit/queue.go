package audit

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// queue is a queue with the facts that the rules need.
type queue struct {
	definitions.Queue
	// settings are its arguments under the vhost's policies.
	settings topology.Arguments
	// route is the dead-letter route. It is valid if hasRoute is true.
	route    routes.Route
	hasRoute bool
	// ttl is in milliseconds, and valid if hasTTL is true.
	ttl    int64
	hasTTL bool
	hints  definitions.Hints

	traceResult

	isHold, isDLQ bool
	// lossySource is a queue that dead-letters to this queue with the at-most-once strategy, or nil.
	lossySource *queue
}

func (v *vhost) newQueue(definition definitions.Queue) *queue {
	q := &queue{Queue: definition, hints: definitions.HintsOf(definition.Name)}
	if q.isStream() {
		return q // a stream does not dead-letter, and its consumers remove nothing
	}
	q.settings = v.routes.Settings(q.Topology(), q.Policy)
	q.route, q.hasRoute = routes.RouteOf(q.settings)
	q.ttl, q.hasTTL = q.settings[rmqtopology.ArgMessageTTL].(int64)
	return q
}

func (q *queue) String() string { return fmt.Sprintf("queue %q", q.Name) }

func (q *queue) isStream() bool { return q.Type == "stream" }

func (q *queue) isConsumed() bool { return q.Consumers != nil && *q.Consumers > 0 }

// forwardsAfterDelay reports whether the queue passes messages on after a delay. Publishers can set the delay on
// each message.
func (q *queue) forwardsAfterDelay() bool { return q.hasRoute && (q.hasTTL || q.hints.Hold) }

// atLeastOnce reports whether the queue keeps a dead letter until a target accepts it.
func (q *queue) atLeastOnce() bool {
	return q.Type == rmqtopology.Quorum && q.settings[rmqtopology.ArgDeadLetterStrategy] == "at-least-once" && q.settings[rmqtopology.ArgOverflow] == "reject-publish"
}

// unroutableOutcome says what happens to dead letters that no queue accepts.
func (q *queue) unroutableOutcome() string {
	if q.atLeastOnce() {
		return "stuck"
	}
	return "discarded"
}

// capacity is the queue's length limit under the vhost's policies.
func (q *queue) capacity() rmqtopology.Capacity {
	return rmqtopology.Queue{Type: q.Type, Arguments: q.settings}.Capacity(nil)
}

// withRole returns the queue with its inferred role.
func (q *queue) withRole() rmqtopology.Queue {
	role := topology.RoleWork
	switch {
	case q.isHold:
		role = topology.RoleHold
	case q.isDLQ:
		role = topology.RoleDeadLetter
	}
	return rmqtopology.Queue{Role: role, Name: q.Name}
}

// isTemporary reports whether the queue lives only as long as a client uses it.
func (q *queue) isTemporary() bool { return q.Exclusive || q.AutoDelete }

// findHoldQueues sets isHold on the queues in which retries wait. A TTL and a dead-letter exchange do not make a
// hold queue, because work queues have them too. The queue also needs a typical hold queue name, or a loop that
// returns dead letters to their source.
func (v *vhost) findHoldQueues() {
	for _, q := range v.queues {
		// A consumed queue that does not pass its messages on for another attempt is a work queue, whatever its name.
		isWorkQueue := q.isConsumed() && (!q.hasRoute || slices.ContainsFunc(q.targets, func(t *queue) bool {
			return t.hints.Failure
		}))
		q.isHold = q.isHold || q.hints.Hold && q.hasTTL && !isWorkQueue
		if q.hints.Hold || q.hints.Failure {
			continue
		}
		// The field q.loop lists the queues through which q's dead letters return to q. Such a queue is a hold queue if
		// its messages expire sooner than q's, or if it has neither a TTL nor consumers.
		for _, step := range q.loop {
			switch {
			case step == q:
			case step.hasTTL:
				step.isHold = step.isHold || !q.hasTTL || step.ttl < q.ttl
			default:
				step.isHold = step.isHold || !step.isConsumed()
			}
		}
	}
}

// findDeadLetterQueues sets isDLQ for the targets of work queues, and for queues with a typical dead-letter queue
// name.
func (v *vhost) findDeadLetterQueues() {
	// A word such as "error" (the hint Exit) also occurs in the names of ordinary events. It marks a dead-letter queue
	// only if a queue without such a word has the same stem, or base name, as "mail" and "mail-error" do.
	stems := map[string]bool{}
	for _, q := range v.queues {
		stems[q.hints.Stem] = stems[q.hints.Stem] || !q.hints.Exit
	}
	for _, q := range v.queues {
		q.isDLQ = q.isDLQ || !q.isHold && (q.hints.Failure || q.hints.Exit && stems[q.hints.Stem] && !q.isTemporary())
		if q.isHold || q.hints.Hold && !q.isConsumed() || q.hints.Failure {
			continue // its dead letters return to a work queue
		}
		for _, target := range q.targets {
			// A temporary queue beside another target only monitors dead letters.
			if target.isHold || slices.Contains(q.loop, target) || target.isTemporary() && len(q.targets) > 1 {
				continue
			}
			target.isDLQ = true
			if target.lossySource == nil && !q.atLeastOnce() {
				target.lossySource = q
			}
		}
	}
}
