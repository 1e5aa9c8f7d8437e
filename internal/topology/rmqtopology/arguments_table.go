package rmqtopology

import (
	"math"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// knownSettings has the settings of RabbitMQ's queues, by argument name. A policy's key is that name without "x-". The
// facts were measured on 3.10.8, 4.0.5 and 4.3.6.
var knownSettings = map[string]setting{
	ArgQueueType: {
		effect: explanation{
			changed: "This is a {live} queue instead of a {want} queue. {type}",
			missing: "This is a classic queue instead of a {want} queue. {type}",
			added:   "This is a {live} queue instead of a classic queue. {type}",
			format:  showText,
		},
	},
	KeyDurable: {
		place:  inProperties,
		effect: temporary("The queue and its messages do not survive a restart of the broker."),
	},
	KeyAutoDelete: {
		place:  inProperties,
		effect: temporary("RabbitMQ deletes the queue with its messages when its last consumer leaves."),
	},
	KeyExclusive: {
		place:  inProperties,
		effect: temporary("The queue belongs to one connection, and is deleted with its messages when that closes."),
	},

	// Limits.
	ArgMessageTTL: {
		value:         wholeNumber(0, topology.MaxDelay.Milliseconds()),
		precedence:    lowerApplies,
		voidsPolicyOn: queueTypes{Stream},
		generousFrom:  10 * 60_000,
		effect: explanation{
			changed: "RabbitMQ {removes} {messages}{in} after {live} instead of {want}{unless}.",
			missing: "Messages stay in the queue instead of expiring after {want}.",
			added:   "RabbitMQ {removes} {messages}{in} after {live}{unless}.",
			format:  showMilliseconds,
			special: holdTime,
			loses:   deletesSooner,
		},
	},
	ArgMaxLength: {
		value:         anyCount,
		precedence:    lowerApplies,
		voidsPolicyOn: queueTypes{Stream},
		generousFrom:  1000,
		effect:        lengthEffect("messages"),
	},
	ArgMaxLengthBytes: {
		value:        anyCount,
		precedence:   lowerApplies,
		generousFrom: 1 << 20,
		effect:       lengthEffect("bytes of messages"),
	},
	ArgOverflow: {
		value: oneOfTexts("drop-head", "reject-publish", "reject-publish-dlx"),
		support: []supportRule{{
			types:       queueTypes{Classic},
			appliesTo:   func(value any) bool { return value == "reject-publish-dlx" },
			consequence: "the broker ignores it and drops the oldest messages",
		}},
		precedence:    policyApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: removesOldest,
			missing: removesOldest,
			added:   removesOldest,
			format:  showText,
			special: overflowMode,
			loses:   stopsRejecting,
		},
	},
	ArgExpires: {
		value:         anyNumber,
		precedence:    lowerApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: "RabbitMQ deletes {queue} with its messages after it is unused for {live} instead of {want}.",
			missing: "RabbitMQ keeps the queue instead of deleting it after it is unused for {want}.",
			added: "RabbitMQ deletes {queue} with its messages after it is unused for {live}. " +
				"A queue without consumers counts as unused.",
			format: showMilliseconds,
			loses:  isLowered,
		},
	},

	// Dead-lettering.
	ArgDeadLetterExchange: {
		precedence:    argumentApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: "Rejected and expired messages{of} go to {live} instead of {want}.",
			missing: "Rejected and expired messages are discarded instead of going to {want}{unless}.",
			added:   "Rejected and expired messages{of} go to {live} instead of being discarded.",
			format:  showExchange,
			loses:   isUnset,
		},
	},
	ArgDeadLetterKey: {
		precedence:    argumentApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: "Dead letters{of} are routed by {live} instead of {want}. {unroutable}",
			missing: "Dead letters keep their own routing key instead of {want}. {unroutable}",
			added:   "Dead letters{of} are routed by {live} instead of their own key. {unroutable}",
			special: withoutExchange,
		},
	},
	ArgDeadLetterStrategy: {
		support:          onlyOn(Quorum),
		ignoredByClassic: "A classic queue ignores it, and always dead-letters at most once.",
		precedence:       argumentApplies,
		voidsPolicyOn:    queueTypes{Classic, Stream},
		effect: explanation{
			changed: atMostOnce,
			missing: atMostOnce,
			added:   atMostOnce,
			special: deadLetterMode,
			loses:   stopsKeeping,
		},
	},
	ArgDeliveryLimit: {
		value: anyNumber,
		support: append(onlyOn(Quorum), supportRule{
			since:       "4.0",
			appliesTo:   isNegative,
			consequence: "the broker dead-letters or drops a message after a single delivery",
		}),
		ignoredByClassic: "A classic queue ignores it, and counts no deliveries.",
		precedence:       lowerApplies,
		voidsPolicyOn:    queueTypes{Classic, Stream},
		effect: explanation{
			changed: "RabbitMQ {removes} a message{of} after {live} redeliveries instead of {want}{unless}.",
			missing: "RabbitMQ 4 {removes} a message after 20 redeliveries instead of {want}{unless}. " +
				"RabbitMQ 3 redelivers it forever.",
			added:   "RabbitMQ {removes} a message{of} after {live} redeliveries, whatever the retry policy{unless}.",
			format:  showLimit,
			special: implicitLimit,
			loses:   deletesSooner,
		},
	},

	// Delivery.
	ArgMaxPriority: {
		value: anyNumber,
		// Quorum queues refuse it on every version. From 4.0 on, they have priorities without it.
		support: onlyOn(Classic),
		effect: explanation{
			changed: "The maximum priority is {live} instead of {want}. Higher priorities count as the maximum.",
			missing: "Priorities up to {want} have no effect, so a deferred message waits behind the backlog.",
			added:   "A message with a priority up to {live} overtakes those with a lower priority.",
			special: quorumPriorities,
		},
	},
	ArgSingleActiveConsumer: {
		value:  trueOrFalse,
		effect: always("{consumers}"),
	},
	ArgConsumerTimeout: {
		value: anyNumber,
		support: []supportRule{
			{since: "3.12", consequence: brokerIgnores},
			{typesSince: map[string]queueTypes{"4.3": {Quorum}}, consequence: brokerRefuses},
		},
		precedence: lowerApplies,
		effect: explanation{
			changed: requeuesAfter + "{live} instead of {want}.",
			missing: requeuesAfter + "the broker's consumer timeout (30m by default) instead of {want}.",
			added:   requeuesAfter + "{live} instead of the broker's consumer timeout.",
			format:  showMilliseconds,
		},
	},
	"x-consumer-disconnected-timeout": {
		value:  anyNumber,
		effect: always("It sets how long RabbitMQ 4.3 waits before it requeues the messages of a consumer on a lost node."),
	},
	ArgDelayedRetryType: {
		support:    delayedRetry,
		precedence: policyApplies,
		effect: explanation{
			changed: "Delayed retry applies to {live} returned messages{of} instead of {want}.",
			missing: "Returned messages are redelivered immediately instead of being delayed ({want}).",
			added:   "RabbitMQ delays returned messages{of} ({live}) in addition to the retry policy's delay.",
			format:  showText,
			special: withoutDelayedRetry,
		},
	},
	ArgDelayedRetryMin: {
		value:      anyNumber,
		support:    delayedRetry,
		precedence: lowerApplies,
		effect: explanation{
			changed: "A returned message{of} waits {live} per retry instead of {want}.",
			missing: "A returned message does not wait {want} per retry.",
			added:   "With delayed retry, a returned message{of} waits {live} per retry.",
			format:  showMilliseconds,
			special: withoutDelayedRetry,
		},
	},
	ArgDelayedRetryMax: {
		value:      anyNumber,
		support:    delayedRetry,
		precedence: lowerApplies,
		effect: explanation{
			changed: "A returned message{of} waits at most {live} instead of {want}.",
			missing: "The delay of a returned message stays at the minimum instead of growing to {want}.",
			added:   "With delayed retry, the delay of a returned message{of} grows up to {live}.",
			format:  showMilliseconds,
			special: withoutDelayedRetry,
		},
	},

	// Replicas.
	ArgQuorumGroupSize: {value: wholeNumber(1, math.MaxInt64), support: onlyOn(Quorum), effect: replicasEffect},
	ArgQuorumTargetSize: {
		value:   anyNumber,
		support: []supportRule{{types: queueTypes{Quorum}, since: "3.13", consequence: brokerIgnores}},
		effect:  replicasEffect,
	},
	ArgLeaderLocator: {
		value:  oneOfTexts("client-local", "balanced", "random", "least-leaders"),
		effect: placementEffect,
	},
	"x-queue-master-locator": {
		support:       onlyOn(Classic),
		voidsPolicyOn: queueTypes{Quorum, Stream},
		effect:        placementEffect,
	},
	"x-target-group-size":  {place: inPolicyOnly, value: anyNumber, voidsPolicyOn: queueTypes{Classic, Stream}},
	"x-ha-mode":            {place: inPolicyOnly, voidsPolicyOn: queueTypes{Quorum, Stream}},
	"x-ha-params":          {place: inPolicyOnly, value: anyNumber},
	"x-ha-sync-batch-size": {place: inPolicyOnly, value: anyNumber},
	"x-shards-per-node":    {place: inPolicyOnly, value: anyNumber},

	// Storage.
	"x-queue-mode":           {support: onlyOn(Classic), voidsPolicyOn: queueTypes{Quorum, Stream}, effect: storageEffect},
	"x-queue-version":        {value: anyNumber, support: onlyOn(Classic), effect: storageEffect},
	"x-max-in-memory-length": memoryLimit,
	"x-max-in-memory-bytes":  memoryLimit,

	// Streams.
	"x-max-age": {
		support:       onlyOn(Stream),
		voidsPolicyOn: queueTypes{Classic, Quorum},
		effect:        temporary("A stream deletes the segments that are older than this."),
	},
	"x-initial-cluster-size":          streamLayout,
	"x-stream-max-segment-size-bytes": streamLayout,
	"x-stream-filter-size-bytes":      {value: anyNumber, effect: streamEffect},
}

