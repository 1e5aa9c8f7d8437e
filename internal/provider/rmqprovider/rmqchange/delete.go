package rmqchange

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// DeleteRequest describes the delete of a resource's queues.
type DeleteRequest struct {
	rmqadmin.SafeDelete
	// Objects are those of the resource's state.
	Objects rmqtopology.Objects
	Role    topology.Role
	Timeout time.Duration
	// MayMigrate is true if an update can migrate the queues. IsOrdered is true for a sequenced topic.
	MayMigrate, IsOrdered bool
	// IsReplaced is true if the apply goes on to create the same queues.
	IsReplaced bool
}

// SafeDelete deletes a resource's queues. It first finishes interrupted changes, so that every message is counted.
func (rt *Runtime) SafeDelete(ctx context.Context, req DeleteRequest, diags *diag.Diagnostics) error {
	admin, err := rt.ClientForWrite()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, req.Timeout)
	defer cancel()

	vhost := req.VHost
	req.IgnoredSources = rt.Deletions.temporaryNames(vhost)
	if rt.canVacate(ctx, req) {
		return rt.vacate(ctx, req, diags)
	}

	request := req.SafeDelete
	if request.Queues, err = rt.withRelatedQueues(ctx, vhost, request.Queues, diags); err != nil {
		return err
	}
	if req.Role == topology.RoleWork && !req.DeleteNonEmpty {
		if err := rt.AwaitQuiet(ctx, QueueObjects(vhost, request.Queues)...); err != nil {
			return err
		}
	}

	if err := rt.finishMigrations(ctx, request, diags); err != nil {
		return err
	}
	if err := rt.remove(ctx, request, req.Objects.Exchanges); err != nil {
		return err
	}

	// Check that no other apply has started a migration meanwhile. A deleted queue would then have been empty only
	// because its messages are in the temporary queue.
	for _, queue := range request.Queues {
		if !req.MayMigrate {
			break
		}
		switch isMigrating, err := rmqadmin.IsMigrating(ctx, admin, vhost, queue); {
		case err != nil:
			return fmt.Errorf("queue %q in vhost %q was deleted, but the resource stays in the state: %w", queue, vhost, err)
		case isMigrating:
			return fmt.Errorf("queue %q in vhost %q was deleted while another apply started to migrate it, so messages may "+
				"be in queue %q. The resource stays in the state. Wait for the other apply to end, then destroy again, "+
				"which first moves the messages back", queue, vhost, rmqtopology.Queue{Name: queue}.Migrating().TempQueue.Name)
		}
	}
	return rt.forgetQueues(ctx, vhost, request.Queues, diags)
}

// withRelatedQueues returns the queues to delete: the requested queues, and the old and new queues of their unfinished
// renames and creates. An old queue is kept if other queues still dead-letter to it.
func (rt *Runtime) withRelatedQueues(
	ctx context.Context, vhost string, queues []string, diags *diag.Diagnostics,
) ([]string, error) {
	admin := rt.Admin
	if j, err := rt.Journal(ctx, vhost); err == nil {
		queues = slices.Clone(queues)
		for _, queue := range j.RelatedNames(queues, rmqplan.NewQueue, rmqplan.Move) {
			if slices.Contains(queues, queue) {
				continue
			}
			sources, err := admin.DeadLetteringByName(ctx, vhost, queue)
			if err != nil {
				return nil, err
			}
			isMigrating, err := rmqadmin.IsMigrating(ctx, admin, vhost, queue)
			if err != nil {
				return nil, err
			}
			if len(sources) == 0 || isMigrating {
				queues = append(queues, queue)
			} else {
				WarnOfLeftover(QueueObject(vhost, queue), diags)
			}
		}
	}
	return queues, nil
}

// finishMigrations finishes the interrupted migrations of the queues in a request.
func (rt *Runtime) finishMigrations(ctx context.Context, request rmqadmin.SafeDelete, diags *diag.Diagnostics) error {
	vhost := request.VHost
	for _, queue := range request.Queues {
		if isMigrating, err := rmqadmin.IsMigrating(ctx, rt.Admin.View(), vhost, queue); err != nil {
			return err
		} else if !isMigrating {
			continue
		}

		o := rt.resumeOptions(ctx, vhost, rmqtopology.Queue{Name: queue})
		o.AllowOverflow = request.DeleteNonEmpty

		unlock := rt.Locks.Lock(tfutil.ObjectKey("queue", vhost, queue))
		report, err := rt.runMigration(ctx, o, rmqplan.Options{})
		unlock()
		if err != nil {
			err = fmt.Errorf("an interrupted migration must be finished before the queue is deleted: %w", err)
			return unfinishedError(err, vhost, queue, report)
		}
		warnOfMigration(vhost, queue, report, diags)
	}
	return nil
}
