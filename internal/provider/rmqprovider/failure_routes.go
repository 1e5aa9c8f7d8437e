package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// sharedRoutesKey is the private state key for a topic's shared routes. A failure route is the binding from a topic's
// exchange to its dead-letter or parked queue. The queue's resource creates that binding for the topic that its topic
// attribute names. Any other topic that shares the queue creates the binding itself, and stores it as a shared route.
const sharedRoutesKey = "shared_routes"

// failureRoutes returns the vhost of a topic, and the bindings through which it reaches its dead-letter and parked queues.
func failureRoutes(manifest string) (vhost string, routes []rmqtopology.Binding, err error) {
	m, err := brokers.All.Decode([]byte(manifest))
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target != nil && target.Exchange != "" {
			routes = append(routes, rmqchange.RouteTo(target))
		}
	}
	return m.VHost, routes, err
}

// withRoutes adds failure routes and their exchanges to a topic's objects.
func withRoutes(objects rmqtopology.Objects, routes []rmqtopology.Binding) rmqtopology.Objects {
	objects.Bindings = slices.Concat(objects.Bindings, routes)
	for _, b := range routes {
		if !slices.Contains(rmqplan.ExchangeNames(objects.Exchanges), b.Source) {
			objects.Exchanges = append(slices.Clone(objects.Exchanges), rmqtopology.Exchange{Name: b.Source, Type: "direct"})
		}
	}
	return objects
}

// missingFailureRoutes returns the failure routes that the topic has to create. It waits for a queue that the same
// apply creates, because a configuration may have the queue's literal name instead of a reference to its resource.
func (r *topicResource) missingFailureRoutes(
	ctx context.Context, manifest string,
) (missingRoutes []rmqtopology.Binding, err error) {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return nil, err
	}
	vhost, routes, err := failureRoutes(manifest)
	for _, route := range routes {
		for deadline := time.Now().Add(tfutil.FailureQueueWait); !r.Runtime.WasRouted(vhost, route); {
			hasBinding, err := r.isBound(ctx, admin, vhost, route)
			if errors.Is(err, rmqadmin.ErrNotFound) {
				err = rmqplan.MissingFailureQueue(vhost, route.Destination)
				if time.Now().Before(deadline) && sleep.For(ctx, routePollInterval) == nil {
					continue
				}
			}
			if err != nil {
				return nil, err
			}
			if !hasBinding {
				missingRoutes = append(missingRoutes, route)
				r.Runtime.NoteCreated(createdRouteKey(vhost, route))
			}
			break
		}
	}
	return missingRoutes, err
}

const routePollInterval = 250 * time.Millisecond

// createdRouteKey returns the key under which an apply records that a topic creates a failure route. A binding resource
// that declares the same binding looks up this key, so that it does not fail because the binding exists.
func createdRouteKey(vhost string, b rmqtopology.Binding) string {
	return tfutil.ObjectKey("shared route", vhost, b.Key())
}

// isBound reports whether a route exists. The error is [rmqadmin.ErrNotFound] if its queue does not.
func (r *topicResource) isBound(ctx context.Context, admin *rmqadmin.Client, vhost string, route rmqtopology.Binding) (bool, error) {
	// Lock the queue, because its resource may be changing it.
	defer r.Runtime.Locks.Lock(tfutil.ObjectKey("queue", vhost, route.Destination))()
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
	ctx context.Context, manifest string, c *rmqplan.Change, resp *resource.UpdateResponse,
) ([]rmqtopology.Binding, error) {
	missingRoutes, err := r.missingFailureRoutes(ctx, manifest)
	if err != nil {
		return nil, err
	}
	oldRoutes := tfutil.Load[[]rmqtopology.Binding](ctx, resp.Private, sharedRoutesKey)
	allRoutes := rmqplan.SubtractBindings(slices.Concat(oldRoutes, missingRoutes), nil)
	// Save both the old and the new routes now, so that the topic still tracks them if the update fails.
	tfutil.StoreList(ctx, resp.Private, sharedRoutesKey, allRoutes, &resp.Diagnostics)
	_, routes, _ := failureRoutes(manifest)
	ownRoutes := rmqplan.IntersectBindings(allRoutes, routes)
	c.Before, c.After = withRoutes(c.Before, oldRoutes), withRoutes(c.After, ownRoutes)
	if err := r.Runtime.RepairExchanges(ctx, *c); err != nil {
		return nil, err
	}
	return ownRoutes, r.Runtime.RepairRoutes(ctx, c.VHost, withRoutes(rmqtopology.Objects{}, missingRoutes))
}

// unbindFailureQueues removes the failure routes of a deleted topic.
func (r *topicResource) unbindFailureQueues(
	ctx context.Context, state *topicModel, ownRoutes []rmqtopology.Binding, diags *diag.Diagnostics,
) error {
	vhost := state.VHost.ValueString()
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil {
		return nil //nolint:nilerr // the topic is gone, and a leftover binding does no harm
	}
	objects, _ := state.baseObjects(ctx)
	exchanges := rmqplan.Change{Before: objects}.OldExchanges()
	rmqchange.AddUnbindSteps(j, ownRoutes, nil, exchanges, true)
	return r.Runtime.FinishSteps(ctx, vhost, slices.Concat(state.referencedQueues(ctx), rmqplan.NamesOf(objects)), diags)
}

// markLostRoutes appends an entry to exchanges for each of the topic's shared routes (ownRoutes) that is missing on the
// broker. The plan then shows the route as drift of the exchanges attribute.
func (m *topicModel) markLostRoutes(
	ctx context.Context, admin rmqchange.BrokerReader, ownRoutes []rmqtopology.Binding, exchanges []string,
	diags *diag.Diagnostics,
) ([]string, error) {
	vhost := m.VHost.ValueString()
	for _, b := range ownRoutes {
		found, err := rmqchange.FindBinding(ctx, admin, vhost, b)
		if err != nil && !errors.Is(err, rmqadmin.ErrNotFound) {
			return nil, err
		}
		if !found {
			exchanges = append(exchanges, fmt.Sprintf("%s (not bound to %s)", b.Source, b.Destination))
			m.warnOfDeletedSharedRoute(b, diags)
		}
	}
	return exchanges, nil
}

// failureIDKey is the key under which a plan records the id of a dead-letter or parked queue.
func failureIDKey(id types.String) string { return tfutil.ObjectKey("id", "", id.ValueString()) }

// refuseIDs refuses a topic that names its dead-letter or parked queue by the resource's id.
func (r *topicResource) refuseIDs(plan *topicModel, diags *diag.Diagnostics) {
	queues := map[string]types.String{"dead_letter_queue": plan.DeadLetterQueue, "parked_queue": plan.ParkedQueue}
	for attribute, name := range queues {
		if r.Runtime.Claims.Has(failureIDKey(name), rmqchange.Keeps) {
			tfutil.AddError(diags, "Invalid topic",
				topology.Attribute(attribute).Problemf("%w", tfutil.IDError(name.ValueString())))
		}
	}
}
