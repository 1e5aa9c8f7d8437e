package rmqchange

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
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

// The resources use these names.
var (
	ErrNoPolicymaker = ownpolicy.ErrNoPolicymaker
	DroppedByPolicy  = ownpolicy.Dropped
	SamePolicy       = rmqplan.SamePolicy
)

// CapacityAdvice is [rmqplan.CapacityAdvice].
const CapacityAdvice = rmqplan.CapacityAdvice
