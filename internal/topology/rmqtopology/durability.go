package rmqtopology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// HasOneReplica reports whether a live quorum queue has one member, although its arguments did not ask for that.
func (q Queue) HasOneReplica(members []string) bool {
	return q.Type == Quorum && len(members) == 1 && q.Arguments[ArgQuorumGroupSize] != int64(1)
}

// OneReplicaRisk describes a queue of which [Queue.HasOneReplica] is true, if the cluster has other nodes. That happens
// if the queue was declared before they joined.
func (q Queue) OneReplicaRisk(vhost string, members, nodes []string) (risk topology.Finding, found bool) {
	if !q.HasOneReplica(members) || len(nodes) < 2 {
		return risk, false
	}
	others := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return node == members[0] })
	var commands []string
	for _, node := range others[:min(2, len(others))] {
		commands = append(commands, fmt.Sprintf("rabbitmq-queues add_member --vhost %s %s %s",
			shellQuote(vhost), shellQuote(q.Name), shellQuote(node)))
	}
	return topology.Finding{
		Loss: topology.LossPossible, Object: q.Name,
		Effect: fmt.Sprintf("Quorum queue %q has one replica on a cluster of %d nodes, so it stops with node %s, and "+
			"loses its messages with that node's disk.", q.Name, len(nodes), members[0]),
		Fix: "Add replicas (" + strings.Join(commands, " && ") + ").",
	}, true
}

// TransientExchangeRisk describes an exchange that is not durable, and to which a durable queue is bound. RabbitMQ 4.3
// keeps such an exchange at a restart.
func TransientExchangeRisk(version, exchange string) (risk topology.Finding, found bool) {
	return topology.Finding{
		Loss: topology.LossPossible, Object: exchange,
		Effect: fmt.Sprintf("Exchange %q is not durable, so a restart of the broker can delete it with its bindings. "+
			"Its messages are dropped until the queues are bound again.", exchange),
		Fix: "Declare the exchange as durable.",
	}, !AtLeast(version, "4.3")
}
