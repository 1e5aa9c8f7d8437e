package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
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
type batchLoop func(context.Context, redeliver.Manifest, *sink) error

func runBatches(ctx context.Context, o options, out io.Writer) error {
	var figures []results.Figure
	for _, name := range []string{"rabbitmq", "kafka"} {
		b, err := starters[name](ctx, o)
		if err != nil {
			return fmt.Errorf("starting %s: %w", name, err)
		}
		var rates [2][]float64
		for i := 0; i < 2*batchRounds && err == nil; i++ {
			var rate float64
			rate, err = b.batchRate(ctx, fmt.Sprint("batches", i), []batchLoop{b.libraryBatches, b.bareBatches}[i%2])
			rates[i%2] = append(rates[i%2], rate)
		}
		b.stop()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		f := results.Compare(name+": batches of 100, 5 ms a call", rates[0], rates[1])
		figures = append(figures, f)
		fmt.Fprintf(out, "%s: %.0f messages/s, bare %.0f, ratio %.2f (load average %s)\n",
			f.Name, f.Value, f.Baseline, f.Ratio, results.LoadAverage())
	}
	if o.output == "" {
		return nil
	}
	return results.Write(o.output, figures)
}

func (b broker) batchRate(ctx context.Context, topic string, loop batchLoop) (float64, error) {
	doc, err := b.create(ctx, topic)
	if err != nil {
		return 0, err
	}
	m, err := redeliver.ParseManifest(doc.Encode())
	if err != nil {
		return 0, err
	}
	p, err := b.openPublisher(ctx, m)
	if err != nil {
		return 0, err
	}
	backlog := slices.Repeat([]redeliver.Outgoing{{Body: make([]byte, 256)}}, batchBacklog)
	if err := errors.Join(p.Publish(ctx, backlog...), p.Close()); err != nil {
		return 0, err
	}
	var s sink
	if err = loop(ctx, m, &s); err == nil && s.written != batchBacklog {
		err = fmt.Errorf("the sink got %d of %d messages", s.written, batchBacklog)
	}
	return batchBacklog / s.end.Sub(s.start).Seconds(), err
}

func (b broker) libraryBatches(ctx context.Context, m redeliver.Manifest, s *sink) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	raw := redeliver.CodecFunc[[]byte](func(m *redeliver.Message) ([]byte, error) { return m.Body, nil })
	write := func(_ context.Context, items []redeliver.Item[[]byte]) ([]redeliver.Outcome, error) {
		if s.write(len(items)) {
			stop()
		}
		return redeliver.AckAll(len(items)), nil
	}
	cfg := quietConfig
	cfg.Batch.Size = batchSize
	c, err := b.open(ctx, m, cfg, redeliver.TypedBatch(raw, write))
	if err != nil {
		return err
	}
	return c.Run(ctx)
}

// bareAMQP returns a baseline loop that uses amqp091-go directly. It prefetches three batches, and sends one ack for
// each.
func bareAMQP(url string) batchLoop {
	return func(ctx context.Context, m redeliver.Manifest, s *sink) error {
		conn, err := amqp091.Dial(url)
		if err != nil {
			return err
		}
		defer conn.Close()
		ch, err := conn.Channel()
		if err == nil {
			err = ch.Qos(3*batchSize, 0, false)
		}
		if err != nil {
			return err
		}
		deliveries, err := ch.ConsumeWithContext(ctx, m.WorkQueue(), "", false, false, false, false, nil)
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
	return func(ctx context.Context, m redeliver.Manifest, s *sink) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(m.Topic()), kgo.ConsumeTopics(m.Topic()))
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
