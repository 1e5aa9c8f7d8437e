package rmqplan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The values of a topic's acknowledge_warnings that [CheckTopic] knows.
const (
	// WarningClassicInPlace accepts that a restart resets the retry count of a message that is retried in place
	// (kept unacked during its delay) on a classic queue.
	WarningClassicInPlace = "in_place_on_classic"
	// WarningUnusedHoldQueues confirms that hold queues which the retry policy does not use are there for delays that
	// handlers request.
	WarningUnusedHoldQueues = "unused_hold_queues"
	// WarningNoSpareDelivery accepts a delivery limit under which a crash can dead-letter healthy messages.
	WarningNoSpareDelivery = "no_spare_delivery"
	// WarningUnusedParkedQueue confirms that applications publish to the parked queue. Consumers that retry in place do
	// not.
	WarningUnusedParkedQueue = "unused_parked_queue"
	// WarningForeignFailureQueue confirms that the topic shares another topic's dead-letter or parked queue.
	WarningForeignFailureQueue = "foreign_dead_end"
)

// ImportedWarnings returns the warnings that an import acknowledges for the retry policy that it has guessed.
func ImportedWarnings(spec rmqtopology.Spec) []string {
	if spec.GuessesRetriesOnClassic() {
		return []string{WarningClassicInPlace}
	}
	return nil
}

// checkTopicSettings warns of settings that are risky or have no effect. The spec states its queue type and its park
// mode.
func checkTopicSettings(spec rmqtopology.Spec) (found Findings) {
	add := func(rule topology.Rule, f topology.Finding) {
		f.Effect = fmt.Sprintf("Topic %q %s", spec.Topic, f.Effect)
		found = append(found, f.Named(rule))
	}
	retry := spec.Retry
	if spec.ParkedQueue != "" && spec.Park == topology.ParkReject {
		add(WarningUnusedParkedQueue, newWarning("Nothing is parked", fmt.Sprintf("has the parked queue %q, but with "+
			"park = %q consumers dead-letter unreadable messages. Set park = %q, which needs write permission, or remove "+
			"parked_queue. Only redeliver's consumer obeys park, and RabbitMQ itself parks nothing. "+
			"If other applications publish to the queue, set acknowledge_warnings = [%q].",
			spec.ParkedQueue, topology.ParkReject, topology.ParkPublish, WarningUnusedParkedQueue)).At("parked_queue"))
	}
	holdFrom := cmp.Or(retry.HoldFrom, topology.DefaultHoldFrom)
	if retry.Strategy == topology.Hybrid && len(retry.Delays) > 0 && slices.Max(retry.Delays) < holdFrom {
		add(WarningUnusedHoldQueues, newWarning("No retry waits in a hold queue", fmt.Sprintf("has the strategy %q and "+
			"hold_from %s, but its longest delay is %s. Every retry therefore waits in the consumer, as with %q. Lower "+
			"retry.hold_from to the shortest delay that should use a hold queue. If the hold queues are for longer delays "+
			"that handlers request, set acknowledge_warnings = [%q].", topology.Hybrid, topology.ShowDuration(holdFrom),
			topology.ShowDuration(slices.Max(retry.Delays)), topology.InPlace, WarningUnusedHoldQueues),
		).At("retry.hold_from"))
	}
	isInPlace := retry.Strategy == "" || retry.Strategy == topology.InPlace
	if spec.QueueType == rmqtopology.Classic && retry.MaxRetries > 0 && isInPlace {
		add(WarningClassicInPlace, newWarning("Retries in place on a classic queue", fmt.Sprintf("retries in the "+
			"consumer, but its classic work queue does not count deliveries. If the consumer restarts, a "+
			"message gets all %d retries again, so one that crashes its consumer is redelivered forever. Use the strategy "+
			"%q with hold queues, or a convention with quorum queues. Hold queues are additional queues, and help "+
			"only if the consumer publishes its retries to them, as redeliver's consumer does. "+
			"To accept this, set acknowledge_warnings = [%q].",
			retry.MaxRetries, topology.Republish, WarningClassicInPlace)).At("retry.strategy"))
	}
	if spec.LacksSpareDelivery() {
		add(WarningNoSpareDelivery, newWarning("No delivery is spare for a crash", fmt.Sprintf("has delivery_limit %d "+
			"and max_retries %d. A message that crashes its consumer can take healthy messages with it to the dead-letter "+
			"queue. Set delivery_limit to %d or more, or set acknowledge_warnings = [%q]. Only redeliver's consumer "+
			"stops at max_retries. RabbitMQ redelivers to other consumers up to the new limit.", spec.DeliveryLimit,
			retry.MaxRetries, retry.MaxRetries+topology.DeliveryHeadroom, WarningNoSpareDelivery)).At("delivery_limit"))
	}
	for _, q := range []struct{ attribute, name string }{
		{"dead_letter_queue", spec.DeadLetterQueue}, {"parked_queue", spec.ParkedQueue},
	} {
		if otherTopic := spec.ForeignFailureQueue(q.name); otherTopic != "" {
			add(WarningForeignFailureQueue, newWarning("The queue looks like another topic's", fmt.Sprintf("sends failed "+
				"messages to %q, which appears to belong to topic %q. If this is intended, set acknowledge_warnings = [%q]. "+
				"This topic's own route must also reach the queue.", q.name, otherTopic, WarningForeignFailureQueue),
			).At(q.attribute))
		}
	}
	return found
}
