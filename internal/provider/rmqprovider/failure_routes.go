package rmqprovider

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A dead-letter or parked queue binds itself to its own topic's exchange. Any other topic that uses the queue creates
// the binding to its exchange itself, and remembers that in its private state.
const sharedRoutesKey = "shared_routes"

func sharedRoutes(ctx context.Context, private tfutil.PrivateState) (routes []rmqtopology.Binding) {
	text, _ := private.GetKey(ctx, sharedRoutesKey)
	_ = json.Unmarshal(text, &routes) // the key is usually absent
	return routes
}

func setSharedRoutes(ctx context.Context, private tfutil.PrivateState, routes []rmqtopology.Binding, diags *diag.Diagnostics) {
	var text []byte // removes the key
	if len(routes) > 0 {
		text, _ = json.Marshal(routes)
	}
	diags.Append(private.SetKey(ctx, sharedRoutesKey, text)...)
}

// failureRoutes returns the vhost of a topic, and the bindings through which it reaches its dead-letter and parked queues.
func failureRoutes(manifest string) (vhost string, routes []rmqtopology.Binding, err error) {
	m, err := brokers.All.Decode([]byte(manifest))
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target != nil && target.Exchange != "" {
			routes = append(routes, routeTo(target))
		}
	}
	return m.VHost, routes, err
}

func routeTo(target *topology.ManifestTarget) rmqtopology.Binding {
	return rmqtopology.Binding{
		Source: target.Exchange, Destination: target.Name, DestinationType: rmqtopology.BindingToQueue,
		RoutingKey: target.RoutingKey,
	}
}

// withRoutes adds failure routes and their exchanges to a topic's objects.
func withRoutes(objects rmqtopology.Objects, routes []rmqtopology.Binding) rmqtopology.Objects {
	objects.Bindings = slices.Concat(objects.Bindings, routes)
	for _, b := range routes {
		if !slices.Contains(rmqchange.ExchangeNames(objects.Exchanges), b.Source) {
			objects.Exchanges = append(slices.Clone(objects.Exchanges), rmqtopology.Exchange{Name: b.Source, Type: "direct"})
		}
	}
	return objects
}

func noFailureQueue(vhost, queue string) error {
	return fmt.Errorf("queue %q does not exist in vhost %q, so the topic's failed messages would not reach it. "+
		"Set dead_letter_queue or parked_queue to the name attribute of the queue's resource", queue, vhost)
}

// planFailureRoutes refuses an update after which a topic would not reach one of its other queues. A new topic
// is checked at apply, because its queue's resource may be planned later.
func (r *topicResource) planFailureRoutes(ctx context.Context, p topicPlan, exists bool, diags *diag.Diagnostics) {
	view, err := r.Runtime.View()
	plan := p.plan
	if err != nil || !exists || r.Runtime.Applying.Load() {
		return
	}
	m, err := brokers.All.Decode([]byte(plan.Manifest.ValueString()))
	if err != nil {
		return // fill has computed it
	}
	changed := p.state == nil || !p.state.Manifest.Equal(tfutil.ManifestValue(m, p.state.Paused))
	if !changed && !r.Runtime.Claims.LeavesAny.Load() {
		return
	}
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target == nil {
			continue
		}
		added := p.state == nil || !slices.Contains(p.state.uses(ctx), target.Name) || !p.state.Convention.Equal(plan.Convention)
		if problem := r.failureQueueProblem(ctx, view, m, target, added && !plan.custom()); problem != "" {
			diags.AddError(fmt.Sprintf("Topic %q needs queue %q", m.Topic, target.Name), problem)
		}
	}
	for _, hold := range m.HoldQueues {
		route := routeTo(m.HoldTarget(hold))
		if !plan.custom() && r.Runtime.Claims.Has(tfutil.ObjectKey("binding", m.VHost, rmqchange.BindingID(m.VHost, route)),
			rmqchange.Leaves) {
			diags.AddError(fmt.Sprintf("Topic %q needs queue %q", m.Topic, hold.Name), fmt.Sprintf("This plan unbinds the "+
				"queue from exchange %q in vhost %q, through which retries reach it. Give the topic and the hold ladder "+
				"the same convention.", route.Source, m.VHost))
			return
		}
	}
}

// failureQueueProblem returns why a topic could not use a queue, or "". added is true if it starts to use it.
func (r *topicResource) failureQueueProblem(ctx context.Context, view *rmqadmin.View, m topology.Manifest, target *topology.ManifestTarget, added bool) string {
	claims, key := r.Runtime.Claims, tfutil.ObjectKey("queue", m.VHost, target.Name)
	planned := func() bool { return claims.Has(key, rmqchange.Provides) }
	live, found, err := view.FindQueue(ctx, m.VHost, target.Name)
	if !planned() && (claims.Has(key, rmqchange.Leaves) || added && err == nil && !found && !claims.Await(ctx, planned)) {
		return tfutil.Sentence(noFailureQueue(m.VHost, target.Name)) + rmqchange.CreateItFirst
	}
	const fix = "Give the topic and the queue the same convention."
	have := topology.Arguments{rmqtopology.ArgQueueType: string(live.Type)} // a policy may set the rest
	keys := []string{rmqtopology.ArgQueueType}
	if q, ok := r.Runtime.RoutingOf(m.VHost).Queue(target.Name); ok {
		have, keys, found = q.Settings(), slices.Sorted(maps.Keys(target.Arguments)), true
	}
	recreated := claims.Has(key, rmqchange.Recreates)
	for _, key := range keys {
		want := topology.CanonicalJSON(target.Arguments[key])
		breaks := recreated && topology.CanonicalJSON(live.Arguments[key]) == want
		if (added || breaks) && found && topology.CanonicalJSON(have[key]) != want {
			return fmt.Sprintf("The topic's manifest would describe it with %s = %s, which it does not have. %s", key, want, fix)
		}
	}
	if claims.Has(tfutil.ObjectKey("binding", m.VHost, rmqchange.BindingID(m.VHost, routeTo(target))), rmqchange.Leaves) {
		return fmt.Sprintf("This plan unbinds the queue from exchange %q in vhost %q, through which the topic reaches it. "+
			"Keep the queue's topic attribute. %s", target.Exchange, m.VHost, fix)
	}
	return ""
}

