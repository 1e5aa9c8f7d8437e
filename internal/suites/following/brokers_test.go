package following

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	server := httptest.NewServer(sqsService)
	defer server.Close()
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_SQS", "AWS_ENDPOINT_URL_STS"} {
		_ = os.Setenv(name, server.URL)
	}
	_ = os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	tftest.Main(m)
}

var sqsService = fake.New()

type config struct {
	manifest redeliver.Manifest
	handler  redeliver.Handler
	consumer redeliver.Config
}

type consumer interface {
	redeliver.Runner
	redeliver.HealthReporter
}

// library is the public package of a broker.
type library struct {
	consume func(context.Context, config) (consumer, error)
	publish func(context.Context, config) (redeliver.Publisher, error)
	replay  func(context.Context, config, redeliver.ReplayOptions) error
}

func clients[C any, R consumer](
	consume func(context.Context, C) (R, error), publish func(context.Context, C) (redeliver.Publisher, error),
	replay func(context.Context, C, redeliver.ReplayOptions) (redeliver.ReplayReport, error), own func(config) C,
) library {
	return library{
		func(ctx context.Context, c config) (consumer, error) { return consume(ctx, own(c)) },
		func(ctx context.Context, c config) (redeliver.Publisher, error) { return publish(ctx, own(c)) },
		func(ctx context.Context, c config, o redeliver.ReplayOptions) error {
			_, err := replay(ctx, own(c), o)
			return err
		},
	}
}

func onRabbitMQ(s *service) library {
	b := rmqtest.Shared(s.t)
	vhost := rmqtest.VHost(s.t, b)
	s.Provider = fmt.Sprintf(
		`rabbitmq = { endpoints = [%q], amqp_endpoints = ["amqp://%s"], username = %q, password = %q, vhost = %q }`,
		b.ManagementURL(), b.Address(), b.Username(), b.Password(), vhost)
	s.routingKey, s.topic = "order", `bindings = [{ exchange = "amq.topic", routing_key = "order" }]`
	return clients(rabbitmq.Open, rabbitmq.OpenPublisher, rabbitmq.Replay, func(c config) rabbitmq.Config {
		return rabbitmq.Config{URL: b.AMQPURL(vhost), Manifest: c.manifest, Handler: c.handler, Consumer: c.consumer}
	})
}

func onSQS(s *service) library {
	s.Provider = fmt.Sprintf(`sqs = { endpoint = %q, region = %q, account_id = %q, access_key = "a", secret_key = "b" }`,
		os.Getenv("AWS_ENDPOINT_URL"), fake.Region, fake.Account)
	return clients(sqs.Open, sqs.OpenPublisher, sqs.Replay, func(c config) sqs.Config {
		return sqs.Config{Client: sqsService.Client(), Manifest: c.manifest, Handler: c.handler, Consumer: c.consumer}
	})
}

func onNATS(s *service) library {
	url := natstest.New(s.t, natstest.Options{}).URL()
	s.Provider = fmt.Sprintf("nats = { url = %q }", url)
	return clients(nats.Open, nats.OpenPublisher, nats.Replay, func(c config) nats.Config {
		return nats.Config{URL: url, Manifest: c.manifest, Handler: c.handler, Consumer: c.consumer}
	})
}

func onRedis(s *service) library {
	url := redistest.New(s.t, redistest.Options{}).URL()
	s.Provider = fmt.Sprintf("redis = { url = %q }", url)
	return clients(redis.Open, redis.OpenPublisher, redis.Replay, func(c config) redis.Config {
		return redis.Config{URL: url, Manifest: c.manifest, Handler: c.handler, Consumer: c.consumer}
	})
}

func onKafka(s *service) library {
	cluster := kafkatest.Shared(s.t)
	s.name, s.topic = kafkatest.Name(s.t), "partitions = 2"
	s.Provider = fmt.Sprintf("kafka = { brokers = %q }", cluster.Address())
	return clients(kafka.Open, kafka.OpenPublisher, kafka.Replay, func(c config) kafka.Config {
		return kafka.Config{Brokers: cluster.Config().Brokers, Manifest: c.manifest, Handler: c.handler, Consumer: c.consumer}
	})
}
