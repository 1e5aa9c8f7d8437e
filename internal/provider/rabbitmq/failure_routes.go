package rabbitmq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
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
			routes = append(routes, rmqtopology.Binding{
				Source: target.Exchange, Destination: target.Name, DestinationType: rmqtopology.BindingToQueue,
				RoutingKey: target.RoutingKey,
			})
		}
	}
	return m.VHost, routes, err
}

// withRoutes adds failure routes and their exchanges to a topic's objects.
func withRoutes(objects rmqtopology.Objects, routes []rmqtopology.Binding) rmqtopology.Objects {
	objects.Bindings = slices.Concat(objects.Bindings, routes)
	for _, b := range routes {
		if !slices.Contains(exchangeNames(objects.Exchanges), b.Source) {
			objects.Exchanges = append(slices.Clone(objects.Exchanges), rmqtopology.Exchange{Name: b.Source, Type: "direct"})
		}
	}
	return objects
}

func noFailureQueue(vhost, queue string) error {
	return fmt.Errorf("queue %q does not exist in vhost %q, so the topic's failed messages would not reach it. "+
		"Set dead_letter_queue or parked_queue to the name attribute of the queue's resource", queue, vhost)
}

// planFailureRoutes refuses a topic that would lose the route to its dead-letter or parked queue. A new topic is checked
// at apply, because its queue's resource may be planned later.
func (r *topicResource) planFailureRoutes(ctx context.Context, p topicPlan, exists bool, diags *diag.Diagnostics) {
	view, err := r.rt.view()
	if err != nil || !exists || r.rt.Applying.Load() {
		return
	}
	plan := p.plan
	vhost, topic := plan.VHost.ValueString(), plan.Name.ValueString()
	for _, queue := range []string{plan.DeadLetterQueue.ValueString(), plan.ParkedQueue.ValueString()} {
		key := tfutil.ObjectKey("queue", vhost, queue)
		if queue == "" || r.rt.claims.Has(key, provides) {
			continue
		}
		_, found, err := view.FindQueue(ctx, vhost, queue)
		added := p.state == nil || !slices.Contains(p.state.uses(ctx), queue)
		if r.rt.claims.Has(key, leaves) || err == nil && !found && added && !plan.custom() && !r.rt.claims.Await(ctx, func() bool {
			return r.rt.claims.Has(key, provides)
		}) {
			diags.AddError(fmt.Sprintf("Topic %q needs queue %q", topic, queue), tfutil.Sentence(noFailureQueue(vhost, queue))+createItFirst)
		}
	}
	if !r.rt.claims.unbindsAny.Load() {
		return
	}
	_, routes, _ := failureRoutes(plan.Manifest.ValueString())
	for _, b := range routes {
		if r.rt.claims.Has(tfutil.ObjectKey("binding", vhost, bindingID(vhost, b)), leaves) {
			diags.AddError(fmt.Sprintf("Topic %q needs queue %q", topic, b.Destination),
				fmt.Sprintf("This plan unbinds the queue from exchange %q in vhost %q, through which the topic reaches it. "+
					"Give the topic and the queue the same topic name and convention.", b.Source, vhost))
		}
	}
}

// missingFailureRoutes returns the failure routes that the topic has to create. It waits for a queue that the same apply
// creates, because a configuration may spell its name instead of referring to it.
func (r *topicResource) missingFailureRoutes(ctx context.Context, manifest string) (missing []rmqtopology.Binding, err error) {
	admin, err := r.rt.Admin()
	if err != nil {
		return nil, err
	}
	vhost, routes, err := failureRoutes(manifest)
	for _, route := range routes {
		for deadline := time.Now().Add(tfutil.RouteWait); !r.rt.wasRouted(vhost, route); {
			bound, err := r.isBound(ctx, admin, vhost, route)
			if errors.Is(err, rabbitmqadmin.ErrNotFound) {
				if err = noFailureQueue(vhost, route.Destination); time.Now().Before(deadline) && sleep.For(ctx, routePoll) == nil {
					continue
				}
			}
			if err != nil {
				return nil, err
			}
			if !bound {
				missing = append(missing, route)
				r.rt.NoteCreated(sharedKey(vhost, route))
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

// isBound reports whether a route exists. The error is [rabbitmqadmin.ErrNotFound] if its queue does not.
func (r *topicResource) isBound(ctx context.Context, admin *rabbitmqadmin.Client, vhost string, route rmqtopology.Binding) (bool, error) {
	defer r.rt.Locks.Lock(tfutil.ObjectKey("queue", vhost, route.Destination))() // its own resource may be at work
	if found, err := findBinding(ctx, admin, vhost, route); found || err != nil && !errors.Is(err, rabbitmqadmin.ErrNotFound) {
		return found, err
	}
	_, err := admin.Queue(ctx, vhost, route.Destination)
	return false, err
}

// bindFailureQueues creates the missing failure routes before an update, and adds the topic's old and new ones to the
// change. It returns the new ones.
func (r *topicResource) bindFailureQueues(ctx context.Context, manifest string, c *change, resp *resource.UpdateResponse) ([]rmqtopology.Binding, error) {
	missing, err := r.missingFailureRoutes(ctx, manifest)
	if err != nil {
		return nil, err
	}
	old := sharedRoutes(ctx, resp.Private)
	all := without(slices.Concat(old, missing), nil)
	setSharedRoutes(ctx, resp.Private, all, &resp.Diagnostics) // in case the update fails
	_, routes, _ := failureRoutes(manifest)
	shared := present(all, routes)
	c.before, c.after = withRoutes(c.before, old), withRoutes(c.after, shared)
	return shared, r.rt.repairRoutes(ctx, c.vhost, withRoutes(rmqtopology.Objects{}, missing))
}

// unbindFailureQueues removes the failure routes of a deleted topic.
func (r *topicResource) unbindFailureQueues(ctx context.Context, state *topicModel, shared []rmqtopology.Binding, diags *diag.Diagnostics) error {
	vhost := state.VHost.ValueString()
	j, err := r.rt.journal(ctx, vhost)
	if err != nil {
		return nil //nolint:nilerr // the topic is gone, and a leftover binding does no harm
	}
	objects, _ := state.routes(ctx)
	exchanges := change{before: objects}.oldExchanges()
	release(j, shared, exchanges, true)
	return r.rt.finishSteps(ctx, vhost, slices.Concat(state.uses(ctx), namesOf(objects)), diags)
}

// markLostRoutes shows a missing failure route as drift of the topic's exchanges.
func markLostRoutes(ctx context.Context, admin broker, vhost string, shared []rmqtopology.Binding, exchanges []string) ([]string, error) {
	for _, b := range shared {
		found, err := findBinding(ctx, admin, vhost, b)
		if err != nil && !errors.Is(err, rabbitmqadmin.ErrNotFound) {
			return nil, err
		}
		if !found {
			exchanges = append(exchanges, fmt.Sprintf("%s (not bound to %s)", b.Source, b.Destination))
		}
	}
	return exchanges, nil
}
