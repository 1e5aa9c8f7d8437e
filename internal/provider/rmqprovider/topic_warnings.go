package rmqprovider

import (
	"context"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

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
	for _, f := range rmqplan.CheckTopic(spec, m.acknowledged(ctx)) {
		var at path.Path
		for name := range strings.SplitSeq(f.Attribute, ".") {
			at = at.AtName(name)
		}
		diags.AddAttributeWarning(at, f.Summary, f.Detail)
	}
}

// warnOfConsumers reports [rmqplan.CheckConsumers] for the first of a topic's queues that has consumers.
func warnOfConsumers(ctx context.Context, rt *Runtime, topic *topicModel, diags *diag.Diagnostics) {
	client, err := rt.ClientForChecks()
	if err != nil || diags.HasError() {
		return
	}
	vhost := topic.VHost.ValueString()
	for _, queue := range topic.queueNames() {
		// Ignore an error here. The plan's check of the queue's depth already reports a broker that cannot be read.
		n, _ := client.ConsumerCount(ctx, vhost, queue)
		found := rmqplan.CheckConsumers(vhost, topic.Name.ValueString(), queue, n, tfutil.AddressChangeAdvice)
		if len(found) > 0 {
			rmqchange.AddFindings(diags, found...)
			return
		}
	}
}
