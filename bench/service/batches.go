package main

import (
	"context"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	batchSize, batchBacklog, batchRounds = 100, 20_000, 5
	sinkTime                             = 5 * time.Millisecond
)

// sink simulates a destination, such as a database, that accepts one batch at a time.
type sink struct {
	start, end time.Time
	written    int
}

// write simulates writing n messages, and reports whether the whole backlog is written.
func (s *sink) write(n int) bool {
	if s.written == 0 {
		s.start = time.Now()
	}
	time.Sleep(sinkTime)
	s.written, s.end = s.written+n, time.Now()
	return s.written >= batchBacklog
}

// batchLoop writes a topic's backlog to a sink.
type batchLoop func(context.Context, topics.Topic, *sink) error

func measureBatches(ctx context.Context, o options) (r harness.Report, _ error) {
	r.Setting = fmt.Sprintf("runs of %d messages", batchBacklog)
	for _, name := range []string{"rabbitmq", "kafka"} {
		b, err := starters[name](ctx, o)
		if err != nil {
			return r, fmt.Errorf("starting %s: %w", name, err)
		}
		figures, err := harness.CompareRates(ctx, harness.Options{Runs: batchRounds}, harness.Pair{
			Name: name + ": batches of 100, 5 ms a call", Ours: b.rate(libraryBatches), Baseline: b.rate(b.bareBatches),
		})
		b.stop()
		if err != nil {
			return r, err
		}
		r.Figures = append(r.Figures, figures...)
	}
	return r, nil
}

// rate returns a run of a loop on a new topic.
func (b broker) rate(loop batchLoop) harness.Rate {
	return func(ctx context.Context) (float64, error) {
		t, err := b.create(ctx, fmt.Sprint("batches", time.Now().UnixNano()))
		if err == nil {
			err = t.Fill(ctx, batchBacklog)
		}
		if err != nil {
			return 0, err
		}
		var s sink
		if err = loop(ctx, t, &s); err == nil && s.written != batchBacklog {
			err = fmt.Errorf("the sink got %d of %d messages", s.written, batchBacklog)
		}
		return batchBacklog / s.end.Sub(s.start).Seconds(), err
	}
}

func libraryBatches(ctx context.Context, t topics.Topic, s *sink) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	raw := redeliver.CodecFunc[[]byte](func(m *redeliver.Message) ([]byte, error) { return m.Body, nil })
	write := func(_ context.Context, items []redeliver.Item[[]byte]) ([]redeliver.Outcome, error) {
		if s.write(len(items)) {
			stop()
		}
		return redeliver.AckAll(len(items)), nil
	}
	cfg := topics.Quiet()
	cfg.Batch.Size = batchSize
	return t.Consume(ctx, cfg, redeliver.TypedBatch(raw, write))
}

// bareAMQP returns a baseline loop that uses amqp091-go directly. It prefetches three batches, and sends one ack for
// each.
func bareAMQP(url string) batchLoop {
	return func(ctx context.Context, t topics.Topic, s *sink) error {
		conn, err := amqp091.Dial(url)
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		_, deliveries, err := rabbit.Consume(conn, t.Doc.WorkQueue.Name, 3*batchSize)
		if err != nil {
			return err
		}
		for d := range deliveries {
			if d.DeliveryTag%batchSize != 0 {
				continue
			}
			done := s.write(batchSize)
			if err := d.Ack(true); done || err != nil {
				return err
			}
		}
		return ctx.Err()
	}
}

// bareKafka returns a baseline loop that uses franz-go directly, and commits in the background.
func bareKafka(brokers []string) batchLoop {
	return func(ctx context.Context, t topics.Topic, s *sink) error {
		name := t.Manifest.Topic()
		client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name))
		if err != nil {
			return err
		}
		defer client.Close()
		for {
			fetches := client.PollRecords(ctx, batchSize)
			if err := fetches.Err(); err != nil || s.write(fetches.NumRecords()) {
				return err
			}
		}
	}
}