// missingFailureRoutes returns the failure routes that the topic has to create. It waits for a queue that the same apply
// creates, because a configuration may spell its name instead of referring to it.
func (r *topicResource) missingFailureRoutes(ctx context.Context, manifest string) (missing []rmqtopology.Binding, err error) {
	admin, err := r.Runtime.Admin()
	if err != nil {
		return nil, err
	}
	vhost, routes, err := failureRoutes(manifest)
	for _, route := range routes {
		for deadline := time.Now().Add(tfutil.RouteWait); !r.Runtime.WasRouted(vhost, route); {
			bound, err := r.isBound(ctx, admin, vhost, route)
			if errors.Is(err, rmqadmin.ErrNotFound) {
				if err = noFailureQueue(vhost, route.Destination); time.Now().Before(deadline) && sleep.For(ctx, routePoll) == nil {
					continue
				}
			}
			if err != nil {
				return nil, err
			}
			if !bound {
				missing = append(missing, route)
				r.Runtime.NoteCreated(sharedKey(vhost, route))
			}
			break
		}
	}
	return missing, err
}

const routePoll = 250 * time.Millisecond

// sharedKey marks a failure route that a topic of this run creates. A binding resource may declare it too.
func sharedKey(vhost string, b rmqtopology.Binding) string {
	return tfutil.ObjectKey("shared route", vhost, b.Key())
}

// isBound reports whether a route exists. The error is [rmqadmin.ErrNotFound] if its queue does not.
func (r *topicResource) isBound(ctx context.Context, admin *rmqadmin.Client, vhost string, route rmqtopology.Binding) (bool, error) {
	defer r.Runtime.Locks.Lock(tfutil.ObjectKey("queue", vhost, route.Destination))() // its own resource may be at work
	if found, err := rmqchange.FindBinding(ctx, admin, vhost, route); found ||
		err != nil && !errors.Is(err, rmqadmin.ErrNotFound) {
		return found, err
	}
	_, err := admin.Queue(ctx, vhost, route.Destination)
	return false, err
}

// bindFailureQueues creates the missing failure routes before an update, and adds the topic's old and new routes to the
// change. It returns the new routes.
func (r *topicResource) bindFailureQueues(
	ctx context.Context, manifest string, c *rmqchange.Change, resp *resource.UpdateResponse,
) ([]rmqtopology.Binding, error) {
	missing, err := r.missingFailureRoutes(ctx, manifest)
	if err != nil {
		return nil, err
	}
	old := sharedRoutes(ctx, resp.Private)
	all := rmqchange.Without(slices.Concat(old, missing), nil)
	setSharedRoutes(ctx, resp.Private, all, &resp.Diagnostics) // in case the update fails
	_, routes, _ := failureRoutes(manifest)
	shared := rmqchange.Present(all, routes)
	c.Before, c.After = withRoutes(c.Before, old), withRoutes(c.After, shared)
	return shared, r.Runtime.RepairRoutes(ctx, c.VHost, withRoutes(rmqtopology.Objects{}, missing))
}

// unbindFailureQueues removes the failure routes of a deleted topic.
func (r *topicResource) unbindFailureQueues(ctx context.Context, state *topicModel, shared []rmqtopology.Binding, diags *diag.Diagnostics) error {
	vhost := state.VHost.ValueString()
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil {
		return nil //nolint:nilerr // the topic is gone, and a leftover binding does no harm
	}
	objects, _ := state.routes(ctx)
	exchanges := rmqchange.Change{Before: objects}.OldExchanges()
	rmqchange.Release(j, shared, exchanges, true)
	return r.Runtime.FinishSteps(ctx, vhost, slices.Concat(state.uses(ctx), rmqchange.NamesOf(objects)), diags)
}

// markLostRoutes shows a missing failure route as drift of the topic's exchanges.
func markLostRoutes(
	ctx context.Context, admin rmqchange.BrokerReader, vhost string, shared []rmqtopology.Binding, exchanges []string,
) ([]string, error) {
	for _, b := range shared {
		found, err := rmqchange.FindBinding(ctx, admin, vhost, b)
		if err != nil && !errors.Is(err, rmqadmin.ErrNotFound) {
			return nil, err
		}
		if !found {
			exchanges = append(exchanges, fmt.Sprintf("%s (not bound to %s)", b.Source, b.Destination))
		}
	}
	return exchanges, nil
}
