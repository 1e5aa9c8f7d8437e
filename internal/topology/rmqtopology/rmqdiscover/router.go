package rmqdiscover

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// router implements [topology.Router].
type router struct {
	vhost *adopt.VHost
	// dedicated has each dead-letter and parked queue of a topic.
	dedicated map[string]bool
}

func newRouter(vhost *adopt.VHost, topics []topology.Manifest) *router {
	r := &router{vhost: vhost, dedicated: map[string]bool{}}
	for _, m := range topics {
		for _, q := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
			if q != nil {
				_, shared := r.dedicated[q.Name]
				r.dedicated[q.Name] = !shared && m.Owns("")
			}
		}
	}
	return r
}

func (r *router) Dedicated(queue string) bool { return r.dedicated[queue] }

func (r *router) Receivers(route topology.Route) []string {
	reached := r.vhost.Routes().Publish(route.Exchange, routes.Message{Key: route.RoutingKey, AnyHeaders: true})
	return slices.Sorted(slices.Values(slices.Concat(reached.Certain, reached.Possible)))
}

func (r *router) MayDeadLetter(queue, target string) bool {
	if _, exists := slices.BinarySearch(r.vhost.Names, queue); !exists {
		return true
	}
	route, routed := r.vhost.Route(queue)
	if !routed {
		return false
	}
	reached := r.vhost.Routes().DeadLetters(queue, route)
	return slices.Contains(reached.Certain, target) || slices.Contains(reached.Possible, target)
}
