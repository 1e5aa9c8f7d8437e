package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

func (v *vhost) checkRoute(q *queue) {
	if key := v.findUnroutableKey(q); key != nil {
		severity, cause, fix := v.explainUnroutable(q, *key)
		v.report(RuleUnroutable, severity, q.Name,
			fmt.Sprintf("Dead letters of %s are %s, because %s.", q, q.unroutableOutcome(), cause), fix)
	}
}

// findUnroutableKey returns a key with which the queue's dead letters reach no queue, or nil.
func (v *vhost) findUnroutableKey(q *queue) *routes.Key {
	switch {
	case q.unroutableKey == nil, q.receivesDeadLetters && (q.isHold || q.isDLQ):
		// Use the key of messages that other queues dead-letter to q. A hold or dead-letter queue gets its messages
		// that way, so the keys that publishers could use do not matter.
		return q.unroutableForwardedKey
	case q.hints.Hold && q.unroutableKey.IsWildcard && !v.routes.DeadLetters(q.Name, q.route).IsEmpty():
		// Ignore q.unroutableKey, which is only a made-up key that matches a wildcard binding. Consumers publish to a
		// hold queue with the message's original key, which routes back to the work queue.
		return q.unroutableForwardedKey
	}
	return q.unroutableKey
}

// explainUnroutable says why dead letters with a key reach no queue. It is a warning if publishers may never use
// the key.
func (v *vhost) explainUnroutable(q *queue, key routes.Key) (severity topology.Severity, cause, fix string) {
	exchange := q.route.Exchange
	switch {
	case !v.routes.Exists(exchange):
		return topology.SeverityError, fmt.Sprintf("its dead-letter exchange %q does not exist", exchange),
			fmt.Sprintf("Declare exchange %q and bind a queue to it.", exchange)
	case key.IsWildcard && v.routes.DeadLetters(q.Name, q.route).IsEmpty():
		return topology.SeverityError, fmt.Sprintf("its dead-letter exchange %q routes to no queue", exchange),
			fmt.Sprintf("Bind a queue to exchange %q.", exchange)
	case key.IsWildcard:
		return topology.SeverityWarning, fmt.Sprintf("they keep their routing keys, and no queue is bound to %s", routes.Route{Exchange: exchange, Key: key.Text}),
			"Set a dead-letter routing key that reaches a queue, or bind a queue for every key that publishers use."
	case exchange == "":
		return topology.SeverityError, fmt.Sprintf("they go to queue %q, which does not exist", key.Text),
			fmt.Sprintf("Declare queue %q, or set a dead-letter routing key that names an existing queue.", key.Text)
	}
	return topology.SeverityError, fmt.Sprintf("no queue is bound to %s", routes.Route{Exchange: exchange, Key: key.Text}),
		fmt.Sprintf("Bind a queue to exchange %q with the key %q, or set a dead-letter routing key that is bound.", exchange, key.Text)
}

func (v *vhost) checkHoldConsumers(q *queue) {
	if q.isConsumed() {
		v.report(RuleHoldConsumed, topology.SeverityError, q.Name,
			fmt.Sprintf("Hold %s has consumers, so its messages skip the delay and never return to the work queue.", q),
			"Stop these consumers, or point them at the work queue.")
	}
}

