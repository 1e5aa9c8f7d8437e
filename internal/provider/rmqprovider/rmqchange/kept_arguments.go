package rmqchange

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A queue that replaces another one of its name, or adopts it, has its ignored arguments. The plan of the create says which they
// are. An apply plans again, after it has deleted the other queue, whose arguments [Runtime.CarryArguments] has then.

// KeepLive is for the plan of a create: the queues with the ignored arguments of those that they replace or adopt.
func (rt *Runtime) KeepLive(ctx context.Context, vhost string, queues []rmqtopology.Queue, ignore []string) []rmqtopology.Queue {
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

// KeepPlanned is for an apply: the queues with the ignored arguments that the plan shows, by queue. What was not known then is as
// for a plan.
func (rt *Runtime) KeepPlanned(ctx context.Context, vhost string, queues []rmqtopology.Queue, planned map[string]map[string]string, ignore []string) []rmqtopology.Queue {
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

// CarryArguments keeps the arguments of queues that are deleted, for whatever is created under their names later in this run.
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
