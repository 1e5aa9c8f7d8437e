package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// The verbs that diagnostics use for a plan's action on queues.
const (
	ActionDestroy  = "destroys"
	ActionReplace  = "replaces"
	ActionRecreate = "recreates or renames"
)

// Loss describes the queues that a plan deletes, and whose messages may therefore be lost.
type Loss struct {
	VHost  string
	Queues []string
	Action string
	// IsOfTopic is true if they are a topic's queues, which its consumers drain.
	IsOfTopic bool
	// Accepted is true if delete_non_empty is set.
	Accepted bool
	// MayBeAdopted is true if the replacement would adopt the queue under create_before_destroy, which a plan cannot see.
	MayBeAdopted bool
}

// Removal is a plan that may destroy or replace a resource with its queues.
type Removal struct {
	// Before has the state's queues, and After the plan's if they are known.
	Before, After []OwnedQueue
	// Destroyed is true if the resource is removed. Replaced is true if it moves to another vhost, which MovesVHost says,
	// or if the user has asked for its replacement. IsReplacementCreate marks the create half of a replacement.
	Destroyed, Replaced, MovesVHost, IsReplacementCreate bool
	// AlsoEmpty lists other queues that must be empty before these are deleted.
	AlsoEmpty []string
}

// OwnedQueue is a queue of a [Removal].
type OwnedQueue struct {
	VHost, Name string
	// InState is true if any resource has the queue in its state, and Adoptable if the new resource could adopt it.
	InState, Adoptable bool
	// IsGone is true if the queue was deleted outside Terraform, so that creating it replaces nothing.
	IsGone bool
}

// Loss returns the queues that the plan deletes.
func (r Removal) Loss() Loss {
	l, deleted := Loss{Action: ActionReplace}, r.Before
	switch {
	case r.Destroyed:
		l.Action = ActionDestroy
	case len(r.Before) == 0: // -replace and a tainted resource are planned like a create
		deleted = slices.DeleteFunc(slices.Clone(r.After), func(q OwnedQueue) bool {
			return q.IsGone || !r.IsReplacementCreate && !q.InState
		})
	case !r.Replaced:
		return Loss{}
	}
	l.MayBeAdopted = slices.Equal(deleted, r.After)
	for _, q := range deleted {
		l.VHost, l.Queues, l.MayBeAdopted = q.VHost, append(l.Queues, q.Name), l.MayBeAdopted && q.Adoptable
	}
	return l
}

// Advice for errors about objects whose plans this provider cannot see.
const (
	DestroyFirstAdvice = "\nIf another provider or alias of this configuration manages them, destroy them first: " +
		"terraform destroy -target=ADDRESS. If this plan changes them, apply that change first and remove this " +
		"resource in a second apply."
	CreateFirstAdvice = "\nIf another provider or alias creates it in this run, apply that resource first: " +
		"terraform apply -target=ADDRESS."
)

// LeftInPlaceNote explains in a plan that Delete may leave an object that is still used.
const LeftInPlaceNote = "If any of these remain at apply, it is left on the broker and Terraform no longer manages it. "

// Depth describes a queue that holds messages, or may hold some if its count is not Known.
type Depth struct {
	Queue, Text string
	Known       bool
}

// listDepths describes queue depths for a diagnostic.
func listDepths(depths []Depth) string {
	texts := each.Map(depths, func(d Depth) string { return d.Text })
	return strings.Join(texts, ", ")
}

// check refuses to delete queues that hold messages. An unknown depth is only a warning, because apply waits until the
// broker reports it. A summary names a queue, because Terraform shows only the first of several equal summaries.
func (l Loss) check(depths []Depth) (found Findings) {
	known := slices.DeleteFunc(slices.Clone(depths), func(d Depth) bool { return !d.Known })
	unknown := slices.DeleteFunc(slices.Clone(depths), func(d Depth) bool { return d.Known })
	consequence := fmt.Sprintf("This plan %s %s. ", l.Action, plural.Of(len(depths), "it", "them"))
	switch {
	case l.Accepted:
		consequence += "delete_non_empty is true, so the messages will be lost."
	case l.MayBeAdopted:
		consequence += "With create_before_destroy the new resource adopts the queue and its messages. Without it, " +
			"apply fails unless you drain the queue first."
	case l.Action == ActionRecreate:
		unknown = nil // a migration moves any messages that it finds
	default:
		consequence += "Apply refuses unless no message is left by then."
	}
	switch {
	case len(known) == 0:
	case l.Accepted || l.MayBeAdopted:
		found = append(found, newWarning(fmt.Sprintf("Queue %q holds messages", known[0].Queue),
			fmt.Sprintf("In vhost %q %s. %s", l.VHost, listDepths(known), consequence)))
	default:
		found = append(found, l.refusal(known))
	}
	if len(unknown) > 0 {
		found = append(found, newWarning(fmt.Sprintf("Queue %q may hold messages", unknown[0].Queue),
			fmt.Sprintf("In vhost %q %s. The queue was just created, or its leader's node is down. %s",
				l.VHost, listDepths(unknown), consequence)))
	}
	return found
}

func (l Loss) refusal(depths []Depth) topology.Finding {
	pronoun := plural.Of(len(depths), "it", "them")
	advice := "Drain " + pronoun + " first, or set delete_non_empty = true to lose the messages."
	switch l.Action {
	case ActionDestroy:
		advice = "Drain " + pronoun + " first. If only the resource's address changed, add a moved block instead. " +
			"To keep " + pronoun + " for another configuration, run terraform state rm ADDRESS. " +
			"To lose the messages, apply delete_non_empty = true before the destroy."
	case ActionRecreate:
		advice = fmt.Sprintf("Drain it first, or set on_argument_change = %q to keep the messages, or delete_non_empty = "+
			"true to lose them.", OnChangeMigrate)
	}
	if !l.IsOfTopic {
		advice += "\nredeliver dlq replay or dlq move drains a dead-letter queue."
	}
	return newRefusal(fmt.Sprintf("Queue %q holds messages", depths[0].Queue),
		fmt.Sprintf("In vhost %q %s, and this plan %s %s. %s", l.VHost, listDepths(depths), l.Action, pronoun, advice))
}

// Deletion has the facts about the queues that a plan deletes or recreates.
type Deletion struct {
	Loss
	// Away says that a member of a queue, a node with a replica, is away.
	Away error
	// Depths has the queues that hold messages or may hold some.
	Depths []Depth
	// Uncountable has the queues whose messages apply could not count, and Reason says why. A read-only user's plan has
	// none, because another user applies it.
	Uncountable []string
	Reason      string
}

// Check refuses to delete queues that hold messages, or that apply could not prove empty.
func (d Deletion) Check() Findings {
	found := append(refuseError("A node is away", "", d.Away), d.check(d.Depths)...)
	if len(d.Uncountable) == 0 {
		return found
	}

	return append(found, newRefusal(fmt.Sprintf("Queue %q cannot be proven empty", d.Uncountable[0]),
		fmt.Sprintf("This plan needs %s in vhost %q to be empty. Apply cannot verify that, and would fail after deleting "+
			"other objects. %s. To accept the loss of any messages, set delete_non_empty = true without "+
			"on_argument_change = %q; before a destroy, apply that setting first.",
			topology.QuotedList(d.Uncountable), d.VHost, d.Reason, OnChangeMigrate)))
}
