package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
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
)

// broker is a private server.
type broker struct {
	stop    func()
	address string
	// env lets the command reach the server.
	env []string
	// create creates a topic and its dead-letter queue.
	create func(ctx context.Context, topic string) (topics.Topic, error)
	// bareBatches is nil unless batches are measured on this broker.
	bareBatches batchLoop
	// memoryCases is nil if one backlog is enough.
	memoryCases []memoryCase
	// fillBatches creates a topic with a full batch in each partition. It is nil except on Kafka.
	fillBatches func(ctx context.Context, topic string, n int) (topology.Manifest, error)
}

var starters = map[string]func(context.Context, options) (broker, error){
	"rabbitmq": startRabbitMQ, "sqs": startSQS, "nats": startNATS, "redis": startRedis, "kafka": startKafka,
}

func startBroker(ctx context.Context, name string, o options) (broker, error) {
	start, known := starters[name]
	if !known {
		return broker{}, fmt.Errorf("broker %q is not known: use any of %s", name, allBrokers())
	}

	b, err := start(ctx, o)
	if err != nil {
		return b, fmt.Errorf("starting %s: %w", name, err)
	}
	return b, nil
}

var retryPolicy = topology.RetryPolicy{
	Strategy: topology.InPlace, MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{2 * time.Second},
	Jitter: topology.DefaultJitter,
}

func startRabbitMQ(ctx context.Context, o options) (broker, error) {
	s, err := rmqtest.Start(ctx, rmqtest.Options{Version: o.rabbitMQ, DefaultStatistics: true})
	if err != nil {
		return broker{}, err
	}
	url := s.AMQPURL(rmqtopology.DefaultVHost)
	create := func(_ context.Context, topic string) (topics.Topic, error) {
		spec := rmqtopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
		spec.Topic = topic
		return topics.RabbitMQ(url, spec)
	}
	return broker{
		stop: func() { _ = s.Stop() }, address: url, create: create, bareBatches: bareAMQP(url),
		env: []string{"AMQP_URL=" + url},
	}, nil
}

func startSQS(ctx context.Context, _ options) (broker, error) {
	if err := sqstest.Install(ctx); err != nil {
		return broker{}, err
	}
	s, err := sqstest.Start(ctx, sqstest.FauxQS)
	if err != nil {
		return broker{}, err
	}
	create := func(ctx context.Context, topic string) (topics.Topic, error) {
		spec := sqstopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
		spec.Topic = topic
		return topics.SQS(ctx, s, spec)
	}
	env := []string{
		"AWS_ENDPOINT_URL=" + s.Endpoint(), "AWS_ENDPOINT_URL_STS=" + s.Endpoint(), "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
	}
	return broker{stop: func() { _ = s.Stop() }, address: s.Endpoint(), env: env, create: create}, nil
}

func startNATS(ctx context.Context, _ options) (broker, error) {
	s, err := natstest.Start(ctx, natstest.Options{})
	if err != nil {
		return broker{}, err
	}
	create := func(ctx context.Context, topic string) (topics.Topic, error) {
		spec := natstopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
		spec.Topic = topic
		return topics.NATS(ctx, s, spec)
	}
	return broker{stop: s.Close, address: s.URL(), env: []string{"REDELIVER_NATS_URL=" + s.URL()}, create: create}, nil
}

func startRedis(ctx context.Context, o options) (broker, error) {
	var settings redistest.Options
	if o.isOutage {
		// A server that rewrites its append-only file is too slow to fill a consumer within the outage.
		settings.Args = []string{"--appendonly", "no"}
	}

	s, err := redistest.Start(ctx, settings)
	if err != nil {
		return broker{}, err
	}
	create := func(ctx context.Context, topic string) (topics.Topic, error) {
		spec := redistopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
		spec.Topic = topic
		return topics.Redis(ctx, s, spec)
	}
	return broker{stop: s.Close, address: s.URL(), env: []string{"REDELIVER_REDIS_URL=" + s.URL()}, create: create}, nil
}

func startKafka(ctx context.Context, _ options) (broker, error) {
	s, err := kafkatest.StartShared(ctx, 1)
	if err != nil {
		return broker{}, err
	}
	create := func(ctx context.Context, topic string) (topics.Topic, error) {
		spec := kafkatopology.Spec{Retry: retryPolicy, DeadLetterQueue: topic + "-dlq"}
		spec.Topic = topic
		return topics.Kafka(ctx, s, spec)
	}
	return broker{
		stop: s.Close, address: s.Address(), create: create, bareBatches: bareKafka(s.Config().Brokers),
		memoryCases: kafkaMemoryCases(s), env: []string{"REDELIVER_KAFKA_BROKERS=" + s.Address()},
		fillBatches: kafkaBacklog{cluster: s, partitions: batchPartitions, codec: "none"}.prepare,
	}, nil
}
