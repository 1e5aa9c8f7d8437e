package rmqtopology

import (
	"fmt"
	"slices"

	"github.com/hashicorp/go-version"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// BrokerDelayedSince is the first RabbitMQ series that can delay requeued messages. Older versions accept the arguments
// and ignore them.
const BrokerDelayedSince = "4.3"

// CheckVersion refuses a topic that this RabbitMQ version does not support.
func (s Spec) CheckVersion(brokerVersion string) error {
	if s.Retry.StrategyOrDefault() != topology.BrokerDelayed || AtLeast(brokerVersion, BrokerDelayedSince) {
		return nil
	}
	return fmt.Errorf("retry strategy %q of topic %q needs RabbitMQ %s or later, but this broker is %s and would redeliver retries immediately. "+
		"Upgrade the broker, or use %q (the consumer waits), or %q or %q with hold queues", topology.BrokerDelayed, s.Topic,
		BrokerDelayedSince, brokerVersion, topology.InPlace, topology.Republish, topology.Hybrid)
}

// CheckExchangeTypes refuses a topic that needs an exchange type which is not among the broker's types.
func (s Spec) CheckExchangeTypes(types []string) error {
	if s.SequenceShards == 0 || slices.Contains(types, ExchangeConsistentHash) {
		return nil
	}
	return fmt.Errorf("topic %q has %d shards and needs the exchange type %q, which this broker lacks. "+
		"Enable the bundled plugin %s on every node (rabbitmq-plugins enable %s), then plan again", s.Topic, s.SequenceShards, ExchangeConsistentHash, ConsistentHashPlugin, ConsistentHashPlugin)
}

// AtLeast reports whether a broker's version, such as "4.3.6", is minVersion or later. A release candidate counts
// as its release. A version that cannot be parsed counts as older than all others.
func AtLeast(brokerVersion, minVersion string) bool {
	v, err := version.NewVersion(brokerVersion)
	return err == nil && v.Core().GreaterThanOrEqual(version.Must(version.NewVersion(minVersion)))
}
