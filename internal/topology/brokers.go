package topology

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// broker is what one kind of broker has of its own.
type broker struct {
	// title is what people call it.
	title        string
	capabilities func(Manifest, Role) Capabilities
}

// brokers are the kinds of broker, by the names that manifests give them.
var brokers = map[string]broker{
	BrokerRabbitMQ: {"RabbitMQ", rabbitMQCapabilities},
	BrokerSQS:      {"Amazon SQS", sqsCapabilities},
}

// Brokers lists the kinds of broker.
func Brokers() []string { return slices.Sorted(maps.Keys(brokers)) }

// CapabilitiesOf is what a topic's broker does for a consumer of the queue that has a role: the work queue, or the
// dead-letter or parked queue. The manifest was decoded, or made by a spec.
func CapabilitiesOf(m Manifest, role Role) Capabilities {
	return brokers[m.Broker].capabilities(m, role)
}

func (m Manifest) knownBroker() error {
	if _, ok := brokers[m.Broker]; !ok {
		return fmt.Errorf("broker %q is not known: use one of %s", m.Broker, quotedList(Brokers()))
	}
	return nil
}

// RequireBroker refuses a manifest of another kind of broker than the one that it is to be used on.
func (m Manifest) RequireBroker(kind string) error {
	if m.Broker == kind {
		return nil
	}
	return fmt.Errorf("topic %q is on %s by its manifest, and not on %s; take the manifest of a topic there", m.Topic, brokerTitle(m.Broker), brokerTitle(kind))
}

func brokerTitle(kind string) string {
	if b, ok := brokers[kind]; ok {
		return b.title
	}
	return strconv.Quote(kind)
}
