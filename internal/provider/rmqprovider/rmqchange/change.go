package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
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
func (g *Gatherer) discardIfImmovable(ctx context.Context, c *rmqplan.Change) rmqplan.Immovable {
	if !c.MayDiscard {
		return rmqplan.Immovable{}
	}
	for _, s := range slices.Concat(c.UpdateSteps(), c.MoveSteps(nil)) {
		if cause := g.whyImmovable(ctx, *c, s); cause != nil {
			c.Options.Discard, c.KeepsBacklog = true, false
			return rmqplan.Immovable{Queue: s.From, Cause: cause}
		}
	}
	return rmqplan.Immovable{}
}

// whyImmovable returns why a step cannot keep its queue's messages, or nil. The step's own checks report failed reads.
func (g *Gatherer) whyImmovable(ctx context.Context, c rmqplan.Change, s rmqplan.Step) error {
	o, view := migrationOf(ctx, g.Admin, c.VHost, s), g.Admin.View()
	o.ReadOnly = !g.Applying.Load() && g.IsReadOnly(ctx, c.VHost, s.From)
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

// checkStep returns the reason why a step would be refused.
func checkStep(ctx context.Context, o migration.Options, s rmqplan.Step) error {
	live, found, err := o.Client.View().FindQueue(ctx, o.VHost, s.From)
	if err != nil || !found {
		return err
	}
	if s.Kind == rmqplan.Move && !o.ReadOnly {
		if err := checkRenamePermissions(ctx, o.Client, o.VHost, s); err != nil {
			return err
		}
	}
	return migration.Check(ctx, o, live)
}

// checkRecordPermissions refuses a step that the provider's user could not record in the journal, the list of pending
// changes that is stored on the broker.
func checkRecordPermissions(ctx context.Context, client *rmqadmin.Client, vhost string, s rmqplan.Step) error {
	if err := client.CheckPermissions(ctx, vhost, journal.RecordName(s)); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on names that start with %q and "+
			"end in %q: %w", s.From, topology.MigratingSuffix, err)
	}
	return nil
}

// checkRenamePermissions refuses a move or a rename that the provider's user could not record, or whose target it could
// not use.
func checkRenamePermissions(ctx context.Context, client *rmqadmin.Client, vhost string, s rmqplan.Step) error {
	if err := client.CheckPermissions(ctx, vhost, s.To); err != nil {
		return fmt.Errorf("the change needs the configure, write and read permissions on %q: %w", s.To, err)
	}
	return checkRecordPermissions(ctx, client, vhost, s)
}
