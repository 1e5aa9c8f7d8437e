package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// PlanPolicy records a planned change of a policy.
func (r *Routing) PlanPolicy(c impact.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Policies, r.index = append(r.Policies, c), nil
}

// applyPlannedPolicies returns the policies after the changes planned so far. The caller holds the lock.
func (r *Routing) applyPlannedPolicies(policies []rmqtopology.Policy) []rmqtopology.Policy {
	for _, c := range r.Policies {
		policies = c.Apply(policies)
	}
	return policies
}

// PlannedPolicies returns a vhost's policies after the changes planned so far. During an apply they are the live
// policies.
func (rt *Runtime) PlannedPolicies(
	ctx context.Context, view *rmqadmin.View, vhost string,
) ([]rmqtopology.Policy, error) {
	policies, err := view.Policies(ctx, vhost)
	if err != nil || rt.Applying.Load() {
		return policies, err
	}
	r := rt.RoutingOf(vhost)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.applyPlannedPolicies(policies), nil
}

// managesPolicy reports whether a resource in the current plan manages the policy. That resource reports the policy's
// risks when it changes. Only the first call for a policy waits for the plans of other resources.
func (rt *Runtime) managesPolicy(ctx context.Context, vhost string, p rmqtopology.Policy) bool {
	key := tfutil.ObjectKey("policy", vhost, p.Name)
	isManaged := func() bool { return rt.Claims.Has(key, Keeps) }
	if p.Operator {
		return false
	}
	defer rt.Locks.Lock(key)()
	if _, wasAwaited := rt.awaitedPolicies.LoadOrStore(key, true); wasAwaited {
		return isManaged()
	}
	return rt.Claims.Await(ctx, isManaged)
}

// ErrNoPolicymaker means that the provider's user may not write a queue's own policy, which is the policy that the
// provider creates for that one queue under settings_via = "policy".
var ErrNoPolicymaker = errors.New("the provider's user lacks the tag \"policymaker\" (or \"administrator\"), which " +
	"is needed to write policies. Nothing was changed. Add the tag to the user's existing tags (rabbitmqctl " +
	"set_user_tags NAME management policymaker), or use settings_via = \"arguments\"")

// queuesWithOwnPolicy returns the queues that have their own policy. It returns none if policies cannot be read,
// because that error already fails the refresh of a resource with policies.
func queuesWithOwnPolicy(ctx context.Context, admin *rmqadmin.Client, vhost string, queues []string) []string {
	policies, err := admin.View().Policies(ctx, vhost)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(queues), func(q string) bool {
		return rmqtopology.OwnPolicy(q, policies) == nil
	})
}

// refusePolicyConflict refuses a queue's own policy if another policy matches, because RabbitMQ applies only one. If
// the queue's own policy already applies, rewriting it loses none of the other policy's settings, so that is allowed.
func refusePolicyConflict(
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
	return fmt.Errorf("%s (pattern %q, priority %d, which sets %s) %s queue %q in vhost %q too. RabbitMQ applies only "+
		"one policy to a queue, so %s. Exclude the queue from that pattern, set merge_policy = true to copy its keys, "+
		"or set settings_via = %q",
		other, other.Pattern, other.Priority, strings.Join(slices.Sorted(maps.Keys(other.Definition)), ", "), matchText,
		q.Name, vhost, consequence, rmqtopology.ViaArguments)
}

// checkPolicyConflicts refuses a queue's own policy if another policy matches. It only warns if the queue's own policy
// already applies.
func (p PlannedResource) checkPolicyConflicts(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	if !slices.ContainsFunc(p.Objects.Queues, func(q rmqtopology.Queue) bool { return q.Policy != nil }) || p.Merge {
		return nil
	}
	policies, err := rt.PlannedPolicies(ctx, view, p.VHost)
	if err != nil {
		return err
	}
	for _, q := range p.Objects.Queues {
		live, _, err := view.FindQueue(ctx, p.VHost, q.Name)
		if err != nil {
			return err
		}
		if err := refusePolicyConflict(q, policies, live.Policy, p.VHost, false); err != nil {
			diags.AddAttributeError(path.Root("settings_via"), "Another policy matches the queue", tfutil.Sentence(err))
			return nil
		}
		if otherPolicies := q.OtherPolicies(policies, live.Policy); q.Policy != nil && len(otherPolicies) > 0 &&
			!slices.Contains(p.Acknowledged, WarningPolicy) {
			diags.AddAttributeWarning(path.Root("settings_via"), "Another policy is overridden",
				fmt.Sprintf("%s The queue's own policy already exists and takes precedence. If this is intended, set "+
					"acknowledge_warnings = [%q].", tfutil.Sentence(policyConflictError(q, otherPolicies[0], p.VHost)), WarningPolicy))
			return nil
		}
	}
	return nil
}
