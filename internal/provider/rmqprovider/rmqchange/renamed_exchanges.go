package rmqchange

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// FinishedRenames returns the renames of other configurations whose old exchange the apply deletes. The parameter names
// lists the queues and exchanges that the changed resource refers to. The resource has claimed the bindings that it
// removes, and added has those that it adds.
func (g *Gatherer) FinishedRenames(
	ctx context.Context, vhost string, names []string, added []rmqtopology.Binding,
) []rmqplan.Step {
	j, ok := g.journalForChecks(ctx, vhost)
	if !ok {
		return nil
	}

	return slices.DeleteFunc(renamesOf(j), func(rename rmqplan.Step) bool {
		isRun := slices.Contains(names, rename.From) || slices.Contains(names, rename.To)
		isOwn := g.IsInState(tfutil.ObjectKey("exchange", vhost, rename.To))
		if !isRun || isOwn || usesOldName(rename, added) {
			return true
		}

		// The apply leaves the step to its owner if the user may not run it.
		return !g.endsAllUses(ctx, j, vhost, rename) || checkRecordPermissions(ctx, g.Admin, vhost, rename) != nil
	})
}

func renamesOf(j *journal.Journal) []rmqplan.Step {
	return j.Steps(func(s rmqplan.Step) bool { return s.Kind == rmqplan.Rename })
}

func usesOldName(rename rmqplan.Step, bindings []rmqtopology.Binding) bool {
	return len(rmqplan.SubtractBindings(rename.RenameBindings(bindings), bindings)) > 0
}

// endsAllUses reports whether nothing uses an old exchange after the resources that are planned so far.
func (rt *Runtime) endsAllUses(ctx context.Context, j *journal.Journal, vhost string, rename rmqplan.Step) bool {
	users, err := rt.Admin.View().ExchangeUsers(ctx, vhost, rename.From)
	if err != nil {
		return false
	}

	return !slices.ContainsFunc(users, func(user rmqadmin.ExchangeUser) bool {
		isPendingRemoval := user.Binding != nil && j.WillUnbind(*user.Binding)
		isRedirected := user.Queue != "" && rt.RoutingOf(vhost).plansOtherDeadLetterExchange(user.Queue, rename.From)
		return !isPendingRemoval && !isRedirected && !rt.Claims.RemovesUser(vhost, rename.From, user)
	})
}

func (r *Routing) plansOtherDeadLetterExchange(queue, exchange string) bool {
	q, isPlanned := r.Queue(queue)
	return isPlanned && q.Settings()[rmqtopology.ArgDeadLetterExchange] != exchange
}

// journalForChecks returns a vhost's journal if a plan can read it. Other checks report an error.
func (rt *Runtime) journalForChecks(ctx context.Context, vhost string) (*journal.Journal, bool) {
	if _, err := rt.ClientForChecks(); err != nil || rt.Claims.Has(VHostKey(vhost), Creates) {
		return nil, false
	}

	j, err := rt.Journal(ctx, vhost)
	return j, err == nil
}
