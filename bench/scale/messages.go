//go:build linux

package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// measureMessages measures the commands for one long dead-letter queue.
func (s *site) measureMessages(ctx context.Context, o harness.Options) ([]harness.Figure, error) {
	spec := s.spec("orders")
	manifest, err := s.writeManifest(spec)
	if err != nil {
		return nil, err
	}
	if err := s.create(ctx, spec, o.Messages); err != nil {
		return nil, err
	}

	backup := filepath.Join(s.dir, "backup.jsonl")
	export, err := s.run(ctx, "dlq", "export", manifest, backup)
	if err != nil {
		return nil, err
	}
	inspect, err := s.run(ctx, "dlq", "inspect", manifest, "--limit", "0", "--output", "json")
	if err != nil {
		return nil, err
	}
	figures := []harness.Figure{
		harness.Single("inspect / export: peak memory", "MiB", inspect.peakMiB, export.peakMiB),
		harness.Single("inspect: printed", "MiB", inspect.printedBytes/mebibyte, 0),
	}

	// The scan is a summary that reads no error.
	summaries, err := harness.Rounds(ctx, o,
		s.command("summary", "dlq", "summary", manifest),
		s.command("scan", "dlq", "summary", manifest, "--by", "type"),
		s.command("innermost", "dlq", "summary", manifest, "--by", "cause,innermost"))
	if err != nil {
		return figures, err
	}
	figures = append(figures,
		harness.Compare("summary / scan: CPU time", "s", cpuSeconds(summaries[0]), cpuSeconds(summaries[1])),
		harness.Compare("summary by innermost / scan: CPU time", "s", cpuSeconds(summaries[2]), cpuSeconds(summaries[1])))

	// Each import fills the work queue, and each move empties it into the dead-letter queue.
	var imports, moves []cost
	for range o.Runs {
		imported, err := s.run(ctx, "dlq", "import", manifest, backup, "--replay")
		if err != nil {
			return figures, err
		}
		if _, err := s.ch.QueuePurge(spec.DeadLetterQueue, false); err != nil {
			return figures, err
		}
		moved, err := s.moveBare(ctx, spec.Topic, spec.DeadLetterQueue, o.Messages)
		if err != nil {
			return figures, err
		}
		imports = append(imports, imported)
		moves = append(moves, moved)
	}
	figures = append(figures,
		harness.Compare("import / bare move: time", "s", seconds(imports), seconds(moves)),
		harness.Compare("import / scan: CPU time", "s", cpuSeconds(imports), cpuSeconds(summaries[1])))
	return figures, nil
}

func (s *site) command(name string, args ...string) harness.Case[cost] {
	return harness.Case[cost]{Name: name, Run: func(ctx context.Context) (cost, error) { return s.run(ctx, args...) }}
}

func seconds(costs []cost) []float64 {
	return each.Map(costs, func(c cost) float64 { return c.seconds })
}

func cpuSeconds(costs []cost) []float64 {
	return each.Map(costs, func(c cost) float64 { return c.cpuSeconds })
}

// moveBare moves n messages with amqp091-go alone. It acks each message after the confirm of its copy.
func (s *site) moveBare(ctx context.Context, from, to string, n int) (cost, error) {
	const prefetch = 1000

	conn, err := amqp091.Dial(s.proxy.AMQPURL(s.vhost))
	if err != nil {
		return cost{}, err
	}
	defer conn.Close()

	start := time.Now()
	ch, deliveries, err := rabbit.Consume(conn, from, prefetch)
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		return cost{}, err
	}

	// Deliveries and copies are both numbered from 1.
	confirms := ch.NotifyPublish(make(chan amqp091.Confirmation, prefetch))
	for moved := 0; moved < n && err == nil; {
		select {
		case d := <-deliveries:
			err = ch.PublishWithContext(ctx, "", to, true, false, amqp091.Publishing{
				MessageId: d.MessageId, DeliveryMode: d.DeliveryMode, Headers: d.Headers, Body: d.Body,
			})
		case confirm := <-confirms:
			if !confirm.Ack {
				return cost{}, errors.New("the broker refused a copy")
			}
			err = ch.Ack(confirm.DeliveryTag, false)
			moved++
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		return cost{}, err
	}
	elapsed := time.Since(start)

	// A quorum queue forgets the last acks if their channel closes at once.
	return cost{seconds: elapsed.Seconds()}, sleep.For(ctx, time.Second)
}
