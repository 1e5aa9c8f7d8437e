package rmqaccess

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// policyRisks gathers and judges the risks to messages of a policy's steps. Terraform may still plan a queue, binding
// or policy that removes them.
type policyRisks struct {
	*rmqchange.Runtime
	// steps has only one step for a delete.
	steps    []policyStep
	isDelete bool
	// exempt is the result of the last judgment.
	exempt exemptions
}

// judge is [rmqchange.Verdict.Open]. It counts messages only once no other resource can remove a risk.
func (r *policyRisks) judge(ctx context.Context, g *rmqchange.Gatherer) (found rmqplan.Findings) {
	for _, step := range r.steps {
		risks, _, _ := r.remainingRisks(ctx, step) // the second loop notes an error
		open := slices.DeleteFunc(risks, func(risk impact.Risk) bool { return !rmqplan.MayResolve(risk) })
		if len(open) > 0 && !g.IsLast {
			return rmqplan.CheckRisks(step.vhost, step.Change, open, r.isDelete)
		}
	}

	for _, step := range r.steps {
		risks, exempt, err := r.finalRisks(ctx, step)
		if err == nil {
			risks, err = filterByDepth(ctx, r.Admin, step.vhost, risks)
		}
		g.OK(err)

		r.exempt = exempt
		r.DestroyedQueues.Add(exempt.certainKeys(step.vhost)...)
		found = append(found, rmqplan.CheckRisks(step.vhost, step.Change, risks, r.isDelete)...)
	}
	return found
}

// exemptions returns what the plan of a delete passes to the apply. isAnswered is the result of the report.
func (r *policyRisks) exemptions(ctx context.Context, isAnswered bool) *exemptions {
	step := r.steps[0]

	var exempt exemptions
	if isAnswered {
		exempt = r.exempt
	} else {
		// The plan fails unless another resource removes each risk. The resource that reports them also reports an error.
		var risks []impact.Risk
		risks, exempt, _ = r.finalRisks(ctx, step)
		for _, risk := range risks {
			if risk.Kind == impact.Discards && rmqplan.IsBlocking(risk) {
				exempt.presumed = append(exempt.presumed, risk.Queue)
			}
		}
	}

	exempt.shared = r.DestroyedQueues.Take()
	exempt.guarded = r.GuardedDeletes(append(exempt.certainKeys(step.vhost), exempt.shared...)...)
	return &exempt
}

// awaitOwners waits until the plan shows whether the objects that would lose their routes are destroyed too. The apply
// cannot find that out, because Terraform deletes a policy before the queues that it refers to. A policy that leaves
// the question with another one occupies a worker in the apply until that one is deleted, so few should do that.
func (r *policyRisks) awaitOwners(ctx context.Context) {
	if !r.isDelete {
		return
	}

	// Wait even if this looks like a full destroy. Terraform plans a removed resource before it refreshes it, so every
	// plan looks like that until another resource is read or planned.
	step := r.steps[0]
	isUndecided := func(risk impact.Risk) bool {
		isKept := r.keepsQueue(step.vhost, risk.Queue) ||
			r.Claims.Has(tfutil.ObjectKey("exchange", step.vhost, risk.Exchange), rmqchange.Keeps)
		return risk.LosesRoute && rmqplan.IsBlocking(risk) && !isKept
	}

	isAnswered := r.AwaitBriefly(ctx, func() bool {
		if r.VainPolicyWaits.Load() >= waitsThatProveDestroy && !r.IsUpdatePlan() {
			return true
		}
		risks, _, err := r.remainingRisks(ctx, step)
		return err != nil || !slices.ContainsFunc(risks, isUndecided)
	})
	if !isAnswered {
		r.VainPolicyWaits.Add(1)
	}
}

// waitsThatProveDestroy is the number of vain waits after which a plan without a refresh is a full destroy. The first
// policy goes on to wait for the others. The second returns, and any other plan refreshes it during the third wait.
const waitsThatProveDestroy = 3

// remainingRisks returns a step's risks without those of the objects that the plan removes. exempt names the queues
// among those objects that would discard messages.
func (r *policyRisks) remainingRisks(
	ctx context.Context, step policyStep,
) (risks []impact.Risk, exempt exemptions, err error) {
	const removes = rmqchange.Destroys | rmqchange.RenamesFrom
	claims := &r.Claims

	risks, err = r.plannedRisks(ctx, step)
	risks = slices.DeleteFunc(risks, func(risk impact.Risk) bool {
		isRenamed := r.isRenamed(ctx, step.vhost, risk.Queue)
		isRemoved := isRenamed || claims.DestroysQueue(step.vhost, risk.Queue) ||
			claims.Has(tfutil.ObjectKey("exchange", step.vhost, risk.Exchange), removes)

		switch {
		case risk.Kind != impact.Discards:
		case isRenamed:
			exempt.renamed = append(exempt.renamed, risk.Queue)
		case isRemoved:
			exempt.certain = append(exempt.certain, risk.Queue)
		}
		return isRemoved && risk.Kind != impact.Deletes
	})
	return risks, exempt, err
}

