package rmqchange

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// readPolicymaker reads whether the provider's user may write the queues' own policies.
func (g *QueueGatherer) readPolicymaker(ctx context.Context) {
	e := g.edit
	if _, err := g.ClientForChecks(); err != nil || !e.WritesPolicies() {
		return
	}

	if lacksTag, isReadOnly := g.LacksPolicymaker(ctx, e.VHost, e.Objects.Queues[0].Name); lacksTag && !isReadOnly {
		g.Facts.OwnPolicies.NoPolicymaker = ownpolicy.ErrNoPolicymaker
	}
}

// countOverflow counts the messages that a change of a queue's own policy would drop or refuse, or would not apply to.
func (g *QueueGatherer) countOverflow(ctx context.Context, q rmqtopology.Queue) {
	view, err := g.ViewForChecks()
	if err != nil {
		return
	}

	f, vhost := &g.Facts.OwnPolicies, g.edit.VHost
	f.Full = append(f.Full, g.FullQueues(ctx, OwnPolicyWrite(vhost, q))...)

	// Only a refusal is worth the wait for exact counts.
	if loss, err := ownpolicy.Dropped(ctx, view, view.ReadyDepths, vhost, q); loss != "" || err != nil {
		g.countDropped(ctx, view, q)
	}

	if c, matters := rmqplan.TTLChangeOf(q, g.Facts.Around.Policies); matters {
		depths, _ := view.ReadyDepths(ctx, vhost, []string{q.Name}) // a warning needs evidence
		if len(depths) > 0 && depths[0].Ready > 0 {
			c.Depth = depths[0].String()
			f.TTLs = append(f.TTLs, c)
		}
	}
}

// countDropped waits for a queue's current counts, and notes the messages that its new policy would drop.
func (g *QueueGatherer) countDropped(ctx context.Context, view *rmqadmin.View, q rmqtopology.Queue) {
	depth := rmqadmin.Depth{Queue: q.Name, Exists: true, Known: true}
	count := func(ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error) {
		depths, err := view.NonEmptyQueues(ctx, vhost, queues)
		if len(depths) > 0 {
			depth = depths[0]
		}
		return []rmqadmin.Depth{depth}, err
	}

	f := &g.Facts.OwnPolicies
	if loss, err := ownpolicy.Dropped(ctx, view, count, g.edit.VHost, q); g.OK(err) && loss != "" {
		f.Overflows = append(f.Overflows, rmqplan.Overflow{Queue: q.Name, Loss: loss, IsCounted: depth.Known})
	}
}

// FullQueues counts the messages of the queues to which a planned write gives a lower length limit. It ignores errors,
// which the plan's other reads report.
func (g *Gatherer) FullQueues(ctx context.Context, w PolicyWrite) (full []rmqplan.FullQueue) {
	view, err := g.ViewForChecks()
	if err != nil || w.New == nil || w.New.Definition[rmqtopology.PolicyKey(rmqtopology.ArgMaxLength)] == nil {
		return nil
	}

	policies, _ := view.Policies(ctx, w.VHost)
	tightenings, _ := g.tightenings(ctx, w, policies)
	for _, t := range tightenings {
		depths, _ := view.ReadyDepths(ctx, w.VHost, []string{t.Queue})
		for _, d := range depths {
			full = append(full, rmqplan.FullQueue{
				VHost: w.VHost, Tightening: t, Ready: d.Total - d.Unacknowledged, Depth: d.String(),
			})
		}
	}
	return full
}

// LacksPolicymaker reports whether the provider's user may not write policies. isReadOnly is true if that user may not
// change the named object either, so that another user will apply the plan.
func (g *Gatherer) LacksPolicymaker(ctx context.Context, vhost, name string) (lacksTag, isReadOnly bool) {
	mayWrite, err := g.Admin.MayWritePolicies(ctx)
	lacksTag = err == nil && !mayWrite
	return lacksTag, lacksTag && g.IsReadOnly(ctx, vhost, name)
}
