package rmqplan

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// NeedsEmptyQueues reports whether the plan must look for a backlog in the queues that the steps delete.
func (c Change) NeedsEmptyQueues() bool { return !c.KeepsBacklog && !c.Unfinished || c.Options.Discard }

// NeedsMembers reports whether the step cannot run while a member of its queue, a node with a replica, is away. A
// quorum queue is not deleted then. An old queue may stay until a later apply, except a work queue, which its consumers
// and publishers would keep using. A classic queue cannot even be moved without its node.
func (s Step) NeedsMembers(liveType topology.QueueType) bool {
	return s.Kind != Move || s.Role == topology.RoleWork || liveType != rmqtopology.Quorum
}

// MemberAway refuses a plan that has to delete a queue while one of its members is away.
func MemberAway(cause error) topology.Finding { return newRefusal("A node is away", "").Because(cause) }

// GuardsByName reports whether apply refuses to lose messages that reach the queue through the default exchange.
func (s Step) GuardsByName() bool {
	return s.Role == topology.RoleWork && !s.Options.AllowDefaultExchangeLoss && !s.Options.Discard
}

// StepFacts are what a plan knows about the migration that performs a step.
type StepFacts struct {
	// Err is the result of the migration's check. IsRefusal is true if it is a reason not to migrate, and false if a
	// request failed or a permission is missing. Advice follows it.
	Err       error
	IsRefusal bool
	Advice    string
	// ReadOnly is true if the provider's user may not change the queue.
	ReadOnly bool
	// PublishedByName counts the vhost's publishes through the default exchange in the last hour. It is set only for a
	// repair of drift, which they do not refuse.
	PublishedByName  int64
	HasAMQP10Clients bool
	// WrongRoute describes the route on which dead letters are stuck, if the migration frees them.
	WrongRoute string
}

// Check refuses a step that apply would refuse, and warns of the messages that it may lose or change.
func (s Step) Check(vhost string, f StepFacts) (found Findings) {
	switch {
	case f.Err != nil && f.ReadOnly && !f.IsRefusal:
		return Findings{Unchecked(f.Err)}
	case f.Err != nil:
		return Findings{newRefusal(fmt.Sprintf("Queue %q cannot be migrated", s.From), f.Advice).Because(f.Err)}
	}
	if f.WrongRoute != "" {
		found = append(found, newWarning(fmt.Sprintf("Queue %q has dead letters without a route", s.From),
			fmt.Sprintf("In vhost %q it dead-letters to %s, which reaches no queue. Apply catches those messages in a "+
				"temporary queue, and sends them along the configured route. That takes some seconds, or up to three "+
				"minutes if the provider's user lacks the tag \"policymaker\".", vhost, f.WrongRoute)))
	}
	if n := f.PublishedByName; n > 0 && s.GuardsByName() {
		found = append(found, newWarning(fmt.Sprintf("Queue %q may get messages through the default exchange", s.From),
			fmt.Sprintf("Clients have published %d %s by queue name in vhost %q in the last hour. RabbitMQ does not "+
				"say to which queues. Apply watches this queue for some seconds, and fails without deleting it if such a "+
				"message arrives. A rarer publisher can lose a message while the queue does not exist.",
				n, plural.Of(int(n), "message", "messages"), vhost)+f.Advice))
	}
	if f.HasAMQP10Clients && !s.Options.Discard {
		found = append(found, newWarning(fmt.Sprintf("Queue %q may have messages of AMQP 1.0", s.From),
			fmt.Sprintf("Vhost %q has clients of AMQP 1.0, and the migration copies the queue's messages. %s. If consumers "+
				"need those, stop the publishers and let the queue drain before you apply.", vhost, rmqtopology.AMQP10Loss)))
	}
	return found
}

// MayStrand reports whether the step needs [CheckStranded].
func (s Step) MayStrand() bool {
	return s.Kind == Move && s.Role == topology.RoleWork && !s.Options.Discard
}
