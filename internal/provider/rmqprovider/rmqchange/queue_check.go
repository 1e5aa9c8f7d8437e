package rmqchange

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// queueCheck is a check of a resource's queues that depends on the vhost's policies or routes. Its findings must not
// depend on the order in which Terraform plans, so it waits for the resources that may remove them, and runs again for
// a policy that is planned later.
type queueCheck struct {
	rt     *Runtime
	queues []string

	// mu lets the plans of several resources run the check.
	mu   sync.Mutex
	find func(context.Context, *diag.Diagnostics) rmqplan.Findings
	// reported has the titles of the provisional findings that were reported.
	reported []string
}

// checkQueues reports the findings of a [queueCheck].
func (rt *Runtime) checkQueues(
	ctx context.Context, diags *diag.Diagnostics, vhost string, queues []rmqtopology.Queue,
	find func(context.Context, *diag.Diagnostics) rmqplan.Findings,
) {
	c := &queueCheck{rt: rt, queues: rmqplan.QueueNames(queues), find: find}
	rt.RoutingOf(vhost).addCheck(c)

	c.mu.Lock()
	found := find(ctx, diags)
	c.mu.Unlock()

	final := slices.DeleteFunc(slices.Clone(found), func(f topology.Finding) bool { return f.IsProvisional })
	rt.Report(diags, final...)
	if len(final) < len(found) {
		rt.Ask(ctx, diags, c.question())
	}
}

// RecheckQueues repeats the checks of the queues that were planned before a change of a policy, and that it may affect.
func (rt *Runtime) RecheckQueues(ctx context.Context, vhost string, change impact.Change, diags *diag.Diagnostics) {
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

	mayMatch := func(queue string) bool {
		return slices.ContainsFunc(policies, func(p rmqtopology.Policy) bool {
			matches, isKnown := p.MatchesName(queue)
			return matches || !isKnown
		})
	}
	for _, c := range rt.RoutingOf(vhost).checksSoFar() {
		if slices.ContainsFunc(c.queues, mayMatch) {
			q := c.question()
			q.IsForOther = true
			rt.Ask(ctx, diags, q)
		}
	}
}

func (c *queueCheck) question() tfutil.Question {
	isNews := func(f topology.Finding) bool { return f.Rule == "" || !c.rt.HasReported(f.Title) }

	return tfutil.Question{
		Subject: fmt.Sprintf("queue %q", c.queues[0]),
		IsOpen: func(ctx context.Context) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return slices.ContainsFunc(c.unreported(ctx), isNews)
		},
		Report: func(ctx context.Context, diags *diag.Diagnostics) {
			c.mu.Lock()
			defer c.mu.Unlock()

			for _, f := range c.unreported(ctx) {
				c.reported = append(c.reported, f.Title)
				f.Effect += tfutil.UnseenResourceAdvice
				c.rt.Report(diags, f)
			}
		},
	}
}

// unreported returns the provisional findings that are new. The caller holds the lock.
func (c *queueCheck) unreported(ctx context.Context) rmqplan.Findings {
	// The first run has reported what cannot be checked.
	found := c.find(ctx, &diag.Diagnostics{})

	return slices.DeleteFunc(found, func(f topology.Finding) bool {
		return !f.IsProvisional || slices.Contains(c.reported, f.Title)
	})
}

func (r *Routing) addCheck(c *queueCheck) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks = append(r.checks, c)
}

func (r *Routing) checksSoFar() []*queueCheck {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.checks)
}
