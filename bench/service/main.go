// Command service measures how a service with default settings behaves on each broker: how late its retries are, how
// long a rolling deploy delays healthy messages, and how well new replicas share slow jobs. The brokers are private,
// and Amazon SQS is an emulator. The scenarios mostly sleep, so they all run at the same time, on separate topics.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
)

type options struct {
	brokers, rabbitMQ, output string
	// second is the real duration of one second in a scenario.
	second time.Duration
}

func main() {
	o := options{second: time.Second}
	flag.StringVar(&o.brokers, "broker", allBrokers(), "the brokers to measure, separated by commas")
	flag.StringVar(&o.rabbitMQ, "rabbitmq", "", "the RabbitMQ series, such as 4.3 (default: the installed server)")
	flag.StringVar(&o.output, "o", "", "write the figures to this JSON file")
	batches := flag.Bool("batches", false, "measure a batch handler on RabbitMQ and Kafka instead")
	flag.Parse()
	measure := run
	if *batches {
		measure = runBatches
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := measure(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-service:", err)
		os.Exit(1)
	}
}

func allBrokers() string { return strings.Join(slices.Sorted(maps.Keys(starters)), ",") }

func run(ctx context.Context, o options, out io.Writer) error {
	var services []*service
	for name := range strings.SplitSeq(o.brokers, ",") {
		start, known := starters[name]
		if !known {
			return fmt.Errorf("broker %q is not known: use any of %s", name, allBrokers())
		}
		b, err := start(ctx, o)
		if err != nil {
			return fmt.Errorf("starting %s: %w", name, err)
		}
		defer b.stop()
		for _, scene := range scenarios {
			s, err := newService(ctx, name, b, scene, o.second)
			if err != nil {
				return fmt.Errorf("creating a topic on %s: %w", name, err)
			}
			defer s.publisher.Close()
			services = append(services, s)
		}
	}
	measurements, errs := make([]measurement, len(services)), make([]error, len(services))
	var wg sync.WaitGroup
	for i, s := range services {
		wg.Go(func() { measurements[i], errs[i] = s.run(ctx) })
	}
	wg.Wait()

	var figures []results.Figure
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "load average %s\nfigure\tms\tbaseline\tratio\tpublished\tfinished\trepeated\t\n",
		results.LoadAverage())
	for i, s := range services {
		m, name := measurements[i], s.brokerName+": "+s.scenario.figure
		if errs[i] != nil {
			errs[i] = fmt.Errorf("%s: %w", name, errs[i])
			continue
		}
		f := results.Figure{Name: name, Unit: "ms", Value: m.value.Seconds() * 1000, Baseline: m.baseline.Seconds() * 1000}
		f.Ratio = f.Value / f.Baseline
		figures = append(figures, f)
		fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.2f\t%d\t%d\t%d\t%s\n",
			name, f.Value, f.Baseline, f.Ratio, len(s.jobs), s.finishedJobs, s.duplicateAcks, m.detail)
	}
	if err := errors.Join(errors.Join(errs...), w.Flush()); err != nil || o.output == "" {
		return err
	}
	return results.Write(o.output, figures)
}
