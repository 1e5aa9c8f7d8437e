package rmqtopology

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The functions of this file say what happens to messages while an object is missing. Each text is a clause, like the
// explanation of a [topology.Difference].

// MissingQueueEffect is the effect of a missing queue.
func MissingQueueEffect(c topology.Convention, role topology.Role) string {
	const lost = "any messages that it had are lost, and "
	if role == topology.RoleWork {
		return lost + "RabbitMQ drops new messages that no other queue is bound for"
	}
	return lost + unreachableEffect(c, role)
}

// unreachableEffect is the effect on the messages that cannot reach a hold, dead-letter or parked queue.
func unreachableEffect(c topology.Convention, role topology.Role) string {
	switch {
	case role == topology.RoleHold && c == topology.Custom:
		return "retries cannot wait there: consumers cannot publish them, and RabbitMQ drops those that it " +
			"dead-letters at most once"
	case role == topology.RoleHold:
		return "retries cannot wait there, so they stay in the work queue"
	case role == topology.RoleParked:
		return "consumers cannot park unreadable messages"
	case schemeOf(c).preventsLoss:
		return "new dead letters are stuck in their work queue"
	case c == topology.Custom:
		return "RabbitMQ drops the messages that it dead-letters there, unless their queue uses at-least-once"
	default:
		return "RabbitMQ drops the messages that it dead-letters there"
	}
}

// MissingExchangeEffect is the effect of a missing exchange.
func MissingExchangeEffect(c topology.Convention) string {
	const gone = "its bindings are gone, RabbitMQ refuses messages that are published to it, and "
	switch {
	case schemeOf(c).preventsLoss:
		return gone + "retries and dead letters are stuck in their work queue"
	case c == topology.Custom:
		return gone + "messages that are dead-lettered to it are lost, unless their queue uses at-least-once"
	default:
		return gone + "messages that are dead-lettered to it are lost"
	}
}

// MissingBindingEffect is the effect of a missing binding. Its destination need not be one of the objects.
func (o Objects) MissingBindingEffect(c topology.Convention, b Binding) string {
	missed := fmt.Sprintf("messages that it would route do not reach %q", b.Destination)
	at := slices.IndexFunc(o.Queues, func(q Queue) bool { return q.Name == b.Destination })

	switch {
	case at >= 0 && o.Queues[at].Role != topology.RoleWork:
		return missed + ": " + unreachableEffect(c, o.Queues[at].Role)
	case b.ReturnsToWorkQueue():
		return missed + ": retries are lost when they leave their hold queue"
	case at >= 0 && slices.Contains(o.Exchanges, Exchange{Name: b.Source, Type: ExchangeConsistentHash}):
		return missed + ": their keys move to other shards, and lose their order"
	default:
		return missed + ": RabbitMQ drops them, and they are lost unless another route takes them"
	}
}
