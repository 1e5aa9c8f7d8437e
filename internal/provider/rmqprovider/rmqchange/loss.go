package rmqchange

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/plural"
)

// The verbs that diagnostics use for a plan's action on queues.
const (
	ActionDestroy  = "destroys"
	ActionReplace  = "replaces"
	ActionRecreate = "recreates or renames"
)

// QueuePlan lists the queues of one resource, for a plan that may destroy or replace it.
type QueuePlan struct {
	// Before has the state's queues, and After the plan's if they are known.
	Before, After []Object
	// Destroyed is true if the resource is removed.
	Destroyed bool
	// AlsoEmpty lists other queues that must be empty before these are deleted.
	AlsoEmpty []string
	// Replaced is true if the resource moves to another vhost. IsReplacementCreate marks the create half of a replacement.
	Replaced, IsReplacementCreate bool
	// DeleteNonEmpty and Adopts are the values of delete_non_empty and adopt_existing.
	DeleteNonEmpty, Adopts bool
}

// CheckQueues refuses a destroy or a replacement that apply would refuse only after it has deleted other resources.
func (rt *Runtime) CheckQueues(ctx context.Context, p QueuePlan, diags *diag.Diagnostics) {
	if (p.Destroyed || len(p.After) > 0) && !p.IsReplacementCreate && !rt.Claim(p.Before, p.After, p.Adopts, diags) {
		return
	}
	action, deletedQueues := ActionDestroy, p.Before
	switch {
	case p.Destroyed:
	case len(p.Before) > 0 && p.Replaced:
		action = ActionReplace
	case len(p.Before) > 0:
		return
	default: // -replace and a tainted resource are planned like a create
		action = ActionReplace
		deletedQueues = slices.DeleteFunc(slices.Clone(p.After), func(o Object) bool {
			return !p.IsReplacementCreate && !rt.IsInState(o.Key())
		})
	}
	if len(deletedQueues) == 0 {
		return
	}
	names := make([]string, len(deletedQueues))
	mayBeAdopted := slices.Equal(deletedQueues, p.After)
	for i, o := range deletedQueues {
		names[i] = o.Name
		mayBeAdopted = mayBeAdopted && rt.Claims.Has(o.Key(), adoptable)
	}
	if !mayBeAdopted && rt.refuseAwayMember(diags, func(client *rmqadmin.Client) error {
		return client.AwaitMembers(ctx, deletedQueues[0].VHost, names...)
	}) {
		return
	}
	rt.RefuseLoss(ctx, diags, Loss{
		VHost: deletedQueues[0].VHost, Queues: slices.Concat(names, p.AlsoEmpty), Action: action, Accepted: p.DeleteNonEmpty,
		mayBeAdopted: mayBeAdopted,
	})
}

// Loss describes the queues that a plan deletes, and whose messages may therefore be lost.
type Loss struct {
	VHost  string
	Queues []string
	Action string
	// Accepted is true if delete_non_empty is set.
	Accepted bool
	// mayBeAdopted is true if the replacement would adopt the queue under create_before_destroy, which a plan cannot see.
	mayBeAdopted bool
}

// RefuseLoss refuses to delete queues that hold messages. An unknown queue depth is only a warning, because apply waits
// until the broker reports the depth.
func (rt *Runtime) RefuseLoss(ctx context.Context, diags *diag.Diagnostics, l Loss) {
	read := (*rmqadmin.View).NonEmptyQueues
	switch {
	case l.Accepted || l.mayBeAdopted || rt.hasRefusedLoss.Load():
		// Use quick but possibly stale depths: the result is only a warning, or the plan has already failed.
		read = (*rmqadmin.View).Depths
	case l.Action == ActionRecreate:
		read = (*rmqadmin.View).Backlog
	}
	depths := rt.NonEmptyQueues(ctx, read, l.VHost, l.Queues, diags)
	actionText := fmt.Sprintf("This plan %s %s. ", l.Action, plural.Of(len(depths), "it", "them"))
	switch {
	case l.Accepted:
		rt.warnOfMessages(diags, l.VHost, depths, actionText+"delete_non_empty is true, so the messages will be lost.")
		return
	case l.mayBeAdopted:
		rt.warnOfMessages(diags, l.VHost, depths,
			actionText+"With create_before_destroy the new resource adopts the queue and its messages. Without it, "+
				"apply fails unless you drain the queue first.")
		return
	}
	knownDepths := slices.DeleteFunc(slices.Clone(depths), func(d rmqadmin.Depth) bool { return !d.Known })
	// Warn of unknown depths, except for a recreate, whose migration moves any messages that it finds.
	if l.Action != ActionRecreate {
		unknownDepths := slices.DeleteFunc(depths, func(d rmqadmin.Depth) bool { return d.Known })
		rt.warnOfMessages(diags, l.VHost, unknownDepths, actionText+"Apply refuses unless they are empty by then.")
	}
	if len(knownDepths) == 0 {
		rt.refuseUncountableQueues(ctx, l.VHost, l.Queues, diags)
		return
	}
	rt.hasRefusedLoss.Store(true)
	pronoun := plural.Of(len(knownDepths), "it", "them")
	advice := "Drain " + pronoun + " first, or set delete_non_empty = true to lose the messages."
	switch l.Action {
	case ActionDestroy:
		advice = "Drain " + pronoun + " first. If only the resource's address changed, add a moved block instead. " +
			"To lose the messages, apply delete_non_empty = true before the destroy."
	case ActionRecreate:
		advice = fmt.Sprintf("Drain it first, or set on_argument_change = %q to keep the messages, or delete_non_empty = "+
			"true to lose them.", OnChangeMigrate)
	}
	advice += "\nredeliver dlq replay or dlq move drains a dead-letter queue."
	diags.AddError(fmt.Sprintf("Queue %q holds messages", knownDepths[0].Queue),
		fmt.Sprintf("In vhost %q %s, and this plan %s %s. %s", l.VHost, ListDepths(knownDepths), l.Action, pronoun, advice))
}

