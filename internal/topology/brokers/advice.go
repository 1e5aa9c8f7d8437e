package brokers

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// holdStrategies maps a broker to the strategy that moves waiting retries from consumers to hold queues. The field
// unsupportedConvention is a naming convention that cannot use the strategy, because it has no hold queues on that
// broker.
var holdStrategies = map[string]struct {
	name                  topology.Strategy
	unsupportedConvention topology.Convention
}{rmqtopology.Name: {name: topology.Hybrid}, kafkatopology.Name: {topology.Republish, topology.Shove}}

// RetryBacklogAdvice says what to do if too many retries wait in a topic's consumers. It names a strategy only if the
// topic can change to it.
func RetryBacklogAdvice(m topology.Manifest) string {
	s := holdStrategies[m.Broker]
	if s.name == "" || m.Sequence != nil || m.Retry.Strategy != topology.InPlace ||
		m.Convention.OrDefault() == s.unsupportedConvention {
		return "fix the cause of the failures, or shorten the delays"
	}
	return fmt.Sprintf("fix the cause of the failures, shorten the delays, or use the strategy %q, with which "+
		"redeliver's consumer moves retries to hold queues", s.name)
}

// FullCommitAdvice says what to do if more retries wait in a Kafka partition than its commit can list.
func FullCommitAdvice(m topology.Manifest) string {
	if m.Sequence != nil { // more partitions would move its keys
		return RetryBacklogAdvice(m)
	}
	return "add partitions, " + RetryBacklogAdvice(m)
}
