package admin

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// Deliveries is what decides how often the live queue delivers a message. With an error it is what the manifest says.
func (v *View) Deliveries(ctx context.Context, vhost string, q topology.ManifestQueue) (rmqtopology.Deliveries, error) {
	live, err := v.Queue(ctx, vhost, q.Name)
	if err != nil {
		return rmqtopology.DeliveriesOf(q), err
	}
	policies, err := v.Policies(ctx, vhost)
	if err != nil {
		return rmqtopology.DeliveriesOf(q), err
	}
	return rmqtopology.Deliveries{Queue: rmqtopology.Queue{Name: q.Name, Type: live.Type, Arguments: live.Arguments}, Policies: policies, Policy: live.Policy}, nil
}

// Version is RabbitMQ's, such as "3.10.8". The broker is asked once.
func (v *View) Version(ctx context.Context) (string, error) {
	broker, err := v.c.Ping(ctx)
	return broker.Version, err
}
