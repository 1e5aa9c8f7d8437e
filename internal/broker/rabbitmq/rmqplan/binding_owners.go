package rmqplan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// bindingType is the name of the binding resource's type.
const bindingType = "redeliver_rabbitmq_binding"

// OwnBinding has the facts about the plan of a binding resource. A zero value finds nothing.
type OwnBinding struct {
	VHost   string
	Binding rmqtopology.Binding
	BindingFacts
	Conflict Conflict

	// Existing is set if the plan creates the binding, and no resource has it. For IsPlan, see [Existing.Check].
	Existing Existing
	IsPlan   bool
	// IsRemovedByQueue is true if the resource keeps its binding, and a queue's resource removes it.
	IsRemovedByQueue bool
	// HandoverUsage says how the queue is in use, if another resource gives the binding up to this one.
	HandoverUsage string
	// OldDestination is set if the plan updates the binding, and its old destination stays.
	OldDestination string
}

// Judge refuses a binding that apply would refuse, and warns of duplicates.
func (o OwnBinding) Judge() Findings {
	b := o.Binding
	return slices.Concat(
		o.Conflict.Check(),
		o.Check(o.VHost),
		checkRemovedByQueue(o.VHost, b, o.IsRemovedByQueue),
		checkHandover(o.VHost, o.HandoverUsage, b),
		o.Existing.Check(o.IsPlan),
		checkRebind(o.VHost, cmp.Or(o.OldDestination, b.Destination), b.Destination),
	)
}

// checkRebind warns of a binding resource whose destination changes.
func checkRebind(vhost, from, to string) Findings {
	return newWarning(fmt.Sprintf("Messages may be delivered twice, to %q and %q", from, to), fmt.Sprintf("In vhost %q "+
		"apply creates the new binding before it removes the old one. A message that is published in between reaches "+
		"both. That lasts for as long as dead letters need the old binding.", vhost)).When(from != to)
}

// checkHandover refuses to move a binding from another resource to a binding resource while its queue is in use. The
// other resource would remove the binding first. usage is "" if the queue is idle.
func checkHandover(vhost, usage string, b rmqtopology.Binding) Findings {
	return newRefusal(fmt.Sprintf("A binding of %q would be missing for a moment", b.Destination), fmt.Sprintf("In vhost "+
		"%q %s. Apply would remove this binding from one resource before it creates it for the other:\n%s\nGive this "+
		"resource an argument, such as arguments = { owner = \"terraform\" }, and apply. Then remove the other binding.",
		vhost, usage, ListBindings([]rmqtopology.Binding{b}))).When(usage != "")
}

// checkRemovedByQueue refuses a plan in which a queue's resource removes a binding that a binding resource keeps.
func checkRemovedByQueue(vhost string, b rmqtopology.Binding, isRemoved bool) Findings {
	return newRefusal(fmt.Sprintf("A binding of %q has two owners", b.Destination), fmt.Sprintf("In vhost %q the queue's "+
		"resource would remove the binding of this resource:\n%s\nAdd it to that resource's bindings, give this resource "+
		"an argument, such as arguments = { owner = \"terraform\" }, and apply. Then remove it from bindings.",
		vhost, ListBindings([]rmqtopology.Binding{b}))).When(isRemoved)
}

// checkBindingOwners refuses a plan in which a topic with exclusive_bindings and a binding resource would undo each
// other's work.
func checkBindingOwners(vhost, destination string) Findings {
	return newRefusal(fmt.Sprintf("The bindings of %q have two owners", destination), fmt.Sprintf("In vhost %q the topic "+
		"has exclusive_bindings, so it would remove the binding of a %s. Give that resource an argument, such as "+
		"arguments = { owner = \"terraform\" }. If its binding exists, apply that before you set exclusive_bindings.",
		vhost, bindingType)).When(destination != "")
}

// checkTurnExclusive names the bindings that apply removes if the plan turns exclusive_bindings on.
func checkTurnExclusive(vhost, topic string, unmanaged []rmqtopology.Binding) Findings {
	return newWarning(fmt.Sprintf("Topic %q loses bindings", topic), fmt.Sprintf("With exclusive_bindings, apply removes "+
		"these bindings in vhost %q:\n%s\nTo keep one, add it to bindings.", vhost, ListBindings(unmanaged)),
	).At("exclusive_bindings").When(len(unmanaged) > 0)
}

// checkLostBindings warns of live bindings that are not a topic's own. They are lost if it moves to another vhost.
func checkLostBindings(topic string, live, own []rmqtopology.Binding) Findings {
	lost := SubtractBindings(live, own)
	return newWarning(fmt.Sprintf("Topic %q loses bindings", topic), fmt.Sprintf("The new queue gets only the bindings "+
		"of this configuration. These are deleted with the old queue:\n%s\nAdd them to bindings, unless a %s already has "+
		"them.", ListBindings(lost), bindingType)).When(len(lost) > 0)
}

// CheckKeptBindings warns that an update keeps imported bindings that the configuration lacks. Their owner is unknown:
// a binding resource may manage them, and a publisher may rely on them. The parameter noun is "Topic" or "Queue".
func CheckKeptBindings(noun, vhost, name string, imported, configured []rmqtopology.Binding) Findings {
	kept := describeSources(SubtractBindings(imported, configured))
	return newWarning(fmt.Sprintf("%s %q has unmanaged bindings", noun, name), fmt.Sprintf("%s %q in vhost %q has "+
		"imported bindings that its configuration lacks: %s. The first update after an import removes no binding, so they "+
		"keep routing, unmanaged unless a %s has them. Add them to bindings, or unbind them by hand.",
		noun, name, vhost, kept, bindingType)).At("bindings").When(kept != "")
}

// CheckPostponedBindings warns that an update leaves the removal of imported bindings to the next update.
func CheckPostponedBindings(noun, vhost, name string, postponed []rmqtopology.Binding) Findings {
	return newWarning(fmt.Sprintf("%s %q needs a second apply to remove bindings", noun, name), fmt.Sprintf("The first "+
		"update after an import removes no binding. These bindings in vhost %q keep routing until the next apply, whose "+
		"plan shows their removal again: %s. To keep one, add it to bindings.", vhost, describeSources(postponed)),
	).At("bindings").When(len(postponed) > 0)
}

func describeSources(bindings []rmqtopology.Binding) string {
	texts := each.Map(bindings, func(b rmqtopology.Binding) string {
		return fmt.Sprintf("exchange %q with key %q", b.Source, b.RoutingKey)
	})
	return strings.Join(texts, ", ")
}
