package main

import (
	"context"
	"time"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	wmamqp "github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	wmkafka "github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	wmnats "github.com/ThreeDotsLabs/watermill-nats/v2/pkg/nats"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/hibiken/asynq"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func watermillLog() watermill.LoggerAdapter { return watermill.NewStdLogger(false, false) }

func (r run) handleMessage(m *message.Message) ([]*message.Message, error) {
	return nil, r.try(m.Payload)
}

// withRetries waits for a retry in Watermill's middleware. It is for subscribers that cannot nack with a delay.
func (r run) withRetries() message.HandlerFunc {
	retry := middleware.Retry{
		MaxRetries: topology.DefaultMaxRetries, InitialInterval: r.RetryDelay, MaxInterval: r.RetryDelay, Multiplier: 1,
	}
	return retry.Middleware(r.handleMessage)
}

// subscribe starts workers on one subscription of Watermill, which lasts until the subscriber is closed.
func subscribe(
	ctx context.Context, s message.Subscriber, topic string, workers int, handler message.HandlerFunc,
) error {
	messages, err := s.Subscribe(context.WithoutCancel(ctx), topic)
	if err != nil {
		return err
	}

	for range workers {
		go func() {
			for m := range messages {
				if _, err := handler(m); err != nil {
					m.Nack()
					continue
				}
				m.Ack()
			}
		}()
	}
	return nil
}

// watermillAMQP has a subscription for each worker, because a subscription delivers one message at a time.
func (r run) watermillAMQP(ctx context.Context) error {
	cfg := wmamqp.NewDurableQueueConfig(r.URL)
	cfg.Consume.Qos.PrefetchCount = r.Window / r.Workers
	cfg.Marshaler = bodyMarshaler{}
	cfg.TopologyBuilder = &existingQueue{}

	subscriber, err := wmamqp.NewSubscriber(cfg, watermillLog())
	if err != nil {
		return err
	}

	// Subscribing takes several round trips. One after another, they would outlast the warm-up.
	for range r.Workers {
		go func() { child.Check(subscribe(ctx, subscriber, r.topic.WorkQueue.Name, 1, r.withRetries())) }()
	}

	<-ctx.Done()
	return subscriber.Close()
}

// existingQueue declares nothing.
type existingQueue struct{ wmamqp.DefaultTopologyBuilder }

func (*existingQueue) BuildTopology(
	*amqp091.Channel, wmamqp.BuildTopologyParams, wmamqp.Config, watermill.LoggerAdapter,
) error {
	return nil
}

// bodyMarshaler ignores headers. Watermill's default refuses a number, such as our publisher's timestamp.
type bodyMarshaler struct{ wmamqp.DefaultMarshaler }

func (bodyMarshaler) Unmarshal(d amqp091.Delivery) (*message.Message, error) {
	return message.NewMessage(d.MessageId, d.Body), nil
}

// watermillNATS replaces the topic's consumer with a push consumer. Its acks are not confirmed.
func (r run) watermillNATS(ctx context.Context) error {
	const name = "watermill"
	q := r.topic.WorkQueue.JetStream

	js, err := r.dialNATS()
	if err != nil {
		return err
	}

	// The new instance of a deploy shares the old one's consumer.
	createsConsumer := r.Role != child.NewInstance

	// The window opens after the last subscription, or the first would get all of it.
	cfg := jetstream.ConsumerConfig{
		Durable: name, DeliverGroup: name, DeliverSubject: nats.NewInbox(),
		AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1,
		AckWait: r.RetryDelay, // a wide window must not time out in the client's buffer
	}
	if createsConsumer {
		if err := js.DeleteConsumer(ctx, q.Stream, q.Consumer); err != nil {
			return err
		}
		if _, err := js.CreatePushConsumer(ctx, q.Stream, cfg); err != nil {
			return err
		}
	}

	subscriber, err := wmnats.NewSubscriberWithNatsConn(js.Conn(), wmnats.SubscriberSubscriptionConfig{
		QueueGroupPrefix: name, SubscribersCount: r.Workers, NakDelay: wmnats.NewStaticDelay(r.RetryDelay),
		JetStream: wmnats.JetStreamConfig{
			DurablePrefix: name, AckAsync: true,
			SubscribeOptions: []nats.SubOpt{nats.Bind(q.Stream, name), nats.ManualAck()},
		},
	}, watermillLog())
	if err != nil {
		return err
	}
	if err := subscribe(ctx, subscriber, q.Subjects[0], r.Workers, r.handleMessage); err != nil {
		return err
	}

	if createsConsumer {
		// The server counts a delayed message as pending.
		cfg.MaxAckPending = r.Window + r.Failing
		if _, err := js.UpdatePushConsumer(ctx, q.Stream, cfg); err != nil {
			return err
		}
	}

	<-ctx.Done()

	// Close only starts to drain the connection, which still has acks to send.
	closed := js.Conn().StatusChanged(nats.CLOSED)
	if err := subscriber.Close(); err != nil {
		return err
	}
	<-closed
	return nil
}

// watermillKafka handles one record of each partition at a time, and has no setting for more.
func (r run) watermillKafka(ctx context.Context) error {
	q := r.topic.WorkQueue.Kafka

	cfg := wmkafka.DefaultSaramaSubscriberConfig()
	cfg.Version = sarama.V4_0_0_0 // Watermill's default is 1.0
	cfg.Net.Proxy.Enable = true
	cfg.Net.Proxy.Dialer = r.Job

	subscriber, err := wmkafka.NewSubscriber(wmkafka.SubscriberConfig{
		Brokers: []string{r.URL}, ConsumerGroup: q.Group, Unmarshaler: wmkafka.DefaultMarshaler{},
		OverwriteSaramaConfig: cfg,
	}, watermillLog())
	if err != nil {
		return err
	}
	if err := subscribe(ctx, subscriber, q.Topic, r.Workers, r.withRetries()); err != nil {
		return err
	}

	<-ctx.Done()
	return subscriber.Close()
}

// asynq has no window: it dequeues one task whenever a worker is free.
func (r run) asynq(ctx context.Context) error {
	options, err := redis.ParseURL(r.URL)
	if err != nil {
		return err
	}

	server := asynq.NewServerFromRedisClient(redis.NewClient(options), asynq.Config{
		Concurrency:    r.Workers,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return r.RetryDelay },
	})
	err = server.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		return r.try(task.Payload())
	}))
	if err != nil {
		return err
	}

	<-ctx.Done()
	server.Shutdown()
	return nil
}
