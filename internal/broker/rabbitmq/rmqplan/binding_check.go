package rmqplan

import (
	"cmp"
	"fmt"
	"slices"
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

// BindingEnd is the source or destination of a new binding, if the plan does not provide it.
type BindingEnd struct {
	// Attribute names the attribute that refers to it.
	Attribute, Kind, VHost, Name string
	// Exists is true if the broker has it, and VHostGone if the broker lacks its vhost.
	Exists, VHostGone bool
	// Transient is true for an exchange that is not durable.
	Transient bool
}

// Check reports a missing object. An update is refused, because it would fail halfway. A create gets a warning, because
// another provider may create the object in the same run. Check also warns of an exchange that a restart can delete.
func (e BindingEnd) Check(version string, isUpdate bool) Findings {
	risk, isAtRisk := rmqtopology.TransientExchangeRisk(version, e.Name)
	problem := fmt.Sprintf("This plan adds a binding that needs %s %q, which vhost %q does not have. ",
		e.Kind, e.Name, e.VHost)
	fix := fmt.Sprintf("Correct the name, or take it from the resource that creates the %s.", e.Kind)
	var found topology.Finding
	switch {
	case e.Transient && isAtRisk:
		found = newWarning(fmt.Sprintf("Exchange %q is not durable", e.Name), risk.String())
	case e.Exists, e.VHostGone && strings.HasPrefix(e.Name, "amq."): // these exchanges are created with the vhost
		return nil
	case isUpdate:
		found = newRefusal(fmt.Sprintf("There is no %q", e.Name), problem+fix+CreateFirstAdvice)
	default:
		found = newWarning(fmt.Sprintf("There is no %q", e.Name), problem+"Apply fails unless it is created first. "+fix)
	}
	return Findings{found.At(e.Attribute)}
}

// CheckNeededBinding warns that apply will keep a removed binding, because these queues dead-letter through it.
func CheckNeededBinding(vhost string, b rmqtopology.Binding, queues []string) Findings {
	if len(queues) == 0 {
		return nil
	}
	return Findings{newWarning(fmt.Sprintf("Dead letters need a binding of %q", b.Destination),
		fmt.Sprintf("In vhost %q these queues dead-letter through a binding that this plan removes: %s.\n%s\n"+
			"The binding stays until they no longer need it.", vhost, topology.QuotedList(queues),
			ListBindings([]rmqtopology.Binding{b})))}
}

// CheckDuplicates warns if a new binding duplicates the retries or dead letters that other queues receive. It ignores
// the queues that the plan replaces.
func CheckDuplicates(vhost string, b rmqtopology.Binding, receivers []string, isReplaced func(string) bool) Findings {
	if receivers = slices.DeleteFunc(slices.Clone(receivers), isReplaced); len(receivers) == 0 {
		return nil
	}
	return Findings{newWarning(fmt.Sprintf("Queue %q will get duplicates", b.Destination),
		fmt.Sprintf("In vhost %q exchange %q also routes the key %q to %s, so each message is delivered twice. "+
			"Use another key. To change a delay or a name, edit the existing resource instead of adding one.",
			vhost, b.Source, b.RoutingKey, topology.QuotedList(receivers)))}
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
