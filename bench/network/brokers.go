package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// broker is a private server.
type broker interface {
	// fill provides a job's backlog under a new name.
	fill(ctx context.Context, name string, job child.Job) (backlog, error)
	Close()
}

func retryPolicy(job child.Job) topology.RetryPolicy {
	return topology.RetryPolicy{
		Strategy: topology.InPlace, MaxRetries: topology.DefaultMaxRetries, Jitter: topology.DefaultJitter,
		Delays: []time.Duration{cmp.Or(job.RetryDelay, 2*time.Second)},
	}
}

func (o *options) start(ctx context.Context, name string) (broker, error) {
	switch name {
	case "rabbitmq":
		s, err := rmqtest.Start(ctx, rmqtest.Options{Version: o.rabbitMQ, DefaultStatistics: true})
		if err != nil {
			return nil, err
		}
		return rabbitBroker{url: s.AMQPURL(rmqtopology.DefaultVHost), stop: s.Stop}, nil
	case "nats":
		s, err := natstest.Start(ctx, natstest.Options{})
		return natsBroker{s}, err
	case "redis":
		// Rewriting an append-only file would slow down single runs.
		s, err := redistest.Start(ctx, redistest.Options{Args: []string{"--appendonly", "no"}})
		return redisBroker{s}, err
	case "kafka":
		s, err := kafkatest.StartShared(ctx, 1)
		return kafkaBroker{s, make(map[string]bool)}, err
	case "sqs":
		return sqsBroker{}, nil
	default:
		return nil, harness.UsageError("the broker is not known: use any of " + allBrokers)
	}
}

type rabbitBroker struct {
	url  string
	stop func() error
}

func (b rabbitBroker) Close() { _ = b.stop() }

func (b rabbitBroker) fill(ctx context.Context, name string, job child.Job) (backlog, error) {
	spec := rmqtopology.Spec{Retry: retryPolicy(job), DeadLetterQueue: name + "-dlq"}
	spec.Topic = name
	t, err := topics.RabbitMQ(b.url, spec)
	if err != nil {
		return backlog{}, err
	}

	remove := func() error {
		ch, closeConn, err := rabbit.Dial(b.url)
		if err != nil {
			return err
		}
		defer closeConn()

		_, err = ch.QueueDelete(t.Doc.WorkQueue.Name, false, false, false)
		return err
	}

	queue := backlog{manifest: t.Doc, url: b.url, remove: remove}
	queue.connect = connectWith(job, t.OpenPublisher, noKey)
	queue.countConsumers = func() (int, error) { return b.countConsumers(t.Doc.WorkQueue.Name) }
	return queue, publish(ctx, job, t.OpenPublisher)
}

func (b rabbitBroker) countConsumers(queue string) (int, error) {
	ch, closeConn, err := rabbit.Dial(b.url)
	if err != nil {
		return 0, err
	}
	defer closeConn()

	state, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	return state.Consumers, err
}

type natsBroker struct{ *natstest.Server }

func (b natsBroker) fill(ctx context.Context, name string, job child.Job) (backlog, error) {
	spec := natstopology.Spec{Retry: retryPolicy(job), DeadLetterQueue: name + "-dlq"}
	spec.Topic = name
	t, err := topics.NATS(ctx, b.Server, spec)
	if err != nil {
		return backlog{}, err
	}

	remove := func() error {
		conn, err := nats.Connect(b.URL())
		if err != nil {
			return err
		}
		defer conn.Close()

		js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
		if err != nil {
			return err
		}
		return js.DeleteStream(ctx, t.Doc.WorkQueue.JetStream.Stream)
	}

	queue := backlog{manifest: t.Doc, url: b.URL(), remove: remove}
	queue.connect = connectWith(job, t.OpenPublisher, noKey)
	return queue, publish(ctx, job, t.OpenPublisher)
}

type redisBroker struct{ *redistest.Server }

