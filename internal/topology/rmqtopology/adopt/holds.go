package adopt

import (
	"cmp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

func (v *VHost) findHoldQueues(names []string) {
	targeted := map[string]bool{}
	for _, name := range names {
		for _, target := range v.targets(name) {
			targeted[target] = true
			if v.loops[name] == "" && v.loops[target] == "" && v.roles[name] != topology.RoleHold && v.loopsThrough(name, target) {
				v.loops[name], v.roles[target] = target, topology.RoleHold
			}
		}
	}
	for _, name := range names {
		if !targeted[name] && v.loops[name] == "" && v.delays(name) {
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
func (v *VHost) loopsThrough(work, wait string) bool {
	if v.ttl(wait) == 0 || v.Unmanageable(wait) != "" {
		return false
	}
	if v.ttl(work) > 0 { // either could be the hold queue
		if mine, theirs := v.hints[work].Hold, v.hints[wait].Hold; mine && !theirs || mine == theirs && v.ttl(work) <= v.ttl(wait) {
			return false
		}
	}
	breaks := v.routes.Follow(v.settingsOf, nil, work, wait, work)
	return len(breaks) == 0 || !breaks[0].Certain
}

// delays reports whether a queue is a hold queue, rather than a work queue whose old messages expire to a dead-letter
// queue.
func (v *VHost) delays(name string) bool {
	route, routed := v.Route(name)
	if !routed || v.ttl(name) == 0 {
		return false
	}
	targets := v.targets(name)
	if slices.ContainsFunc(targets, v.namesFailures) {
		return false
	}
	return v.hints[name].Hold || slices.ContainsFunc(targets, func(target string) bool {
		_, onwards := v.Route(target)
		return onwards || slices.ContainsFunc(v.bindings[target], func(b rmqtopology.Binding) bool { return b.Source != route.Exchange })
	})
}

// findWorkQueues assigns a hold queue to each work queue that is the sole destination of a retry sent through it.
func (v *VHost) findWorkQueues(hold string) {
	home, _ := v.Route(hold)
	var ways []*topology.ManifestRoute
	for _, key := range v.routes.Keys(hold) {
		if !key.Open {
			ways = append(ways, &topology.ManifestRoute{Exchange: key.Exchange, RoutingKey: key.Text})
		}
	}
	for _, way := range append(ways, nil) {
		in := cmp.Or(way, &topology.ManifestRoute{RoutingKey: hold})
		back := home.Key
		if home.KeepsKey {
			back = in.RoutingKey
		}
		work := v.only(home.Exchange, back)
		known := slices.ContainsFunc(v.holds[work], func(ref rmqtopology.HoldRef) bool { return ref.Name == hold })
		if work != "" && work != hold && !known && v.only(in.Exchange, in.RoutingKey) == hold {
			v.holds[work] = append(v.holds[work], rmqtopology.HoldRef{Name: hold, Delay: v.Queue(topology.RoleHold, hold).Delay, Route: way})
		}
	}
}

// only is the one queue that a message reaches; "" if there are none or several.
func (v *VHost) only(exchange, key string) string {
	reached := v.routes.Publish(exchange, routes.Message{Key: key, AnyHeaders: true})
	if len(reached.Certain) != 1 || len(reached.Possible) > 0 {
		return ""
	}
	return reached.Certain[0]
}
