package rmqplan

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Existing is a queue, exchange or binding that a resource is about to create, and that the broker already has. A plan
// and an apply both check it.
type Existing struct {
	// Object names it, as in `Queue "orders"`. It is "" if the broker does not have it.
	Object string
	// Comparison describes it in sentences. Mismatch says what to do if it differs from the configuration, or is "".
	Comparison, Mismatch string
	// Adopt is the value of adopt_existing. ImportBlock is the code that imports the resource.
	Adopt       bool
	ImportBlock string
}

// OfQueues returns the object for those of the queues that have live arguments.
func (e Existing) OfQueues(
	vhost string, queues []rmqtopology.Queue, liveArgs map[string]map[string]string, ignore []string,
) Existing {
	var comparisons []string
	for _, q := range queues {
		if liveArgs[q.Name] == nil {
			continue
		}
		e.Object = cmp.Or(e.Object, fmt.Sprintf("Queue %q", q.Name))

		comparison := "match the configuration."
		if differences := QueueDifferences(q, liveArgs[q.Name], ignore); len(differences) > 0 {
			comparison = "differ from the configuration:\n" + DescribeDifferences(differences)
			e.Mismatch = "Accept a difference with ignore_arguments, or import the queue to replace it:\n" + e.ImportBlock
		}
		comparisons = append(comparisons, fmt.Sprintf("The arguments of queue %q %s", q.Name, comparison))
	}

	e.Comparison = fmt.Sprintf("It is in vhost %q.\n%s", vhost, strings.Join(comparisons, "\n"))
	return e
}

// OfExchange returns the object for an exchange. live and want describe its settings.
func (e Existing) OfExchange(vhost, name, live, want string) Existing {
	e.Object = fmt.Sprintf("Exchange %q", name)
	e.Comparison = fmt.Sprintf("In vhost %q it is %s, and the configuration says %s.", vhost, live, want)
	if live != want {
		e.Mismatch = "Change the configuration to match, or delete the exchange."
	}
	return e
}

// OfBinding returns the object for a binding.
func (e Existing) OfBinding(vhost string, b rmqtopology.Binding) Existing {
	e.Object = fmt.Sprintf("Binding from exchange %q to %q", b.Source, b.Destination)
	e.Comparison = fmt.Sprintf("In vhost %q it has the routing key %q and the arguments %s. It may belong to a topic's "+
		"bindings, or to another resource.", vhost, b.RoutingKey, topology.CanonicalJSON(b.Arguments))
	return e
}

// Check refuses the create unless it can adopt the object. It only warns unless Terraform is certainly running a plan.
// An apply plans its creates again, and with create_before_destroy the old object still exists then. An error would
// keep Terraform from restoring that object to the state.
func (e Existing) Check(isCertain bool) Findings {
	var found topology.Finding
	switch {
	case e.Object == "":
		return nil
	case !e.Adopt:
		found = newRefusal(e.Object+" already exists", fmt.Sprintf("%s\nTo manage it, import it:\n%s\nor set "+
			"adopt_existing = true. If only the address changed, add a moved block. If a list has shifted, also change "+
			"count to for_each. If another configuration manages it, first run terraform state rm there. If the resource "+
			"has create_before_destroy, or inherits it from a dependent resource, remove that setting.",
			e.Comparison, e.ImportBlock))
	case e.Mismatch != "":
		found = newRefusal(e.Object+" exists and cannot be adopted",
			e.Comparison+"\nRabbitMQ cannot change these settings. "+e.Mismatch)
	default:
		return Findings{newWarning(e.Object+" exists and is adopted", e.Comparison+"\nadopt_existing is true, so apply "+
			"takes it over as it is, and creates any missing objects.")}
	}

	if !isCertain {
		found.Severity = topology.SeverityWarning
		found.Fix = "Apply refuses to create it."
	}
	return Findings{found}
}

// Import is the part of an [Edit] that guards a queue in its first update after an import. A difference is then usually
// a mistake, such as the wrong convention.
type Import struct {
	// Queue is "" unless the queue was imported, and the user has not allowed recreating it.
	Queue, VHost string
	// MayBeOtherQueue is true if the configuration seems to describe another queue, and not an edit or drift.
	MayBeOtherQueue bool
}

// checkImport refuses to recreate an imported queue.
func (e *Edit) checkImport(f ChangeFacts) Findings {
	i := e.Import
	isRecreated := len(f.Steps) > 0 && (i.MayBeOtherQueue || !e.Change.KeepsBacklog)
	isReplaced := isRecreated || e.Removal.MovesVHost
	if i.Queue == "" || !isReplaced {
		return nil
	}

	found := newRefusal(fmt.Sprintf("Queue %q is imported and would be replaced", i.Queue),
		fmt.Sprintf("Queue %q in vhost %q differs from the configuration that imports it.", i.Queue, i.VHost))
	if isRecreated {
		found.Cause = indented(e.Change.describeChanges(f.Steps[0].Queue()))
	}

	found.Fix = "To keep the queue as it is, let redeliver import-config write the configuration, or set " +
		`convention = "custom" and end the import id with ?convention=custom. For a single argument, use ` +
		`extra_arguments or ignore_arguments. To change the queue and keep its messages, set on_argument_change = ` +
		`"migrate". To replace it, set adopt_existing = true.`
	return Findings{found.At("arguments")}
}
