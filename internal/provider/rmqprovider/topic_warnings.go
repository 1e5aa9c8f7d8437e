package rmqprovider

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// warnOfRiskySettings reports [rmqplan.CheckTopic] for a model whose computed attributes are set.
func (m *topicModel) warnOfRiskySettings(ctx context.Context, spec rmqtopology.Spec, diags *diag.Diagnostics) {
	rmqchange.AddFindings(diags, rmqplan.CheckTiers(spec, m.acknowledged(ctx))...)
	spec.QueueType, spec.Park = topology.QueueType(m.QueueType.ValueString()), topology.ParkMode(m.Park.ValueString())
	rmqchange.AddFindings(diags, rmqplan.CheckTopic(spec, m.acknowledged(ctx))...)
}

// warnOfConsumers reports [rmqplan.CheckConsumers] for the first of a topic's queues that has consumers.
func warnOfConsumers(
	ctx context.Context, rt *Runtime, topic types.String, queues []rmqchange.Object, diags *diag.Diagnostics,
) {
	client, err := rt.ClientForChecks()
	if err != nil || diags.HasError() {
		return
	}
	for _, q := range queues {
		// Ignore an error here. The plan's check of the queue's depth already reports a broker that cannot be read.
		n, _ := client.ConsumerCount(ctx, q.VHost, q.Name)
		advice := tfutil.AddressChangeAdvice + "\n" + tfutil.HandoverAdvice
		found := rmqplan.CheckConsumers(q.VHost, cmp.Or(topic.ValueString(), q.Name), q.Name, n, advice)
		if len(found) > 0 {
			rmqchange.AddFindings(diags, found...)
			return
		}
	}
}

// checkRequestedReplacement reports the consumers of a topic that is tainted, or that the user replaces. Terraform
// plans both like a create.
func (r *topicResource) checkRequestedReplacement(ctx context.Context, p topicPlan, diags *diag.Diagnostics) {
	switch queues := queuesOf(p.plan); {
	case !p.isSecondPlan && r.Runtime.IsInState(queues[0].Key()):
		warnOfConsumers(ctx, r.Runtime, p.plan.Name, queues, diags)
	case !p.plan.DeleteNonEmpty.ValueBool() && !p.plan.AdoptExisting.ValueBool():
		var warnings diag.Diagnostics
		queues = priorQueues(ctx, p.req.Private)
		warnOfConsumers(ctx, r.Runtime, p.plan.Name, queues, &warnings)
		if len(warnings) > 0 && slices.ContainsFunc(queues, func(q rmqchange.Object) bool {
			stats, _ := r.Runtime.Admin.Stats(ctx, q.VHost, q.Name)
			return stats.History.Published.Increase()+stats.History.Acked > 0
		}) { // the topic had traffic in the last minute
			tfutil.RefuseReplacement(warnings, diags)
		}
		r.refuseReplacedNames(ctx, p.plan, queues, diags)
	}
}

// refuseReplacedNames refuses to replace a work queue if clients may publish to its name.
func (r *topicResource) refuseReplacedNames(
	ctx context.Context, plan *topicModel, queues []rmqchange.Object, diags *diag.Diagnostics,
) {
	if plan.AllowDefaultExchangeLoss.ValueBool() {
		return
	}

	for _, q := range queues {
		if !diags.HasError() && !rmqplan.IsUnusedName(q.Name, plan.acknowledged(ctx)) {
			err := r.Runtime.CheckReplacedName(ctx, q)
			rmqchange.AddBrokerError(diags, fmt.Sprintf("Queue %q cannot be replaced", q.Name), err)
		}
	}
}
