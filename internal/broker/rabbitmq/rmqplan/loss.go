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
	// Accepted is true if delete_non_empty is set.
	Accepted bool
	// MayBeAdopted is true if the replacement would adopt the queue under create_before_destroy, which a plan cannot see.
	MayBeAdopted bool
}

// Removal is a plan that may destroy or replace a resource with its queues.
type Removal struct {
	// Before has the state's queues, and After the plan's if they are known.
	Before, After []OwnedQueue
	// Destroyed is true if the resource is removed, and Replaced if it moves to another vhost. IsReplacementCreate marks
	// the create half of a replacement.
	Destroyed, Replaced, IsReplacementCreate bool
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

// ListDepths describes queue depths for a diagnostic.
func ListDepths(depths []Depth) string {
	texts := each.Map(depths, func(d Depth) string { return d.Text })
	return strings.Join(texts, ", ")
}

// Check refuses to delete queues that hold messages. An unknown depth is only a warning, because apply waits until the
// broker reports it. A summary names a queue, because Terraform shows only the first of several equal summaries.
func (l Loss) Check(depths []Depth) (found Findings) {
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
			fmt.Sprintf("In vhost %q %s. %s", l.VHost, ListDepths(known), consequence)))
	default:
		found = append(found, l.refusal(known))
	}
	if len(unknown) > 0 {
		found = append(found, newWarning(fmt.Sprintf("Queue %q may hold messages", unknown[0].Queue),
			fmt.Sprintf("In vhost %q %s. The queue was just created, or its leader's node is down. %s",
				l.VHost, ListDepths(unknown), consequence)))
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
	advice += "\nredeliver dlq replay or dlq move drains a dead-letter queue."
	return newRefusal(fmt.Sprintf("Queue %q holds messages", depths[0].Queue),
		fmt.Sprintf("In vhost %q %s, and this plan %s %s. %s", l.VHost, ListDepths(depths), l.Action, pronoun, advice))
}

// CheckUncountable refuses to delete queues that apply could not prove empty, because it cannot count their messages
// for the given reason. A read-only user's plan passes, because another user applies it.
func CheckUncountable(vhost string, queues []string, reason string, isReadOnly bool) Findings {
	if len(queues) == 0 || isReadOnly {
		return nil
	}
	return Findings{newRefusal(fmt.Sprintf("Queue %q cannot be proven empty", queues[0]),
		fmt.Sprintf("This plan needs %s in vhost %q to be empty. Apply cannot verify that, and would fail after deleting "+
			"other objects. %s. To accept the loss of any messages, set delete_non_empty = true without "+
			"on_argument_change = %q; before a destroy, apply that setting first.",
			topology.QuotedList(queues), vhost, reason, OnChangeMigrate))}
}

// Target is a queue that a plan destroys, and to which other queues may dead-letter.
type Target struct {
	VHost, Queue string
	// Sources lists the queues that dead-letter to it, and that the plan is not known to destroy. HasOtherSources is
	// true if one of them is not the queue's own topic.
	Sources         []string
	HasOtherSources bool
	// BlocksDestroy is true if the plan destroys everything else, and IsUpdatePlan if it certainly does not.
	BlocksDestroy, IsUpdatePlan bool
}

// Check reports the queue's sources, and whether Delete may leave the queue in place.
func (t Target) Check() (found Findings, mayLeave bool) {
	summary := fmt.Sprintf("Queue %q is still a dead-letter target", t.Queue)
	detail := fmt.Sprintf("In vhost %q this plan destroys queue %q, but these queues dead-letter to it: %s. ",
		t.VHost, t.Queue, topology.QuotedList(t.Sources))
	switch {
	case t.BlocksDestroy:
		return Findings{newRefusal(summary, detail+"Delete or change them first. To lose their dead letters, apply "+
			"delete_non_empty = true before the destroy."+DestroyFirstAdvice)}, false
	case t.HasOtherSources:
		return Findings{newWarning(summary, detail+LeftInPlaceNote+"To delete it, delete or change them first.")}, true
	case len(t.Sources) > 0 && !t.IsUpdatePlan:
		return Findings{newWarning(summary, detail+
			"Apply fails unless this plan also deletes or replaces all of them (terraform apply -replace=ADDRESS), "+
			"and topics deleted before the failure stay deleted. To lose their dead letters in the meantime, set "+
			"delete_non_empty = true.")}, false
	}
	return nil, t.IsUpdatePlan
}
