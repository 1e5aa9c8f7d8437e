package interop_test

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// broker is one test's share of a broker.
type broker struct {
	// topic is a name that no other test has. The configuration gets it as local.topic.
	topic, url string
	// env connects Terraform, the command and the program. provider is the body of the provider block.
	env      []string
	provider string

	consumer  func(context.Context, redeliver.Manifest, redeliver.Handler) (redeliver.Runner, error)
	publisher func(context.Context, redeliver.Manifest) (redeliver.Publisher, error)
	// unsettled counts a topic's messages that a new consumer would get. It is nil if consumers settle in order.
	unsettled func(redeliver.Manifest) int64
}

func onRabbitMQ(t *testing.T) broker {
	t.Helper()
	node := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, node)
	url := node.AMQPURL(vhost)
	return broker{
		topic: "orders", url: url,
		env: []string{
			"REDELIVER_RABBITMQ_ENDPOINTS=" + node.ManagementURL(), "REDELIVER_RABBITMQ_VHOST=" + vhost,
			"REDELIVER_RABBITMQ_USERNAME=" + node.Username(), "REDELIVER_RABBITMQ_PASSWORD=" + node.Password(),
			"REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://" + node.Address(),
		},
		consumer: func(ctx context.Context, m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
			return rabbitmq.Open(ctx, rabbitmq.Config{URL: url, Manifest: m, Handler: h})
		},
		publisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return rabbitmq.OpenPublisher(ctx, rabbitmq.Config{URL: url, Manifest: m})
		},
	}
}

func onKafka(t *testing.T) broker {
	t.Helper()
	cluster := kafkatest.Shared(t)
	_, admin := cluster.Admin(t)
	servers := cluster.Config().Brokers
	url := strings.Join(servers, ",")
	return broker{
		topic: cluster.Name(t), url: url, env: []string{"REDELIVER_KAFKA_BROKERS=" + url},
		consumer: func(ctx context.Context, m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
			return kafka.Open(ctx, kafka.Config{Brokers: servers, Manifest: m, Handler: h})
		},
		publisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return kafka.OpenPublisher(ctx, kafka.Config{Brokers: servers, Manifest: m})
		},
		unsettled: func(m redeliver.Manifest) (n int64) {
			queues := []*topology.KafkaQueue{topology.ManifestOf(m).WorkQueue.Kafka}
			for _, hold := range topology.ManifestOf(m).HoldQueues {
				queues = append(queues, hold.Kafka)
			}
			for _, q := range queues {
				ends, err := admin.ListEndOffsets(t.Context(), q.Topic)
				testkit.Must(t, err)
				commits, err := admin.FetchOffsets(t.Context(), q.Group)
				testkit.Must(t, err)
				ends.Each(func(end kadm.ListedOffset) {
					commit, _ := commits.Lookup(end.Topic, end.Partition)
					n += end.Offset - max(commit.At, 0)
				})
			}
			return n
		},
	}
}

func onNATS(t *testing.T) broker {
	t.Helper()
	url := natstest.New(t, natstest.Options{}).URL()
	return broker{
		topic: "orders", url: url, env: []string{"REDELIVER_NATS_URL=" + url},
		consumer: func(ctx context.Context, m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
			return nats.Open(ctx, nats.Config{URL: url, Manifest: m, Handler: h})
		},
		publisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return nats.OpenPublisher(ctx, nats.Config{URL: url, Manifest: m})
		},
	}
}

func onRedis(t *testing.T) broker {
	t.Helper()
	url := redistest.New(t, redistest.Options{}).URL()
	return broker{
		topic: "orders", url: url, env: []string{"REDELIVER_REDIS_URL=" + url},
		consumer: func(ctx context.Context, m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
			return redis.Open(ctx, redis.Config{URL: url, Manifest: m, Handler: h})
		},
		publisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return redis.OpenPublisher(ctx, redis.Config{URL: url, Manifest: m})
		},
	}
}

func onSQS(t *testing.T) broker {
	t.Helper()
	service := sqstest.Faux(t)
	key, secret := service.Credentials()
	url := service.Endpoint()
	return broker{
		topic: sqstest.UniqueName(t), url: url, provider: `sqs = { account_id = "` + service.Account() + `" }`,
		env: []string{
			"AWS_ACCESS_KEY_ID=" + key, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_REGION=" + service.Region(),
			"AWS_ENDPOINT_URL=" + url, "AWS_ENDPOINT_URL_SQS=" + url, "AWS_ENDPOINT_URL_STS=" + url,
		},
		consumer: func(ctx context.Context, m redeliver.Manifest, h redeliver.Handler) (redeliver.Runner, error) {
			return sqs.Open(ctx, sqs.Config{Client: service.Client(t), Manifest: m, Handler: h})
		},
		publisher: func(ctx context.Context, m redeliver.Manifest) (redeliver.Publisher, error) {
			return sqs.OpenPublisher(ctx, sqs.Config{Client: service.Client(t), Manifest: m})
		},
	}
}
