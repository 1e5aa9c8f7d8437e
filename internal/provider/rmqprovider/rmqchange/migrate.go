package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-log/tflog"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// recreate performs a [rmqplan.Update]: it migrates a queue to new arguments under the same name. A migration moves the
// messages to a temporary queue, recreates the queue, and moves them back. The caller holds the queue's lock.
func (rt *Runtime) recreate(ctx context.Context, vhost string, s rmqplan.Step, diags *diag.Diagnostics) error {
	admin := rt.Admin
	o := migrationOf(ctx, admin, vhost, s)
	o.Policies = &ownpolicy.Writer{Client: admin, VHost: vhost, Merge: s.Options.MergePolicy}
	if _, _, err := o.Policies.Changes(ctx, o.Queue); err != nil {
		// Writing the queue's policy would fail later, so fail now, before any message has moved.
		return err
	}
	defer rt.watchConsumers(ctx, vhost, s)(diags)
	report, err := rt.runMigration(ctx, o, s.Options)
	if err == nil {
		warnOfMigration(vhost, s.From, report, diags)
		return o.Policies.Repair(ctx, o.Queue, o.AllowOverflow) // Run skips the policy if the queue already matched
	}
	if migration.IsRefusal(err) && !report.Resumed {
		return fmt.Errorf("%w. The queue was not changed", withOverrideHint(err))
	}
	if _, wasUndone := errors.AsType[*migration.UndoneError](err); wasUndone && migration.NeedsIdle(err) {
		return fmt.Errorf("%w.%s", withOverrideHint(err), limitAdvice(ctx, admin.View(), vhost, s))
	}
	if !shouldCleanUpNow(err) {
		return unfinishedError(err, vhost, s.From, report)
	}
	// New messages are collecting in the temporary queue, where no consumer gets them. Resume the migration, even after
	// Ctrl-C, to return the bindings and messages to the queue.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
	defer cancel()
	o.ResumeOnly, o.SwitchFirst, o.Discard = true, true, false
	if _, cleanupErr := rt.runMigration(ctx, o, s.Options); cleanupErr != nil {
		return unfinishedError(err, vhost, s.From, report)
	}
	return fmt.Errorf("%w. The queue has its bindings and messages: apply again to finish the change",
		withOverrideHint(err))
}

// shouldCleanUpNow reports whether a failed migration should be cleaned up at once. It is false for the errors
// below, which would only recur.
func shouldCleanUpNow(err error) bool {
	return !errors.As(err, new(*rmqadmin.NoLeaderError)) && !errors.As(err, new(*migration.UndoneError)) &&
		!errors.As(err, new(*migration.LockedError)) && !errors.As(err, new(*migration.LockLostError)) &&
		!errors.As(err, new(*migration.BindingsChangedError)) && !errors.As(err, new(*migration.FullError)) &&
		!errors.Is(err, migration.ErrNoAMQP)
}

// move performs a [rmqplan.Move]: it migrates a queue's bindings and messages to another queue. It keeps the old queue
// if wait.KeepOld is set. The caller holds the locks of all queues involved.
func (rt *Runtime) move(
	ctx context.Context, vhost string, s rmqplan.Step, wait journal.Wait, diags *diag.Diagnostics,
) error {
	o := migrationOf(ctx, rt.Admin, vhost, s)
	o.KeepOld = wait.KeepOld
	o.WatchesName = s.Options.WatchesName && !wait.KeepOld
	o.AwaitsConsumers = wait.KeepsName && s.Role == topology.RoleWork
	for _, holdStep := range wait.HoldQueueMoves {
		o.Returning = append(o.Returning, migrationOf(ctx, o.Client, vhost, holdStep))
	}
	warnOfConsumers := rt.watchConsumers(ctx, vhost, s)
	report, err := rt.runMigration(ctx, o, s.Options)
	for i, holdReport := range report.Returning {
		hold := o.Returning[i]
		warnOfMigration(vhost, hold.From, holdReport, diags)
		err = errors.Join(err, rt.recordLeftover(ctx, hold, wait.HoldQueueMoves[i].Options, holdReport))
	}
	if migration.NeedsIdle(err) {
		return fmt.Errorf("%w. Queue %q has the bindings now, and the old queue stays. Move those publishers to the new "+
			"name, and apply again to move their messages and delete it", withOverrideHint(err), s.To)
	}
	if err != nil {
		return unfinishedError(err, vhost, s.From, report)
	}
	warnOfMigration(vhost, s.From, report, diags)
	warnOfConsumers(diags)
	return nil
}

