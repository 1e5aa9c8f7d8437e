package judge

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The rules of hazards, besides [rmqtopology.RulePolicy] and [rmqtopology.RuleDeliveryLimit]. Users acknowledge
// hazards by these names, so they never change.
const (
	RuleMessagesDropped = "messages_dropped"
	RuleDuplicates      = "duplicate_route"
	RuleCycle           = "dead_letter_cycle"
	RuleRoute           = "dead_letter_route"
	RuleHoldConsumers   = "hold_consumers"
	RuleNoDelay         = "hold_without_ttl"
	RuleOneReplica      = "one_replica"
	RuleTransient       = "transient_exchange"
	RuleWildcard        = "wildcard_on_direct"
)

// DriftRules returns the rows of the guide's table for RabbitMQ.
func DriftRules() []drift.Rule {
	hazard := func(name, change, effect string) drift.Rule {
		return drift.Rule{Kind: drift.KindHazard, Name: name, Change: change, Effect: effect}
	}
	other := func(kind drift.Kind, change, effect string) drift.Rule {
		return drift.Rule{Kind: kind, Change: change, Effect: effect}
	}

	return slices.Concat(rmqtopology.SettingRules(), []drift.Rule{
		other(drift.KindManaged, "A policy resource is edited or deleted",
			"The plan lists each setting that has changed for a queue, with the effect above."),

		hazard(rmqtopology.RulePolicy, "A policy overrides an argument", "See the argument."),
		hazard(rmqtopology.RulePolicy, "A policy's delivery limit or consumer timeout is too low for the retries",
			"Retries end early. A consumer timeout that is too short fails the plan."),
		hazard(rmqtopology.RulePolicy, "A policy asks for more replicas than the cluster has nodes",
			"The queue survives fewer failures than the policy says."),
		hazard(rmqtopology.RulePolicy, "Policies of equal priority differ for messages, and no report decides the tie",
			"Either applies."),
		hazard(rmqtopology.RulePolicy, "A policy makes a classic queue reject messages below a million or 1 GiB, and a "+
			"queue dead-letters to it at most once", "While it is full, retries or dead letters are lost. Classic queues "+
			"always dead-letter at most once."),
		hazard(RuleMessagesDropped, "The same limit is the queue's own",
			"While it is full, retries or dead letters are lost."),
		hazard(RuleMessagesDropped,
			"A dead-letter or parked queue has its own length limit or a TTL below 4 days, and no archive",
			"Failed messages are dropped."),
		hazard(rmqtopology.RuleDeliveryLimit, "A dead-letter or parked queue has a low delivery limit",
			"Peeking at failed messages drops them."),
		hazard(RuleDuplicates, "An added binding routes one message to two queues of a topic",
			"The message is handled or stored twice."),
		hazard(RuleCycle, "Dead letters can return to their queue", "They are dropped, or loop forever."),
		hazard(RuleRoute, "A custom topic's dead-letter route misses some routing keys",
			"Those messages are lost. If it misses all, the plan fails."),
		hazard(RuleHoldConsumers, "A client consumes a hold queue", "Retries never return to the work queue."),
		hazard(RuleNoDelay, "A hold queue loses the policy that sets its TTL", "Retries stay in the queue."),
		hazard(RuleOneReplica, "A quorum queue has one replica in a cluster", "It stops with that node."),
		hazard(RuleWildcard, "Another owner's exchange becomes direct, and a topic binds it with a pattern",
			"Matching messages miss the topic."),
		hazard(RuleTransient, "A topic is bound to another owner's transient exchange, before RabbitMQ 4.3",
			"A restart deletes the exchange and the binding."),

		other(drift.KindTolerated, "An added binding brings other messages to a queue",
			"The topic's own messages are not affected. To remove such bindings, set `exclusive_bindings`."),
		other(drift.KindTolerated, "Another queue is bound to the topic's own exchange", "That queue gets copies."),
		other(drift.KindTolerated, "A policy sets a custom queue's dead-letter route",
			"The route is followed, and must reach the topic's queues."),

		other(drift.KindUnchecked, "Another owner's exchange changes in another way, or loses a binding that feeds it",
			"New messages can miss the topic."),
		other(drift.KindUnchecked, "A client or a shovel consumes a work, dead-letter or parked queue; federation",
			"It takes messages, and looks like any consumer."),
		other(drift.KindUnchecked, "A queue is purged, or recreated with the same arguments and bindings",
			"Its messages are lost."),
		other(drift.KindUnchecked, "A user's topic permissions", "A topic exchange can refuse the user's messages."),
		other(drift.KindUnchecked, "`rabbitmq.conf`, connection limits, and users or permissions without a resource",
			"Clients can be refused. `redeliver status` reports work that does not flow."),
	})
}
