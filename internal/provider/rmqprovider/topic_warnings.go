package rmqprovider

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// warnOfRiskySettings warns of settings that are risky or have no effect, unless acknowledge_warnings lists them.
func (m *topicModel) warnOfRiskySettings(ctx context.Context, spec rmqtopology.Spec, diags *diag.Diagnostics) {
	acknowledged := tfutil.StringsOf(ctx, m.AcknowledgeWarnings)
	rmqchange.AddFindings(diags, rmqplan.CheckTiers(spec, acknowledged)...)
	if spec.ParkedQueue != "" && m.Park.ValueString() == string(topology.ParkReject) && !slices.Contains(acknowledged, warningUnusedParkedQueue) {
		diags.AddAttributeWarning(path.Root("parked_queue"), "Nothing is parked",
			fmt.Sprintf("Topic %q has the parked queue %q, but with park = %q consumers dead-letter unreadable messages. Set park = %q, "+
				"which needs write permission, or remove parked_queue. If other applications publish to the queue, set acknowledge_warnings = [%q].",
				spec.Topic, spec.ParkedQueue, topology.ParkReject, topology.ParkPublish, warningUnusedParkedQueue))
	}
	if holdFrom := cmp.Or(spec.Retry.HoldFrom, topology.DefaultHoldFrom); spec.Retry.Strategy == topology.Hybrid && len(spec.Retry.Delays) > 0 &&
		slices.Max(spec.Retry.Delays) < holdFrom && !slices.Contains(acknowledged, warningUnusedHoldQueues) {
		diags.AddAttributeWarning(path.Root("retry").AtName("hold_from"), "No retry waits in a hold queue",
			fmt.Sprintf("Topic %q has the strategy %q and hold_from %s, but its longest delay is %s. Every retry therefore waits in the consumer, as with %q. "+
				"Lower retry.hold_from to the shortest delay that should use a hold queue. "+
				"If the hold queues are for longer delays that handlers request, set acknowledge_warnings = [%q].",
				spec.Topic, topology.Hybrid, topology.FormatDuration(holdFrom), topology.FormatDuration(slices.Max(spec.Retry.Delays)), topology.InPlace, warningUnusedHoldQueues))
	}
	if m.QueueType.ValueString() == string(rmqtopology.Classic) && spec.Retry.MaxRetries > 0 && !slices.Contains(acknowledged, warningClassicInPlace) &&
		(spec.Retry.Strategy == "" || spec.Retry.Strategy == topology.InPlace) {
		diags.AddAttributeWarning(path.Root("retry").AtName("strategy"), "Retries in place on a classic queue",
			fmt.Sprintf("Topic %q retries in the consumer, but its classic work queue does not count deliveries. "+
				"If the consumer or its connection fails, a message gets all %d retries again, "+
				"so one that crashes its consumer is redelivered forever. Use the strategy %q with hold queues, or a convention with quorum queues. "+
				"To accept this, set acknowledge_warnings = [%q].",
				spec.Topic, spec.Retry.MaxRetries, topology.Republish, warningClassicInPlace))
	}
	if spec.LacksSpareDelivery() && !slices.Contains(acknowledged, warningNoSpareDelivery) {
		diags.AddAttributeWarning(path.Root("delivery_limit"), "No delivery is spare for a crash",
			fmt.Sprintf("Topic %q has delivery_limit %d and max_retries %d. A message that crashes its consumer can take "+
				"healthy messages with it to the dead-letter queue. Set delivery_limit to %d or more, or set "+
				"acknowledge_warnings = [%q].", spec.Topic, spec.DeliveryLimit, spec.Retry.MaxRetries,
				spec.Retry.MaxRetries+topology.DeliveryHeadroom, warningNoSpareDelivery))
	}
	if slices.Contains(acknowledged, tfutil.WarningForeignFailureQueue) {
		return
	}
	for _, target := range []struct{ attribute, name string }{
		{"dead_letter_queue", spec.DeadLetterQueue}, {"parked_queue", spec.ParkedQueue},
	} {
		if otherTopic := spec.ForeignFailureQueue(target.name); otherTopic != "" {
			diags.AddAttributeWarning(path.Root(target.attribute), "The queue looks like another topic's",
				fmt.Sprintf("Topic %q sends failed messages to %q, which appears to belong to topic %q. If this is intended, "+
					"set acknowledge_warnings = [%q]. This topic's own route must also reach the queue.", spec.Topic, target.name,
					otherTopic, tfutil.WarningForeignFailureQueue))
		}
	}
}

// warnOfConsumers warns before a topic with consumers is deleted. Consumers keep the queue empty, so its message count
// does not show that it is in use.
func warnOfConsumers(ctx context.Context, rt *Runtime, topic *topicModel, diags *diag.Diagnostics) {
	client, err := rt.ReachableClient()
	if err != nil || rt.Applying.Load() || diags.HasError() {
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