func (b redisBroker) fill(ctx context.Context, name string, job child.Job) (backlog, error) {
	spec := redistopology.Spec{Retry: retryPolicy(job), DeadLetterQueue: name + "-dlq"}
	spec.Topic = name
	t, err := topics.Redis(ctx, b.Server, spec)
	if err != nil {
		return backlog{}, err
	}

	remove := func() error {
		client := b.Client()
		defer client.Close()
		return client.FlushDB(ctx).Err()
	}
	queue := backlog{manifest: t.Doc, url: b.URL(), remove: remove}

	if job.IsPeer {
		queue.connect = func(context.Context) (sender, error) { return b.taskSender(job), nil }
		return queue, b.enqueueTasks(ctx, job)
	}

	queue.connect = connectWith(job, t.OpenPublisher, noKey)
	return queue, publish(ctx, job, t.OpenPublisher)
}

// taskSender uses asynq's client, because asynq has its own format and reads no stream.
func (b redisBroker) taskSender(job child.Job) sender {
	client := b.Client()
	producer := asynq.NewClientFromRedisClient(client)

	send := func(ctx context.Context, number int) error {
		_, err := producer.EnqueueContext(ctx, asynq.NewTask("bench", bodyOf(number, job.BodySize)))
		return err
	}
	return sender{send: send, close: func() { _ = client.Close() }}
}

func (b redisBroker) enqueueTasks(ctx context.Context, job child.Job) error {
	tasks := b.taskSender(job)
	defer tasks.close()

	var group errgroup.Group
	group.SetLimit(16)
	for _, number := range numbersOf(job) {
		group.Go(func() error { return tasks.send(ctx, number) })
	}
	return group.Wait()
}

// kafkaBroker writes each kind of healthy backlog once. Each run reads it in a new group.
type kafkaBroker struct {
	*kafkatest.Cluster
	isFilled map[string]bool
}

func (b kafkaBroker) fill(ctx context.Context, group string, job child.Job) (backlog, error) {
	if job.RetryDelay > 0 {
		return b.fillManaged(ctx, group, job)
	}

	topic := fmt.Sprintf("backlog-%d-%d", job.Messages, job.BodySize)
	if !b.isFilled[topic] {
		if err := b.AddTopic(ctx, topic, kafkatopology.DefaultPartitions, nil); err != nil {
			return backlog{}, err
		}
	}

	spec := kafkatopology.Spec{Retry: retryPolicy(job), Existing: true}
	spec.Topic = topic
	spec.ConsumerGroup = group
	spec.DeadLetterQueue = spec.FailureTopic(topology.RoleDeadLetter)
	t, err := topics.Kafka(ctx, b.Cluster, spec)
	if err != nil {
		return backlog{}, err
	}

	if !b.isFilled[topic] {
		// Distinct keys fill the partitions evenly.
		if err := publishWithKeys(ctx, job, t.OpenPublisher, strconv.Itoa); err != nil {
			return backlog{}, err
		}
		b.isFilled[topic] = true
	}

	keep := func() error { return nil }
	return backlog{manifest: t.Doc, url: b.Address(), remove: keep}, b.rewind(ctx, t.Doc.WorkQueue.Kafka)
}

// fillManaged creates a default topic for one run. Its retention decides whether a waiting retry keeps its body.
func (b kafkaBroker) fillManaged(ctx context.Context, name string, job child.Job) (backlog, error) {
	spec := kafkatopology.Spec{Retry: retryPolicy(job), DeadLetterQueue: name + "-dlq"}
	spec.Topic = name
	t, err := topics.Kafka(ctx, b.Cluster, spec)
	if err != nil {
		return backlog{}, err
	}

	if err := publishWithKeys(ctx, job, t.OpenPublisher, strconv.Itoa); err != nil {
		return backlog{}, err
	}

	keep := func() error { return nil }
	queue := backlog{manifest: t.Doc, url: b.Address(), remove: keep}
	queue.connect = connectWith(job, t.OpenPublisher, strconv.Itoa)
	return queue, b.rewind(ctx, t.Doc.WorkQueue.Kafka)
}

func (b kafkaBroker) rewind(ctx context.Context, q *topology.KafkaQueue) error {
	client, err := b.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()

	var offsets kadm.Offsets
	for partition := range int32(kafkatopology.DefaultPartitions) {
		offsets.AddOffset(q.Topic, partition, 0, -1)
	}
	return kadm.NewClient(client).CommitAllOffsets(ctx, q.Group, offsets)
}
