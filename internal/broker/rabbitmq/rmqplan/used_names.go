package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// A client can publish to a queue by its name, through the default exchange. No migration can reroute those messages,
// and RabbitMQ counts them only for a whole vhost.

// WarningUnusedQueueName confirms that no client publishes to a queue by its name. A colon and a name may follow.
const WarningUnusedQueueName = "unused_queue_name"

// IsUnusedName reports whether the user has confirmed that no client publishes to a queue by its name.
func IsUnusedName(queue string, acknowledged []string) bool {
	return slices.Contains(acknowledged, WarningUnusedQueueName) ||
		slices.Contains(acknowledged, WarningUnusedQueueName+":"+queue)
}

// UsedNameError refuses to recreate a work queue, because clients may publish to its name.
type UsedNameError struct {
	VHost, Queue string
	// Count is the number of messages that were published by name in the vhost in the last hour.
	Count int64
}

func (e *UsedNameError) Error() string {
	return fmt.Sprintf("a message that is sent to queue %q by name would be lost while the queue is recreated. Clients "+
		"have published %d %s by queue name in vhost %q in the last hour, and RabbitMQ does not say to which queues. "+
		"This queue may have had messages in that hour. A replay or an import counts too. "+
		"If no client publishes to this queue by name, set acknowledge_warnings = [%q]. "+
		"Otherwise let those clients publish through an exchange first",
		e.Queue, e.Count, plural.Of(e.Count, "message", "messages"), e.VHost, WarningUnusedQueueName)
}

// NeedsUnusedNames reports whether the change may recreate its work queues only if no client may publish to them by
// name. That does not hold up a repair of drift.
func (c Change) NeedsUnusedNames() bool {
	for _, q := range c.After.Queues {
		isEdited := func(d topology.Difference) bool { return c.isEdited(q, d.Key) }
		if slices.ContainsFunc(c.Differences(q), isEdited) && !IsUnusedName(q.Name, c.Acknowledged) {
			return true
		}
	}
	return false
}

// MayKeepName reports whether a move keeps its old queue if clients may publish to that name.
func (c Change) MayKeepName(s Step) bool {
	acceptsLoss := s.Options.AllowDefaultExchangeLoss || s.Options.Discard
	return s.Kind == Move && !acceptsLoss && !IsUnusedName(s.From, c.Acknowledged)
}

// KeptNameReason says why a move keeps its old queue, and how to end that.
func (s Step) KeptNameReason() string {
	if s.Role == topology.RoleWork {
		return "clients may still publish to it by name"
	}
	return "consumers may still publish to it by name"
}

// ReleaseAdvice says how to delete the old queue that a move keeps.
func (s Step) ReleaseAdvice() string {
	return fmt.Sprintf("Once no client publishes to %q, set acknowledge_warnings = [%q] on the resource that has "+
		"queue %q, and apply.", s.From, WarningUnusedQueueName+":"+s.From, s.To)
}

// KeptName warns of the old queue that a move keeps.
func (s Step) KeptName(vhost string) topology.Finding {
	effect := fmt.Sprintf("Each apply moves the messages that have arrived there to queue %q.", s.To)
	if s.Role == topology.RoleHold {
		effect = "It keeps working."
	}
	return newWarning(fmt.Sprintf("A change of %q is pending", s.From), fmt.Sprintf("In vhost %q the old queue %q "+
		"stays, because %s. %s %s", vhost, s.From, s.KeptNameReason(), effect, s.ReleaseAdvice()))
}

// explainKeptNames says whether the old queues that earlier moves have kept stay after the apply.
func (c Change) explainKeptNames(pending []Step) Findings {
	kept := slices.DeleteFunc(slices.Clone(pending), func(s Step) bool { return !s.Options.KeepsName })

	var staying, ending Findings
	for _, s := range c.RefreshMoves(kept) {
		if s.Options.KeepsName {
			staying = append(staying, s.KeptName(c.VHost))
			continue
		}

		ends := newWarning(fmt.Sprintf("The old queue %q will be deleted", s.From),
			fmt.Sprintf("In vhost %q the messages of queue %q move to queue %q.", c.VHost, s.From, s.To))
		ends.Cause = "An old queue is deleted once no other queue dead-letters to it by name, and RabbitMQ then drops " +
			"the messages that are published to that name."
		ending = append(ending, ends)
	}
	return append(staying.asOneCause(), ending.asOneCause()...)
}

// checkKeptNames refuses to create a queue whose name another resource keeps after a rename.
func (r Resource) checkKeptNames(f Facts) Findings {
	for _, s := range f.Pending {
		isWanted := slices.Contains(QueueNames(r.Objects.Queues), s.From)
		isRevert := r.StateArguments[s.To] != nil
		if s.Options.KeepsName && isWanted && !isRevert && !r.Adopt {
			return Findings{newRefusal(fmt.Sprintf("Queue %q is kept after a rename", s.From), fmt.Sprintf("In vhost %q it "+
				"was renamed to %q, and stays because %s. %s Add this resource in a later apply.",
				r.VHost, s.To, s.KeptNameReason(), s.ReleaseAdvice()))}
		}
	}
	return nil
}
