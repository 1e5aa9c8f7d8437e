package rmqchange

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// PolicyWrite is the update of one policy.
type PolicyWrite struct {
	VHost string
	impact.Change
	// Planned is the live policy as the plan saw it, in canonical form.
	Planned map[string]string
	// IsDelay is true if the policy's message-ttl is the delay of a hold queue.
	IsDelay bool
}

// CheckReset warns if a write undoes a change that was made after the plan. It fails if that puts messages at risk.
func (rt *Runtime) CheckReset(ctx context.Context, w PolicyWrite, diags *diag.Diagnostics) error {
	policies, err := rt.Admin.Policies(ctx, w.VHost)
	if err != nil {
		return err
	}
	var live *rmqtopology.Policy
	if i := slices.IndexFunc(policies, func(p rmqtopology.Policy) bool { return p.Name == w.Old && !p.Operator }); i >= 0 {
		live = &policies[i]
	}
	resets := rmqplan.Resets(w.New, live, w.Planned)
	if len(resets) == 0 {
		return nil
	}
	tightenings, err := rt.tightenings(ctx, w, policies)
	if err != nil {
		return err
	}
	var risks []string
	for _, t := range tightenings {
		depths, err := rt.Admin.ExactDepths(ctx, w.VHost, []string{t.Queue})
		if err != nil {
			return err
		}
		if risk := t.Risk(depths[0].Total); risk != "" {
			risks = append(risks, topology.Sentence(fmt.Errorf("%s, and %s", depths[0], risk)))
		}
	}
	found := rmqplan.Findings{rmqplan.CheckReset(w.VHost, w.Old, resets, risks, w.AcceptsDeletes)}
	if !found.Refuses() {
		rt.Write(diags, found)
	}
	return found.Err()
}

// tightenings returns the queues whose limits a write lowers.
func (rt *Runtime) tightenings(
	ctx context.Context, w PolicyWrite, policies []rmqtopology.Policy,
) (found []rmqplan.Tightening, err error) {
	queues, err := rt.Admin.View().Queues(ctx, w.VHost)
	after := w.Apply(policies)
	for _, live := range queues {
		q := rmqtopology.Queue{Name: live.Name, Type: live.Type, Arguments: live.Arguments}
		if live.Exclusive || len(q.Policies([]rmqtopology.Policy{*w.New}, "")) == 0 {
			continue
		}
		t := rmqplan.Tightening{
			Queue: q.Name, Before: q.EffectiveSettings(policies, ""), After: q.EffectiveSettings(after, "").Clone(),
		}
		if w.IsDelay {
			delete(t.After, rmqtopology.ArgMessageTTL)
		}
		if t.Risk(rmqtopology.Unlimited) != "" {
			found = append(found, t)
		}
	}
	return found, err
}

// OwnPolicyWrite returns the write of a queue's own policy.
func OwnPolicyWrite(vhost string, q rmqtopology.Queue) PolicyWrite {
	return PolicyWrite{
		VHost: vhost, Change: impact.Change{Old: rmqtopology.OwnPolicyName(q.Name), New: q.Policy},
		IsDelay: q.Role == topology.RoleHold,
	}
}

// checkResets is [Runtime.CheckReset] for the own policies of a change. The state of an unfinished change is stale.
func (rt *Runtime) checkResets(ctx context.Context, c rmqplan.Change, diags *diag.Diagnostics) error {
	for _, q := range c.After.Queues {
		w := OwnPolicyWrite(c.VHost, q)
		w.Planned, w.AcceptsDeletes = c.LivePolicies[q.Name], c.Options.AllowOverflow
		if q.Policy == nil || len(w.Planned) == 0 || c.Unfinished {
			continue
		}
		if err := rt.CheckReset(ctx, w, diags); err != nil {
			return err
		}
	}
	return nil
}
