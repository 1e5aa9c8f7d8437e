package rmqchange

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
)

// resume adds the queues that an earlier change has created or not yet deleted to c.LiveArguments, and rereads the
// arguments of all queues.
func resume(ctx context.Context, c *rmqplan.Change, view *rmqadmin.View, j *journal.Journal) error {
	knownNames := slices.Concat(slices.Collect(maps.Keys(c.LiveArguments)), rmqplan.QueueNames(c.Before.Queues))
	knownNames = slices.Compact(slices.Sorted(slices.Values(knownNames)))
	relatedNames := j.RelatedNames(knownNames, rmqplan.NewQueue, rmqplan.Move)
	if !c.Unfinished && len(relatedNames) == len(knownNames) {
		return nil
	}
	for _, s := range j.Steps(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.NewQueue && slices.Contains(relatedNames, s.To)
	}) {
		c.LeftoverExchanges = append(c.LeftoverExchanges, s.Exchanges...)
	}
	live, err := ReadArguments(ctx, view, c.VHost, relatedNames)
	if err != nil {
		return err
	}
	for _, name := range relatedNames {
		if live[name] != nil {
			continue
		}
		if isMigrating, err := rmqadmin.IsMigrating(ctx, view, c.VHost, name); err != nil {
			return err
		} else if isMigrating {
			// An interrupted migration has deleted the queue and will recreate it. List it without arguments, so that
			// it is not treated as missing.
			live[name] = map[string]string{}
		}
	}
	c.LiveArguments = live
	return nil
}

// migrationOf returns the migration that performs a step.
func migrationOf(ctx context.Context, client *rmqadmin.Client, vhost string, s rmqplan.Step) migration.Options {
	o := migration.Options{
		Client: client, VHost: vhost, Queue: s.Queue(), Ignore: s.Options.Ignore, Feeders: s.Options.Feeders,
		Ordered: s.Options.Ordered, Discard: s.Options.Discard, AllowOverflow: s.Options.AllowOverflow,
		WasBound: s.Options.WasBound, NeedsUnusedName: s.Options.NeedsUnusedName,
		DeadLetterQueue: s.Options.DeadLetterQueue, HasRetryLoop: s.Options.HasRetryLoop,
		AllowDefaultExchangeLoss: s.Options.AllowDefaultExchangeLoss, Progress: LogProgress(ctx, s.From),
	}
	if s.Kind == rmqplan.Move {
		o.From = s.From
	}
	return o
}

// allSteps returns the pending steps. There are none if the journal could not be read.
func allSteps(j *journal.Journal) []rmqplan.Step {
	if j == nil {
		return nil
	}
	return j.Steps(func(rmqplan.Step) bool { return true })
}

// discardIfImmovable lets a change delete its backlog, if it may do so and would otherwise be refused.
func (rt *Runtime) discardIfImmovable(ctx context.Context, c *rmqplan.Change, diags *diag.Diagnostics) {
	if !c.MayDiscard {
		return
	}
	for _, s := range slices.Concat(c.UpdateSteps(), c.MoveSteps(nil)) {
		if cause := rt.whyImmovable(ctx, *c, s, diags); cause != nil {
			c.Options.Discard, c.KeepsBacklog = true, false
			AddFindings(diags, rmqplan.BacklogDeleted(s.From, cause))
			return
		}
	}
}

// whyImmovable returns why a step cannot keep its queue's messages, or nil. The step's own checks report failed reads.
func (rt *Runtime) whyImmovable(ctx context.Context, c rmqplan.Change, s rmqplan.Step, diags *diag.Diagnostics) error {
	o, view := migrationOf(ctx, rt.Admin, c.VHost, s), rt.Admin.View()
	o.ReadOnly = !rt.Applying.Load() && rt.PlansReadOnly(ctx, c.VHost, s.From, diags)
	if err := checkStep(ctx, o, s); migration.IsRefusal(err) {
		return err
	}
	if names, reason, _ := view.UncountableQueues(ctx, c.VHost, []string{s.From}); len(names) > 0 {
		return errors.New(reason)
	}
	backlog, _ := view.Backlog(ctx, c.VHost, []string{s.From})
	for _, d := range backlog {
		if d.Waiting() > 0 && !view.DelaysRetries(ctx, c.VHost, s.From) && !migration.ChangesRoute(ctx, o) {
			return errors.New(d.String()) // no client can read a dead letter that waits for its target
		}
	}
	return nil
}
