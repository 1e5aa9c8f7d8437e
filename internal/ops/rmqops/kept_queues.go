package rmqops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// reportKeptQueues counts the messages in the old queues that a topic keeps after a rename. It adds a problem to the
// first queue, which is a work queue, if no consumer gets them. It returns a note for each of the other old queues.
func reportKeptQueues(
	ctx context.Context, client statsReader, vhost string, queues []ops.Queue,
) (notes []string, err error) {
	exchanges, err := client.Exchanges(ctx, vhost)
	if errors.Is(err, rmqadmin.ErrUnauthorized) || errors.Is(err, rmqadmin.ErrVHostUnreadable) {
		return nil, nil // the topic's queues say that they could not be read
	}
	if err != nil {
		return nil, err
	}

	for _, s := range journal.KeptNames(exchanges) {
		if !slices.ContainsFunc(queues, func(q ops.Queue) bool { return q.Name == s.To }) {
			continue
		}

		stats, err := client.Stats(ctx, vhost, s.From)
		if errors.Is(err, rmqadmin.ErrNotFound) || err == nil && stats.Messages == nil {
			continue
		}
		if err != nil {
			return nil, err
		}

		text := fmt.Sprintf("%s %q has %s under its old name %q",
			ops.RoleName(s.Role), s.To, ops.MessageCount(*stats.Messages), s.From)
		isConsumed := s.Role == topology.RoleHold || stats.Consumers != nil && *stats.Consumers > 0
		isAllDelivered := stats.Unacknowledged != nil && *stats.Unacknowledged == *stats.Messages
		if *stats.Messages == 0 || isConsumed || isAllDelivered {
			notes = append(notes, text)
			continue
		}
		queues[0].Problems = append(queues[0].Problems,
			text+": run terraform apply to move them, and give their publishers the new name")
	}
	slices.Sort(notes)
	return notes, nil
}
