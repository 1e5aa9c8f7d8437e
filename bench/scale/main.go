//go:build linux

// Command scale measures the commands whose cost could grow faster than their work, each beside a baseline. Run it with
// make bench-scale.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
)

// scene measures some figures in an empty vhost.
type scene struct {
	name    string
	measure func(context.Context, *site) ([]harness.Figure, error)
}

func main() {
	o := harness.Options{Messages: 20_000, Runs: 3}
	program := flag.String("redeliver", "bin/redeliver", "the `program` to measure")
	topics := flag.Int("topics", 300, "the number of topics in the vhost; a quarter of it is measured too")
	only := flag.String("scene", "", "measure only the `scene` messages, graph or topics")

	scenes := []scene{
		{"messages", func(ctx context.Context, s *site) ([]harness.Figure, error) { return s.measureMessages(ctx, o) }},
		{"graph", func(ctx context.Context, s *site) ([]harness.Figure, error) { return s.measureGraph(ctx) }},
		{"topics", func(ctx context.Context, s *site) ([]harness.Figure, error) { return s.measureTopics(ctx, *topics) }},
	}

	harness.Main(&o, func(ctx context.Context) (r harness.Report, err error) {
		broker, err := rabbit.Open(ctx)
		if err != nil {
			return r, err
		}
		r.Setting = "RabbitMQ " + broker.Version

		for _, scene := range scenes {
			if *only != "" && *only != scene.name {
				continue
			}
			figures, err := scene.run(ctx, broker, *program)
			r.Figures = append(r.Figures, figures...)
			if err != nil {
				return r, fmt.Errorf("%s: %w", scene.name, err)
			}
		}
		return r, nil
	})
}

// site is a vhost, a directory for files, and the program that works on them.
type site struct {
	program, vhost, dir string
	proxy               *rabbit.Proxy
	ch                  *amqp091.Channel
}

func (c scene) run(ctx context.Context, broker *rabbit.Broker, program string) (_ []harness.Figure, err error) {
	dir, err := os.MkdirTemp("", "bench-scale-")
	if err != nil {
		return nil, err
	}
	s := &site{program: program, vhost: filepath.Base(dir), dir: dir, proxy: broker.OpenProxy()}
	defer s.proxy.Close()
	defer func() { err = errors.Join(err, broker.DeleteVHost(ctx, s.vhost), os.RemoveAll(dir)) }()

	if err := broker.MakeVHost(ctx, s.vhost); err != nil {
		return nil, err
	}
	ch, closeConn, err := rabbit.Dial(broker.AMQPURL(s.vhost))
	if err != nil {
		return nil, err
	}
	defer closeConn()

	s.ch = ch
	return c.measure(ctx, s)
}
