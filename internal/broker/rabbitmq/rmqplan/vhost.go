package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The first RabbitMQ series that have these settings of a vhost.
const (
	DefaultQueueTypeSince   = "3.11"
	DeletionProtectionSince = "4.1"
)

// RefuseVHostSettings refuses settings that the broker's version lacks.
func RefuseVHostSettings(vhost, defaultType string, isProtected bool, version string) error {
	const text = "%s of vhost %q needs RabbitMQ %s or later, but this broker is %s. Upgrade it, or remove the attribute"
	isClassic := defaultType == "" || defaultType == string(rmqtopology.Classic)
	switch {
	case !isClassic && !rmqtopology.AtLeast(version, DefaultQueueTypeSince):
		return fmt.Errorf(text, "default_queue_type", vhost, DefaultQueueTypeSince, version)
	case isProtected && !rmqtopology.AtLeast(version, DeletionProtectionSince):
		return fmt.Errorf(text, "deletion_protection", vhost, DeletionProtectionSince, version)
	}
	return nil
}

// VHostFacts are the facts about the plan of a vhost. A zero value finds nothing.
type VHostFacts struct {
	Access
	// Unsupported is the result of [RefuseVHostSettings].
	Unsupported error
	// OldType is the default queue type that the plan changes. Lasting then has the queues that are neither exclusive
	// nor auto-delete.
	OldType string
	Lasting []rmqtopology.Queue
}

// Check judges a vhost that the plan keeps or creates. [VHostRemoval] judges the queues of a removed one.
func (v VHostFacts) Check() Findings {
	// The broker does not show whether applications declare these queues without a type.
	hasOtherType := func(q rmqtopology.Queue) bool { return string(q.Type) != v.OldType }
	old := slices.DeleteFunc(slices.Clone(v.Lasting), hasOtherType)
	hasOldType := newWarning("Existing queues have the old default type", fmt.Sprintf("In %s, the type stays %q for %s. "+
		"After this change, an application that declares one of them without x-queue-type fails with 406 "+
		"PRECONDITION_FAILED. Have applications state the type first.", v.Object, v.OldType, NameQueues(QueueNames(old))))

	return slices.Concat(
		refuseError("The broker does not support a setting", "", v.Unsupported), v.Access.Check(),
		hasOldType.At("default_queue_type").When(len(old) > 0),
	)
}

// VHostRemoval is the destroy or the rename of a vhost.
type VHostRemoval struct {
	Name                  string
	IsRename, IsProtected bool
	// Queues are deleted with the vhost. InUse has those with messages or consumers, unless their loss is accepted.
	Queues, InUse []string
	// IsUpdatePlan is true if the plan is certainly not that of terraform destroy.
	IsUpdatePlan bool
}

// Check reports what would block the delete. A rename is refused if there are any queues: Terraform would destroy the
// topics before it learns whether other queues remain.
func (v VHostRemoval) Check() Findings {
	summary := fmt.Sprintf("Vhost %q has queues", v.Name)
	switch {
	case v.IsProtected:
		return Findings{newRefusal(fmt.Sprintf("Vhost %q is protected from deletion", v.Name), "This plan destroys or "+
			"renames it. Apply deletion_protection = false on its own first, or keep the vhost with terraform state rm "+
			"ADDRESS.")}
	case len(v.Queues) == 0:
		return nil
	case v.IsRename:
		return Findings{newRefusal(summary, fmt.Sprintf("This plan replaces vhost %q, which has %s. Add a second vhost "+
			"resource, move the topics there, and then remove this one.", v.Name, NameQueues(v.Queues)))}
	case len(v.InUse) > 0 && !v.IsUpdatePlan:
		return Findings{newRefusal(summary, fmt.Sprintf("This plan destroys vhost %q, which still has %s in use. %s.",
			v.Name, NameQueues(v.InUse), BusyVHostAdvice)+DestroyFirstAdvice)}.provisional()
	case len(v.InUse) > 0:
		return Findings{newWarning(summary, fmt.Sprintf("This plan destroys vhost %q, which has %s in use. Apply refuses "+
			"unless this plan destroys these queues too.", v.Name, NameQueues(v.InUse)))}
	}
	return Findings{newWarning(summary,
		fmt.Sprintf("This plan destroys vhost %q, and with it %s.", v.Name, NameQueues(v.Queues)))}
}

// BusyVHostAdvice says how to delete a vhost whose queues are in use.
const BusyVHostAdvice = "Stop the consumers and drain the queues first, or keep the vhost with terraform state rm " +
	"ADDRESS. To lose the messages, apply delete_non_empty = true on the vhost before the destroy"

// NameQueues names the first few queues and counts the rest.
func NameQueues(names []string) string {
	const maxListed = 10
	switch {
	case len(names) == 1:
		return "the queue " + topology.QuotedList(names)
	case len(names) > maxListed:
		return fmt.Sprintf("%d queues, among them %s", len(names), topology.QuotedList(names[:maxListed]))
	}
	return "the queues " + topology.QuotedList(names)
}
