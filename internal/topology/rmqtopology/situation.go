package rmqtopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// situation has the facts of a live queue that decide what one of its settings does. An explanation names every
// possibility only for a fact that is unknown.
type situation struct {
	// kind and version are "" if they are unknown.
	kind    topology.QueueType
	version string
	// settings are the queue's arguments. isComplete is true if they include the values that policies set.
	settings   topology.Arguments
	isComplete bool
}

// phrases returns the placeholders of an [explanation] that depend on the situation, each followed by its text.
func (s situation) phrases() []string {
	return []string{
		"{type}", s.typePhrase(),
		"{fate}", s.fatePhrase(),
		"{full}", s.fullPhrase(),
		"{fallback}", s.fallbackPhrase(),
		"{unroutable}", s.unroutablePhrase(),
		"{consumers}", s.consumersPhrase(),
	}
}

// lacks reports whether the queue certainly has no value for a setting.
func (s situation) lacks(key string) bool { return s.isComplete && s.settings[key] == nil }

func (s situation) rejectsWhenFull() bool {
	overflow, _ := s.settings[ArgOverflow].(string)
	return rejectsWhenFull(s.kind, overflow)
}

func (s situation) asksForAtLeastOnce() bool {
	return s.kind != Classic && s.settings[ArgDeadLetterStrategy] == "at-least-once"
}

func (s situation) typePhrase() string {
	switch s.kind {
	case Classic:
		return "it counts no deliveries, dead-letters at most once, and has no replicas by default"
	case Quorum:
		return "it is replicated, and counts deliveries towards a limit"
	case Stream:
		return "it keeps acked messages, and neither requeues nor dead-letters any"
	default:
		return "it stores, counts and dead-letters messages differently"
	}
}

// fatePhrase says what happens to a message that the broker removes from the queue.
func (s situation) fatePhrase() string {
	switch {
	case s.settings[ArgDeadLetterExchange] != nil:
		return "dead-lettered"
	case s.isComplete:
		return "dropped, because the queue has no dead-letter exchange"
	default:
		return "dead-lettered, or dropped if the queue has no dead-letter exchange"
	}
}

func (s situation) fullPhrase() string {
	switch {
	case s.rejectsWhenFull():
		return "it rejects new messages"
	case s.isComplete:
		return "the oldest messages are " + s.fatePhrase()
	default:
		return "it drops the oldest or rejects new ones, depending on x-overflow"
	}
}

func (s situation) fallbackPhrase() string {
	if s.asksForAtLeastOnce() && !s.rejectsWhenFull() {
		return ", and at-least-once dead-lettering falls back to at-most-once without reject-publish"
	}
	return ""
}

func (s situation) unroutablePhrase() string {
	const condition = "if that key reaches no queue, they are "
	switch {
	case s.asksForAtLeastOnce() && s.rejectsWhenFull():
		return condition + "stuck in this queue"
	case s.isComplete:
		return condition + "lost"
	default:
		return condition + "lost, or stuck with at-least-once"
	}
}

func (s situation) consumersPhrase() string {
	switch {
	case s.settings == nil:
		return "if it is true, only one consumer receives messages at a time"
	case s.settings[ArgSingleActiveConsumer] == true:
		return "only one consumer receives messages at a time"
	default:
		return "all consumers receive messages, so order is not guaranteed"
	}
}

// The following functions are the special cases of [knownSettings]. Each returns "" if the ordinary text holds.

func withoutExchange(s situation, _ topology.Difference) string {
	if s.lacks(ArgDeadLetterExchange) {
		return "it has no effect while the queue has no dead-letter exchange"
	}
	return ""
}

func expiresIntoNothing(s situation, d topology.Difference) string {
	if d.Want != "" && d.Live != "" && s.lacks(ArgDeadLetterExchange) {
		return "messages leave this queue after {live} instead of {want}: they are {fate}"
	}
	return ""
}

func withoutDelayedRetry(s situation, d topology.Difference) string {
	isOff := s.lacks(ArgDelayedRetryType) || s.lacks(ArgDelayedRetryMin) || s.settings[ArgDelayedRetryType] == "disabled"
	if isOff && d.Live != "" {
		return "returned messages are redelivered immediately, because delayed retry needs an enabled type and a minimum"
	}
	return ""
}

func unsupportedOverflow(s situation, d topology.Difference) string {
	if s.kind == Quorum && d.Live == `"reject-publish-dlx"` {
		return "a quorum queue does not support {live}, so a full queue removes its oldest messages{fallback}"
	}
	return ""
}

func quorumPriorities(s situation, _ topology.Difference) string {
	if s.kind == Quorum && AtLeast(s.version, "4.0") {
		return "a quorum queue has its own priority levels instead of {want}"
	}
	return ""
}

// implicitLimit explains a delivery limit that is absent or negative, or that the queue's type lacks.
func implicitLimit(s situation, d topology.Difference) string {
	isV4 := AtLeast(s.version, "4.0")
	isAbsent := d.Live == ""
	isBelowZero := isNegative(s.settings[ArgDeliveryLimit])

	switch {
	case s.kind == Classic:
		return "a classic queue counts no deliveries, so a message that crashes its consumer is redelivered forever"
	case s.version == "":
		return ""
	case isAbsent && isV4:
		return "the default limit applies: after 20 redeliveries instead of {want}, a message is {fate}"
	case isAbsent, isBelowZero && isV4:
		return "the queue has no delivery limit, so a message that crashes its consumer is redelivered forever"
	case isBelowZero:
		return "after a single delivery, a requeued message is {fate}"
	default:
		return ""
	}
}
