package verify

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Migration says, in words, that a migration of a queue is not finished; "" where none is seen. Exchanges are read with read.
func Migration(ctx context.Context, read func(ctx context.Context, vhost, name string) (rabbitmqadmin.LiveExchange, error), vhost, queue string) (string, error) {
	m := topology.Queue{Name: queue}.Migrating()
	switch _, err := read(ctx, vhost, m.Switch); {
	case errors.Is(err, rabbitmqadmin.ErrNotFound), errors.Is(err, rabbitmqadmin.ErrUnauthorized), errors.Is(err, rabbitmqadmin.ErrVHostUnreadable):
		return "", nil
	case err != nil:
		return "", err
	}
	return fmt.Sprintf("its migration is not finished, and messages may wait in queue %q: unless one is running, terraform apply finishes it", m.Queue.Name), nil
}

func (v *verification) migration(o *Object) error {
	text, err := Migration(v.ctx, v.view.Exchange, v.vhost, o.Name)
	if text == "" {
		return err
	}
	if o.Status != Missing {
		o.Status = Drifted
	}
	o.Differences = append(o.Differences, topology.Difference{Key: KeyMigrating, Want: "false", Live: "true", Meaning: topology.ChangesBehaviour, Explanation: text})
	return nil
}
