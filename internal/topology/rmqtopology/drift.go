package rmqtopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Drift compares a manifest's queue with the live queue. Settings from the vhost's policies count as arguments.
// livePolicy names the policy that the broker reports for the queue, or is "".
//
// A difference in an argument that the manifest does not state is marked [topology.NotStated]. It needs no repair,
// because a Terraform plan would leave it alone. The result overriddenBy lists the policy settings that contradict the
// queue's arguments.
func (q Queue) Drift(
	c topology.Convention, live LiveQueue, policies []Policy, livePolicy string,
) (differences []topology.Difference, overriddenBy []Effect) {
	differences, expected := q.Compare(c, live, policies, livePolicy)
	overriddenBy = expected.Contradictions(expected.Effects(policies, livePolicy))
	return differences, slices.DeleteFunc(overriddenBy, q.IsOwnAddition)
}

// Compare returns the differences of [Queue.Drift], and the queue as its resource presumably configures it: with the
// live values of the settings that the manifest does not state.
func (q Queue) Compare(
	c topology.Convention, live LiveQueue, policies []Policy, livePolicy string,
) (differences []topology.Difference, expectedQueue Queue) {
	if q.Type == "" {
		q.Type = live.Type
	}
	policyValues := map[string]string{}
	for _, e := range (Queue{Name: live.Name, Type: live.Type, Arguments: live.Arguments}).Effects(policies, livePolicy) {
		// A limit may lower an argument that the queue's resource ignores.
		isLimit := e.Policy.Name == OwnPolicyName(q.Name) && q.LiveLimits(c, policies)[e.Key] != nil
		isIntended := e.Argument == "" || isLimit
		if _, isWanted := q.Arguments[e.Key]; isWanted && isIntended {
			policyValues[e.Key] = e.Effective
		}
	}
	effectiveQueue := live
	if policyArgs, err := topology.ParseCanonical(policyValues); err == nil && len(policyValues) > 0 {
		effectiveQueue.Arguments = live.Arguments.Clone()
		maps.Copy(effectiveQueue.Arguments, policyArgs)
	}
	differences = DiffQueue(q, effectiveQueue)
	expectedQueue = q
	expectedQueue.Arguments = q.Arguments.Clone()
	for i, d := range differences {
		if topology.Breaking(differences[i:i+1]) && q.isUnstated(c, d, live) {
			differences[i].Meaning = topology.NotStated
			if value, ok := live.Arguments[d.Key]; ok {
				expectedQueue.Arguments[d.Key] = value
			}
		}
	}
	// Expect any extra limits in the queue's own policy, which the provider writes for this queue alone. They were
	// configured, or merged from another policy.
	if ownPolicy := OwnPolicy(q.Name, policies); ownPolicy != nil {
		for _, key := range []string{ArgMaxLength, ArgMaxLengthBytes, ArgMessageTTL} {
			if limit, ok := ownPolicy.Definition[PolicyKey(key)]; ok && expectedQueue.Arguments[key] == nil {
				expectedQueue.Arguments[key] = limit
			}
		}
	}
	return differences, expectedQueue
}

// IsOwnAddition reports whether an effect is a setting of the queue's own policy that q does not state.
func (q Queue) IsOwnAddition(e Effect) bool {
	return e.Policy.Name == OwnPolicyName(q.Name) && e.Argument == ""
}

// isUnstated reports whether a difference concerns an argument that the manifest does not state. A manifest describes
// its work queue completely. The other queues have their own resources, which may add extra arguments, and may choose
// the type if the convention allows that.
func (q Queue) isUnstated(c topology.Convention, d topology.Difference, live LiveQueue) bool {
	switch {
	case q.Role == topology.RoleWork:
		return false
	case q.Custom:
		_, isStated := q.Arguments[d.Key]
		return !isStated
	case d.Key == ArgQueueType:
		return q.Role != topology.RoleHold && schemeOf(c).failureQueueType == "" &&
			slices.Contains(schemeOf(c).workTypes, live.Type)
	case d.Want != "":
		return false
	}
	value, isArgument := live.Arguments[d.Key]
	// An additional live argument is unstated if the queue's resource would accept it in extra_arguments.
	_, err := Spec{Extra: map[topology.Role]topology.Arguments{q.Role: {d.Key: value}}}.extraArguments(q.Role)
	return isArgument && err == nil
}
