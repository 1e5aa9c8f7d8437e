package rmqtopology

import (
	"fmt"
	"slices"

	"github.com/hashicorp/go-version"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// BrokerDelayedSince is the first RabbitMQ series whose queues delay messages
// that are given back. Older ones accept the arguments and do nothing.
const BrokerDelayedSince = "4.3"

// CheckVersion refuses a topic that a broker of this version cannot carry.
func (s Spec) CheckVersion(have string) error {
	if s.Retry.StrategyOrDefault() != topology.BrokerDelayed || AtLeast(have, BrokerDelayedSince) {
		return nil
	}
	return fmt.Errorf("retry strategy %q of topic %q needs RabbitMQ %s or later, but this broker is %s and would redeliver retries immediately. "+
		"Upgrade the broker, or use %q (the consumer waits), or %q or %q with hold queues", topology.BrokerDelayed, s.Topic, BrokerDelayedSince, have, topology.InPlace, topology.Republish, topology.Hybrid)
}

// CheckExchangeTypes refuses a topic whose exchanges a broker with these types of exchange cannot have.
func (s Spec) CheckExchangeTypes(types []string) error {
	if s.SequenceShards == 0 || slices.Contains(types, ExchangeConsistentHash) {
		return nil
	}
	return fmt.Errorf("topic %q has %d shards and needs the exchange type %q, which this broker lacks. "+
		"Enable the bundled plugin %s on every node (rabbitmq-plugins enable %s), then plan again", s.Topic, s.SequenceShards, ExchangeConsistentHash, ConsistentHashPlugin, ConsistentHashPlugin)
}

// AtLeast reports whether a broker's version, such as "4.3.6", is least or later. A release candidate counts as its
// release, and what is not a version as older than any.
func AtLeast(have, least string) bool {
	v, err := version.NewVersion(have)
	return err == nil && v.Core().GreaterThanOrEqual(version.Must(version.NewVersion(least)))
}