// refuseUncountableQueues refuses to delete queues that apply could not prove empty, because it cannot count their
// messages.
func (rt *Runtime) refuseUncountableQueues(
	ctx context.Context, vhost string, queues []string, diags *diag.Diagnostics,
) {
	view, err := rt.View()
	if err != nil || rt.Applying.Load() {
		return
	}
	names, reason, err := view.UncountableQueues(ctx, vhost, queues)
	if err != nil {
		rt.WarnUnchecked(diags, err)
	}
	if len(names) > 0 && !rt.PlansReadOnly(ctx, vhost, names[0], diags) {
		diags.AddError(fmt.Sprintf("Queue %q cannot be proven empty", names[0]),
			fmt.Sprintf("This plan needs %s in vhost %q to be empty. Apply cannot verify that, and would fail after deleting "+
				"other objects. %s. To accept the loss of any messages, set delete_non_empty = true without "+
				"on_argument_change = %q; before a destroy, apply that setting first.",
				QuoteNames(names), vhost, reason, OnChangeMigrate))
	}
}

// Advice for errors about objects whose plans this provider cannot see.
const (
	DestroyFirstAdvice = "\nIf another provider or alias of this configuration manages them, destroy them first: " +
		"terraform destroy -target=ADDRESS. If this plan changes them, apply that change first and remove this " +
		"resource in a second apply."
	CreateFirstAdvice = "\nIf another provider or alias creates it in this run, apply that resource first: " +
		"terraform apply -target=ADDRESS."
)

// BlocksDestroy reports whether the plan destroys everything and an object is still used after that. Terraform does
// not tell a provider which kind of plan it makes. The plan of terraform destroy refreshes nothing and keeps nothing.
// Other plans look the same at first: Terraform may plan a removed resource before it refreshes any, and
// -refresh=false refreshes none. Only one of several concurrent callers gets true, but its error is enough to fail the
// plan.
//
// The result is a guess: see tfutil.Claims. It decides between an error and a warning.
func (rt *Runtime) BlocksDestroy(ctx context.Context, isUsed func() bool) bool {
	return rt.Claims.Persists(ctx, func() bool { return isUsed() && !rt.Refreshed.Load() && !rt.KeepsAny.Load() })
}

// CheckDeadLetterSources reports the queues that dead-letter to a queue that the plan destroys. In a full destroy
// Terraform first plans the resources that refer to the queue, so other sources belong to another configuration. It
// returns whether Delete may leave the queue in place.
func (rt *Runtime) CheckDeadLetterSources(
	ctx context.Context, o Object, topic string, diags *diag.Diagnostics,
) (mayLeave bool) {
	view, err := rt.View()
	if err != nil || rt.Applying.Load() {
		return false
	}
	sources, err := view.DeadLetterSources(ctx, o.VHost, o.Name)
	if err != nil {
		rt.WarnUnchecked(diags, err)
		return false
	}
	isUsed := func() bool {
		sources = slices.DeleteFunc(sources, func(name string) bool { return rt.Claims.DestroysQueue(o.VHost, name) })
		// Ignore the topic that the queue belongs to, because the two are usually destroyed together.
		return slices.ContainsFunc(sources, func(name string) bool { return MigratedFrom(name) != topic })
	}
	isBlocked := rt.BlocksDestroy(ctx, isUsed)
	// If only the queue's own topic remains as a source, wait briefly for other resources to be planned. Without a
	// refresh, only their plans show whether the topic is updated or destroyed.
	isUpdatePlan := func() bool { return rt.Refreshed.Load() || rt.KeepsAny.Load() }
	rt.Claims.Await(ctx, func() bool { return isBlocked || isUpdatePlan() || isUsed() || len(sources) == 0 })
	hasOtherSources := isUsed()
	summary, detail := fmt.Sprintf("Queue %q is still a dead-letter target", o.Name),
		fmt.Sprintf("In vhost %q this plan destroys queue %q, "+
			"but these queues dead-letter to it: %s. ", o.VHost, o.Name, QuoteNames(sources))
	switch {
	case isBlocked:
		diags.AddError(summary, detail+"Delete or change them first. To lose their dead letters, apply delete_non_empty = "+
			"true before the destroy."+DestroyFirstAdvice)
	case hasOtherSources:
		diags.AddWarning(summary, detail+LeftInPlaceNote+"To delete it, delete or change them first.")
	case len(sources) > 0 && !isUpdatePlan():
		diags.AddWarning(summary, detail+
			"Apply fails unless this plan also deletes or replaces all of them (terraform apply -replace=ADDRESS), "+
			"and topics deleted before the failure stay deleted. To lose their dead letters in the meantime, set "+
			"delete_non_empty = true.")
	}
	return !isBlocked && (hasOtherSources || isUpdatePlan())
}
