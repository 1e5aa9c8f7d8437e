package rmqverify

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// checkRoutes checks the routes between the queues of a topic that follows no naming convention ([topology.Custom]).
// Such a topic's manifest does not list the exchanges and bindings on these routes.
func (v *verification) checkRoutes(m topology.Manifest) error {
	if m.Convention != topology.Custom {
		return nil
	}
	routing, settings, err := v.view.Follow(v.ctx, v.vhost)
	isDenied, err := v.recordDenial("dead-letter routes", err)
	if err != nil {
		return err
	}
	findQueue := func(name string) *verify.Object {
		return &v.report.Objects[slices.IndexFunc(v.report.Objects, func(o verify.Object) bool { return o.Kind == verify.Queue && o.Name == name })]
	}
	if isDenied {
		if work := findQueue(m.WorkQueue.Name); work.Status == verify.Present {
			work.Status = verify.Unknown
		}
		return nil
	}
	if route, hasRoute := routes.RouteOf(settings(m.WorkQueue.Name)); hasRoute && rmqtopology.RejectsTo(m) == "" &&
		routing.DeadLetters(m.WorkQueue.Name, route).IsEmpty() {
		v.report.Warnings = append(v.report.Warnings, fmt.Sprintf("Queue %q dead-letters to %s, which routes to no queue. Its dead letters are lost.", m.WorkQueue.Name, route))
	}
	for _, brokenRoute := range routing.Breaks(m, settings) {
		switch source := findQueue(brokenRoute.From); {
		case source.Status == verify.Missing || findQueue(brokenRoute.To).Status == verify.Missing:
		case brokenRoute.Certain || brokenRoute.Unpublishable:
			source.Status = verify.Drifted
			source.Differences = append(source.Differences, topology.Difference{
				Key: verify.KeyRoute, Want: topology.CanonicalJSON(brokenRoute.To), Meaning: topology.ChangesBehaviour,
				Explanation: "messages do not reach that queue: " + brokenRoute.Why,
			})
		default:
			v.report.Warnings = append(v.report.Warnings, fmt.Sprintf("Some messages of queue %q may not reach queue %q: %s.",
				brokenRoute.From, brokenRoute.To, brokenRoute.Why))
		}
	}
	return nil
}
