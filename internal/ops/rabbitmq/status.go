package rabbitmq

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	rabbitmqverify "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/verify"
)

func (t *topic) Verify(ctx context.Context) (verify.Report, error) {
	client, err := t.Admin(ctx)
	if err != nil {
		return verify.Report{}, err
	}
	return rabbitmqverify.Manifest(ctx, client.View(), t.m)
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) {
	client, err := t.Admin(ctx)
	if err != nil {
		return ops.Status{}, err
	}
	queues := ops.QueuesOf(t.m)
	for i := range queues {
		q := &queues[i]
		q.DelaysRetries = q.Role == topology.RoleWork && t.m.Retry.Strategy == topology.BrokerDelayed
		var err error
		if q.Migration, err = rabbitmqverify.Migration(ctx, client, t.m.VHost, q.Name); err != nil {
			return ops.Status{}, err
		}
		stats, err := client.Stats(ctx, t.m.VHost, q.Name)
		switch {
		case errors.Is(err, rabbitmqadmin.ErrNotFound):
			q.Missing = true
			continue
		case errors.Is(err, rabbitmqadmin.ErrUnauthorized), errors.Is(err, rabbitmqadmin.ErrVHostUnreadable):
			q.Unseen = err.Error()
			continue
		case err != nil:
			return ops.Status{}, err
		}
		q.Messages, q.Ready, q.Unacked, q.Consumers = stats.Messages, stats.Ready, stats.Unacknowledged, stats.Consumers
		q.In, q.Out, q.Acked, q.Oldest = stats.In, stats.Out, stats.Acked, stats.Oldest
		if stats.State != "running" {
			q.State = stats.State
		}
		if q.Messages == nil {
			if err := t.count(ctx, client, q); err != nil {
				return ops.Status{}, err
			}
		}
		if q.Messages == nil {
			q.Unseen = fmt.Sprintf("the message count of queue %q: the broker has no statistics yet, which is normal for a few seconds on a new queue", q.Name)
		}
	}
	return ops.NewStatus(t.m, queues), nil
}

// count counts the messages of a queue that has no statistics yet.
func (t *topic) count(ctx context.Context, client *rabbitmqadmin.Client, q *ops.Queue) error {
	depths, err := client.DepthsNow(ctx, t.m.VHost, []string{q.Name})
	if err == nil && len(depths) == 1 && depths[0].Known {
		d := depths[0]
		q.Messages, q.Ready, q.Unacked = &d.Total, &d.Ready, &d.Unacknowledged
	}
	return err
}
