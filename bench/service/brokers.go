package main

import (
	"context"
	"log/slog"
	"maps"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// broker is a private server.
type broker struct {
	stop func()
	// create creates a topic and its dead-letter queue, as the provider would.
	create        func(ctx context.Context, topic string) (topology.Manifest, error)
	open          func(context.Context, redeliver.Manifest, redeliver.Config, redeliver.Handler) (redeliver.Runner, error)
	openPublisher func(context.Context, redeliver.Manifest) (redeliver.Publisher, error)
	// bareBatches is nil unless batches are measured on this broker.
	bareBatches batchLoop
}

var starters = map[string]func(context.Context, options) (broker, error){
	"rabbitmq": startRabbitMQ, "sqs": startSQS, "nats": startNATS, "redis": startRedis, "kafka": startKafka,
}

var retryPolicy = topology.RetryPolicy{
	Strategy: topology.InPlace, MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{2 * time.Second},
	Jitter: topology.DefaultJitter,
}

// quietConfig is the default configuration without a log.
var quietConfig = redeliver.Config{Logger: slog.New(slog.DiscardHandler)}

func startRabbitMQ(ctx context.Context, o options) (broker, error) {
	s, err := rmqtest.Start(ctx, rmqtest.Options{Version: o.rabbitMQ, DefaultStatistics: true})
	if err != nil {
		return broker{}, err
	}
	url := s.AMQPURL(rmqtopology.DefaultVHost)
	return broker{
		stop:        func() { _ = s.Stop() },
		bareBatches: bareAMQP(url),
		create: func(_ context.Context, topic string) (topology.Manifest, error) {
			spec := rmqtopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
			spec.Topic = topic
			if err := declare(url, spec); err != nil {
				return topology.Manifest{}, err
			}
			return spec.Manifest()
		},
		open: func(ctx context.Context, m redeliver.Manifest, c redeliver.Config, h redeliver.Handler,
		) (redeliver.Runner, error) {
			return rabbitmq.Open(ctx, rabbitmq.Config{URL: url, Manifest: m, Handler: h, Consumer: c})
		},
		openPublisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return rabbitmq.OpenPublisher(ctx, rabbitmq.Config{URL: url, Manifest: m})
		},
	}, nil
}

func declare(url string, spec rmqtopology.Spec) error {
	objects, err := spec.Build()
	if err != nil {
		return err
	}
	conn, err := amqp091.Dial(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	for _, e := range objects.Exchanges {
		if err := ch.ExchangeDeclare(e.Name, e.Type, true, false, false, false, nil); err != nil {
			return err
		}
	}
	for _, q := range objects.Queues {
		if _, err := ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments)); err != nil {
			return err
		}
	}
	for _, b := range objects.Bindings {
		if err := ch.QueueBind(b.Destination, b.RoutingKey, b.Source, false, amqp091.Table(b.Arguments)); err != nil {
			return err
		}
	}
	return nil
}

func startSQS(ctx context.Context, _ options) (broker, error) {
	if err := sqstest.Install(ctx); err != nil {
		return broker{}, err
	}
	s, err := sqstest.Start(ctx, sqstest.FauxQS)
	if err != nil {
		return broker{}, err
	}
	emulator := s.Config() // a loopback endpoint and static keys: the SDK reads no environment or profile
	return broker{
		stop: func() { _ = s.Stop() },
		create: func(ctx context.Context, topic string) (topology.Manifest, error) {
			spec := sqstopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq", Endpoint: s.Endpoint()}
			spec.Topic, spec.Region, spec.Account = topic, s.Region(), s.Account()
			if err := createQueues(ctx, awssqs.NewFromConfig(emulator), spec); err != nil {
				return topology.Manifest{}, err
			}
			return spec.Manifest()
		},
		open: func(ctx context.Context, m redeliver.Manifest, c redeliver.Config, h redeliver.Handler,
		) (redeliver.Runner, error) {
			return sqs.Open(ctx, sqs.Config{AWS: &emulator, Manifest: m, Handler: h, Consumer: c})
		},
		openPublisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return sqs.OpenPublisher(ctx, sqs.Config{AWS: &emulator, Manifest: m})
		},
	}, nil
}

func createQueues(ctx context.Context, client *awssqs.Client, spec sqstopology.Spec) error {
	attributes, err := spec.Attributes()
	if err != nil {
		return err
	}
	maps.DeleteFunc(attributes, func(_, value string) bool { return value == "" })
	if _, err := client.CreateQueue(ctx, &awssqs.CreateQueueInput{QueueName: &spec.DeadLetterQueue}); err != nil {
		return err
	}
	_, err = client.CreateQueue(ctx, &awssqs.CreateQueueInput{QueueName: &spec.Topic, Attributes: attributes})
	return err
}

func startNATS(ctx context.Context, _ options) (broker, error) {
	s, err := natstest.Start(ctx, natstest.Options{})
	if err != nil {
		return broker{}, err
	}
	return broker{
		stop: s.Close,
		create: func(ctx context.Context, topic string) (topology.Manifest, error) {
			spec := natstopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
			spec.Topic = topic
			return s.Apply(ctx, spec)
		},
		open: func(ctx context.Context, m redeliver.Manifest, c redeliver.Config, h redeliver.Handler,
		) (redeliver.Runner, error) {
			return nats.Open(ctx, nats.Config{URL: s.URL(), Manifest: m, Handler: h, Consumer: c})
		},
		openPublisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return nats.OpenPublisher(ctx, nats.Config{URL: s.URL(), Manifest: m})
		},
	}, nil
}

func startRedis(ctx context.Context, _ options) (broker, error) {
	s, err := redistest.Start(ctx, redistest.Options{})
	if err != nil {
		return broker{}, err
	}
	return broker{
		stop: s.Close,
		create: func(ctx context.Context, topic string) (topology.Manifest, error) {
			spec := redistopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
			spec.Topic = topic
			return s.Apply(ctx, spec)
		},
		open: func(ctx context.Context, m redeliver.Manifest, c redeliver.Config, h redeliver.Handler,
		) (redeliver.Runner, error) {
			return redis.Open(ctx, redis.Config{URL: s.URL(), Manifest: m, Handler: h, Consumer: c})
		},
		openPublisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return redis.OpenPublisher(ctx, redis.Config{URL: s.URL(), Manifest: m})
		},
	}, nil
}

func startKafka(ctx context.Context, _ options) (broker, error) {
	s, err := kafkatest.StartShared(ctx, 1)
	if err != nil {
		return broker{}, err
	}
	return broker{
		stop:        s.Close,
		bareBatches: bareKafka(s.Config().Brokers),
		create: func(ctx context.Context, topic string) (topology.Manifest, error) {
			spec := kafkatopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
			spec.Topic = topic
			return s.Apply(ctx, spec)
		},
		open: func(ctx context.Context, m redeliver.Manifest, c redeliver.Config, h redeliver.Handler,
		) (redeliver.Runner, error) {
			return kafka.Open(ctx, kafka.Config{Brokers: s.Config().Brokers, Manifest: m, Handler: h, Consumer: c})
		},
		openPublisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return kafka.OpenPublisher(ctx, kafka.Config{Brokers: s.Config().Brokers, Manifest: m})
		},
	}, nil
}
