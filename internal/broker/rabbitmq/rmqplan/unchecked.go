package rmqplan

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A plan says once that it could not read the broker, and once that its user may not write.
const (
	keyUnchecked = "unchecked"
	keyReadOnly  = "read-only"
)

// Unchecked warns that the plan was not checked against the broker, and gives the reason.
func Unchecked(cause error) topology.Finding {
	return newWarning("The plan was not checked against the broker", "This plan may not report existing objects, "+
		"policies, hold queue consumers, dead-letter cycles, or messages in queues that it deletes. "+
		"Apply still refuses to take over existing objects or to delete queues that hold messages.").
		Because(cause).Once(keyUnchecked)
}

// VHostMissing takes the place of [Unchecked] if the vhost does not exist.
func VHostMissing(vhost string) topology.Finding {
	return newWarning(fmt.Sprintf("Vhost %q does not exist", vhost),
		"This plan creates objects in the vhost. Create the vhost first, or in the same run.").Once(keyUnchecked)
}

// ReadOnly warns that the provider's user may not do something.
//
// A CI pipeline often plans as a RabbitMQ user who may only read, and applies as another user. A missing permission
// therefore fails a plan only if the user may change the object itself, and is thus likely to run the apply too. Apply
// checks again.
func ReadOnly(action string) topology.Finding {
	return newWarning("Parts of the plan were not checked", "The provider's user may not "+action+". Without write "+
		"access, a plan cannot check permissions and AMQP access, or whether RabbitMQ accepts new arguments and "+
		"policies. Without the tag administrator, it cannot refresh vhosts, users and permissions. Apply needs a "+
		"user with that access, and checks each resource before it changes it.").Once(keyReadOnly)
}

// CheckForbiddenTrial reports that the provider's user may not declare the temporary object of a trial. That matters
// only if the plan replaces the real object. A user who may not change that object either gets [ReadOnly] instead.
func CheckForbiddenTrial(kind, vhost, name string, replaces, isReadOnly bool) Findings {
	if !replaces || isReadOnly {
		return nil
	}
	return Findings{newWarning(fmt.Sprintf("The replacement of %q was not tested", name),
		fmt.Sprintf("The provider's user may not declare a trial %s in vhost %q. If RabbitMQ refuses the new settings, "+
			"apply fails. Give the user the configure permission on names that start with %q, and plan again.",
			kind, vhost, name+"-trial-"))}
}

// CheckUnknownRoutes warns that the routes of a custom topic that depends on unknown values were not checked.
func CheckUnknownRoutes(isCustom, isApplying bool) Findings {
	return newWarning("The routes were not checked", "The topic depends on values that are not known yet. Plan again "+
		"after the apply, before you publish to it.").When(isCustom && !isApplying)
}

// CheckUnknownInputs warns that existing queues depend on attributes that are not known yet. It names the first ones.
func CheckUnknownInputs(queues, unknown []string) Findings {
	if len(queues) == 0 || len(unknown) == 0 {
		return nil
	}
	return Findings{newWarning(fmt.Sprintf("Queue %q may have to be recreated", queues[0]), fmt.Sprintf("The queue "+
		"depends on %s, which is not known yet. If its name or an argument changes, apply migrates it. If that could lose "+
		"messages, apply fails and leaves the queue as it is, unless you accept that loss.",
		unknown[0])).At(unknown[0])}
}