func (v *vhost) checkHoldReturn(q *queue) {
	severity, outcome := topology.SeverityError, q.unroutableOutcome()
	var cause, fix string
	expires, hasExpiry := q.settings[rmqtopology.ArgExpires].(int64)
	switch key := v.findUnroutableKey(q); {
	case !q.hasRoute:
		// This is only a warning, because nothing but its name suggests that the queue is a hold queue.
		severity, outcome, cause = topology.SeverityWarning, "discarded when they expire", "it has no dead-letter exchange"
		fix = "Set a dead-letter exchange and routing key that reach the work queue."
	case !q.hasTTL:
		// Publishers may set an expiration on their messages, but RabbitMQ removes it from dead letters.
		severity, outcome, cause, fix = topology.SeverityWarning, "stuck", "it has no message TTL",
			"Set a message TTL, which is the retry delay."
	case hasExpiry && expires <= q.ttl:
		outcome, cause = "discarded", fmt.Sprintf("the queue itself expires after %s, before their TTL of %s",
			formatMillis(expires), formatMillis(q.ttl))
		fix = "Remove the queue's expiry, or set it well above the message TTL."
	case key != nil:
		severity, cause, fix = v.explainUnroutable(q, *key)
	case len(q.loop) == 1 && !q.hasOutsideCopy:
		cause, fix = "they are dead-lettered to the hold queue itself", "Set a dead-letter routing key that reaches the work queue."
	default:
		return
	}
	v.report(RuleHoldNoReturn, severity, q.Name,
		fmt.Sprintf("Messages in hold %s are %s, because %s.", q, outcome, cause), fix)
}

// checkCycle finds dead letters that return without a rejection on their way. RabbitMQ does not deliver those.
func (v *vhost) checkCycle(q *queue) {
	// Nothing is lost if dead letters never return to q, or if a queue outside the loop also receives them.
	if q.loop == nil || q.hasOutsideCopy {
		return
	}
	intermediates := q.loop[:len(q.loop)-1]
	if slices.ContainsFunc(intermediates, func(step *queue) bool {
		return !step.hasTTL || q.isHold && !step.isHold
	}) || q.isHold && len(intermediates) == 0 {
		return // reported by another rule, or by this rule on the work queue
	}
	var cause string
	capacity := q.capacity()
	switch limit, isReachable := v.deliveryLimit(q); {
	case q.hasTTL:
		cause = "expire in"
	case isReachable:
		cause = fmt.Sprintf("exceed the delivery limit of %d in", limit)
	case capacity != rmqtopology.UnlimitedCapacity() && !capacity.RejectsWhenFull:
		cause = "overflow from"
	default:
		return
	}
	last := q
	if len(intermediates) > 0 {
		last = intermediates[len(intermediates)-1]
	}
	v.report(RuleCycle, topology.SeverityError, q.Name,
		fmt.Sprintf("Messages that %s %s are %s, because RabbitMQ stops a dead-letter cycle with no rejection in it (%s).",
			cause, q, last.unroutableOutcome(), describeLoop(q)),
		"Dead-letter to a queue outside the cycle, or lift that limit.")
}

func describeLoop(q *queue) string {
	names := []string{fmt.Sprintf("%q", q.Name)}
	for _, step := range q.loop {
		names = append(names, fmt.Sprintf("%q", step.Name))
	}
	return strings.Join(names, " -> ")
}

// checkExits finds retry loops without a queue for final failures. Only the consumer can end a loop, so a queue whose
// name suggests failures counts as its exit. Work queues that share a hold queue get one finding.
func (v *vhost) checkExits() {
	// An exit serves the queues with the same stem, which is the name without its role words: "mail" for "mail-error".
	// An exit with an empty stem, such as "errors", serves all queues.
	stemHasExit := map[string]bool{}
	for _, q := range v.queues {
		if (q.hints.Failure || q.hints.Exit) && !q.isHold && q.loop == nil {
			stemHasExit[q.hints.Stem] = true
		}
	}
	workQueuesByHold := map[*queue]objectGroup{}
	for _, q := range v.queues {
		if q.loop == nil || q.isHold || q.isDLQ || stemHasExit[q.hints.Stem] || stemHasExit[""] {
			continue
		}
		if first := q.loop[0]; first == q || first.isHold && first.hasTTL {
			workQueuesByHold[first] = workQueuesByHold[first].with(q.String())
		}
	}
	for _, q := range v.queues {
		if work, found := workQueuesByHold[q]; found {
			v.report(RuleNoExit, topology.SeverityWarning, q.Name,
				fmt.Sprintf("A message that always fails in %s is retried through %s forever, unless the consumer limits the attempts.", work, q),
				"Have the consumer count attempts in the x-death header, and publish final failures to an error queue.")
		}
	}
}
