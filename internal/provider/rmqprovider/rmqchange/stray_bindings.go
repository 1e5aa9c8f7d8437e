package rmqchange

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A convention binds a queue with its own name as the key, and a move takes that binding along to another queue. The
// state tells which of these bindings to remove afterwards, but it lacks those of an interrupted change. Such a stray
// binding duplicates messages as soon as the queue that its key names exists.

// removeStrayBindings removes a resource's stray bindings, or adds the steps that do. The wanted bindings must exist.
func (rt *Runtime) removeStrayBindings(ctx context.Context, j *journal.Journal, c rmqplan.Change) error {
	if !c.Unfinished && len(c.MissingQueues()) == 0 {
		return nil
	}

	wantedQueues := rmqplan.QueueNames(c.After.Queues)
	queues := j.RelatedNames(slices.Concat(rmqplan.QueueNames(c.Before.Queues), wantedQueues),
		rmqplan.NewQueue, rmqplan.Move)
	exchanges := slices.Concat(rmqplan.ExchangeNames(c.After.Exchanges), c.LeftoverExchanges)

	for _, exchange := range slices.Compact(slices.Sorted(slices.Values(exchanges))) {
		live, err := rt.Admin.BindingsFrom(ctx, c.VHost, exchange)
		if err != nil {
			return err
		}

		for _, b := range rmqplan.SubtractBindings(live, c.After.Bindings) {
			isOwn := slices.Contains(queues, b.RoutingKey) && slices.Contains(queues, b.Destination)
			if !isOwn || b.DestinationType == rmqtopology.BindingToExchange {
				continue
			}

			// Remove a binding that duplicates messages now. A step would wait until its queue is moved.
			own := b
			own.Destination = b.RoutingKey
			if hasBinding(c.After.Bindings, own) && hasBinding(live, own) {
				if err := rt.Admin.Unbind(ctx, c.VHost, b); err != nil {
					return err
				}
			} else if !j.WillUnbind(b) {
				j.Add(rmqplan.Step{Kind: rmqplan.Unbind, Binding: &b, Exchanges: c.OldExchanges()})
			}
		}
	}
	return nil
}

func hasBinding(bindings []rmqtopology.Binding, b rmqtopology.Binding) bool {
	return len(rmqplan.SubtractBindings([]rmqtopology.Binding{b}, bindings)) == 0
}
