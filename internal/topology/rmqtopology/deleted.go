package rmqtopology

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The functions of this file say what happens to messages while an object is missing.

// MissingQueueEffect is the effect of a missing queue.
func MissingQueueEffect(c topology.Convention, role topology.Role) topology.Finding {
	f := topology.Finding{Effect: "RabbitMQ drops new messages that no other queue is bound for."}
	if role != topology.RoleWork {
		f = unreachableEffect(c, role)
	}
	return topology.Finding{Loss: topology.LossCertain, Effect: "Any messages that it had are lost. " + f.Effect}
}

func possibleLoss(effect string) topology.Finding {
	return topology.Finding{Loss: topology.LossPossible, Effect: effect}
}

// unreachableEffect is the effect on the messages that cannot reach a hold, dead-letter or parked queue.
func unreachableEffect(c topology.Convention, role topology.Role) topology.Finding {
	switch {
	case role == topology.RoleHold && c == topology.Custom:
		return possibleLoss("Retries cannot wait there. Consumers cannot publish them, and RabbitMQ drops those that " +
			"it dead-letters at most once.")
	case role == topology.RoleHold:
		return topology.Finding{Effect: "Retries cannot wait there, so they stay in the work queue."}
	case role == topology.RoleParked:
		return topology.Finding{Effect: "Consumers cannot park unreadable messages."}
	case schemeOf(c).preventsLoss:
		return topology.Finding{Effect: "New dead letters are stuck in their work queue."}
	case c == topology.Custom:
		return possibleLoss("RabbitMQ drops the messages that it dead-letters there, unless their queue uses at-least-once.")
	default:
		return possibleLoss("RabbitMQ drops the messages that it dead-letters there.")
	}
}

// MissingExchangeEffect is the effect of a missing exchange.
func MissingExchangeEffect(c topology.Convention) topology.Finding {
	const gone = "Its bindings are gone, and RabbitMQ refuses messages that are published to it. "
	switch {
	case schemeOf(c).preventsLoss:
		return topology.Finding{Effect: gone + "Retries and dead letters are stuck in their work queue."}
	case c == topology.Custom:
		return possibleLoss(gone + "Messages that are dead-lettered to it are lost, unless their queue uses at-least-once.")
	default:
		return possibleLoss(gone + "Messages that are dead-lettered to it are lost.")
	}
}

// MissingBindingEffect is the effect of a missing binding. Its destination need not be one of the objects.
func (o Objects) MissingBindingEffect(c topology.Convention, b Binding) topology.Finding {
	at := slices.IndexFunc(o.Queues, func(q Queue) bool { return q.Name == b.Destination })

	var f topology.Finding
	switch {
	case at >= 0 && o.Queues[at].Role != topology.RoleWork:
		f = unreachableEffect(c, o.Queues[at].Role)
	case b.ReturnsToWorkQueue():
		f = possibleLoss("Retries are lost when they leave their hold queue.")
	case at >= 0 && slices.Contains(o.Exchanges, Exchange{Name: b.Source, Type: ExchangeConsistentHash}):
		f.Effect = "Their keys move to other shards, and lose their order."
	default:
		f = possibleLoss("RabbitMQ drops them, and they are lost unless another route takes them.")
	}

	f.Effect = fmt.Sprintf("Messages that it would route do not reach %q. %s", b.Destination, f.Effect)
	f.Related = []string{b.Destination}
	return f
}
