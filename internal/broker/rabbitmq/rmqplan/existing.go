package rmqplan

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Existing describes a resource that is about to create an exchange or a binding that the broker already has.
type Existing struct {
	VHost string
	// Adopt is the value of adopt_existing. For IsPlan, see [RefuseExisting].
	Adopt, IsPlan bool
	// ImportBlock is the code that imports the resource.
	ImportBlock string
}

func (e Existing) refuse(summary, detail string) topology.Finding {
	return RefuseExisting(e.IsPlan, summary, fmt.Sprintf("%s\nTo manage it, import it:\n%s\nor set "+
		"adopt_existing = true. %s", detail, e.ImportBlock, otherCauses))
}

// checkExchange refuses the exchange unless it can be adopted. live and want describe its settings.
func (e Existing) checkExchange(name, live, want string) topology.Finding {
	switch {
	case !e.Adopt:
		return e.refuse(fmt.Sprintf("Exchange %q already exists", name), fmt.Sprintf("In vhost %q it is %s, and the "+
			"configuration says %s. An operator, an application or another resource may have created it.",
			e.VHost, live, want))
	case live != want:
		return RefuseExisting(e.IsPlan, fmt.Sprintf("Exchange %q exists and cannot be adopted", name),
			fmt.Sprintf("In vhost %q it is %s, but the configuration says %s. RabbitMQ cannot change an exchange. "+
				"Change the configuration to match, or delete the exchange.", e.VHost, live, want))
	}
	return newWarning(fmt.Sprintf("Exchange %q exists and is adopted", name),
		fmt.Sprintf("adopt_existing is true, so apply takes over exchange %q in vhost %q with its bindings.", name, e.VHost))
}

// checkBinding refuses the binding unless it is adopted.
func (e Existing) checkBinding(b rmqtopology.Binding) topology.Finding {
	text := fmt.Sprintf("In vhost %q there is a binding with routing key %q and arguments %s. ", e.VHost, b.RoutingKey,
		topology.CanonicalJSON(b.Arguments))
	if e.Adopt {
		return newWarning(fmt.Sprintf("Binding from exchange %q to %q exists and is adopted", b.Source, b.Destination),
			text+"adopt_existing is true, so apply takes it over.")
	}
	return e.refuse(fmt.Sprintf("Binding from exchange %q to %q already exists", b.Source, b.Destination),
		text+"It may belong to a topic's bindings, or to another resource.")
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

// Takeover says whether a create may take over a queue that exists, and what to advise if not.
type Takeover struct {
	VHost string
	// Adopt takes over a queue that differs only in the arguments that Ignore lists.
	Adopt  bool
	Ignore []string
	// Cause says who may have created the queue. ImportBlock is the Terraform code that imports it.
	Cause, ImportBlock string
}

// Refuse returns an error unless the create may take over the queue.
func (t Takeover) Refuse(q rmqtopology.Queue, liveArgs map[string]string) error {
	if !t.Adopt {
		return fmt.Errorf("queue %q in vhost %q already exists, so it was not created.\n%s\n%s\nTo manage it, import "+
			"it:\n%s\nor set adopt_existing = true", q.Name, t.VHost,
			DescribeComparison("Its arguments", q, liveArgs, t.Ignore), t.Cause, t.ImportBlock)
	}
	if differences := QueueDifferences(q, liveArgs, t.Ignore); len(differences) > 0 {
		return fmt.Errorf("queue %q in vhost %q exists and cannot be adopted, because RabbitMQ cannot change a queue's "+
			"arguments:\n%s\nAccept a difference with ignore_arguments, or import the queue to replace it:\n%s",
			q.Name, t.VHost, DescribeDifferences(differences), t.ImportBlock)
	}
	return nil
}

// otherCauses ends the refusal of an object that exists, or that two resources have.
const otherCauses = "If only the resource's address changed, add a moved block. The troubleshooting guide has the " +
	"other causes, such as create_before_destroy and a shifted count."
