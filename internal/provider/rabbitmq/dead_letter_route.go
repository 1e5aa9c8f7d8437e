package rabbitmq

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq/routes"
)

// warningRoute: dead letters are known to arrive, although their route cannot be followed.
const warningRoute = "dead_letter_route"

// routing is where messages go in a vhost: as it is, and as this run has planned it so far.
type routing struct {
	mu sync.Mutex
	// live is nil until somebody asks; planned is what is not in it yet.
	live    *routes.Map
	planned []routes.VHost
}

func (rt *Runtime) routingOf(vhost string) *routing {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.routing[vhost] == nil {
		rt.routing[vhost] = &routing{}
	}
	return rt.routing[vhost]
}

// plan adds what is about to exist.
func (r *routing) plan(v routes.VHost) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.planned = append(r.planned, v)
}

func (r *routing) planObjects(objects rmqtopology.Objects) {
	v := routes.VHost{Queues: objects.Queues, Bindings: objects.Bindings}
	for _, e := range objects.Exchanges {
		v.Exchanges = append(v.Exchanges, routes.Exchange{Name: e.Name, Type: e.Type})
	}
	r.plan(v)
}

// deadLetters says how a queue dead-letters and where that leads. routed is false if dead letters are discarded.
func (r *routing) deadLetters(ctx context.Context, view *rabbitmqadmin.View, vhost string, q rmqtopology.Queue) (route routes.Route, routed bool, reached routes.Reached, err error) {
	live, _, err := view.FindQueue(ctx, vhost, q.Name)
	if err != nil {
		return route, false, reached, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.live == nil {
		v, err := view.Routes(ctx, vhost)
		if err != nil {
			return route, false, reached, err
		}
		r.live = routes.New(v)
	}
	for _, v := range r.planned {
		r.live.Add(v)
	}
	r.planned = nil
	if route, routed = r.live.DeadLetterRoute(q, live.Policy); routed {
		reached = r.live.DeadLetters(q.Name, route)
	}
	return route, routed, reached, nil
}

// checkRoutes refuses queues whose dead letters do not get where the convention has them go, because ignore_arguments has the
// queues keep another route: those of the work queue to deadLetterQueue, and those of hold queues back to the topic. queues are
// as computed, and planned are their arguments.
func (rt *Runtime) checkRoutes(ctx context.Context, vhost, deadLetterQueue string, queues []rmqtopology.Queue, planned map[string]map[string]string, acknowledged []string, diags *diag.Diagnostics) {
	if rt.Applying.Load() {
		return
	}
	for _, q := range queues {
		if sameRoute(q, planned[q.Name]) {
			continue
		}
		what, to := fmt.Sprintf("Dead letters of queue %q", q.Name), deadLetterQueue
		if q.Role == topology.RoleHold {
			what = fmt.Sprintf("Messages of hold queue %q", q.Name)
			to, _ = q.Settings()[rmqtopology.ArgDeadLetterKey].(string)
		}
		view, err := rt.view()
		if err != nil {
			rt.sayUnchecked(diags, err)
			return
		}
		q.Arguments = mirrored(q.Name, planned[q.Name]).Arguments
		route, routed, reached, err := rt.routingOf(vhost).deadLetters(ctx, view, vhost, q)
		if err != nil {
			rt.sayUnchecked(diags, err)
			return
		}
		way := "has no dead-letter exchange, by argument or by policy"
		if routed {
			way = fmt.Sprintf("dead-letters to %s, which leads to %s", describeRoute(route), describeReached(reached))
		}
		switch {
		case slices.Contains(reached.Certain, to):
			continue
		case !slices.Contains(reached.Possible, to):
			diags.AddAttributeError(path.Root("ignore_arguments"), what+" are lost",
				fmt.Sprintf("In vhost %q they do not reach queue %q: queue %q %s, and ignore_arguments keeps it that way. "+
					"Take %s and %s out of ignore_arguments, or have a policy or a binding lead there; a binding of this configuration counts if this resource names it in depends_on. "+
					"To accept the loss, set allow_message_loss = true.",
					vhost, to, q.Name, way, rmqtopology.ArgDeadLetterExchange, rmqtopology.ArgDeadLetterKey))
		case !slices.Contains(acknowledged, warningRoute):
			diags.AddAttributeWarning(path.Root("ignore_arguments"), what+" may be lost",
				fmt.Sprintf("In vhost %q it cannot be told whether all of them reach queue %q: queue %q %s, and %s. If they do, say so with acknowledge_warnings = [%q].",
					vhost, to, q.Name, way, reached.Unknown, warningRoute))
		}
		return // the other queues of the resource have the same route
	}
}

// sameRoute reports whether a queue with the planned arguments dead-letters as it is computed to. An argument comes before every
// policy, and a queue's own policy before others. Where consumers publish dead letters there is no route to compare.
func sameRoute(want rmqtopology.Queue, planned map[string]string) bool {
	computed := want.Settings()
	if _, routed := computed[rmqtopology.ArgDeadLetterExchange]; !routed || planned == nil {
		return true
	}
	want.Arguments = mirrored(want.Name, planned).Arguments
	settings := want.Settings()
	return settings[rmqtopology.ArgDeadLetterExchange] == computed[rmqtopology.ArgDeadLetterExchange] && settings[rmqtopology.ArgDeadLetterKey] == computed[rmqtopology.ArgDeadLetterKey]
}

func describeRoute(route routes.Route) string {
	exchange, key := fmt.Sprintf("exchange %q", route.Exchange), fmt.Sprintf("with the routing key %q", route.Key)
	if route.Exchange == "" {
		exchange = "the default exchange"
	}
	if route.KeepsKey {
		key = "with the routing keys that messages came with"
	}
	return exchange + " " + key
}

func describeReached(reached routes.Reached) string {
	switch all := slices.Concat(reached.Certain, reached.Possible); len(all) {
	case 0:
		return "no queue"
	case 1, 2, 3:
		return quoted(all)
	default:
		return fmt.Sprintf("%s and %d more queues", quoted(all[:2]), len(all)-2)
	}
}
