package rmqprovider

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/plural"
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

// warnOfConsumers warns before a topic with consumers is deleted. Consumers keep the queue empty, so its message count
// does not show that it is in use.
func warnOfConsumers(ctx context.Context, rt *Runtime, topic *topicModel, diags *diag.Diagnostics) {
	client, err := rt.ClientForChecks()
	if err != nil || diags.HasError() {
		return
	}
	vhost := topic.VHost.ValueString()
	for _, queue := range topic.queueNames() {
		// Ignore an error here. The plan's check of the queue's depth already reports a broker that cannot be read.
		if n, _ := client.ConsumerCount(ctx, vhost, queue); n > 0 {
			diags.AddWarning(fmt.Sprintf("Topic %q is in use", topic.Name.ValueString()), fmt.Sprintf("This plan deletes "+
				"queue %q in vhost %q, which has %d %s. RabbitMQ then drops new messages that no other queue is bound "+
				"for. Stop the topic's publishers and consumers first. %s",
				queue, vhost, n, plural.Of(n, "consumer", "consumers"), tfutil.AddressChangeAdvice))
			return
		}
	}
}
