package rmqtopology

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Arguments that this package can explain and does not compute.
const (
	ArgMaxLength      = "x-max-length"
	ArgMaxLengthBytes = "x-max-length-bytes"
	ArgExpires        = "x-expires"
)

// explanation states how a difference in one argument affects messages. In its texts, {want} is the computed
// value and {live} is the broker's value.
type explanation struct {
	// These are the texts for three cases: the two values differ, the broker lacks the argument, or only the broker has
	// it.
	changed, missing, added string
	// format formats a value for display. If it is nil, the value's JSON is displayed.
	format func(canonical string) string
	// isHarmless is true if adding the argument does not change message handling.
	isHarmless bool
}

// explanations has every argument and property whose meaning is known. The facts were measured. If RabbitMQ
// versions differ, the text names them.
var explanations = map[string]explanation{
	ArgQueueType: {
		changed: "this is a {live} queue instead of a {want} queue: it stores, counts and dead-letters messages differently",
		missing: "this is a classic queue instead of a {want} queue: it stores, counts and dead-letters messages differently",
		added:   "this is a {live} queue instead of a classic queue: it stores, counts and dead-letters messages differently",
		format:  showText,
	},
	ArgMessageTTL: {
		changed: "messages leave this queue after {live} instead of {want}",
		missing: "messages stay in the queue instead of expiring after {want}",
		added:   "messages expire after {live}: they are dead-lettered, or dropped if the queue has no dead-letter exchange",
		format:  showMilliseconds,
	},
	ArgDeadLetterExchange: {
		changed: "rejected and expired messages go to {live} instead of {want}",
		missing: "rejected and expired messages are discarded instead of going to {want}",
		added:   "rejected and expired messages go to {live} instead of being discarded",
		format:  showExchange,
	},
	ArgDeadLetterKey: {
		changed: "dead-lettered messages are routed by {live} instead of {want} and may reach another queue or none",
		missing: "dead-lettered messages keep their own routing key instead of {want} and may reach another queue or none",
		added:   "dead-lettered messages are routed by {live} instead of their own key and may reach another queue or none",
	},
	ArgDeadLetterStrategy: {
		changed: "messages are dead-lettered {live} instead of {want}: at-most-once loses a message that is unroutable, or in flight when a node fails",
		missing: "messages are dead-lettered at most once instead of {want}: a message is lost if it is unroutable, or in flight when a node fails",
		added: "messages are dead-lettered {live}: with at-least-once, " +
			"a message whose target is missing is kept and retried about every three minutes",
		format: showText,
	},
	ArgOverflow: {
		changed: "a full queue uses {live} instead of {want}, and at-least-once dead-lettering falls back to at-most-once without reject-publish",
		missing: "a full queue drops its oldest messages instead of using {want}, " +
			"and at-least-once dead-lettering falls back to at-most-once without reject-publish",
		added:  "a full queue uses {live} instead of the default, which drops the oldest messages",
		format: showText,
	},
	ArgDeliveryLimit: {
		changed: "the broker dead-letters or drops a message after {live} redeliveries instead of {want}, regardless of the retry policy",
		missing: "without the limit of {want}, RabbitMQ 4 dead-letters or drops a message after 20 redeliveries, and 3.10 redelivers it forever",
		added:   "the broker dead-letters or drops a message after {live} redeliveries, regardless of the retry policy",
		format:  showLimit,
	},
	ArgMaxPriority: {
		changed: "the maximum priority is {live} instead of {want}: higher priorities are treated as the maximum",
		missing: "priorities up to {want} have no effect: a deferred message waits behind the backlog",
		added:   "priorities up to {live} are enabled, so messages may overtake each other",
	},
	ArgConsumerTimeout: {
		changed: "RabbitMQ requeues an unacknowledged message after {live} instead of {want}",
		missing: "RabbitMQ requeues an unacknowledged message after the broker's consumer timeout (30m by default) instead of {want}",
		added:   "RabbitMQ requeues an unacknowledged message after {live} instead of the broker's consumer timeout",
		format:  showMilliseconds,
	},
	ArgMaxLength:      maxLengthExplanation("messages"),
	ArgMaxLengthBytes: maxLengthExplanation("bytes of messages"),
	ArgExpires: {
		changed: "RabbitMQ deletes this queue with its messages after it is unused for {live} instead of {want}",
		missing: "this queue is kept instead of being deleted after it is unused for {want}",
		added:   "RabbitMQ deletes this queue with its messages after it is unused for {live}; a queue without consumers counts as unused",
		format:  showMilliseconds,
	},
	ArgSingleActiveConsumer: {
		changed: "single active consumer is {live} instead of {want}: message order across consumers depends on it",
		missing: "single active consumer is unset instead of {want}: all consumers receive messages, so order is not guaranteed",
		added:   "single active consumer is {live} instead of unset: if it is true, only one consumer receives messages at a time",
	},
	ArgDelayedRetryType: {
		changed: "RabbitMQ 4.3 delays {live} returned messages instead of {want}; older brokers ignore it",
		missing: "returned messages are redelivered immediately instead of being delayed ({want})",
		added:   "RabbitMQ 4.3 delays returned messages ({live}) in addition to the retry policy's delay; older brokers ignore it",
		format:  showText,
	},
	ArgDelayedRetryMin: {
		changed: "a returned message waits {live} per retry instead of {want}",
		missing: "a returned message does not wait {want} per retry",
		added:   "a returned message waits {live} per retry on RabbitMQ 4.3 if delayed retry is enabled",
		format:  showMilliseconds,
	},
	ArgDelayedRetryMax: {
		changed: "a returned message waits at most {live} instead of {want}",
		missing: "the delay of a returned message stays at the minimum instead of growing to {want}",
		added:   "the delay of a returned message grows up to {live} on RabbitMQ 4.3 if delayed retry is enabled",
		format:  showMilliseconds,
	},
	ArgQuorumGroupSize:       replicasExplanation,
	ArgQuorumTargetSize:      replicasExplanation,
	ArgLeaderLocator:         placementExplanation,
	"x-queue-master-locator": placementExplanation,
	"x-queue-mode":           storageExplanation,
	"x-queue-version":        storageExplanation,
	KeyDurable: {
		changed: "the queue and its messages do not survive a restart of the broker",
	},
	KeyAutoDelete: {
		changed: "RabbitMQ deletes the queue with its messages when its last consumer leaves",
	},
	KeyExclusive: {
		changed: "the queue belongs to one connection and is deleted with its messages when that closes",
	},
}

