package rmqtopology

import (
	"fmt"
	"math"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The queue arguments that this package computes, by AMQP name.
const (
	ArgQueueType            = "x-queue-type"
	ArgMessageTTL           = "x-message-ttl"
	ArgDeadLetterExchange   = "x-dead-letter-exchange"
	ArgDeadLetterKey        = "x-dead-letter-routing-key"
	ArgDeadLetterStrategy   = "x-dead-letter-strategy"
	ArgOverflow             = "x-overflow"
	ArgDeliveryLimit        = "x-delivery-limit"
	ArgMaxPriority          = "x-max-priority"
	ArgConsumerTimeout      = "x-consumer-timeout"
	ArgDelayedRetryType     = "x-delayed-retry-type"
	ArgDelayedRetryMin      = "x-delayed-retry-min"
	ArgDelayedRetryMax      = "x-delayed-retry-max"
	ArgSingleActiveConsumer = "x-single-active-consumer"
)

// The queue arguments that this package reads, and does not compute.
const (
	ArgMaxLength        = "x-max-length"
	ArgMaxLengthBytes   = "x-max-length-bytes"
	ArgExpires          = "x-expires"
	ArgLeaderLocator    = "x-queue-leader-locator"
	ArgQuorumGroupSize  = "x-quorum-initial-group-size"
	ArgQuorumTargetSize = "x-quorum-target-group-size"
)

// setting is a row of [knownSettings]: all that this package knows of one queue argument, policy key or property.
type setting struct {
	place place
	value valueType
	// support limits the queue types and versions that take the argument.
	support []supportRule
	// ignoredByClassic is the reason why a classic queue that has the argument does nothing with it, or "".
	ignoredByClassic string

	// precedence decides between the argument and a policy. [Policy.precedenceOf] has the exceptions.
	precedence precedence
	// voidsPolicyOn lists the queue types for which RabbitMQ ignores a whole policy that has this key.
	// [Policy.supports] has the exceptions.
	voidsPolicyOn queueTypes
	// generousFrom is the lowest limit that a queue does not reach while its consumers keep up. It is 0 for a setting
	// that is no such limit.
	generousFrom int64

	effect explanation
}

type queueTypes = []topology.QueueType

// place says how a queue gets a setting.
type place int

const (
	inArguments  place = iota // and in a policy, if the setting has a precedence
	inPolicyOnly              // its key in the table still starts with "x-"
	inProperties
)

// precedence says which value applies if both a queue argument and a policy set it.
type precedence int

const (
	policyIsIrrelevant precedence = iota // no policy changes message handling with this key
	lowerApplies                         // the lower of two numbers
	argumentApplies
	policyApplies
)

// valueType describes the values of a setting.
type valueType struct {
	isNumber, isBool bool
	// isValid is set if RabbitMQ checks the value in every version from 3.10 on. text describes the valid values.
	isValid func(value any) bool
	text    string
}

var (
	anyNumber   = valueType{isNumber: true}
	anyCount    = wholeNumber(0, math.MaxInt64)
	trueOrFalse = valueType{isBool: true, text: "true or false", isValid: func(value any) bool {
		_, ok := value.(bool)
		return ok
	}}
)

func wholeNumber(minValue, maxValue int64) valueType {
	text := fmt.Sprintf("a whole number from %d", minValue)
	if maxValue < math.MaxInt64 {
		text += fmt.Sprintf(" to %d", maxValue)
	}

	return valueType{isNumber: true, text: text, isValid: func(value any) bool {
		n, ok := value.(int64)
		return ok && n >= minValue && n <= maxValue
	}}
}

func oneOfTexts(texts ...string) valueType {
	return valueType{text: "one of " + topology.QuotedList(texts), isValid: func(value any) bool {
		text, ok := value.(string)
		return ok && slices.Contains(texts, text)
	}}
}
