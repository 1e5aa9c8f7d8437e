package rmqplan

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ListBindings describes bindings, one on each line.
func ListBindings(bindings []rmqtopology.Binding) string {
	lines := make([]string, len(bindings))
	for i, b := range bindings {
		lines[i] = fmt.Sprintf("  exchange %q to %s %q with key %q", b.Source,
			cmp.Or(b.DestinationType, rmqtopology.BindingToQueue), b.Destination, b.RoutingKey)
		if len(b.Arguments) > 0 {
			lines[i] += " and arguments " + topology.CanonicalJSON(b.Arguments)
		}
	}
	return strings.Join(lines, "\n")
}

// BindingFacts are the facts about the bindings that a plan adds and removes. A zero value finds nothing.
type BindingFacts struct {
	// Ends has the sources and destinations of the new bindings that the plan does not provide.
	Ends []BindingEnd
	// Keys has the new bindings with the types of their exchanges.
	Keys []BindingKey
	// Denied has the new bindings that the provider's user may not create.
	Denied []rmqtopology.Binding
	// Duplicating has each new binding with the other queues that get the same retries or dead letters.
	Duplicating []BindingUse
	// Needed has each removed binding with the queues that dead-letter through it.
	Needed []BindingUse

	// Renames are the pending renames whose old exchange gets a new binding. FinishedRenames are those of another
	// configuration whose old exchange the apply deletes.
	Renames, FinishedRenames []Step
	// SharedDestination is set if a topic with exclusive_bindings and a binding resource both manage its bindings.
	SharedDestination string
}

// BindingUse is a binding, and some queues that it concerns.
type BindingUse struct {
	Binding rmqtopology.Binding
	Queues  []string
}

// Check refuses the bindings that apply would refuse, and warns of their effects on messages.
func (f BindingFacts) Check(vhost string) Findings {
	found := checkBindingOwners(vhost, f.SharedDestination)
	for _, end := range f.Ends {
		found = append(found, end.check()...)
	}
	for _, key := range f.Keys {
		found = append(found, key.check()...)
	}
	for _, b := range f.Denied {
		found = append(found, bindingDenied(vhost, b))
	}
	for _, use := range f.Duplicating {
		found = append(found, use.checkDuplicates(vhost)...)
	}
	for _, use := range f.Needed {
		found = append(found, use.checkNeeded(vhost)...)
	}
	for _, s := range f.Renames {
		found = append(found, exchangeWasRenamed(vhost, s))
	}
	for _, s := range f.FinishedRenames {
		found = append(found, oldExchangeIsDeleted(vhost, s))
	}
	return found
}

// BindingEnd is the source or destination of a new binding, if the plan does not provide it.
type BindingEnd struct {
	// Attribute names the attribute that refers to it.
	Attribute, Kind, VHost, Name string
	// Exists is true if the broker has it, and VHostGone if the broker lacks its vhost.
	Exists, VHostGone bool
	// Transient is true for an exchange that is not durable. Version is then the broker's.
	Transient bool
	Version   string
	// IsUpdate is true if an update adds the binding.
	IsUpdate bool
}

// check reports a missing object. An update is refused, because it would fail halfway. A create gets a warning, because
// another provider may create the object in the same run. It also warns of an exchange that a restart can delete.
func (e BindingEnd) check() Findings {
	risk, isAtRisk := rmqtopology.TransientExchangeRisk(e.Version, e.Name)
	problem := fmt.Sprintf("This plan adds a binding that needs %s %q, which vhost %q does not have. ",
		e.Kind, e.Name, e.VHost)
	fix := fmt.Sprintf("Correct the name, or take it from the resource that creates the %s.", e.Kind)
	var found topology.Finding
	switch {
	case e.Transient && isAtRisk:
		found = newWarning(fmt.Sprintf("Exchange %q is not durable", e.Name), risk.String())
	case e.Exists, e.VHostGone && strings.HasPrefix(e.Name, "amq."): // these exchanges are created with the vhost
		return nil
	case e.IsUpdate:
		found = newRefusal(fmt.Sprintf("There is no %q", e.Name), problem+fix+CreateFirstAdvice)
	default:
		found = newWarning(fmt.Sprintf("There is no %q", e.Name), problem+"Apply fails unless it is created first. "+fix)
	}
	return Findings{found.At(e.Attribute)}
}

// checkNeeded warns that apply will keep a removed binding, because the queues dead-letter through it.
func (u BindingUse) checkNeeded(vhost string) Findings {
	return newWarning(fmt.Sprintf("Dead letters need a binding of %q", u.Binding.Destination),
		fmt.Sprintf("In vhost %q these queues dead-letter through a binding that this plan removes: %s.\n%s\n"+
			"The binding stays until they no longer need it.", vhost, topology.QuotedList(u.Queues),
			ListBindings([]rmqtopology.Binding{u.Binding}))).When(len(u.Queues) > 0)
}

// checkDuplicates warns that a new binding duplicates the retries or dead letters that the queues receive.
func (u BindingUse) checkDuplicates(vhost string) Findings {
	b := u.Binding
	return newWarning(fmt.Sprintf("Queue %q will get duplicates", b.Destination),
		fmt.Sprintf("In vhost %q exchange %q also routes the key %q to %s, so each message is delivered twice. "+
			"Use another key. To change a delay or a name, edit the existing resource instead of adding one.",
			vhost, b.Source, b.RoutingKey, topology.QuotedList(u.Queues))).When(len(u.Queues) > 0)
}

// TakeOver returns the bindings that a [Rename] copies to the new exchange, and the steps that remove copies. The
// parameter isRevert is true if it undoes an earlier rename. The function willUnbind reports whether a pending step
// removes a binding.
func (s Step) TakeOver(
	bindings, targetBindings []rmqtopology.Binding, isRevert bool, willUnbind func(rmqtopology.Binding) bool,
) (copies []rmqtopology.Binding, unbinds []Step) {
	for i, b := range s.RenameBindings(bindings) {
		switch exists := len(IntersectBindings([]rmqtopology.Binding{b}, targetBindings)) > 0; {
		case !exists && !willUnbind(bindings[i]): // no resource would remove the copy of a removed binding
			copies = append(copies, b)
		case exists && isRevert && !willUnbind(b):
			// Remove the copy that the reverted rename made. The binding's resource still manages the original, so it
			// would not remove the copy.
			unbinds = append(unbinds, Step{Kind: Unbind, Binding: &bindings[i]})
		}
	}
	return copies, unbinds
}
