package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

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

// ReroutedQueues returns the queues whose routes the configuration defines, or ignore_arguments changes. They have
// their planned arguments.
func (e *Edit) ReroutedQueues() (queues []rmqtopology.Queue) {
	for _, q := range e.Objects.Queues {
		planned := e.PlannedArguments[q.Name]
		isRerouted := e.KeepsRoutes && !q.Custom && !sameRoute(q, planned)
		if isRerouted || e.isCustomTopic() {
			q.Arguments = ParseStateArguments(q.Name, planned).Arguments
			queues = append(queues, q)
		}
	}
	return queues
}

func (e *Edit) isCustomTopic() bool { return e.Spec != nil && e.Convention == topology.Custom }

// NeedsRoutes reports whether a check of routes may find something.
func (e *Edit) NeedsRoutes(f Facts) bool {
	return e.IsKnown && (e.needsRoutes(f) || len(e.ReroutedQueues()) > 0)
}

// checkIgnoredRoutes applies [checkRoute] to the queues whose route ignore_arguments changes.
func (e *Edit) checkIgnoredRoutes(f Facts) Findings {
	var deadLetterQueue string
	if e.Spec != nil {
		deadLetterQueue = e.Spec.DeadLetterQueue
	}

	for _, q := range e.Objects.Queues {
		if !e.KeepsRoutes || q.Custom || sameRoute(q, e.PlannedArguments[q.Name]) {
			continue
		}

		found := f.Routes.check(func(m *routes.Map, settings routes.SettingsOf) Findings {
			return checkRoute(e.VHost, deadLetterQueue, q, m, settings)
		})
		if len(found) > 0 {
			return found // the other queues of the resource have the same route
		}
	}
	return nil
}

// checkCustomRoutes checks a topic with convention = "custom", whose routes the configuration defines.
func (e *Edit) checkCustomRoutes(m *routes.Map, settings routes.SettingsOf) Findings {
	if !e.isCustomTopic() {
		return nil
	}

	manifest, _ := e.Spec.Manifest() // the plan has this manifest
	return checkBreaks(*e.Spec, m.Breaks(manifest, settings))
}

// checkRoute refuses a queue whose dead letters miss their target because ignore_arguments keeps another route. The
// target is deadLetterQueue for a work queue, and the topic for a hold queue.
func checkRoute(
	vhost, deadLetterQueue string, q rmqtopology.Queue, m *routes.Map, settings routes.SettingsOf,
) (found Findings) {
	subject, target := fmt.Sprintf("Dead letters of queue %q", q.Name), deadLetterQueue
	if q.Role == topology.RoleHold {
		subject = fmt.Sprintf("Messages of hold queue %q", q.Name)
		target, _ = q.Settings()[rmqtopology.ArgDeadLetterKey].(string)
	}
	var destinations routes.Reached
	routeText := "has no dead-letter exchange, by argument or by policy"
	if route, hasRoute := routes.RouteOf(settings(q.Name)); hasRoute {
		destinations = m.DeadLetters(q.Name, route)
		routeText = fmt.Sprintf("dead-letters to %s, which routes to %s", route, destinations)
	}
	switch {
	case slices.Contains(destinations.Certain, target):
	case !slices.Contains(destinations.Possible, target):
		detail := fmt.Sprintf("In vhost %q they do not reach queue %q, because queue %q %s, and ignore_arguments keeps "+
			"it that way. Remove %s and %s from ignore_arguments, or add a route with a policy or a binding "+
			"(list a binding resource in depends_on). To accept the loss, set allow_message_loss = true.",
			vhost, target, q.Name, routeText, rmqtopology.ArgDeadLetterExchange, rmqtopology.ArgDeadLetterKey)
		found = Findings{newRefusal(subject+" are lost", detail).At("ignore_arguments")}
	default:
		detail := fmt.Sprintf("In vhost %q they may not all reach queue %q, because queue %q %s, and %s.",
			vhost, target, q.Name, routeText, destinations.Unknown)
		found = Findings{newHazard(WarningRoute, subject+" may be lost", detail).At("ignore_arguments")}
	}
	return found
}

// checkBreaks refuses a topic with convention = "custom" whose rejected or retried messages do not reach their queues.
func checkBreaks(spec rmqtopology.Spec, breaks []routes.Break) (found Findings) {
	for _, b := range breaks {
		problem := fmt.Sprintf("After the apply, in vhost %q, %s. Route these messages to queue %q with %s in "+
			"extra_arguments, a policy or bindings. An exchange or binding of this configuration counts only if the topic "+
			"depends on it.",
			spec.VHost, b.Why, b.To, rmqtopology.ArgDeadLetterExchange)
		switch {
		case b.Unpublishable:
			found = append(found, newRefusal(fmt.Sprintf("Retries do not reach hold queue %q", b.To),
				fmt.Sprintf("In vhost %q, %s. Take the name from the hold queue's resource, and check exchange and "+
					"routing_key against its bindings.", spec.VHost, b.Why)).At("hold_queues"))
		case b.Certain && b.To != spec.DeadLetterQueue:
			// A broken retry route is always an error. allow_message_loss covers only messages that failed permanently.
			found = append(found, newRefusal(fmt.Sprintf("Dead letters of queue %q are lost", b.From),
				problem+" Until then every retry would be dropped."))
		case b.Certain && !spec.AllowMessageLoss:
			found = append(found, newRefusal(fmt.Sprintf("Dead letters of queue %q are lost", b.From),
				fmt.Sprintf("%s If consumers publish their failures, as redeliver's consumer can, set "+
					"dead_letter_via = %q. RabbitMQ then still drops the messages that other consumers reject. "+
					"To accept the loss, set allow_message_loss = true.", problem, rmqtopology.ViaPublish)))
		default:
			warning := newHazard(WarningRoute, fmt.Sprintf("Dead letters of queue %q may be lost", b.From), problem)
			found = append(found, Findings{warning}.provisional()...)
		}
	}
	return found
}
