package rmqtopology

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// DeadLetterVia says how a message that failed permanently reaches the dead-letter queue.
type DeadLetterVia string

const (
	// ViaReject rejects the message, and the broker dead-letters it. The error is not recorded.
	ViaReject DeadLetterVia = "reject"
	// ViaPublish publishes a copy with the cause, the error and the attempts, and then acks the message.
	ViaPublish DeadLetterVia = "publish"
)

// DefaultDeadLetterVia returns the convention's default. It is "" under other libraries' conventions, whose tools may
// expect the broker's x-death header.
func (id Identity) DefaultDeadLetterVia() DeadLetterVia {
	if id.Convention.OrDefault() == topology.Redeliver {
		return ViaPublish
	}
	return ""
}

// rejectsUnpublished reports whether consumers publish dead letters by a route that a reject takes too. They then
// reject a message that they cannot publish.
func rejectsUnpublished(m topology.Manifest) bool {
	_, hasRoute := m.WorkQueue.Arguments[ArgDeadLetterExchange]
	return m.Broker == Name && m.Final == topology.FinalPublish && hasRoute && m.Convention != topology.Custom
}

// finalMode returns how a permanently failed message leaves the work queue. Consumers must publish it if they republish
// retries anyway, if a reject would retry it, or if the convention has no dead-letter exchange. The last rule does not
// apply to [topology.Custom], because such a topic can get its dead-letter exchange from a policy.
func (s Spec) finalMode() topology.FinalMode {
	mustPublish := schemeOf(s.Convention).deadLetterExchange == nil && !s.isCustom() ||
		s.Retry.Strategy == topology.Republish || s.Retry.Strategy == topology.DeadLetterLoop
	if s.DeadLetterQueue != "" && (mustPublish || s.DeadLetterVia == ViaPublish) {
		return topology.FinalPublish
	}
	return topology.FinalBroker
}

// ValidateDeadLetterVia refuses a DeadLetterVia that the spec's other fields rule out.
func (s Spec) ValidateDeadLetterVia() error {
	switch via := s.DeadLetterVia; {
	case via == "":
	case via != ViaReject && via != ViaPublish:
		return topology.Attribute("dead_letter_via").Errorf("%q: use %q or %q", via, ViaReject, ViaPublish)
	case s.DeadLetterQueue == "":
		return topology.Attribute("dead_letter_via").Errorf(
			"= %q: topic %q has no dead-letter queue; set dead_letter_queue, or leave dead_letter_via out", via, s.Topic)
	case via == ViaReject && s.finalMode() == topology.FinalPublish:
		return topology.Attribute("dead_letter_via").Errorf(
			"= %q: with strategy %q and convention %q, consumers always publish dead letters; leave dead_letter_via out",
			via, s.Retry.StrategyOrDefault(), s.Convention.OrDefault())
	}
	return nil
}
