package command

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
)

// reachable are the brokers as flags and the environment say how to reach them. What belongs to one that no manifest names is
// not looked at.
func (a *app) reachable() *brokers.Brokers {
	return &brokers.Brokers{
		RabbitMQ: rabbitmq.New(func(ctx context.Context) (rabbitmq.Access, error) {
			cfg, amqpURL, err := a.config(ctx)
			return rabbitmq.Access{Config: cfg, AMQP: func(vhost string) (*amqp.Broker, error) { return amqpBroker(cfg, amqpURL, vhost) }}, err
		}),
		SQS: sqs.New(sqs.Access{Region: a.conn.region, Profile: a.conn.profile, Endpoint: a.conn.endpoint, Prefix: a.scope.prefix, Version: a.version}),
	}
}
