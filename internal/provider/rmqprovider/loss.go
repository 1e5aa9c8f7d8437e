package rmqprovider

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// What a plan does to queues, for its errors.
const (
	destroysThem  = "destroys"
	replacesThem  = "replaces"
	recreatesThem = "recreates or renames"
)

// queuePlan lists the queues of one resource, for a plan that may destroy or replace it.
type queuePlan struct {
	// before has the state's queues, and after the plan's if they are known.
	before, after []object
	// destroyed is true if the resource is removed.
	destroyed bool
	// alsoEmpty lists other queues that must be empty before these are deleted.
	alsoEmpty []string
	// replaced is true if the resource moves to another vhost. second marks the create half of a replacement.
	replaced, second bool
	// deleteNonEmpty and adopts are as configured.
	deleteNonEmpty, adopts bool
}

// checkQueues refuses a destroy or a replacement that apply would refuse, by when other resources are already deleted.
func (rt *changeRuntime) checkQueues(ctx context.Context, p queuePlan, diags *diag.Diagnostics) {
	if (p.destroyed || len(p.after) > 0) && !p.second && !rt.claim(p.before, p.after, p.adopts, diags) {
		return
	}
	fate, deleted := destroysThem, p.before
	switch {
	case p.destroyed:
	case len(p.before) > 0 && p.replaced:
		fate = replacesThem
	case len(p.before) > 0:
		return
	default: // -replace and a tainted resource are planned like a create
		fate = replacesThem
		deleted = slices.DeleteFunc(slices.Clone(p.after), func(o object) bool { return !p.second && !rt.WasSeen(o.key()) })
	}
	if len(deleted) == 0 {
		return
	}
	names := make([]string, len(deleted))
	stays := slices.Equal(deleted, p.after)
	for i, o := range deleted {
		names[i] = o.name
		stays = stays && rt.claims.Has(o.key(), adoptable)
	}
	rt.refuseLoss(ctx, diags, loss{
		vhost: deleted[0].vhost, queues: slices.Concat(names, p.alsoEmpty), fate: fate, accepted: p.deleteNonEmpty, stays: stays,
	})
}

// loss is a plan that deletes queues.
type loss struct {
	vhost  string
	queues []string
	fate   string
	// accepted is true with delete_non_empty.
	accepted bool
	// stays is true if the replacement would adopt the queue under create_before_destroy, which a plan cannot see.
	stays bool
}

// refuseLoss refuses to delete queues that hold messages. A missing count is only a warning, because apply waits for it.
func (rt *changeRuntime) refuseLoss(ctx context.Context, diags *diag.Diagnostics, l loss) {
	read := (*rmqadmin.View).Held
	switch {
	case l.accepted || l.stays || rt.refused.Load(): // stale counts will do, because they decide nothing
		read = (*rmqadmin.View).Depths
	case l.fate == recreatesThem:
		read = (*rmqadmin.View).Backlog
	}
	held := rt.count(ctx, read, l.vhost, l.queues, diags)
	does := fmt.Sprintf("This plan %s %s. ", l.fate, plural(len(held), "it", "them"))
	switch {
	case l.accepted:
		rt.warnOf(diags, l.vhost, held, does+"delete_non_empty is true, so the messages will be lost.")
		return
	case l.stays:
		rt.warnOf(diags, l.vhost, held, does+"With create_before_destroy the new resource adopts the queue and its messages. Without it, "+
			"apply fails unless you drain the queue first.")
		return
	}
	known := slices.DeleteFunc(slices.Clone(held), func(d rmqadmin.Depth) bool { return !d.Known })
	if l.fate != recreatesThem { // a migration moves whatever it finds
		unknown := slices.DeleteFunc(held, func(d rmqadmin.Depth) bool { return d.Known })
		rt.warnOf(diags, l.vhost, unknown, does+"Apply refuses unless they are empty by then.")
	}
	if len(known) == 0 {
		rt.refuseUnprovable(ctx, l.vhost, l.queues, diags)
		return
	}
	rt.refused.Store(true)
	it := plural(len(known), "it", "them")
	advice := "Drain " + it + " first, or set delete_non_empty = true to lose the messages."
	switch l.fate {
	case destroysThem:
		advice = "Drain " + it + " first. If only the resource's address changed, add a moved block instead. To lose the messages, " +
			"apply delete_non_empty = true before the destroy."
	case recreatesThem:
		advice = fmt.Sprintf("Drain it first, or set on_argument_change = %q to keep the messages, or delete_non_empty = true to lose them.", OnChangeMigrate)
	}
	advice += "\nredeliver dlq replay or dlq move drains a dead-letter queue."
	diags.AddError(fmt.Sprintf("Queue %q holds messages", known[0].Queue), fmt.Sprintf("In vhost %q %s, and this plan %s %s. %s", l.vhost, listDepths(known), l.fate, it, advice))
}

