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
	release := q.temporaryPolicy(policies, livePolicy)
	if len(release.Definition) == 0 {
		release.Definition[PolicyKey(ArgDeadLetterStrategy)] = "at-least-once"
	}

	if setsKey {
		release.Definition[PolicyKey(ArgDeadLetterKey)] = q.ReleaseName()
	}
	return release
}

// SpillPolicy returns a policy that replaces the present policy of a queue without a dead-letter route, and adds the
// route to [Migrating.Spill].
func (q Queue) SpillPolicy(policies []Policy, livePolicy string) Policy {
	p := q.temporaryPolicy(policies, livePolicy)
	p.Definition[PolicyKey(ArgDeadLetterExchange)] = q.Migrating().Spill
	return p
}

// temporaryPolicy returns a copy of the queue's present policy, if any, that outranks it and matches only this queue.
func (q Queue) temporaryPolicy(policies []Policy, livePolicy string) Policy {
	temporary := Policy{
		Name: q.ReleaseName(), Pattern: exactPattern([]string{q.Name}), ApplyTo: "queues",
		Definition: topology.Arguments{},
	}
	for _, p := range q.Policies(policies, livePolicy) {
		if !p.Operator {
			temporary.Definition = p.Definition.Clone()
			temporary.Priority = p.Priority + 1
		}
	}
	return temporary
}
