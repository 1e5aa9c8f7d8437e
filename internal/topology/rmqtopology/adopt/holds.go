package adopt

import (
	"cmp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// findHoldQueues assigns the hold role. It first finds dead-letter loops, in which a work queue dead-letters to a hold
// queue that dead-letters back, and records each loop's hold queue in v.loopHolds. It then finds the hold queues that
// consumers publish to.
func (v *VHost) findHoldQueues(names []string) {
	isTarget := map[string]bool{}
	for _, name := range names {
		for _, target := range v.deadLetterTargets(name) {
			isTarget[target] = true
			if v.loopHolds[name] == "" && v.loopHolds[target] == "" &&
				v.roles[name] != topology.RoleHold && v.loopsThrough(name, target) {
				v.loopHolds[name], v.roles[target] = target, topology.RoleHold
			}
		}
	}
	for _, name := range names {
		if !isTarget[name] && v.loopHolds[name] == "" && v.isHoldQueue(name) {
			v.roles[name] = topology.RoleHold
		}
		if v.roles[name] == topology.RoleHold {
			v.findWorkQueues(name)
		}
	}
	for _, holds := range v.holds {
		slices.SortStableFunc(holds, func(a, b rmqtopology.HoldRef) int { return cmp.Compare(a.Delay, b.Delay) })
	}
}

// loopsThrough reports whether a work queue's dead letters wait in a queue and then come back.
func (v *VHost) loopsThrough(work, hold string) bool {
	if v.ttl(hold) == 0 || v.Unmanageable(hold) != "" {
		return false
	}
	// If both queues have a TTL, either could be the hold queue. Prefer the queue with a typical hold queue name, and
	// then the queue with the shorter TTL.
	if v.ttl(work) > 0 {
		workHasHoldName, holdHasHoldName := v.hints[work].Hold, v.hints[hold].Hold
		if workHasHoldName && !holdHasHoldName || workHasHoldName == holdHasHoldName && v.ttl(work) <= v.ttl(hold) {
			return false
		}
	}
	// Follow returns the hops at which the path from work to hold and back may fail. Only a certain failure counts.
	breaks := v.routes.Follow(v.settingsOf, nil, work, hold, work)
	return len(breaks) == 0 || !breaks[0].Certain
}

// isHoldQueue reports whether a queue is a hold queue, rather than a work queue whose old messages expire to a
// dead-letter queue.
func (v *VHost) isHoldQueue(name string) bool {
	route, hasRoute := v.Route(name)
	hasLimits := v.limits(topology.RoleWork, name) != nil // a hold queue's own policy also has its route
	if !hasRoute || v.ttl(name) == 0 || hasLimits {
		return false
	}
	targets := v.deadLetterTargets(name)
	if slices.ContainsFunc(targets, v.hasFailureName) {
		return false
	}
	return v.hints[name].Hold || slices.ContainsFunc(targets, func(target string) bool {
		_, targetHasRoute := v.Route(target)
		return targetHasRoute || slices.ContainsFunc(v.bindings[target], func(b rmqtopology.Binding) bool {
			return b.Source != route.Exchange
		})
	})
}

// findWorkQueues assigns a hold queue to each work queue that is the sole destination of a retry sent through it.
func (v *VHost) findWorkQueues(hold string) {
	returnRoute, _ := v.Route(hold)
	var inboundRoutes []*topology.ManifestRoute
	for _, key := range v.routes.Keys(hold) {
		if !key.IsWildcard {
			inboundRoutes = append(inboundRoutes, &topology.ManifestRoute{Exchange: key.Exchange, RoutingKey: key.Text})
		}
	}
	// The nil route stands for the default exchange.
	for _, route := range append(inboundRoutes, nil) {
		inbound := cmp.Or(route, &topology.ManifestRoute{RoutingKey: hold})
		returnKey := returnRoute.Key
		if returnRoute.KeepsKey {
			returnKey = inbound.RoutingKey
		}
		work := v.soleDestination(returnRoute.Exchange, returnKey)
		isListed := slices.ContainsFunc(v.holds[work], func(ref rmqtopology.HoldRef) bool { return ref.Name == hold })
		if work != "" && work != hold && !isListed && v.soleDestination(inbound.Exchange, inbound.RoutingKey) == hold {
			v.holds[work] = append(v.holds[work],
				rmqtopology.HoldRef{Name: hold, Delay: v.Queue(topology.RoleHold, hold).Delay, Route: route})
		}
	}
}

// soleDestination returns the single queue that a message reaches, or "" if it reaches none or several.
func (v *VHost) soleDestination(exchange, key string) string {
	reached := v.routes.Publish(exchange, routes.Message{Key: key, AnyHeaders: true})
	if len(reached.Certain) != 1 || len(reached.Possible) > 0 {
		return ""
	}
	return reached.Certain[0]
}
