package rmqadmin

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Routes returns a vhost's exchanges, bindings, queues and policies.
func (v *View) Routes(ctx context.Context, vhost string) (routes.VHost, error) {
	var out routes.VHost
	exchanges, err := v.Exchanges(ctx, vhost)
	if err != nil {
		return out, err
	}
	for _, e := range exchanges {
		out.Exchanges = append(out.Exchanges, routes.Exchange{Name: e.Name, Type: e.Type, Arguments: e.Arguments})
		bindings, err := v.bindingsAt(ctx, vhost, fromExchange, e.Name)
		if err != nil {
			return out, err
		}
		out.Bindings = append(out.Bindings, bindings...)
	}
	queues, err := v.Queues(ctx, vhost)
	if err != nil {
		return out, err
	}
	for _, q := range queues {
		out.Queues = append(out.Queues, rmqtopology.Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments})
	}
	out.Policies, err = v.Policies(ctx, vhost)
	return out, err
}

// Follow returns the vhost's routing map, and a function that returns a queue's arguments with its policies applied.
func (v *View) Follow(ctx context.Context, vhost string) (*routes.Map, routes.SettingsOf, error) {
	all, err := v.Routes(ctx, vhost)
	if err != nil {
		return nil, nil, err
	}
	routing := routes.New(all)
	return routing, func(queue string) topology.Arguments {
		live, found, _ := v.FindQueue(ctx, vhost, queue) // Routes has read the list
		if !found {
			return nil
		}
		return routing.Settings(rmqtopology.Queue{Name: queue, Type: live.Type, Arguments: live.Arguments}, live.Policy)
	}, nil
}

// ReplaysSafely reports whether a replayed message is known to reach a queue if it is rejected again. A replay
// publishes through the default exchange, so the message's routing key becomes the work queue's name.
func (v *View) ReplaysSafely(ctx context.Context, topic topology.Manifest) bool {
	if !rmqtopology.RejectsByKey(topic) {
		return true
	}
	routing, settings, err := v.Follow(ctx, topic.VHost)
	return err == nil && len(routing.ReplayBreaks(topic, settings)) == 0
}

// BrokenRejectRoutes returns the breaks in a topic's dead-letter route, if its exchange has returned messages in the
// last minute. A break alone shows no fault, because no message may have the key that lacks a binding.
func (v *View) BrokenRejectRoutes(
	ctx context.Context, topic topology.Manifest, exchange string,
) ([]routes.Break, error) {
	if returns, err := v.c.returnsMessages(ctx, topic.VHost, exchange); !returns {
		return nil, err
	}

	routing, settings, err := v.c.FreshView().Follow(ctx, topic.VHost)
	if err != nil {
		return nil, err
	}

	// Begin with the key of a message that was moved back. Under a wildcard, the other check names no key.
	if breaks := routing.ReplayBreaks(topic, settings); len(breaks) > 0 {
		return breaks, nil
	}
	return routing.Follow(settings, nil, topic.WorkQueue.Name, rmqtopology.RejectsTo(topic)), nil
}
