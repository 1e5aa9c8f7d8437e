package rmqchange

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// CheckRoutes applies [rmqplan.CheckRoute] to the queues whose route ignore_arguments changes. The parameter queues
// holds the queues as the configuration defines them. The parameter plannedArgs holds their arguments in the plan,
// which include the live values of ignored arguments.
func (rt *Runtime) CheckRoutes(
	ctx context.Context, vhost, deadLetterQueue string, queues []rmqtopology.Queue,
	plannedArgs map[string]map[string]string, acknowledged []string, diags *diag.Diagnostics,
) {
	for _, q := range queues {
		if q.Custom || rmqplan.SameRoute(q, plannedArgs[q.Name]) {
			continue
		}
		var found rmqplan.Findings
		var arrives bool
		rt.RoutingOf(vhost).Plan(vhostWithPlannedQueue(q, plannedArgs[q.Name]))
		rt.FollowRoutes(ctx, vhost, diags, func(m *routes.Map, settings routes.SettingsOf) {
			found, arrives = rmqplan.CheckRoute(vhost, deadLetterQueue, q, acknowledged, m, settings)
		})
		if !arrives {
			rt.Report(diags, found...)
			return // the other queues of the resource have the same route
		}
	}
}

// vhostWithPlannedQueue returns a vhost that has only q, with its planned arguments. These include the ignored
// arguments.
func vhostWithPlannedQueue(q rmqtopology.Queue, plannedArgs map[string]string) routes.VHost {
	q.Arguments = rmqplan.ParseStateArguments(q.Name, plannedArgs).Arguments
	return routes.VHost{Queues: []rmqtopology.Queue{q}}
}

// CheckCustomRoutes checks a topic with convention = "custom", whose routes the configuration defines.
func (rt *Runtime) CheckCustomRoutes(
	ctx context.Context, spec rmqtopology.Spec, work rmqtopology.Queue, plannedArgs map[string]string,
	acknowledged []string, diags *diag.Diagnostics,
) {
	manifest, err := spec.Manifest()
	if err != nil {
		return
	}
	rt.RoutingOf(spec.VHost).Plan(vhostWithPlannedQueue(work, plannedArgs))
	find := func(ctx context.Context, diags *diag.Diagnostics) (found rmqplan.Findings) {
		rt.FollowRoutes(ctx, spec.VHost, diags, func(m *routes.Map, settings routes.SettingsOf) {
			found = rmqplan.CheckBreaks(spec, m.Breaks(manifest, settings), acknowledged)
		})
		return found
	}
	rt.checkQueues(ctx, diags, spec.VHost, []rmqtopology.Queue{work}, find)
}