func warnOfMigration(vhost, queue string, report migration.Report, diags *diag.Diagnostics) {
	messageCount := report.MovedOut + report.MovedBack + report.Unconfirmed + report.ByName + report.Released
	if report.Resumed || report.HasAMQP10 || messageCount > 0 || len(report.CatchQueues) > 0 {
		diags.AddWarning(fmt.Sprintf("Queue %q was migrated", queue), describeReport(vhost, queue, report)+".")
	}
}

// describeReport says how many messages a migration moved, and how many may be duplicated.
func describeReport(vhost, queue string, report migration.Report) string {
	text := fmt.Sprintf("In vhost %q %d %s moved out of queue %q", vhost, report.MovedOut,
		plural.Of(report.MovedOut, "message was", "messages were"), queue)
	if report.MovedBack > 0 {
		text += fmt.Sprintf(" and %d back into it", report.MovedBack)
	}
	if report.Released > 0 {
		text += fmt.Sprintf(". %d stuck dead %s sent on", report.Released,
			plural.Of(report.Released, "letter was", "letters were"))
	}
	for _, name := range report.CatchQueues {
		text += fmt.Sprintf(". The temporary queue %q stays until all queues that dead-letter to it are repaired", name)
	}
	if report.Resumed {
		text += ". This run resumed an earlier attempt, so messages that were in flight then may be duplicated"
	}
	if report.ByName > 0 {
		text += fmt.Sprintf(". %d arrived through the default exchange just before the queue was deleted, so their "+
			"publishers may have lost others", report.ByName)
	}
	if report.Unconfirmed > 0 {
		text += fmt.Sprintf(". %d of them may be duplicated, because a connection was lost", report.Unconfirmed)
	}
	if report.HasAMQP10 {
		text += ". Some were published over AMQP 1.0. " + rmqtopology.AMQP10Loss
	}
	return text
}

// unfinishedError adds a migration's progress to its error, with advice on how to resume.
func unfinishedError(err error, vhost, queue string, report migration.Report) error {
	text := describeReport(vhost, queue, report)
	if !errors.As(err, new(*migration.UndoneError)) {
		text += fmt.Sprintf(". Any remaining messages are in that queue or in %q: apply again to resume",
			rmqtopology.Queue{Name: queue}.Migrating().TempQueue.Name)
	}
	if fullErr := (*migration.FullError)(nil); errors.As(err, &fullErr) {
		text += ". Start the queue's consumers first, or remove messages from it (redeliver dlq move)"
		if !fullErr.Capacity.RejectsWhenFull {
			text += ", or set delete_non_empty = true to drop its oldest messages"
		}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		text += ". The resource's timeouts attribute sets the time limit"
	}
	return fmt.Errorf("%w.\nProgress: %s", withOverrideHint(err), text)
}

// progressLogInterval is the minimum time between two log lines about one step (a phase of a migration).
const progressLogInterval = 5 * time.Second

// LogProgress logs the start and the end of each step, and its progress in between.
func LogProgress(ctx context.Context, queue string) func(migration.Progress) {
	var mu sync.Mutex
	var last migration.Progress
	var loggedAt time.Time
	wasSkipped := false // last was not logged
	log := func(p migration.Progress) {
		tflog.Info(ctx, "migrating a queue: "+string(p.Step),
			map[string]any{"queue": queue, "moved": p.Moved, "left": p.Left, "waiting": p.Waiting})
	}
	return func(p migration.Progress) {
		mu.Lock()
		defer mu.Unlock()
		isNewStep := p.Step != last.Step
		if isNewStep && wasSkipped {
			log(last)
		}
		last, wasSkipped = p, !isNewStep && time.Since(loggedAt) < progressLogInterval
		if !wasSkipped {
			loggedAt = time.Now()
			log(p)
		}
	}
}
