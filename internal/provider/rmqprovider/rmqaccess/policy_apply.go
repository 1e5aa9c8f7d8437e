package rmqaccess

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// policyWait is how long an apply waits for other resources to complete a route or to delete a queue. The plan may
	// have counted on such a resource although the policy does not depend on it, so Terraform can apply it later.
	policyWait = 30 * time.Second
	// policyWriteTimeout bounds the requests that write the new policy and delete the old policy. Ctrl-C does not
	// interrupt them.
	policyWriteTimeout = 2 * time.Minute
)

func (r *policyResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan policyModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.apply(ctx, &plan, nil, exemptions{}); err != nil {
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not create the policy", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	r.Runtime.FinishAll(ctx, plan.VHost.ValueString(), &resp.Diagnostics)
}

func (r *policyResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state policyModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	err := r.checkReset(ctx, &plan, &state, &resp.Diagnostics)
	if err == nil {
		err = r.apply(ctx, &plan, &state, exemptions{})
	}
	if err != nil {
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not update the policy", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	r.Runtime.FinishAll(ctx, plan.VHost.ValueString(), &resp.Diagnostics)
}

func (r *policyResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state policyModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	exempt := loadExemptions(ctx, req.Private)
	if err := r.awaitQuiet(ctx, exempt.guarded); err != nil {
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not delete the policy", err)
		return
	}

	r.Runtime.DestroyedQueues.Add(exempt.shared...)
	err := r.apply(ctx, nil, &state, exempt)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not delete the policy", err)
	r.Runtime.FinishAll(ctx, state.VHost.ValueString(), &resp.Diagnostics)
}

// awaitQuiet refuses to take a policy from queues whose own delete will be refused.
func (r *policyResource) awaitQuiet(ctx context.Context, queues []rmqchange.Object) error {
	if _, err := r.Runtime.ClientForWrite(); err != nil {
		return err
	}

	for _, queue := range queues {
		err := r.Runtime.AwaitQuiet(ctx, queue)
		if flow, isFlowing := errors.AsType[*rmqadmin.FlowError](err); isFlowing && !flow.IsUnknown {
			return fmt.Errorf("queue %q in vhost %q still gets messages, so its topic cannot be deleted, and it needs the "+
				"policy. The policy was not changed. Stop the topic's publishers, and apply again", flow.Queue, flow.VHost)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkReset is [rmqchange.Runtime.CheckReset] for an update within a vhost.
func (r *policyResource) checkReset(ctx context.Context, plan, state *policyModel, diags *diag.Diagnostics) error {
	_, err := r.Runtime.ClientForWrite()
	steps := r.policySteps(ctx, plan, state)
	if err != nil || len(steps) != 1 {
		return err
	}
	return r.Runtime.CheckReset(ctx, rmqchange.PolicyWrite{
		VHost: steps[0].vhost, Change: steps[0].Change, Planned: state.policy().Canonical(),
	}, diags)
}

// riskError means that a policy change was refused because it puts messages at risk. isTemporary is true if another
// resource of this run may still remove the risk.
type riskError struct {
	text        string
	isTemporary bool
}

func (e *riskError) Error() string { return e.text }

// apply changes the policy from state to plan, either of which may be nil.
func (r *policyResource) apply(ctx context.Context, plan, state *policyModel, exempt exemptions) error {
	client, err := r.Runtime.ClientForWrite()
	steps := r.policySteps(ctx, plan, state)
	if err != nil || len(steps) == 0 {
		return err
	}
	for deadline := time.Now().Add(policyWait); ; {
		isLastTry := time.Now().After(deadline)
		current := exempt
		if !isLastTry {
			current.presumed = nil
		}

		err := r.checkAndWrite(ctx, client, plan, steps, current)
		var riskErr *riskError
		if !errors.As(err, &riskErr) || !riskErr.isTemporary || isLastTry || sleep.For(ctx, time.Second) != nil {
			return err
		}
	}
}

// checkAndWrite repeats the plan's checks on fresh data, and then writes or deletes the policy. The parameter steps has
// one entry for each affected vhost. No other policy resource writes until it is done.
func (r *policyResource) checkAndWrite(
	ctx context.Context, client *rmqadmin.Client, plan *policyModel, steps []policyStep, exempt exemptions,
) error {
	defer r.Runtime.Locks.Lock("policies")()
	for _, step := range steps {
		if err := r.checkStep(ctx, client, plan, step, exempt); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), policyWriteTimeout)
	defer cancel()
	first, last := steps[0], steps[len(steps)-1]
	if first.New == nil {
		return client.DeletePolicy(ctx, first.vhost, first.Old)
	}
	err := client.PutPolicy(ctx, first.vhost, *first.New)
	if err != nil || last.Old == "" || first.Old == first.New.Name {
		return err
	}
	if err := client.DeletePolicy(ctx, last.vhost, last.Old); err != nil {
		return fmt.Errorf("%s was written, but its predecessor remains: %w. Apply again to finish the rename, "+
			"or delete the new policy by hand", plan, err)
	}
	return nil
}

func (r *policyResource) checkStep(
	ctx context.Context, client *rmqadmin.Client, plan *policyModel, step policyStep, exempt exemptions,
) error {
	live, err := client.Snapshot(ctx, step.vhost)
	if err == nil && step.New != nil {
		sameName := findPolicy(live.Policies, step.New.Name)
		if rmqplan.CheckPolicyName("", "", step.Old, step.New, sameName).Refuses() {
			err = rmqplan.ExistsError(plan.String(), r.importBlock(plan.ID))
		}
	}
	if err != nil {
		return err
	}
	v := impact.VHost{Version: live.Version, Routes: live.Routes(), Policies: live.Policies}
	for _, q := range live.Queues {
		v.Queues = append(v.Queues, q.Topology())
	}
	for _, e := range live.Exchanges {
		v.Exchanges = append(v.Exchanges, routes.Exchange{Name: e.Name, Type: e.Type, Arguments: e.Arguments})
	}
	isBusy := busyQueues(live)
	risks := slices.DeleteFunc(v.Risks(step.Change, nil), func(risk impact.Risk) bool {
		// Ignore the risk that a queue discards messages if this apply created the queue, because the plan may not have
		// seen that queue. Also ignore a tie between two policies' priorities, which lasts only until the other policy
		// changes.
		key := tfutil.ObjectKey("queue", step.vhost, risk.Queue)
		isNew := r.Runtime.WasCreated(key)
		isDestroyed := plan == nil && r.Runtime.DestroyedQueues.Has(key)
		return !rmqplan.IsBlocking(risk) || risk.Kind == impact.Tie ||
			risk.Kind == impact.Discards && (isNew || isDestroyed || exempt.covers(risk, isBusy))
	})
	if risks, err = filterByDepth(ctx, client, step.vhost, risks); err != nil || len(risks) == 0 {
		return err
	}
	var texts []string
	for _, f := range rmqplan.CheckRisks(step.vhost, step.Change, risks, plan == nil) {
		texts = append(texts, f.String())
	}
	isTemporary := !slices.ContainsFunc(risks, func(risk impact.Risk) bool { return risk.Kind != impact.Discards })
	if isTemporary && plan == nil {
		texts = append(texts, unfinishedDeleteAdvice)
	}
	return &riskError{text: "nothing was changed. " + strings.Join(texts, "\n"), isTemporary: isTemporary}
}

// unfinishedDeleteAdvice is for a delete that has waited in vain. Terraform deletes a resource before it updates those
// that depended on it, so the next apply may fail too.
const unfinishedDeleteAdvice = "The plan counted on other resources to prevent this, and they are not applied yet. " +
	"Apply again to delete the policy. If one of them depended on the policy, put the policy back into the " +
	"configuration, apply, and then remove it"
