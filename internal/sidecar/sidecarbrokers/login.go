package sidecarbrokers

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/natstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/redistransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/rmqtransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func loginRabbitMQ(m topology.Manifest, cfg amqp.Config) sidecar.Login {
	settings := rmqtransport.Config{
		URL: cfg.URL, Addresses: cfg.Addresses, TLS: cfg.TLS, Credentials: cfg.Credentials, Name: "redeliver:" + m.Topic,
		Topic: m.Topic, VHost: m.VHost, Queue: m.WorkQueue.Name,
	}
	return func(ctx context.Context) error {
		broker, err := rmqtransport.NewBroker(settings)
		if err != nil {
			return err
		}
		conn, err := broker.Dial(ctx, "login")
		if err == nil {
			_ = conn.Close(ctx)
		}
		return err
	}
}

// loginSQS makes the requests with which a consumer checks its permissions, because SQS has no connections.
func loginSQS(cfg sqs.Config) sidecar.Login {
	m := topology.ManifestOf(cfg.Manifest)
	return func(ctx context.Context) error {
		client, err := sqstransport.NewClient(ctx, m, sqstransport.ClientConfig{AWS: cfg.AWS, Region: cfg.Region, Endpoint: cfg.Endpoint})
		if err != nil {
			return err
		}
		defer client.CloseIdle()
		settings := sqstransport.Config{Client: client.Client, Topic: m.Topic, Queue: m.WorkQueue}
		return sqstransport.NewBroker(settings).CheckSettling(ctx)
	}
}

func loginNATS(m topology.Manifest, settings natsapi.Config) sidecar.Login {
	return func(ctx context.Context) error {
		conn, err := natsapi.Dial(ctx, settings)
		if err != nil {
			return natstransport.Config{Manifest: m, Connection: settings}.BindError(m.WorkQueue, err)
		}
		conn.Close()
		return nil
	}
}

func loginRedis(m topology.Manifest, settings redisapi.Config) sidecar.Login {
	return func(ctx context.Context) error {
		conn, err := redisapi.Dial(ctx, settings)
		if err != nil {
			return redistransport.Config{Manifest: m, Connection: settings}.BindError(m.WorkQueue, err)
		}
		_ = conn.Close()
		return nil
	}
}

func loginKafka(m topology.Manifest, settings kafkaapi.Config) sidecar.Login {
	return func(ctx context.Context) error {
		client, err := kafkaapi.Dial(ctx, settings)
		if err != nil {
			return kafkatransport.Config{Manifest: m, Connection: settings}.BindError(m.WorkQueue.Kafka.Topic, err)
		}
		client.Close()
		return nil
	}
}
