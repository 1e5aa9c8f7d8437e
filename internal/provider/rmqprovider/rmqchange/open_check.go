package rmqchange

import (
	"context"
	"slices"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// openCheck is the part of a [Verdict] that other resources can change. Its findings must not depend on the order in
// which Terraform plans, so it waits for the resources that may remove them, and runs again for a later policy.
type openCheck struct {
	rt           *Runtime
	acknowledged []string
	subject      string
	queues       []Object

	// mu lets the plans of several resources run the check.
	mu    sync.Mutex
	judge func(context.Context, *Gatherer) rmqplan.Findings
	// taken has the titles of the findings that were reported.
	taken []string
}

// selection chooses findings of an [openCheck].
type selection func(topology.Finding) bool

func isProvisional(f topology.Finding) bool { return f.IsProvisional }
func isSettled(f topology.Finding) bool     { return !f.IsProvisional }
func isAny(topology.Finding) bool           { return true }

// untaken returns the findings that are new. The caller holds the lock.
func (c *openCheck) untaken(ctx context.Context, isLast bool) rmqplan.Findings {
	g := &Gatherer{Runtime: c.rt, IsLast: isLast}
	found := c.judge(ctx, g)

	found = append(found, g.Gaps.Check()...).Unacknowledged(c.acknowledged)
	return slices.DeleteFunc(found, func(f topology.Finding) bool { return slices.Contains(c.taken, f.Title) })
}

// takeSettled returns the findings that need no wait, which the caller must report.
func (c *openCheck) takeSettled(ctx context.Context) (settled rmqplan.Findings, hasProvisional bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	found := c.untaken(ctx, false)
	return c.take(found, isSettled), slices.ContainsFunc(found, isProvisional)
}

// takeLast returns the selected findings at the end of a wait, which the caller must report.
func (c *openCheck) takeLast(ctx context.Context, isSelected selection) rmqplan.Findings {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.take(c.untaken(ctx, true), isSelected)
}

func (c *openCheck) take(found rmqplan.Findings, isSelected selection) (selected rmqplan.Findings) {
	for _, f := range found {
		if isSelected(f) {
			selected = append(selected, f)
			c.taken = append(c.taken, f.Title)
		}
	}
	return selected
}

func (c *openCheck) question(isSelected selection) tfutil.Question {
	// A hazard that another resource has reported cannot change the plan's verdict any more.
	isWorthWaiting := func(f topology.Finding) bool {
		isKnown := f.IsHazard && c.rt.HasReported(f.Title)
		return f.IsProvisional && !isKnown
	}

	return tfutil.Question{
		Subject: c.subject,
		IsOpen: func(ctx context.Context) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return slices.ContainsFunc(c.untaken(ctx, false), isWorthWaiting)
		},
		Report: func(ctx context.Context, diags *diag.Diagnostics) {
			c.rt.Write(diags, c.takeLast(ctx, isSelected))
		},
	}
}

// ReportAffectedQueues repeats the checks of the queues that were planned before a change of a policy, and that it may
// affect.
func (rt *Runtime) ReportAffectedQueues(
	ctx context.Context, diags *diag.Diagnostics, vhost string, change impact.Change,
) {
	view, err := rt.ViewForChecks()
	if err != nil {
		return
	}

	// The policy's own checks report an error.
	policies, _ := view.Policies(ctx, vhost)
	policies = slices.DeleteFunc(slices.Clone(policies), func(p rmqtopology.Policy) bool { return p.Name != change.Old })
	if change.New != nil {
		policies = append(policies, *change.New)
	}

	mayMatch := func(queue Object) bool {
		return slices.ContainsFunc(policies, func(p rmqtopology.Policy) bool {
			matches, isKnown := p.MatchesName(queue.Name)
			return matches || !isKnown
		})
	}
	for _, c := range rt.RoutingOf(vhost).checksSoFar() {
		if slices.ContainsFunc(c.queues, mayMatch) {
			q := c.question(isProvisional)
			q.IsForOther = true
			rt.Ask(ctx, diags, q)
		}
	}
}

func (r *Routing) addCheck(c *openCheck) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks = append(r.checks, c)
}

func (r *Routing) checksSoFar() []*openCheck {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.checks)
}
