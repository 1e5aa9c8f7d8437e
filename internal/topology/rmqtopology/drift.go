package rmqtopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Drift compares a queue of a manifest with the live one, where the policies of the vhost count like arguments. applies is the
// name of the policy that the broker says applies to the queue, "" where it does not say.
//
// It finds nothing to repair in what a plan leaves as it is: see [Queue.leavesOpen].
func (q Queue) Drift(c topology.Convention, live LiveQueue, policies []Policy, applies string) (differences []topology.Difference, overriddenBy []Effect) {
	if q.Type == "" {
		q.Type = live.Type
	}
	set := map[string]string{}
	for _, e := range (Queue{Name: live.Name, Type: live.Type, Arguments: live.Arguments}).Effects(policies, applies) {
		if _, wanted := q.Arguments[e.Key]; wanted && e.Argument == "" {
			set[e.Key] = e.Effective
		}
	}
	compared := live
	if byPolicy, err := topology.ParseCanonical(set); err == nil && len(set) > 0 {
		compared.Arguments = live.Arguments.Clone()
		maps.Copy(compared.Arguments, byPolicy)
	}
	differences = DiffQueue(q, compared)
	asked := q
	asked.Arguments = q.Arguments.Clone()
	for i, d := range differences {
		if topology.Breaking(differences[i:i+1]) && q.leavesOpen(c, d, live) {
			differences[i].Meaning = topology.NotStated
			if value, ok := live.Arguments[d.Key]; ok {
				asked.Arguments[d.Key] = value
			}
		}
	}
	// What a queue's own policy sets beyond the manifest was asked for, or merged into it, by whoever made it.
	if own := OwnPolicy(q.Name, policies); own != nil {
		for _, key := range []string{ArgMaxLength, ArgMaxLengthBytes, ArgMessageTTL} {
			if limit, ok := own.Definition[PolicyKey(key)]; ok && asked.Arguments[key] == nil {
				asked.Arguments[key] = limit
			}
		}
	}
	overriddenBy = slices.DeleteFunc(asked.Contradictions(asked.Effects(policies, applies)), func(e Effect) bool {
		return e.Policy.Name == OwnPolicyName(q.Name) && e.Argument == ""
	})
	return differences, overriddenBy
}

// leavesOpen reports whether the manifest does not say an argument that the queue has. A topic's manifest states all of its work
// queue. Its other queues have resources of their own, with extra arguments that the topic does not know, and with a type where
// the convention leaves that open.
func (q Queue) leavesOpen(c topology.Convention, d topology.Difference, live LiveQueue) bool {
	switch {
	case q.Role == topology.RoleWork:
		return false
	case q.Custom:
		_, stated := q.Arguments[d.Key]
		return !stated
	case d.Key == ArgQueueType:
		return q.Role != topology.RoleHold && schemeOf(c).deadType == "" && slices.Contains(schemeOf(c).workTypes, live.Type)
	case d.Want != "":
		return false
	}
	value, isArgument := live.Arguments[d.Key]
	_, err := Spec{Extra: map[topology.Role]topology.Arguments{q.Role: {d.Key: value}}}.extra(q.Role)
	return isArgument && err == nil
}
