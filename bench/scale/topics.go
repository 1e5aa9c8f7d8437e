//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	lettersPerTopic = 3
	// statisticsLag is how long RabbitMQ takes to report a new queue.
	statisticsLag = 12 * time.Second
)

// measureTopics compares the commands for all topics with dlq list, on a quarter of the topics and then on all.
func (s *site) measureTopics(ctx context.Context, topics int) (figures []harness.Figure, _ error) {
	for _, n := range []int{topics / 4, topics} {
		// The replay of the previous round has emptied the dead-letter queues.
		for i := range n {
			if err := s.create(ctx, s.spec(fmt.Sprintf("topic%04d", i)), lettersPerTopic); err != nil {
				return figures, err
			}
		}
		if err := sleep.For(ctx, statisticsLag); err != nil {
			return figures, err
		}

		list, err := s.run(ctx, "dlq", "list", "--vhost", s.vhost)
		if err != nil {
			return figures, err
		}
		for _, command := range [][]string{{"dlq", "summary"}, {"dlq", "replay", "--yes"}} {
			c, err := s.run(ctx, append(command, "--all-topics", "--vhost", s.vhost)...)
			if err != nil {
				return figures, err
			}

			name := fmt.Sprintf("%s of %d topics: ", command[1], n)
			figures = append(figures,
				harness.Single(name+"time", "s", c.seconds, list.seconds),
				harness.Single(name+"CPU time", "s", c.cpuSeconds, list.cpuSeconds),
				harness.Single(name+"requests", "requests", c.requests, list.requests),
				harness.Single(name+"fetched", "KiB", c.fetchedBytes/1024, list.fetchedBytes/1024))
		}
	}
	return figures, nil
}

// measureGraph draws topics with three hold queues each, which are bound to one exchange.
func (s *site) measureGraph(ctx context.Context) (figures []harness.Figure, _ error) {
	args := []string{"graph", "--format", "svg"}
	drawn := 0
	for _, n := range []int{15, 120} {
		for ; drawn < n; drawn++ {
			spec := s.spec(fmt.Sprintf("topic%04d", drawn))
			spec.Retry = topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 5}
			spec.HoldDelays = []time.Duration{5 * time.Second, time.Minute, time.Hour}
			spec.Bindings = []rmqtopology.Binding{{Source: "shop", RoutingKey: spec.Topic + ".#"}}

			file, err := s.writeManifest(spec)
			if err != nil {
				return figures, err
			}
			args = append(args, file)
		}

		c, err := s.run(ctx, args...)
		if err != nil {
			return figures, err
		}
		name := fmt.Sprintf("graph of %d topics: ", n)
		figures = append(figures,
			harness.Single(name+"size", "KiB", c.printedBytes/1024, 0),
			harness.Single(name+"CPU time", "s", c.cpuSeconds, 0))
	}
	return figures, nil
}
