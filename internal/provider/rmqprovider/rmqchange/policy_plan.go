package rmqchange

import (
	"context"
	"errors"
	"slices"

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
func (rt *Runtime) managesPolicy(ctx context.Context, vhost, name string) bool {
	key := tfutil.ObjectKey("policy", vhost, name)
	isManaged := func() bool { return rt.Claims.Has(key, Keeps) }
	return rt.awaitedPolicies.get(key, func() bool { return rt.Claims.Await(ctx, isManaged) }) || isManaged()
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
