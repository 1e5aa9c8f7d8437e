package admin

import (
	"context"

	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq/routes"
)

// Routes is all of a vhost by which messages are routed.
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