// isRenamed reports whether this plan, or an unfinished apply, moves a queue's traffic to another queue.
func (r *policyRisks) isRenamed(ctx context.Context, vhost, queue string) bool {
	queue = rmqplan.MigratedFrom(queue)
	if r.Claims.Has(tfutil.ObjectKey("queue", vhost, queue), rmqchange.RenamesFrom) {
		return true
	}

	// This plan finishes an earlier rename only if it has the new queue.
	j, err := r.Journal(ctx, vhost)
	return err == nil && j.Has(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.Move && s.From == queue && r.keepsQueue(vhost, s.To)
	})
}

func (r *policyRisks) keepsQueue(vhost, queue string) bool {
	return r.Claims.Has(tfutil.ObjectKey("queue", vhost, queue), rmqchange.Provides)
}

// finalRisks is [policyRisks.remainingRisks] if no other resource follows.
func (r *policyRisks) finalRisks(
	ctx context.Context, step policyStep,
) (risks []impact.Risk, exempt exemptions, err error) {
	risks, exempt, err = r.remainingRisks(ctx, step)
	if err != nil || !r.isDelete || r.IsUpdatePlan() {
		return risks, exempt, err
	}

	// This is a full destroy. Terraform plans a policy before the queues that it refers to, so their destroys are not
	// known yet. Assume that idle queues are destroyed too, and only warn that they would discard messages.
	live, err := r.Admin.Snapshot(ctx, step.vhost)
	if err != nil {
		return nil, exemptions{}, err
	}

	isBusy := busyQueues(live)
	for i, risk := range risks {
		if risk.Kind == impact.Discards && !isBusy[risk.Queue] {
			risks[i].Accepted = true
			exempt.certain = append(exempt.certain, risk.Queue)
		}
	}
	return risks, exempt, nil
}

// plannedRisks compares the step with the vhost, and with the changes that this run has planned so far.
func (r *policyRisks) plannedRisks(
	ctx context.Context, step policyStep,
) (risks []impact.Risk, err error) {
	view := r.Admin.View()
	live, routesErr := view.Routes(ctx, step.vhost)
	version, versionErr := view.Version(ctx)
	if err := cmp.Or(routesErr, versionErr); err != nil {
		return nil, err
	}
	routing := r.RoutingOf(step.vhost)
	// FollowRoutes holds routing's lock during the callback, so the callback may read its fields.
	err = r.FollowRoutes(ctx, step.vhost, func(m *routes.Map, _ routes.SettingsOf) {
		queues := maps.Clone(routing.Queues)
		for _, q := range live.Queues {
			// Prefer the live queue to the planned queue, because the policy may be written before the queue changes.
			queues[q.Name] = q
		}
		v := impact.VHost{Version: version, Routes: m, Exchanges: live.Exchanges, Policies: live.Policies}
		for _, name := range slices.Sorted(maps.Keys(queues)) {
			v.Queues = append(v.Queues, queues[name])
		}
		otherChanges := slices.DeleteFunc(
			slices.Clone(routing.Policies),
			func(c impact.Change) bool { return c == step.Change },
		)
		risks = v.Risks(step.Change, otherChanges)
	})
	return risks, err
}

// filterByDepth counts the messages of each queue that risks losing stored messages, and drops the risk if the
// messages fit the new limit. A risk stays if the queue's depth is unknown.
func filterByDepth(
	ctx context.Context, client *rmqadmin.Client, vhost string, risks []impact.Risk,
) ([]impact.Risk, error) {
	// Count messages exactly over AMQP if possible. That fails for an exclusive queue, so use the management API's
	// statistics for it.
	var countableQueues, otherQueues []string
	for _, risk := range risks {
		if risk.Kind != impact.Deletes || slices.Contains(countableQueues, risk.Queue) ||
			slices.Contains(otherQueues, risk.Queue) {
			continue
		}
		if q, found, _ := client.View().FindQueue(ctx, vhost, risk.Queue); found && !q.Exclusive {
			countableQueues = append(countableQueues, risk.Queue)
		} else {
			otherQueues = append(otherQueues, risk.Queue)
		}
	}
	depths, err := client.Depths(ctx, vhost, otherQueues)
	if err == nil && len(countableQueues) > 0 {
		var exactDepths []rmqadmin.Depth
		exactDepths, err = client.ExactDepths(ctx, vhost, countableQueues)
		depths = append(depths, exactDepths...)
	}
	var out []impact.Risk
	for _, risk := range risks {
		if risk.Kind == impact.Deletes {
			index := slices.IndexFunc(depths, func(d rmqadmin.Depth) bool { return d.Queue == risk.Queue })
			if index < 0 || !depths[index].Exists || depths[index].Known && depths[index].Total <= risk.MaxMessages {
				continue
			}
			if d := depths[index]; risk.MaxMessages == 0 && d.Known && d.Total == d.Unacknowledged {
				// Drop the risk: all messages are unacked, and length limits apply only to ready messages.
				continue
			}
			risk.Problem += ": " + depths[index].String()
		}
		out = append(out, risk)
	}
	return out, err
}
