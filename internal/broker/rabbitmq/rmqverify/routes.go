package rmqverify

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// routes follows the routes of a custom topic. Its manifest does not list the exchanges and bindings that they take.
func (v *verification) routes(m topology.Manifest) error {
	if m.Convention != topology.Custom {
		return nil
	}
	vhost, settings, err := v.view.Follow(v.ctx, v.vhost)
	unseen, err := v.refused("dead-letter routes", err)
	if err != nil {
		return err
	}
	queue := func(name string) *verify.Object {
		return &v.report.Objects[slices.IndexFunc(v.report.Objects, func(o verify.Object) bool { return o.Kind == verify.Queue && o.Name == name })]
	}
	if unseen {
		if work := queue(m.WorkQueue.Name); work.Status == verify.Present {
			work.Status = verify.Unknown
		}
		return nil
	}
	if route, routed := routes.RouteOf(settings(m.WorkQueue.Name)); routed && rmqtopology.RejectsTo(m) == "" && vhost.DeadLetters(m.WorkQueue.Name, route).Nowhere() {
		v.report.Warnings = append(v.report.Warnings, fmt.Sprintf("Queue %q dead-letters to %s, which routes to no queue. Its dead letters are lost.", m.WorkQueue.Name, route))
	}
	for _, b := range vhost.Breaks(m, settings) {
		switch from := queue(b.From); {
		case from.Status == verify.Missing || queue(b.To).Status == verify.Missing:
		case b.Certain || b.Unpublishable:
			from.Status = verify.Drifted
			from.Differences = append(from.Differences, topology.Difference{
				Key: verify.KeyRoute, Want: topology.CanonicalJSON(b.To), Meaning: topology.ChangesBehaviour, Explanation: "messages do not reach that queue: " + b.Why,
			})
		default:
			v.report.Warnings = append(v.report.Warnings, fmt.Sprintf("Some messages of queue %q may not reach queue %q: %s.", b.From, b.To, b.Why))
		}
	}
	return nil
}
