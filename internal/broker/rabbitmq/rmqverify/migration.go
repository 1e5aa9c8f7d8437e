package rmqverify

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Migration describes a queue's unfinished migration, in which a Terraform apply recreates the queue with new arguments
// and keeps its messages in a temporary queue. It returns "" if it finds none.
func Migration(ctx context.Context, reader rmqadmin.ExchangeReader, vhost, queue string) (string, error) {
	switch isMigrating, err := rmqadmin.IsMigrating(ctx, reader, vhost, queue); {
	case errors.Is(err, rmqadmin.ErrUnauthorized), errors.Is(err, rmqadmin.ErrVHostUnreadable):
		return "", nil
	case !isMigrating:
		return "", err
	}
	names := rmqtopology.Queue{Name: queue}.Migrating()
	return fmt.Sprintf("the migration of queue %q is not finished, and messages may be waiting in queue "+
		"%q: if no apply is running, run terraform apply to finish it", queue, names.TempQueue.Name), nil
}

func (v *verification) checkMigration(o *verify.Object) error {
	text, err := Migration(v.ctx, v.view, v.vhost, o.Name)
	if text == "" {
		return err
	}
	if o.Status != verify.Missing {
		o.Status = verify.Drifted
	}
	o.Differences = append(o.Differences, topology.Difference{
		Key: verify.KeyMigrating, Want: "false", Live: "true", Meaning: topology.ChangesBehaviour,
		Explanation: fmt.Sprintf("Messages may be waiting in queue %q.",
			rmqtopology.Queue{Name: o.Name}.Migrating().TempQueue.Name),
		Cause: fmt.Sprintf("The migration of queue %q is not finished. If no apply is running, run terraform "+
			"apply to finish it.", o.Name),
	})
	return nil
}
