package rmqplan

import "fmt"

// A plan says once that it could not read the broker, and once that its user may not write.
const (
	keyUnchecked = "unchecked"
	keyReadOnly  = "read-only"
)

// Gaps are the facts about what a plan could not find out.
type Gaps struct {
	// Unread is the error of the first read that failed. It may say that the endpoints belong to two clusters, or that
	// the broker is not RabbitMQ.
	Unread                       error
	IsTwoClusters, IsOtherBroker bool
	// MissingVHost names the resource's vhost if that does not exist.
	MissingVHost string
	// Denied says what the provider's user may not do, as in `change "orders"`.
	Denied string
}

// Check warns that the plan is incomplete. It refuses a broker that apply would refuse.
//
// A CI pipeline often plans as a RabbitMQ user who may only read, and applies as another user. A missing permission
// therefore fails a plan only if the user may change the object itself, and is thus likely to run the apply too. Apply
// checks again.
func (g Gaps) Check() (found Findings) {
	switch {
	case g.IsTwoClusters:
		return refuseError("The endpoints belong to different brokers", "", g.Unread)
	case g.IsOtherBroker:
		return refuseError("The broker is not RabbitMQ", "", g.Unread)
	case g.MissingVHost != "":
		found = append(found, newWarning(fmt.Sprintf("Vhost %q does not exist", g.MissingVHost),
			"This plan creates objects in the vhost. Create the vhost first, or in the same run.").Once(keyUnchecked))
	case g.Unread != nil:
		found = append(found, newWarning("The plan was not checked against the broker", "This plan may not report "+
			"existing objects, policies, hold queue consumers, dead-letter cycles, or messages in queues that it deletes. "+
			"Apply still refuses to take over existing objects or to delete queues that hold messages.").
			Because(g.Unread).Once(keyUnchecked))
	}

	readOnly := newWarning("Parts of the plan were not checked", "The provider's user may not "+g.Denied+". Without "+
		"write access, a plan cannot check permissions and AMQP access, or whether RabbitMQ accepts new arguments and "+
		"policies. Without the tag administrator, it cannot refresh vhosts, users and permissions. Apply needs a "+
		"user with that access, and checks each resource before it changes it.")
	return append(found, readOnly.Once(keyReadOnly).When(g.Denied != "")...)
}

// Tried is the result of a trial. In a trial, a plan declares a temporary object to find out whether RabbitMQ accepts
// the settings of the real one.
type Tried struct {
	// Refusal is RabbitMQ's reason for rejecting the object, or "".
	Refusal string
	// IsForbidden is true if the provider's user may change the real object, but may not declare the temporary one.
	IsForbidden bool
}

// checkForbidden warns of a forbidden trial. That matters only if the plan replaces the real object.
func (t Tried) checkForbidden(kind, vhost, name string, replaces bool) Findings {
	return newWarning(fmt.Sprintf("The replacement of %q was not tested", name),
		fmt.Sprintf("The provider's user may not declare a trial %s in vhost %q. If RabbitMQ refuses the new settings, "+
			"apply fails. Give the user the configure permission on names that start with %q, and plan again.",
			kind, vhost, name+"-trial-")).When(t.IsForbidden && replaces)
}

// checkUnknownInputs warns that existing queues depend on attributes that are not known yet. It names the first ones.
func checkUnknownInputs(queues, unknown []string) Findings {
	if len(queues) == 0 || len(unknown) == 0 {
		return nil
	}
	return Findings{newWarning(fmt.Sprintf("Queue %q may have to be recreated", queues[0]), fmt.Sprintf("The queue "+
		"depends on %s, which is not known yet. If its name or an argument changes, apply migrates it. If that could lose "+
		"messages, apply fails and leaves the queue as it is, unless you accept that loss.",
		unknown[0])).At(unknown[0])}
}
