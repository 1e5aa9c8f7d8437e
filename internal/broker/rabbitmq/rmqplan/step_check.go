package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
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

// GuardsByName reports whether apply refuses to lose messages that reach the queue through the default exchange.
func (s Step) GuardsByName() bool {
	return s.Role == topology.RoleWork && !s.Options.AllowDefaultExchangeLoss && !s.Options.Discard
}

// StepFacts are what a plan knows about the migration that performs a step.
type StepFacts struct {
	// Err is the result of the migration's check. Advice follows it.
	Err    error
	Advice string
	// PublishedByName counts the vhost's publishes through the default exchange in the last hour. It is set only for a
	// repair of drift, which they do not refuse.
	PublishedByName  int64
	HasAMQP10Clients bool
	// WrongRoute describes the route on which dead letters are stuck, if the migration frees them.
	WrongRoute string
	// Sources are needed only if [Step.MayStrand].
	Sources   []Source
	Consumers Consumers
}

// check refuses a step that apply would refuse, and warns of the messages that it may lose.
func (s Step) check(vhost string, f StepFacts) Findings {
	if f.Err != nil {
		return Findings{newRefusal(fmt.Sprintf("Queue %q cannot be migrated", s.From), f.Advice).Because(f.Err)}
	}

	n := f.PublishedByName
	return newWarning(fmt.Sprintf("Queue %q may get messages through the default exchange", s.From),
		fmt.Sprintf("Clients have published %d %s by queue name in vhost %q in the last hour. RabbitMQ does not "+
			"say to which queues. Apply watches this queue for some seconds, and fails without deleting it if such a "+
			"message arrives. A rarer publisher can lose a message while the queue does not exist.",
			n, plural.Of(int(n), "message", "messages"), vhost)+f.Advice).When(n > 0 && s.GuardsByName())
}

func (s Step) checkWrongRoute(vhost string, f StepFacts) Findings {
	found := newWarning(fmt.Sprintf("Queue %q has dead letters without a route", s.From),
		fmt.Sprintf("In vhost %q queue %q dead-letters to %s, which reaches no queue.", vhost, s.From, f.WrongRoute))
	found.Cause = "Apply catches those messages in a temporary queue, and sends them along the configured route. That " +
		`takes some seconds, or up to three minutes if the provider's user lacks the tag "policymaker".`
	return found.When(f.WrongRoute != "")
}

func (s Step) checkCopies(vhost string, f StepFacts) Findings {
	return newWarning(fmt.Sprintf("Queue %q may have messages of AMQP 1.0", s.From),
		fmt.Sprintf("Vhost %q has clients of AMQP 1.0, and the migration copies the queue's messages. %s. If consumers "+
			"need those, stop the publishers and let the queue drain before you apply.", vhost, rmqtopology.AMQP10Loss),
	).When(f.HasAMQP10Clients && !s.Options.Discard)
}

// MayStrand reports whether the step needs [checkStranded].
func (s Step) MayStrand() bool {
	return s.Kind == Move && s.Role == topology.RoleWork && !s.Options.Discard
}

// Source is a live queue that dead-letters to another queue by its name.
type Source struct {
	Name string
	// Planned is the queue as this run plans it, or nil if it does not.
	Planned *rmqtopology.Queue
	// Destroyed is true if this run destroys or renames it.
	Destroyed bool
}

// checkStranded refuses to rename a work queue if other queues would keep returning messages to the old name. Its
// consumers move to the new name, so no consumer would get these messages.
func checkStranded(vhost string, s Step, sources []Source, pending []Step) Findings {
	var unchanged []string
	for _, source := range sources {
		// An earlier apply may have added a step for the source that waits for this rename.
		follows := slices.ContainsFunc(pending, func(other Step) bool {
			return other.From == source.Name && slices.Contains(other.Names(), s.To)
		})
		if source.Planned != nil {
			route, _ := routes.RouteOf(source.Planned.Settings())
			follows = follows || route.Exchange != "" || route.Key == s.To
		}
		if !follows && !source.Destroyed {
			unchanged = append(unchanged, source.Name)
		}
	}
	if len(unchanged) == 0 {
		return nil
	}
	return Findings{newRefusal(fmt.Sprintf("Queue %q cannot be migrated", s.From),
		fmt.Sprintf("In vhost %q these queues return messages to it by name, and would not follow it to %q: %s. Change "+
			"them in the same apply and let the topic depend on them, or first route them through an exchange.",
			vhost, s.To, topology.QuotedList(unchanged)))}
}