// refuseUnprovable refuses to delete queues that apply could not prove empty.
func (rt *changeRuntime) refuseUnprovable(ctx context.Context, vhost string, queues []string, diags *diag.Diagnostics) {
	view, err := rt.view()
	if err != nil || rt.Applying.Load() {
		return
	}
	names, why, err := view.Unprovable(ctx, vhost, queues)
	if err != nil {
		rt.sayUnchecked(diags, err)
	}
	if len(names) > 0 && !rt.plansReadOnly(ctx, vhost, names[0], diags) {
		diags.AddError(fmt.Sprintf("Queue %q cannot be proven empty", names[0]),
			fmt.Sprintf("This plan needs %s in vhost %q to be empty. Apply cannot verify that, and would fail after deleting other objects. %s. "+
				"To skip the check, set delete_non_empty = true; before a destroy, apply that setting first.", quoted(names), vhost, why))
	}
}

// The ways out of errors about objects whose plans this provider cannot see.
const (
	destroyThemFirst = "\nIf another provider or alias of this configuration manages them, destroy them first: terraform destroy -target=ADDRESS. " +
		"If this plan changes them, apply that change first and remove this resource in a second apply."
	createItFirst = "\nIf another provider or alias creates it in this run, apply that resource first: terraform apply -target=ADDRESS."
)

// otherPlansWait is how long a destroy that is about to be refused waits for the plans of other resources.
const otherPlansWait = 2 * time.Second

// blocksDestroy reports whether the plan destroys everything and an object is still used after that. Terraform does not tell a provider
// which kind of plan it makes. The plan of terraform destroy refreshes nothing and keeps nothing. Other plans look the same at first:
// Terraform may plan a removed resource before it refreshes any, and -refresh=false refreshes none. Only one resource waits, so that
// Terraform has workers left for the others. Its error is enough to fail the plan.
func (rt *changeRuntime) blocksDestroy(ctx context.Context, used func() bool) bool {
	if !used() || !rt.waitsForPlans.TryLock() {
		return false
	}
	defer rt.waitsForPlans.Unlock()
	for deadline := time.Now().Add(otherPlansWait); !rt.Refreshed.Load() && !rt.keepsAny.Load() && used(); {
		if time.Now().After(deadline) || sleep.For(ctx, otherPlansWait/50) != nil {
			return true
		}
	}
	return false
}

// refusePointing reports the queues that dead-letter to one that the plan destroys. In a full destroy Terraform plans
// the resources that refer to the queue first, so any others belong to another configuration. It returns whether Delete
// may leave the queue in place.
func (rt *changeRuntime) refusePointing(ctx context.Context, o object, topic string, diags *diag.Diagnostics) (leave bool) {
	view, err := rt.view()
	if err != nil || rt.Applying.Load() {
		return false
	}
	by, err := view.PointingAt(ctx, o.vhost, o.name)
	if err != nil {
		rt.sayUnchecked(diags, err)
		return false
	}
	used := func() bool {
		by = slices.DeleteFunc(by, func(name string) bool { return rt.claims.destroysQueue(o.vhost, name) })
		return slices.ContainsFunc(by, func(name string) bool { return migratedFrom(name) != topic }) // its own topic usually goes with it
	}
	blocked := rt.blocksDestroy(ctx, used)
	// Without a refresh, only the plans of other resources tell an update of the topic from a destroy.
	updates := func() bool { return rt.Refreshed.Load() || rt.keepsAny.Load() }
	rt.claims.Await(ctx, func() bool { return blocked || updates() || used() || len(by) == 0 })
	others := used()
	summary, detail := fmt.Sprintf("Queue %q is still a dead-letter target", o.name), fmt.Sprintf("In vhost %q this plan destroys queue %q, "+
		"but these queues dead-letter to it: %s. ", o.vhost, o.name, quoted(by))
	switch {
	case blocked:
		diags.AddError(summary, detail+"Delete or change them first. To lose their dead letters, apply delete_non_empty = true before the destroy."+destroyThemFirst)
	case others:
		diags.AddWarning(summary, detail+leavesIt+"To delete it, delete or change them first.")
	case len(by) > 0 && !updates():
		diags.AddWarning(summary, detail+"Apply fails unless this plan also deletes or replaces all of them (terraform apply -replace=ADDRESS), "+
			"and topics deleted before the failure stay deleted. To lose their dead letters in the meantime, set delete_non_empty = true.")
	}
	return !blocked && (others || updates())
}
