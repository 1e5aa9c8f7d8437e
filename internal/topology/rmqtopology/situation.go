package rmqtopology

import (
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// situation has the facts of a live queue that decide what one of its settings does. If a fact is unknown, an
// explanation says what the effect depends on.
type situation struct {
	// role, kind and version are "" if they are unknown.
	role    topology.Role
	kind    topology.QueueType
	version string
	// name is "" unless the explanation must name the queue.
	name string
	// settings are the queue's arguments. isComplete is true if they include the values that policies set.
	settings   topology.Arguments
	isComplete bool
	// isOnlyPolicy is true if settings are those of a policy, whose queues are unknown.
	isOnlyPolicy bool
}

// phrases returns the placeholders of an [explanation] that depend on the situation, each followed by its template.
func (s situation) phrases() []string {
	return []string{
		"{type}", s.typeSentence(),
		"{removes}", s.removesPhrase(),
		"{unless}", s.unlessPhrase(),
		"{full}", s.fullPhrase(),
		"{fallback}", s.fallbackSentence(),
		"{unroutable}", s.unroutableSentence(),
		"{consumers}", s.consumersSentence(),
	}
}

// names returns the placeholders for the queue and its messages, each followed by its text.
func (s situation) names() []string {
	messages := "messages"
	switch s.role {
	case topology.RoleHold:
		messages = "retries"
	case topology.RoleDeadLetter:
		messages = "dead letters"
	case topology.RoleParked:
		messages = "parked messages"
	}

	if s.name == "" {
		return []string{"{messages}", messages, "{Queue}", "The queue", "{queue}", "the queue", "{in}", "", "{of}", ""}
	}

	name := strconv.Quote(s.name)
	return []string{
		"{messages}", "the " + messages, "{Queue}", "Queue " + name, "{queue}", "queue " + name,
		"{in}", " in " + name, "{of}", " of " + name,
	}
}

// lacks reports whether the queue certainly has no value for a setting.
func (s situation) lacks(key string) bool { return s.isComplete && s.settings[key] == nil }

func (s situation) deadLetters() bool { return s.settings[ArgDeadLetterExchange] != nil }

func (s situation) rejectsWhenFull() bool {
	overflow, _ := s.settings[ArgOverflow].(string)
	return rejectsWhenFull(s.kind, overflow)
}

func (s situation) asksForAtLeastOnce() bool {
	return s.kind != Classic && s.settings[ArgDeadLetterStrategy] == "at-least-once"
}

func (s situation) keepsUnroutable() bool { return s.asksForAtLeastOnce() && s.rejectsWhenFull() }

func (s situation) typeSentence() string {
	switch s.kind {
	case Classic:
		return "A classic queue counts no deliveries, dead-letters at most once, and has no replicas by default."
	case Quorum:
		return "A quorum queue is replicated, and counts deliveries towards a limit."
	case Stream:
		return "A stream keeps acked messages, and neither requeues nor dead-letters any."
	default:
		return "That type stores, counts and dead-letters messages differently."
	}
}

// removesPhrase is the verb for a message that the broker removes from the queue. [situation.unlessPhrase] ends its
// sentence.
func (s situation) removesPhrase() string {
	if s.deadLetters() {
		return "dead-letters"
	}
	return "deletes"
}

func (s situation) unlessPhrase() string {
	switch {
	case s.deadLetters(), s.isComplete:
		return ""
	case s.settings == nil, s.isOnlyPolicy:
		return ", unless the queue has a dead-letter exchange"
	default:
		return ", unless a policy gives the queue a dead-letter exchange"
	}
}

func (s situation) fullPhrase() string {
	switch {
	case s.rejectsWhenFull():
		return "refuses new ones"
	case s.deadLetters() && s.isComplete:
		return "dead-letters its oldest ones"
	case s.deadLetters():
		return "dead-letters its oldest ones, unless a policy sets another overflow"
	case s.isComplete:
		return "deletes its oldest ones"
	case s.settings == nil, s.isOnlyPolicy:
		return "deletes its oldest ones, unless it has a dead-letter exchange or another overflow"
	default:
		return "deletes its oldest ones, unless a policy sets a dead-letter exchange or another overflow"
	}
}

func (s situation) fallbackSentence() string {
	if s.asksForAtLeastOnce() && !s.rejectsWhenFull() {
		return " Without reject-publish, at-least-once dead-lettering falls back to at-most-once."
	}
	return ""
}

func (s situation) unroutableSentence() string {
	const condition = "If that key reaches no queue, they are "
	switch {
	case s.keepsUnroutable():
		return condition + "stuck in this queue."
	case s.isComplete:
		return condition + "lost."
	default:
		return condition + "lost, or stuck with at-least-once."
	}
}

func (s situation) consumersSentence() string {
	if s.settings == nil || s.settings[ArgSingleActiveConsumer] == true {
		return "Only one consumer receives messages at a time."
	}
	return "All consumers receive messages, so their order is not guaranteed."
}

// The following functions say whether a difference in one of [knownSettings] loses messages.

func isSet(_ situation, d topology.Difference) bool     { return d.Live != "" }
func isUnset(_ situation, d topology.Difference) bool   { return d.Live == "" }
func isLowered(_ situation, d topology.Difference) bool { return d.IsLowerLimit() }

func deletesSooner(s situation, d topology.Difference) bool {
	return d.IsLowerLimit() && !s.deadLetters()
}

func deletesWhenFull(s situation, d topology.Difference) bool {
	return deletesSooner(s, d) && !s.rejectsWhenFull()
}

func stopsRejecting(s situation, _ topology.Difference) bool {
	hasLimit := s.settings[ArgMaxLength] != nil || s.settings[ArgMaxLengthBytes] != nil
	return !s.rejectsWhenFull() && (s.asksForAtLeastOnce() || hasLimit && !s.deadLetters())
}

func stopsKeeping(s situation, d topology.Difference) bool {
	return d.Want == `"at-least-once"` && s.deadLetters()
}

// The following functions are the special cases of [knownSettings]. Each returns "" if the ordinary text holds.

func withoutExchange(s situation, _ topology.Difference) string {
	if s.lacks(ArgDeadLetterExchange) {
		return "The setting has no effect while {queue} has no dead-letter exchange."
	}
	return ""
}

// holdTime explains the TTL of a hold queue that returns its messages.
func holdTime(s situation, d topology.Difference) string {
	switch {
	case s.role != topology.RoleHold, s.lacks(ArgDeadLetterExchange):
		return ""
	case d.Live == "":
		return "Retries{in} stay in the queue instead of returning after {want}."
	case d.Want == "":
		return "Retries{in} wait {live}."
	default:
		return "Retries{in} wait {live} instead of {want}."
	}
}

func withoutDelayedRetry(s situation, d topology.Difference) string {
	isOff := s.lacks(ArgDelayedRetryType) || s.lacks(ArgDelayedRetryMin) || s.settings[ArgDelayedRetryType] == "disabled"
	if isOff && d.Live != "" {
		return "Returned messages{of} are redelivered immediately, " +
			"because delayed retry needs an enabled type and a minimum."
	}
	return ""
}

// overflowMode explains an overflow that the queue has.
func overflowMode(s situation, d topology.Difference) string {
	switch {
	case s.kind == Quorum && d.Live == `"reject-publish-dlx"`:
		return "A full queue removes its oldest messages, " +
			"because a quorum queue does not support {live}.{fallback}"
	case d.Live == `"reject-publish"`:
		return "A full queue refuses new messages."
	case d.Live == `"reject-publish-dlx"`:
		return "A full queue refuses new messages, and dead-letters them."
	}
	return ""
}

// deadLetterMode explains a dead-letter strategy.
func deadLetterMode(s situation, d topology.Difference) string {
	if d.Live != `"at-least-once"` || s.lacks(ArgDeadLetterExchange) {
		return withoutExchange(s, d)
	}
	return "Messages{of} are dead-lettered at least once. " +
		"RabbitMQ keeps a message whose target is missing, and tries again about every three minutes.{fallback}"
}

func quorumPriorities(s situation, _ topology.Difference) string {
	if s.kind == Quorum && AtLeast(s.version, "4.0") {
		return "A quorum queue has its own priority levels, and no such setting."
	}
	return ""
}

// implicitLimit explains a delivery limit that is absent or negative, or that the queue's type lacks.
func implicitLimit(s situation, d topology.Difference) string {
	const forever = "A message{of} that crashes its consumer is redelivered forever, because "
	isV4 := AtLeast(s.version, "4.0")
	isAbsent := d.Live == ""
	isBelowZero := isNegative(s.settings[ArgDeliveryLimit])

	switch {
	case s.kind == Classic:
		return forever + "a classic queue counts no deliveries."
	case s.version == "" && isBelowZero:
		return "RabbitMQ 4 redelivers a message{of} without limit. " +
			"RabbitMQ 3 {removes} it after a single delivery{unless}."
	case s.version == "":
		return ""
	case isAbsent && isV4:
		return "RabbitMQ {removes} a message{of} after 20 redeliveries instead of {want}{unless}. That is its default limit."
	case isAbsent, isBelowZero && isV4:
		return forever + "the queue has no delivery limit."
	case isBelowZero:
		return "RabbitMQ {removes} a requeued message{of} after a single delivery{unless}."
	default:
		return ""
	}
}
