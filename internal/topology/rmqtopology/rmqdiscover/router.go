package rmqdiscover

import (
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// router implements [topology.Router].
type router struct {
	vhost *adopt.VHost
	// isDedicated maps each dead-letter and parked queue to whether it belongs to a single topic.
	isDedicated map[string]bool
	// copies is computed on demand, because only a replay needs it.
	copies func() map[string]string
}

func newRouter(s definitions.Snapshot, vhost *adopt.VHost, topics []topology.Manifest) *router {
	r := &router{vhost: vhost, isDedicated: map[string]bool{}}
	r.copies = sync.OnceValue(func() map[string]string { return audit.FailureCopies(s) })

	for _, m := range topics {
		for _, q := range m.FailureTargets() {
			_, isShared := r.isDedicated[q.Name]
			// Owns("") is false if the names of the topic's dead-letter or parked queues suggest that other topics
			// may share them.
			r.isDedicated[q.Name] = !isShared && m.Owns("")
		}
	}
	return r
}

func (r *router) Dedicated(queue string) bool { return r.isDedicated[queue] }

func (r *router) CopiedTo(queue string) string { return r.copies()[queue] }

func (r *router) Receivers(route topology.Route) []string {
	reached := r.vhost.Routes().Publish(route.Exchange, routes.Message{Key: route.RoutingKey, AnyHeaders: true})
	return slices.Sorted(slices.Values(slices.Concat(reached.Certain, reached.Possible)))
}

func (r *router) MayDeadLetter(queue, target string) bool {
	if _, exists := slices.BinarySearch(r.vhost.Names, queue); !exists {
		return true
	}
	route, hasRoute := r.vhost.Route(queue)
	if !hasRoute {
		return false
	}
	reached := r.vhost.Routes().DeadLetters(queue, route)
	return slices.Contains(reached.Certain, target) || slices.Contains(reached.Possible, target)
}
