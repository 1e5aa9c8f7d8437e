package rmqchange

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A queue that replaces or adopts a queue of the same name inherits the arguments that ignore_arguments lists. The
// plan of the create shows them. An apply plans again after it has deleted the old queue, so
// [Deletions.SaveArguments] saves them.

// WithLiveIgnoredArguments returns the queues with the ignored arguments of the queues that they replace or adopt. The
// plan of a create calls it.
func (rt *Runtime) WithLiveIgnoredArguments(
	ctx context.Context, vhost string, queues []rmqtopology.Queue, ignore []string,
) []rmqtopology.Queue {
	client, err := rt.ReachableClient()
	if err != nil || len(ignore) == 0 {
		return queues
	}
	broker, err := client.Ping(ctx)
	if err != nil {
		return queues
	}
	result := slices.Clone(queues)
	for i, q := range queues {
		oldArgs := rt.Deletions.savedArguments(QueueObject(vhost, q.Name))
		if oldArgs == nil {
			if live, found, err := client.View().FindQueue(ctx, vhost, q.Name); err == nil && found {
				oldArgs = StateArguments(live)
			}
		}
		if oldArgs != nil {
			result[i] = q.WithOldArguments(ignore, rmqplan.ParseStateArguments(q.Name, oldArgs), broker.Version)
		}
	}
	return result
}

// WithPlannedIgnoredArguments returns the queues with the ignored arguments from the plan, for an apply. If a queue's
// arguments were unknown in the plan, it falls back to [Runtime.WithLiveIgnoredArguments].
func (rt *Runtime) WithPlannedIgnoredArguments(
	ctx context.Context, vhost string, queues []rmqtopology.Queue, plannedArgs map[string]map[string]string,
	ignore []string,
) []rmqtopology.Queue {
	result := slices.Clone(queues)
	for i, q := range queues {
		if oldArgs := plannedArgs[q.Name]; oldArgs != nil {
			result[i] = q.WithOldArguments(ignore, rmqplan.ParseStateArguments(q.Name, oldArgs), "")
		} else {
			result[i] = rt.WithLiveIgnoredArguments(ctx, vhost, queues[i:i+1], ignore)[0]
		}
	}
	return result
}
