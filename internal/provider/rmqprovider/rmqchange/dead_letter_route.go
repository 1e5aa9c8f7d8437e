package rmqchange

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// WarningRoute is the acknowledge_warnings value that accepts a dead-letter route that the provider cannot verify but
// the user knows to work.
const WarningRoute = "dead_letter_route"

// CheckRoutes refuses queues whose dead letters miss their target because ignore_arguments keeps another route. The
// target is deadLetterQueue for a work queue, and the topic for a hold queue. The parameter queues holds the queues as
// the configuration defines them. The parameter plannedArgs holds their arguments in the plan, which include the live
// values of ignored arguments.
func (rt *Runtime) CheckRoutes(
	ctx context.Context, vhost, deadLetterQueue string, queues []rmqtopology.Queue,
	plannedArgs map[string]map[string]string, acknowledged []string, diags *diag.Diagnostics,
) {
	if rt.Applying.Load() {
		return
	}
	for _, q := range queues {
		if q.Custom || sameRoute(q, plannedArgs[q.Name]) {
			continue
		}
		subject, target := fmt.Sprintf("Dead letters of queue %q", q.Name), deadLetterQueue
		if q.Role == topology.RoleHold {
			subject = fmt.Sprintf("Messages of hold queue %q", q.Name)
			target, _ = q.Settings()[rmqtopology.ArgDeadLetterKey].(string)
		}
		var route routes.Route
		var hasRoute bool
		var destinations routes.Reached
		rt.RoutingOf(vhost).Plan(vhostWithPlannedQueue(q, plannedArgs[q.Name]))
		if !rt.FollowRoutes(ctx, vhost, diags, func(m *routes.Map, settings routes.SettingsOf) {
			route, hasRoute = routes.RouteOf(settings(q.Name))
			if hasRoute {
				destinations = m.DeadLetters(q.Name, route)
			}
		}) {
			return
		}
		routeText := "has no dead-letter exchange, by argument or by policy"
		if hasRoute {
			routeText = fmt.Sprintf("dead-letters to %s, which routes to %s", route, destinations)
		}
		switch {
		case slices.Contains(destinations.Certain, target):
			continue
		case !slices.Contains(destinations.Possible, target):
			diags.AddAttributeError(path.Root("ignore_arguments"), subject+" are lost",
				fmt.Sprintf("In vhost %q they do not reach queue %q: queue %q %s, and ignore_arguments keeps it that way. "+
					"Remove %s and %s from ignore_arguments, or add a route with a policy or a binding (list a binding resource in depends_on). "+
					"To accept the loss, set allow_message_loss = true.",
					vhost, target, q.Name, routeText, rmqtopology.ArgDeadLetterExchange, rmqtopology.ArgDeadLetterKey))
		case !slices.Contains(acknowledged, WarningRoute):
			diags.AddAttributeWarning(path.Root("ignore_arguments"), subject+" may be lost",
				fmt.Sprintf("In vhost %q they may not all reach queue %q: queue %q %s, and %s. If they do, set acknowledge_warnings = [%q].",
					vhost, target, q.Name, routeText, destinations.Unknown, WarningRoute))
		}
		return // the other queues of the resource have the same route
	}
}

// sameRoute reports whether the planned arguments give a queue its computed dead-letter route. An argument overrides
// every policy, and the policy that the provider creates for a queue overrides other policies. If consumers publish the
// dead letters, there is no route to compare.
func sameRoute(want rmqtopology.Queue, plannedArgs map[string]string) bool {
	computedSettings := want.Settings()
	if _, hasRoute := computedSettings[rmqtopology.ArgDeadLetterExchange]; !hasRoute || plannedArgs == nil {
		return true
	}
	want.Arguments = ParseStateArguments(want.Name, plannedArgs).Arguments
	settings := want.Settings()
	return settings[rmqtopology.ArgDeadLetterExchange] == computedSettings[rmqtopology.ArgDeadLetterExchange] &&
		settings[rmqtopology.ArgDeadLetterKey] == computedSettings[rmqtopology.ArgDeadLetterKey]
}

// vhostWithPlannedQueue returns a vhost that has only q, with its planned arguments. These include the ignored
// arguments.
func vhostWithPlannedQueue(q rmqtopology.Queue, plannedArgs map[string]string) routes.VHost {
	q.Arguments = ParseStateArguments(q.Name, plannedArgs).Arguments
	return routes.VHost{Queues: []rmqtopology.Queue{q}}
}

// CheckCustomRoutes checks a topic with convention = "custom", whose routes the configuration defines. It refuses the
// topic if its rejected or retried messages do not reach their queues.
func (rt *Runtime) CheckCustomRoutes(
	ctx context.Context, spec rmqtopology.Spec, work rmqtopology.Queue, plannedArgs map[string]string,
	acknowledged []string, diags *diag.Diagnostics,
) {
	manifest, err := spec.Manifest()
	if err != nil || rt.Applying.Load() {
		return
	}
	rt.RoutingOf(spec.VHost).Plan(vhostWithPlannedQueue(work, plannedArgs))
	var brokenRoutes []routes.Break
	rt.FollowRoutes(ctx, spec.VHost, diags, func(m *routes.Map, settings routes.SettingsOf) {
		brokenRoutes = m.Breaks(manifest, settings)
	})
	for _, b := range brokenRoutes {
		problem := fmt.Sprintf("In vhost %q, %s. Route these messages to queue %q with %s in extra_arguments, a policy or bindings. "+
			"An exchange or binding of this configuration counts only if the topic depends on it.", spec.VHost, b.Why, b.To, rmqtopology.ArgDeadLetterExchange)
		switch {
		case b.Unpublishable:
			diags.AddAttributeError(path.Root("hold_queues"), fmt.Sprintf("Retries do not reach hold queue %q", b.To),
				fmt.Sprintf("In vhost %q, %s. Take the name from the hold queue's resource, and check exchange and routing_key against its bindings.", spec.VHost, b.Why))
		case b.Certain && b.To != spec.DeadLetterQueue:
			// A broken retry route is always an error. allow_message_loss covers only messages that failed permanently.
			diags.AddError(fmt.Sprintf("Dead letters of queue %q are lost", b.From), problem+" Until then every retry would be dropped.")
		case b.Certain && !spec.AllowMessageLoss:
			diags.AddError(fmt.Sprintf("Dead letters of queue %q are lost", b.From),
				fmt.Sprintf("%s If consumers publish their failures, set dead_letter_via = %q. To accept the loss, set allow_message_loss = true.", problem, rmqtopology.ViaPublish))
		case !slices.Contains(acknowledged, WarningRoute):
			diags.AddWarning(fmt.Sprintf("Dead letters of queue %q may be lost", b.From),
				fmt.Sprintf("%s To accept the risk, set acknowledge_warnings = [%q].", problem, WarningRoute))
		}
	}
}
