package plansummary

import (
	"cmp"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// effect says what happens to the messages of a resource's named object. Only Effect and Loss of its result count.
type effect func(r *resource, name string) topology.Finding

func always(text string) effect {
	return func(*resource, string) topology.Finding { return topology.Finding{Effect: text} }
}

func alwaysLoses(loss topology.Loss, text string) effect {
	return func(*resource, string) topology.Finding { return topology.Finding{Loss: loss, Effect: text} }
}

// lostWith is the effect of an object that was deleted with its messages.
func lostWith(explain func(topology.Role) string) effect {
	return func(r *resource, _ string) topology.Finding {
		return topology.Finding{Loss: topology.LossCertain, Effect: explain(r.role)}
	}
}

func (e effect) on(r *resource, name string) topology.Finding {
	if e == nil {
		return topology.Finding{}
	}
	return e(r, name)
}

// acceptsLoss reports whether delete_non_empty is set. A delete has only the state's value.
func (r *resource) acceptsLoss() bool { return r.get("delete_non_empty").name() == "true" }

var unknownBacklog = topology.Finding{
	Loss:   topology.LossPossible,
	Effect: "Whether its messages are kept depends on a value that is unknown until the apply.",
}

// deletedBacklog is the effect of a deletion on the stored messages.
func deletedBacklog(r *resource, _ string) topology.Finding {
	switch {
	case r.planned.get("delete_non_empty").isUnknown:
		return unknownBacklog
	case r.acceptsLoss():
		return rmqtopology.Backlog{IsDiscarded: true}.Effect()
	}
	return topology.Finding{Effect: "The provider refuses this unless it is empty."}
}

// destroyedQueue is the effect of a delete or a replacement. The parameter arrivals says in a clause what happens to
// the messages that are published while a work queue is missing.
func destroyedQueue(arrivals string) effect {
	return func(r *resource, name string) topology.Finding {
		f := deletedBacklog(r, name)
		switch {
		case r.role == topology.RoleWork && r.action == actionReplace:
			f.Effect += " During the replacement, " + arrivals + "."
		case r.role == topology.RoleWork:
			f.Effect += " Afterwards, " + arrivals + "."
		case r.action == actionReplace:
			f.Effect += " It takes no messages during the replacement."
		}

		f.Loss = cmp.Or(f.Loss, topology.LossIf(r.role == topology.RoleWork))
		return f
	}
}

// retiredQueue is the effect of a rename on SQS, Redis and Kafka.
func retiredQueue(r *resource, name string) topology.Finding {
	if f := deletedBacklog(r, name); f.Loss != "" {
		return f
	}
	return topology.Finding{Effect: "No message moves. It is retired, and keeps its messages."}
}

// released is the effect of an edit that leaves a stream or a Kafka topic to another owner.
var released = topology.Finding{Effect: "The resource stops managing it. It stays on the broker with its messages."}

// restartedReader is the effect of replacing a consumer or a group on a stream that stays. The parameter start says
// where the new reader starts.
func restartedReader(r *resource, start topology.Finding) topology.Finding {
	f := topology.Finding{Loss: start.Loss, Effect: topology.Sentences("Retry counts start again.", start.Effect)}
	if !r.acceptsLoss() {
		f.Loss = topology.LossIf(start.Loss != "")
		f.Effect = "The provider refuses this unless it has no backlog. " + f.Effect
	}
	return f
}

// deletedReader is the effect of deleting a consumer or a group from a stream that stays.
func deletedReader(r *resource) topology.Finding {
	const after = " The stream stays, and this topic no longer receives its messages."
	if r.acceptsLoss() {
		return topology.Finding{
			Loss:   topology.LossPossible,
			Effect: "Its unread messages and waiting retries are not delivered, because delete_non_empty is true." + after,
		}
	}
	return topology.Finding{Effect: "The provider refuses this unless it has no backlog." + after}
}

// removedDeadLetterQueue is the effect of an edit of dead_letter_queue, if only consumers act on that attribute.
func removedDeadLetterQueue(r *resource, _ string) topology.Finding {
	if !r.planned.get("dead_letter_queue").isNull() {
		return topology.Finding{}
	}
	return topology.Finding{
		Loss:   topology.LossPossible,
		Effect: "Consumers with the new manifest will discard the messages that fail permanently.",
	}
}