// The texts that several cases share.
const (
	removesOldest = "A full queue removes its oldest messages instead of refusing new ones.{fallback}"
	atMostOnce    = "Messages{of} are dead-lettered at most once. " +
		"A message is lost if it is unroutable, or in flight when a node fails."
	requeuesAfter     = "RabbitMQ requeues an unacknowledged message{of} after "
	toleratedFailures = " That decides how many node failures it tolerates."
)

// The parts that several rows share.
var (
	delayedRetry = append([]supportRule{{since: BrokerDelayedSince, consequence: brokerIgnores}}, onlyOn(Quorum)...)

	memoryLimit = setting{
		value:         anyCount,
		support:       onlyOn(Quorum),
		voidsPolicyOn: queueTypes{Stream},
		effect:        always("Messages are not affected, because it concerns only the broker's memory."),
	}

	streamLayout = setting{value: anyNumber, voidsPolicyOn: queueTypes{Classic, Quorum}, effect: streamEffect}

	replicasEffect = explanation{
		changed: "The queue starts with {live} replicas instead of {want}." + toleratedFailures,
		missing: "The queue starts with the default number of replicas instead of {want}." + toleratedFailures,
		added:   "The queue starts with {live} replicas." + toleratedFailures,
	}
	placementEffect = harmless("Messages are not affected, because it only places the queue's leader.")
	storageEffect   = harmless("It affects a classic queue's memory and speed, and not its routing.")
	streamEffect    = always("It concerns only how a stream stores its messages.")
)

// onlyOn returns the rule for an argument that queues of other types refuse.
func onlyOn(kind topology.QueueType) []supportRule {
	return []supportRule{{types: queueTypes{kind}, consequence: brokerRefuses}}
}

// always returns an effect that does not depend on the value.
func always(text string) explanation { return explanation{changed: text, missing: text, added: text} }

// harmless is [always] for an argument that may be added.
func harmless(text string) explanation {
	e := always(text)
	e.isHarmless = true
	return e
}

// temporary is [always] for a setting that deletes messages.
func temporary(text string) explanation {
	e := always(text)
	e.missing = "The queue no longer deletes messages for this reason."
	e.loses = isSet
	return e
}

func lengthEffect(unit string) explanation {
	return explanation{
		changed: "{Queue} holds at most {live} " + unit + " instead of {want}, and then {full}.",
		missing: "The queue grows without bound instead of holding at most {want} " + unit + ".",
		added:   "{Queue} holds at most {live} " + unit + ", and then {full}.",
		loses:   deletesWhenFull,
	}
}
