package brokers

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	kafkatopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/kafka"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// FullRemedy says what to do if too many retries wait in a topic's consumers. It names a strategy only if the topic can
// change to it.
func FullRemedy(m topology.Manifest) string {
	const withStrategy = "fix the cause of the failures, shorten the delays, or use the strategy %q"
	switch {
	case m.Sequence != nil, m.Retry.Strategy != topology.InPlace:
	case m.Broker == rmqtopology.Name:
		return fmt.Sprintf(withStrategy, topology.Hybrid)
	case m.Broker == kafkatopology.Name && m.Convention != topology.Shove:
		return fmt.Sprintf(withStrategy, topology.Republish)
	}
	return "fix the cause of the failures, or shorten the delays"
}
