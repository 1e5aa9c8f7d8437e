package rmqchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// CheckPlan compares a planned resource with the live broker. It adds errors for settings that the broker does not
// support, and warnings for behaviour that would differ from the configuration. It warns once if a check cannot run.
func (rt *Runtime) CheckPlan(ctx context.Context, p rmqplan.Resource, diags *diag.Diagnostics) (ok bool) {
	AddFindings(diags, p.CheckLibraryArguments()...)
	client, err := rt.ReachableClient()
	if err != nil {
		rt.WarnUnchecked(diags, err)
		return true
	}
	// Ping returns the result that it cached when the provider was configured.
	if broker, err := client.Ping(ctx); err == nil {
		if found := p.CheckArguments(broker.Version); found.Refuses() {
			AddFindings(diags, found...)
			return false
		}
	}
	rt.RoutingOf(p.VHost).planObjects(p.Objects)
	for _, e := range p.Objects.Exchanges {
		rt.Claims.Add(tfutil.ObjectKey("exchange", p.VHost, e.Name), ensures)
	}
	if p.Adopt && !rt.Applying.Load() {
		rt.noteAdoptable(ctx, client.View(), p)
	}
	if !rt.MayQueryBroker(p.Exists) || rt.Claims.Has(VHostKey(p.VHost), Creates) {
		return true
	}
	if client.VHostGone(ctx, p.VHost) {
		rt.warnUncheckedOnce.Do(func() {
			diags.AddWarning(fmt.Sprintf("Vhost %q does not exist", p.VHost),
				"This plan creates objects in the vhost. Create the vhost first, "+
					"or in the same run.")
		})
		return true
	}
	facts, needs := rt.gatherFacts(ctx, client, p, diags)
	AddFindings(diags, p.Check(facts)...)
	if needs.Routes {
		rt.FollowRoutes(ctx, p.VHost, diags, func(m *routes.Map, settings routes.SettingsOf) {
			rt.addNewFindings(diags, p.CheckCycles(facts, m, settings))
		})
	}
	return !diags.HasError()
}

// noteAdoptable records in rt.Claims which queues already have the planned arguments. A replacement with adopt_existing
// could take these queues over, with their messages.
func (rt *Runtime) noteAdoptable(ctx context.Context, view *rmqadmin.View, p rmqplan.Resource) {
	for _, q := range p.Objects.Queues {
		liveArgs := p.StateArguments[q.Name]
		if liveArgs == nil {
			if live, found, _ := view.FindQueue(ctx, p.VHost, q.Name); found { // other checks report the error
				liveArgs = StateArguments(live)
			}
		}
		if len(rmqplan.QueueDifferences(q, liveArgs, p.Ignore)) == 0 {
			rt.Claims.Add(tfutil.ObjectKey("queue", p.VHost, q.Name), adoptable)
		}
	}
}

// WarnUnchecked warns once that the plan was not checked against the broker, and gives the reason. Endpoints of two
// clusters are an error, because apply would refuse them.
func (rt *Runtime) WarnUnchecked(diags *diag.Diagnostics, err error) {
	if errors.Is(err, errNotConfigured) || rt.Applying.Load() {
		return // RefuseUnconfigured or the write reports it
	}
	if errors.Is(err, rmqadmin.ErrOtherCluster) {
		diags.AddError("The endpoints belong to different brokers", tfutil.Sentence(err))
		return
	}
	rt.warnUncheckedOnce.Do(func() {
		diags.AddWarning("The plan was not checked against the broker",
			tfutil.Sentence(err)+" This plan may not report existing objects, policies, "+
				"hold queue consumers, dead-letter cycles, or messages in queues that it deletes. "+
				"Apply still refuses to take over existing objects or to delete queues that hold messages.")
	})
}

// RefuseExisting reports [rmqplan.RefuseExisting]. A run that has refreshed a resource is certainly a plan.
func (rt *Runtime) RefuseExisting(diags *diag.Diagnostics, summary, detail string) {
	AddFindings(diags, rmqplan.RefuseExisting(rt.Refreshed.Load(), summary, detail))
}

// addNewFindings adds the findings whose keys the run has not reported yet.
func (rt *Runtime) addNewFindings(diags *diag.Diagnostics, found rmqplan.Findings) {
	for _, f := range found {
		if _, wasReported := rt.reportedKeys.LoadOrStore(f.Key, true); !wasReported {
			AddFindings(diags, f)
		}
	}
}
