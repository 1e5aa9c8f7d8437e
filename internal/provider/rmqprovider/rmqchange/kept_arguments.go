package rmqchange

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A queue that replaces or adopts a queue of the same name inherits its ignored arguments. The plan of the create shows
// them. An apply plans again after it has deleted the old queue, so [Runtime.CarryArguments] saves them.

// KeepLive returns the queues with the ignored arguments of the queues that they replace or adopt. The plan of a create
// calls it.
func (rt *Runtime) KeepLive(
	ctx context.Context, vhost string, queues []rmqtopology.Queue, ignore []string,
) []rmqtopology.Queue {
	client, err := rt.ReachableClient()
	if err != nil || len(ignore) == 0 {
		return queues
	}
	about, err := client.Ping(ctx)
	if err != nil {
		return queues
	}
	kept := slices.Clone(queues)
	for i, q := range queues {
		was := rt.deletedArguments(vhost, q.Name)
		if was == nil {
			if live, found, err := client.View().FindQueue(ctx, vhost, q.Name); err == nil && found {
				was = MirrorArguments(live)
			}
		}
		if was != nil {
			kept[i] = q.Keeping(ignore, ParseMirror(q.Name, was), about.Version)
		}
	}
	return kept
}

// KeepPlanned returns the queues with the ignored arguments from the plan, for an apply. If a queue's arguments were
// unknown in the plan, it falls back to [Runtime.KeepLive].
func (rt *Runtime) KeepPlanned(
	ctx context.Context, vhost string, queues []rmqtopology.Queue, planned map[string]map[string]string, ignore []string,
) []rmqtopology.Queue {
	kept := slices.Clone(queues)
	for i, q := range queues {
		if was := planned[q.Name]; was != nil {
			kept[i] = q.Keeping(ignore, ParseMirror(q.Name, was), "")
		} else {
			kept[i] = rt.KeepLive(ctx, vhost, queues[i:i+1], ignore)[0]
		}
	}
	return kept
}

// CarryArguments saves the arguments of deleted queues, for queues that this run creates later under the same names.
func (rt *Runtime) CarryArguments(vhost string, shown map[string]map[string]string) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	for queue, arguments := range shown {
		rt.arguments[tfutil.ObjectKey("queue", vhost, queue)] = arguments
	}
}

func (rt *Runtime) deletedArguments(vhost, queue string) map[string]string {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.arguments[tfutil.ObjectKey("queue", vhost, queue)]
}
