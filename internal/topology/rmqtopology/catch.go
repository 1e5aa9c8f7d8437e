package rmqtopology

import (
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// argCatches marks a catch queue.
const argCatches = "x-redeliver-catches"

// CatchQueue returns the temporary queue that receives the dead letters of a route that reaches no other queue. It is
// classic, because only a classic queue can be deleted on the condition that it is empty.
func CatchQueue(exchange, key string) Queue {
	name := key // the default exchange routes by name
	if exchange != "" {
		name = hashedName(strings.TrimPrefix(exchange, "amq."), exchange+" "+key)
	}

	return Queue{Name: name, Type: Classic, Arguments: topology.Arguments{ArgQueueType: string(Classic), argCatches: true}}
}

// IsCatchQueue reports whether a queue with these arguments is a [CatchQueue].
func IsCatchQueue(arguments topology.Arguments) bool { return arguments[argCatches] == true }

// ReleaseName names a queue's [Queue.ReleasePolicy], and the routing key that this policy can set.
func (q Queue) ReleaseName() string { return hashedName(q.Name, q.Name+" dead letters") }

// ReleasePolicy returns a policy that replaces the present policy of an at-least-once queue, and has the same effect.
// A change of its policy makes a queue route its waiting dead letters at once, instead of within three minutes
// (measured on 3.10 and 4.3). If setsKey is true, the policy also gives the queue a dead-letter routing key.
func (q Queue) ReleasePolicy(policies []Policy, livePolicy string, setsKey bool) Policy {
	release := Policy{
		Name: q.ReleaseName(), Pattern: exactPattern([]string{q.Name}), ApplyTo: "queues",
		Definition: topology.Arguments{PolicyKey(ArgDeadLetterStrategy): "at-least-once"},
	}
	for _, p := range q.Policies(policies, livePolicy) {
		if !p.Operator {
			release.Definition = p.Definition.Clone()
			release.Priority = p.Priority + 1
		}
	}

	if setsKey {
		release.Definition[PolicyKey(ArgDeadLetterKey)] = q.ReleaseName()
	}
	return release
}