var (
	replicasExplanation = explanation{
		changed: "the queue starts with {live} replicas instead of {want}, which determines how many node failures it tolerates",
		missing: "the queue starts with the default number of replicas instead of {want}, which determines how many node failures it tolerates",
		added:   "the queue starts with {live} replicas, which determines how many node failures it tolerates",
	}
	placementExplanation = explanation{
		changed: "the queue's leader was placed by {live} instead of {want}; messages are not affected",
		missing: "the queue's leader was placed by the broker's default instead of {want}; messages are not affected",
		added:   "the queue's leader was placed by {live}; messages are not affected",

		isHarmless: true,
	}
	storageExplanation = explanation{
		changed: "the classic queue's storage setting is {live} instead of {want}: this affects memory and speed, not routing",
		missing: "the classic queue's storage setting is the default instead of {want}: this affects memory and speed, not routing",
		added:   "the classic queue's storage setting is {live}: this affects memory and speed, not routing",

		isHarmless: true,
	}
)

func maxLengthExplanation(unit string) explanation {
	return explanation{
		changed: "the queue holds at most {live} " + unit +
			" instead of {want}; beyond that it drops the oldest or rejects new ones, depending on x-overflow",
		missing: "the queue grows without bound instead of holding at most {want} " + unit,
		added: "the queue holds at most {live} " + unit +
			"; beyond that it drops the oldest or rejects new ones, depending on x-overflow",
	}
}

// ignoredByClassic are arguments that a classic queue accepts and does nothing
// with: measured on 3.10, 4.0 and 4.3.
var ignoredByClassic = map[string]string{
	ArgDeliveryLimit:      "classic queues do not count deliveries and ignore it",
	ArgDeadLetterStrategy: "classic queues always dead-letter at most once and ignore it",
}

// explain says in one sentence what a difference means for messages.
func explain(d topology.Difference) string {
	if d.Meaning == topology.EqualInEffect && d.Key == ArgQueueType {
		return "the queue has the right type with or without the argument, so messages are not affected"
	}
	e, known := explanations[d.Key]
	if !known {
		switch {
		case d.Want == "":
			return "this argument is not in the configuration, and its effect on messages is unknown"
		case d.Live == "":
			return "the queue lacks this configured argument; its effect on messages is unknown"
		default:
			return "the configuration has another value; the effect on messages is unknown"
		}
	}
	format := e.format
	if format == nil {
		format = func(canonical string) string { return canonical }
	}
	text := e.changed
	switch {
	case d.Live == "":
		text = e.missing
	case d.Want == "":
		text = e.added
	}
	return strings.NewReplacer("{want}", format(d.Want), "{live}", format(d.Live)).Replace(text)
}

// showText shows a string without its quotes.
func showText(canonical string) string {
	var s string
	if json.Unmarshal([]byte(canonical), &s) == nil && s != "" {
		return s
	}
	return canonical
}

func showExchange(canonical string) string {
	if canonical == `""` {
		return "the default exchange"
	}
	return "exchange " + canonical
}

// showMilliseconds shows a number of milliseconds as a duration, and anything else as it is.
func showMilliseconds(canonical string) string {
	ms, err := strconv.ParseInt(canonical, 10, 64)
	if err != nil || ms < 0 || ms > int64(1<<63-1)/int64(time.Millisecond) {
		return canonical
	}
	return topology.FormatDuration(time.Duration(ms) * time.Millisecond)
}

// showLimit shows a delivery limit, and explains a negative limit for each RabbitMQ version.
func showLimit(canonical string) string {
	if n, err := strconv.ParseInt(canonical, 10, 64); err == nil && n < 0 {
		return canonical + " (none on RabbitMQ 4; a single delivery on 3.10)"
	}
	return canonical
}
