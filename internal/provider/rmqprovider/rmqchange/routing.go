package rmqchange

import (
	"context"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Routing has a vhost's live routes, and the changes that this Terraform run has planned so far.
type Routing struct {
	mu sync.Mutex
	// The field index combines the live routes with plannedObjects[:indexedCount]. It is built on first use, and reset
	// to nil if the plan removes a binding or changes a policy.
	index           *routes.Map
	indexedCount    int
	plannedObjects  []routes.VHost
	Queues          map[string]rmqtopology.Queue
	exchangeTypes   map[string]string
	removedBindings []rmqtopology.Binding
	// Policies are the planned changes of policy resources.
	Policies    []impact.Change
	queueDemand rmqplan.QueueDemand
	checks      []*openCheck
}

// builtInExchanges exist in every vhost, including a vhost that this run creates.
var builtInExchanges = []routes.Exchange{
	{Name: "amq.direct", Type: "direct"},
	{Name: "amq.fanout", Type: "fanout"},
	{Name: "amq.topic", Type: "topic"},
	{Name: "amq.headers", Type: "headers"},
	{Name: "amq.match", Type: "headers"},
}

// RoutingOf returns the live and planned routes of a vhost.
func (rt *Runtime) RoutingOf(vhost string) *Routing {
	return rt.routing.get(vhost, func() *Routing {
		r := &Routing{Queues: map[string]rmqtopology.Queue{}, exchangeTypes: map[string]string{}}
		r.Plan(routes.VHost{Exchanges: builtInExchanges})
		return r
	})
}

// Plan adds objects that the apply will create or keep.
func (r *Routing) Plan(v routes.VHost) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.plannedObjects = append(r.plannedObjects, v)
	for _, q := range v.Queues {
		r.Queues[q.Name] = q
	}
	for _, e := range v.Exchanges {
		r.exchangeTypes[e.Name] = e.Type
	}
}

// exchangeType returns an exchange's planned type, or else its live type, or "".
func (rt *Runtime) exchangeType(ctx context.Context, vhost, name string) string {
	r := rt.RoutingOf(vhost)
	r.mu.Lock()
	planned := r.exchangeTypes[name]
	r.mu.Unlock()
	view, err := rt.ViewForChecks()
	if planned != "" || err != nil {
		return planned
	}
	live, _ := view.Exchange(ctx, vhost, name) // BindingEnd notes an error
	return live.Type
}

func (r *Routing) planObjects(objects rmqtopology.Objects) {
	v := routes.VHost{Queues: objects.Queues, Bindings: objects.Bindings}
	for _, e := range objects.Exchanges {
		v.Exchanges = append(v.Exchanges, routes.Exchange{Name: e.Name, Type: e.Type})
	}
	r.Plan(v)
}

// Queue returns a planned queue.
func (r *Routing) Queue(name string) (rmqtopology.Queue, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q, isPlanned := r.Queues[name]
	return q, isPlanned
}

// Remove hides live bindings that the apply will remove.
func (r *Routing) Remove(bindings []rmqtopology.Binding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(bindings) > 0 {
		r.removedBindings, r.index = append(r.removedBindings, bindings...), nil
	}
}

// FollowRoutes calls follow with the routes of a vhost, unless the broker cannot be read.
func (rt *Runtime) FollowRoutes(ctx context.Context, vhost string, follow func(*routes.Map, routes.SettingsOf)) error {
	view, err := rt.ViewForChecks()
	r := rt.RoutingOf(vhost)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && r.index == nil {
		var live routes.VHost
		if live, err = view.Routes(ctx, vhost); err == nil {
			live.Bindings = rmqplan.SubtractBindings(live.Bindings, r.removedBindings)
			live.Policies = r.applyPlannedPolicies(live.Policies)
			r.index, r.indexedCount = routes.New(live), 0
		}
	}
	if err != nil {
		return err
	}
	for ; r.indexedCount < len(r.plannedObjects); r.indexedCount++ {
		r.index.Add(r.plannedObjects[r.indexedCount])
	}
	follow(r.index, func(name string) topology.Arguments {
		// Ignore the error, because view.Routes has already cached the list of queues.
		live, found, _ := view.FindQueue(ctx, vhost, name)
		q, isPlanned := r.Queues[name]
		switch {
		case isPlanned:
		case found:
			q = rmqtopology.Queue{Name: name, Type: live.Type, Arguments: live.Arguments}
		default:
			return nil
		}
		return r.index.Settings(q, live.Policy)
	})
	return nil
}

// Routes reads the routes of a vhost.
func (g *Gatherer) Routes(ctx context.Context, vhost string) rmqplan.Routes {
	if !g.OK(g.FollowRoutes(ctx, vhost, func(*routes.Map, routes.SettingsOf) {})) {
		return nil
	}

	// The view has cached the routes, so no further read can fail.
	return func(follow func(*routes.Map, routes.SettingsOf)) { _ = g.FollowRoutes(ctx, vhost, follow) }
}

// PlanPolicy records a planned change of a policy.
func (r *Routing) PlanPolicy(c impact.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Policies, r.index = append(r.Policies, c), nil
}

// changesPolicy reports whether the run has planned a change of this policy.
func (r *Routing) changesPolicy(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.Policies, func(c impact.Change) bool { return c.Old == name })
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
	return rt.RoutingOf(vhost).withPlannedPolicies(policies), nil
}

// withPlannedPolicies is [Routing.applyPlannedPolicies] for a caller without the lock.
func (r *Routing) withPlannedPolicies(policies []rmqtopology.Policy) []rmqtopology.Policy {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.applyPlannedPolicies(policies)
}
