package rmqtopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Drift compares a manifest's queue with the live queue. Settings from the vhost's policies count as arguments. applies
// names the policy that the broker reports for the queue, or is "".
//
// A difference that a Terraform plan would leave alone needs no repair: see [Queue.isUnstated].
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
		if topology.Breaking(differences[i:i+1]) && q.isUnstated(c, d, live) {
			differences[i].Meaning = topology.NotStated
			if value, ok := live.Arguments[d.Key]; ok {
				asked.Arguments[d.Key] = value
			}
		}
	}
	// Extra limits in the queue's own policy are intended: they were configured, or merged from another policy.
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

// isUnstated reports whether a difference concerns an argument that the manifest does not state. A manifest describes
// its work queue completely. The other queues have their own resources, which may add extra arguments, and may choose
// the type if the convention allows that.
func (q Queue) isUnstated(c topology.Convention, d topology.Difference, live LiveQueue) bool {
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
