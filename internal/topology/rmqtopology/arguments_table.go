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
			changed: "this is a {live} queue instead of a {want} queue: {type}",
			missing: "this is a classic queue instead of a {want} queue: {type}",
			added:   "this is a {live} queue instead of a classic queue: {type}",
			format:  showText,
		},
	},
	KeyDurable: {
		place:  inProperties,
		effect: always("the queue and its messages do not survive a restart of the broker"),
	},
	KeyAutoDelete: {
		place:  inProperties,
		effect: always("RabbitMQ deletes the queue with its messages when its last consumer leaves"),
	},
	KeyExclusive: {
		place:  inProperties,
		effect: always("the queue belongs to one connection and is deleted with its messages when that closes"),
	},

	// Limits.
	ArgMessageTTL: {
		value:         wholeNumber(0, topology.MaxDelay.Milliseconds()),
		precedence:    lowerApplies,
		voidsPolicyOn: queueTypes{Stream},
		generousFrom:  10 * 60_000,
		effect: explanation{
			changed: "messages leave this queue after {live} instead of {want}",
			missing: "messages stay in the queue instead of expiring after {want}",
			added:   "messages expire after {live}: they are {fate}",
			format:  showMilliseconds,
			special: expiresIntoNothing,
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
			changed: "a full queue uses {live} instead of {want}{fallback}",
			missing: "a full queue removes its oldest messages instead of using {want}{fallback}",
			added:   "a full queue uses {live}; the default removes the oldest messages",
			format:  showText,
			special: unsupportedOverflow,
		},
	},
	ArgExpires: {
		value:         anyNumber,
		precedence:    lowerApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: "RabbitMQ deletes this queue with its messages after it is unused for {live} instead of {want}",
			missing: "this queue is kept instead of being deleted after it is unused for {want}",
			added: "RabbitMQ deletes this queue with its messages after it is unused for {live}; " +
				"a queue without consumers counts as unused",
			format: showMilliseconds,
		},
	},

	// Dead-lettering.
	ArgDeadLetterExchange: {
		precedence:    argumentApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: "rejected and expired messages go to {live} instead of {want}",
			missing: "rejected and expired messages are discarded instead of going to {want}",
			added:   "rejected and expired messages go to {live} instead of being discarded",
			format:  showExchange,
		},
	},
	ArgDeadLetterKey: {
		precedence:    argumentApplies,
		voidsPolicyOn: queueTypes{Stream},
		effect: explanation{
			changed: "dead-lettered messages are routed by {live} instead of {want}; {unroutable}",
			missing: "dead-lettered messages keep their own routing key instead of {want}; {unroutable}",
			added:   "dead-lettered messages are routed by {live} instead of their own key; {unroutable}",
			special: withoutExchange,
		},
	},
	ArgDeadLetterStrategy: {
		support:          onlyOn(Quorum),
		ignoredByClassic: "classic queues always dead-letter at most once and ignore it",
		precedence:       argumentApplies,
		voidsPolicyOn:    queueTypes{Classic, Stream},
		effect: explanation{
			changed: "messages are dead-lettered {live} instead of {want}: " +
				"at-most-once loses a message that is unroutable, or in flight when a node fails",
			missing: "messages are dead-lettered at most once instead of {want}: " +
				"a message is lost if it is unroutable, or in flight when a node fails",
			added: "messages are dead-lettered {live}: with at-least-once, " +
				"a message whose target is missing is kept and retried about every three minutes",
			format:  showText,
			special: withoutExchange,
		},
	},
	ArgDeliveryLimit: {
		value: anyNumber,
		support: append(onlyOn(Quorum), supportRule{
			since:       "4.0",
			appliesTo:   isNegative,
			consequence: "the broker dead-letters or drops a message after a single delivery",
		}),
		ignoredByClassic: "classic queues do not count deliveries and ignore it",
		precedence:       lowerApplies,
		voidsPolicyOn:    queueTypes{Classic, Stream},
		effect: explanation{
			changed: "after {live} redeliveries instead of {want}, a message is {fate}",
			missing: "without the limit of {want}, RabbitMQ 3 redelivers a message forever; " +
				"on RabbitMQ 4, after 20 redeliveries it is {fate}",
			added:   "after {live} redeliveries, whatever the retry policy, a message is {fate}",
			format:  showLimit,
			special: implicitLimit,
		},
	},

	// Delivery.
	ArgMaxPriority: {
		value: anyNumber,
		// Quorum queues refuse it on every version. From 4.0 on, they have priorities without it.
		support: onlyOn(Classic),
		effect: explanation{
			changed: "the maximum priority is {live} instead of {want}: higher priorities are treated as the maximum",
			missing: "priorities up to {want} have no effect: a deferred message waits behind the backlog",
			added:   "priorities up to {live} are enabled, so a message overtakes those with a lower priority",
			special: quorumPriorities,
		},
	},
	ArgSingleActiveConsumer: {
		value: trueOrFalse,
		effect: explanation{
			changed: "single active consumer is {live} instead of {want}: {consumers}",
			missing: "single active consumer is unset instead of {want}: {consumers}",
			added:   "single active consumer is {live} instead of unset: {consumers}",
		},
	},
	ArgConsumerTimeout: {
		value: anyNumber,
		support: []supportRule{
			{since: "3.12", consequence: brokerIgnores},
			{typesSince: map[string]queueTypes{"4.3": {Quorum}}, consequence: brokerRefuses},
		},
		precedence: lowerApplies,
		effect: explanation{
			changed: "RabbitMQ requeues an unacknowledged message after {live} instead of {want}",
			missing: "RabbitMQ requeues an unacknowledged message after the broker's consumer timeout " +
				"(30m by default) instead of {want}",
			added:  "RabbitMQ requeues an unacknowledged message after {live} instead of the broker's consumer timeout",
			format: showMilliseconds,
		},
	},
	"x-consumer-disconnected-timeout": {
		value:  anyNumber,
		effect: always("it sets how long RabbitMQ 4.3 waits before it requeues the messages of a consumer on a lost node"),
	},
	ArgDelayedRetryType: {
		support:    delayedRetry,
		precedence: policyApplies,
		effect: explanation{
			changed: "delayed retry applies to {live} returned messages instead of {want}",
			missing: "returned messages are redelivered immediately instead of being delayed ({want})",
			added:   "RabbitMQ delays returned messages ({live}) in addition to the retry policy's delay",
			format:  showText,
			special: withoutDelayedRetry,
		},
	},
	ArgDelayedRetryMin: {
		value:      anyNumber,
		support:    delayedRetry,
		precedence: lowerApplies,
		effect: explanation{
			changed: "a returned message waits {live} per retry instead of {want}",
			missing: "a returned message does not wait {want} per retry",
			added:   "with delayed retry, a returned message waits {live} per retry",
			format:  showMilliseconds,
			special: withoutDelayedRetry,
		},
	},
	ArgDelayedRetryMax: {
		value:      anyNumber,
		support:    delayedRetry,
		precedence: lowerApplies,
		effect: explanation{
			changed: "a returned message waits at most {live} instead of {want}",
			missing: "the delay of a returned message stays at the minimum instead of growing to {want}",
			added:   "with delayed retry, the delay of a returned message grows up to {live}",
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
		effect:        always("a stream deletes the segments that are older than this"),
	},
	"x-initial-cluster-size":          streamLayout,
	"x-stream-max-segment-size-bytes": streamLayout,
	"x-stream-filter-size-bytes":      {value: anyNumber, effect: streamEffect},
}

