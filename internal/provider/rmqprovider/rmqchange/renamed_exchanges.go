package rmqchange

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// CheckNewBindings checks the bindings that a plan adds. It names the new name of an exchange that is being renamed,
// and refuses a binding for which the provider's user lacks a permission.
func (rt *Runtime) CheckNewBindings(
	ctx context.Context, vhost string, bindings []rmqtopology.Binding, diags *diag.Diagnostics,
) {
	j, ok := rt.journalForChecks(ctx, vhost, len(bindings) > 0)
	if !ok {
		return
	}

	for _, rename := range j.Steps(func(s rmqplan.Step) bool { return s.Kind == rmqplan.Rename }) {
		usesOldName := len(rmqplan.SubtractBindings(rename.RenameBindings(bindings), bindings)) > 0
		isReverted := rt.Claims.Has(tfutil.ObjectKey("exchange", vhost, rename.From), Provides)
		if usesOldName && !isReverted {
			rt.Report(diags, rmqplan.ExchangeWasRenamed(vhost, rename))
		}
	}

	if rt.Admin.HasAllPermissions(ctx, vhost) {
		return
	}
	for _, b := range j.WithCopies(bindings) {
		if err := rt.Admin.CheckBind(ctx, vhost, b.Destination, b); errors.Is(err, rmqadmin.ErrUnauthorized) {
			AddFindings(diags, rmqplan.BindingDenied(vhost, b))
		}
	}
}

// WarnOfFinishedRenames warns if the apply deletes the old exchange of another configuration's rename. The parameter
// names lists the queues and exchanges that the changed resource refers to. The resource has claimed the bindings that
// it removes, and added has those that it adds.
func (rt *Runtime) WarnOfFinishedRenames(
	ctx context.Context, vhost string, names []string, added []rmqtopology.Binding, diags *diag.Diagnostics,
) {
	j, ok := rt.journalForChecks(ctx, vhost, true)
	if !ok {
		return
	}

	for _, rename := range j.Steps(func(s rmqplan.Step) bool { return s.Kind == rmqplan.Rename }) {
		isRun := slices.Contains(names, rename.From) || slices.Contains(names, rename.To)
		isOwn := rt.IsInState(tfutil.ObjectKey("exchange", vhost, rename.To))
		getsUser := len(rmqplan.SubtractBindings(rename.RenameBindings(added), added)) > 0
		if !isRun || isOwn || getsUser {
			continue
		}

		// The apply leaves the step to its owner if the user may not run it.
		if rt.endsAllUses(ctx, j, vhost, rename) && checkRecordPermissions(ctx, rt.Admin, vhost, rename) == nil {
			rt.Report(diags, rmqplan.OldExchangeIsDeleted(vhost, rename))
		}
	}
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

// journalForChecks returns a vhost's journal if a plan needs it and can read it. Other checks report an error.
func (rt *Runtime) journalForChecks(ctx context.Context, vhost string, isNeeded bool) (*journal.Journal, bool) {
	if _, err := rt.ClientForChecks(); err != nil || !isNeeded || rt.Claims.Has(VHostKey(vhost), Creates) {
		return nil, false
	}

	j, err := rt.Journal(ctx, vhost)
	return j, err == nil
}
