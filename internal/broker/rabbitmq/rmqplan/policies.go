package rmqplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// RefusePolicyConflict refuses a queue's own policy if another policy matches, because RabbitMQ applies only one. If
// the queue's own policy already applies, rewriting it loses none of the other policy's settings, so that is allowed.
func RefusePolicyConflict(
	q rmqtopology.Queue, policies []rmqtopology.Policy, livePolicy, vhost string, merge bool,
) error {
	if q.Policy == nil || merge {
		return nil
	}
	otherPolicies := q.OtherPolicies(policies, livePolicy)
	if len(otherPolicies) == 0 || ownPolicyOutranks(q, policies, otherPolicies[0]) {
		return nil
	}
	return policyConflictError(q, otherPolicies[0], vhost)
}

// ownPolicyOutranks reports whether the queue's own policy exists, and outranks other both now and as planned.
func ownPolicyOutranks(q rmqtopology.Queue, policies []rmqtopology.Policy, other rmqtopology.Policy) bool {
	ownPolicy := rmqtopology.OwnPolicy(q.Name, policies)
	return ownPolicy != nil && min(ownPolicy.Priority, q.Policy.Priority) > other.Priority
}

func policyConflictError(q rmqtopology.Queue, other rmqtopology.Policy, vhost string) error {
	consequence := "the queue's own policy would override the other"
	if other.Priority >= q.Policy.Priority {
		consequence = "the other policy would override the queue's own settings"
	}
	matchText := "matches"
	if other.MayMatch(q) {
		matchText = "has a pattern that cannot be evaluated and may match"
	}
	withoutPolicy := fmt.Sprintf("set settings_via = %q", rmqtopology.ViaArguments)
	if q.HasPolicyForLimits() {
		withoutPolicy = "move the limits to extra_arguments"
	}
	return fmt.Errorf("%s (pattern %q, priority %d, which sets %s) %s queue %q in vhost %q too. RabbitMQ applies only "+
		"one policy to a queue, so %s. Exclude the queue from that pattern, set merge_policy = true to copy its keys, "+
		"or %s",
		other, other.Pattern, other.Priority, strings.Join(slices.Sorted(maps.Keys(other.Definition)), ", "), matchText,
		q.Name, vhost, consequence, withoutPolicy)
}

// checkPolicyConflicts refuses a queue's own policy if another policy matches. It only warns if the queue's own policy
// already applies.
func (r Resource) checkPolicyConflicts(f Facts) Findings {
	for _, q := range r.Objects.Queues {
		if q.Policy == nil || r.Merge || !f.Queues.Known {
			continue
		}
		livePolicy := f.Queues.Value[q.Name].Policy
		if err := RefusePolicyConflict(q, f.Policies.Value, livePolicy, r.VHost, false); err != nil {
			return Findings{newRefusal("Another policy matches the queue", "").Because(err).At("settings_via")}
		}
		if others := q.OtherPolicies(f.Policies.Value, livePolicy); len(others) > 0 {
			return Findings{newWarning(fmt.Sprintf("Another policy is overridden: %s", others[0]),
				fmt.Sprintf("The queue's own policy already exists and takes precedence. If this is intended, set "+
					"acknowledge_warnings = [%q].", WarningPolicy)).
				Because(policyConflictError(q, others[0], r.VHost)).At("settings_via").Named(WarningPolicy)}
		}
	}
	return nil
}