// The parts that several rows share.
var (
	delayedRetry = append([]supportRule{{since: BrokerDelayedSince, consequence: brokerIgnores}}, onlyOn(Quorum)...)

	memoryLimit = setting{
		value:         anyCount,
		support:       onlyOn(Quorum),
		voidsPolicyOn: queueTypes{Stream},
		effect:        always("it concerns only the broker's memory; messages are not affected"),
	}

	streamLayout = setting{value: anyNumber, voidsPolicyOn: queueTypes{Classic, Quorum}, effect: streamEffect}

	replicasEffect = explanation{
		changed: "the queue starts with {live} replicas instead of {want}, " +
			"which determines how many node failures it tolerates",
		missing: "the queue starts with the default number of replicas instead of {want}, " +
			"which determines how many node failures it tolerates",
		added: "the queue starts with {live} replicas, which determines how many node failures it tolerates",
	}
	placementEffect = explanation{
		changed:    "the queue's leader was placed by {live} instead of {want}; messages are not affected",
		missing:    "the queue's leader was placed by the broker's default instead of {want}; messages are not affected",
		added:      "the queue's leader was placed by {live}; messages are not affected",
		isHarmless: true,
	}
	storageEffect = explanation{
		changed: "the classic queue's storage setting is {live} instead of {want}: " +
			"this affects memory and speed, not routing",
		missing: "the classic queue's storage setting is the default instead of {want}: " +
			"this affects memory and speed, not routing",
		added:      "the classic queue's storage setting is {live}: this affects memory and speed, not routing",
		isHarmless: true,
	}
	streamEffect = always("it concerns only how a stream stores its messages")
)

// onlyOn returns the rule for an argument that queues of other types refuse.
func onlyOn(kind topology.QueueType) []supportRule {
	return []supportRule{{types: queueTypes{kind}, consequence: brokerRefuses}}
}

// always returns an effect that does not depend on the value.
func always(text string) explanation { return explanation{changed: text, missing: text, added: text} }

func lengthEffect(unit string) explanation {
	return explanation{
		changed: "the queue holds at most {live} " + unit + " instead of {want}; beyond that {full}",
		missing: "the queue grows without bound instead of holding at most {want} " + unit,
		added:   "the queue holds at most {live} " + unit + "; beyond that {full}",
	}
}
