package rmqchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// awaitMembers waits for the members of the queues that the steps cannot do without deleting.
func awaitMembers(ctx context.Context, client *rmqadmin.Client, vhost string, steps []rmqplan.Step) error {
	for _, s := range steps {
		live, _, _ := client.View().FindQueue(ctx, vhost, s.From) // the reads below report an error
		if !s.NeedsMembers(live.Type) {
			continue
		}
		// An interrupted migration must run in any case, to let messages flow again.
		isMigrating, err := rmqadmin.IsMigrating(ctx, client.View(), vhost, s.From)
		if err == nil && !isMigrating {
			err = client.AwaitMembers(ctx, vhost, s.From)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// runMigration runs a migration. The parameter options has the settings of the queue's resource.
func (rt *Runtime) runMigration(
	ctx context.Context, o migration.Options, options rmqplan.Options,
) (migration.Report, error) {
	o.LockCatchQueue = func(queue string) func() { return rt.Locks.Lock(tfutil.ObjectKey("catch queue", o.VHost, queue)) }
	report, err := migration.Run(ctx, o)
	return report, errors.Join(err, rt.recordLeftover(ctx, o, options, report))
}

// recordLeftover adds the steps that empty and delete the queues that a migration had to leave.
func (rt *Runtime) recordLeftover(
	ctx context.Context, o migration.Options, options rmqplan.Options, report migration.Report,
) error {
	if !report.HasLeftover {
		return nil
	}
	j, err := rt.Journal(ctx, o.VHost)
	if err != nil {
		return err
	}

	names := rmqtopology.Queue{Name: cmp.Or(o.From, o.Queue.Name)}.Migrating()
	j.Add(rmqplan.QueueStep(names.TempQueue.Name, o.Queue, options))
	if report.HasLeftoverSpill {
		j.Add(rmqplan.QueueStep(names.Spill, o.Queue, options))
	}
	return saveJournal(ctx, j)
}

// warnOfPending warns that a step stays pending, and gives the reason.
func warnOfPending(vhost string, s rmqplan.Step, reason string, diags *diag.Diagnostics) {
	diags.AddWarning(fmt.Sprintf("A change of %q is pending", s.Name()),
		fmt.Sprintf("In vhost %q the %s stays as it is, because %s. It keeps working. The first apply after that "+
			"has changed finishes the change.", vhost, s.Object(), reason))
}
