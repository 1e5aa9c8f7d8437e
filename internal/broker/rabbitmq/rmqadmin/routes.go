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
		from, err := v.bindingsAt(ctx, vhost, fromExchange, e.Name)
		if err != nil {
			return out, err
		}
		out.Bindings = append(out.Bindings, from...)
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

// Follow returns the vhost's routes, and its queues' settings for following them.
func (v *View) Follow(ctx context.Context, vhost string) (*routes.Map, routes.SettingsOf, error) {
	all, err := v.Routes(ctx, vhost)
	if err != nil {
		return nil, nil, err
	}
	m := routes.New(all)
	return m, func(queue string) topology.Arguments {
		live, found, _ := v.FindQueue(ctx, vhost, queue) // Routes has read the list
		if !found {
			return nil
		}
		return m.Settings(rmqtopology.Queue{Name: queue, Type: live.Type, Arguments: live.Arguments}, live.Policy)
	}, nil
}

// ReplaysSafely reports whether a message that is published by the work queue's name is known to survive a reject.
func (v *View) ReplaysSafely(ctx context.Context, topic topology.Manifest) bool {
	if !rmqtopology.RejectsByKey(topic) {
		return true
	}
	m, settings, err := v.Follow(ctx, topic.VHost)
	return err == nil && len(m.ReplayBreaks(topic, settings)) == 0
}
