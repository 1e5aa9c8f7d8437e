package brokers

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// holdStrategies move waiting retries out of the consumers. The convention in except has no hold queues there.
var holdStrategies = map[string]struct {
	name   topology.Strategy
	except topology.Convention
}{rmqtopology.Name: {name: topology.Hybrid}, kafkatopology.Name: {topology.Republish, topology.Shove}}

// FullRemedy says what to do if too many retries wait in a topic's consumers. It names a strategy only if the topic can
// change to it.
func FullRemedy(m topology.Manifest) string {
	s := holdStrategies[m.Broker]
	if s.name == "" || m.Sequence != nil || m.Retry.Strategy != topology.InPlace || m.Convention.OrDefault() == s.except {
		return "fix the cause of the failures, or shorten the delays"
	}
	return fmt.Sprintf("fix the cause of the failures, shorten the delays, or use the strategy %q", s.name)
}
