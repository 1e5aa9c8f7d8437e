// Command service measures how a service with default settings behaves on each broker: how late its retries are, how
// long a rolling deploy delays healthy messages, and how well new replicas share slow jobs. The brokers are private,
// and Amazon SQS is an emulator. The scenarios mostly sleep, so they all run at the same time, on separate topics.
// With -memory, it measures the peak memory of a process under a backlog, on Linux. With -outage, it measures
// that of a process whose topics all fail.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

type options struct {
	brokers, rabbitMQ string
	// second is the real duration of one second in a scenario.
	second time.Duration
	// These are the flags of -memory and -outage.
	backlog         int
	redeliver, only string
	isOutage        bool
}

func main() {
	if len(os.Args) == 6 && os.Args[1] == childCommand {
		if err := runChild(os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
			log.Fatal(err)
		}
		return
	}
	o := options{second: time.Second}
	flag.StringVar(&o.brokers, "broker", allBrokers(), "the brokers to measure, separated by commas")
	flag.StringVar(&o.rabbitMQ, "rabbitmq", "", "the RabbitMQ series, such as 4.3 (default: the installed server)")
	batches := flag.Bool("batches", false, "measure a batch handler on RabbitMQ and Kafka instead")
	keys := flag.Bool("keys", false, "measure a limit for each key instead")
	memory := flag.Bool("memory", false, "measure the peak memory under a backlog instead")
	flag.BoolVar(&o.isOutage, "outage", false, "measure the peak memory while twenty topics fail instead")
	flag.IntVar(&o.backlog, "backlog", 250_000, "with -memory, the number of messages")
	flag.StringVar(&o.redeliver, "redeliver", "bin/redeliver", "the `program` of the sidecar and of dlq summary")
	flag.StringVar(&o.only, "only", "", "with -memory or -outage, measure the cases whose name has this `text`")
	harness.Main(&harness.Options{}, func(ctx context.Context) (harness.Report, error) {
		if *memory {
			return measureMemory(ctx, o)
		}
		if o.isOutage {
			return measureOutage(ctx, o)
		}
		if *keys {
			return measureKeys(ctx, o)
		}
		if *batches {
			return measureBatches(ctx, o)
		}
		return measureScenarios(ctx, o)
	})
}

func allBrokers() string { return strings.Join(slices.Sorted(maps.Keys(starters)), ",") }

func measureScenarios(ctx context.Context, o options) (r harness.Report, _ error) {
	var services []*service
	for name := range strings.SplitSeq(o.brokers, ",") {
		b, err := startBroker(ctx, name, o)
		if err != nil {
			return r, err
		}
		defer b.stop()
		for _, scene := range scenarios {
			s, err := newService(ctx, name, b, scene, o.second)
			if err != nil {
				return r, fmt.Errorf("creating a topic on %s: %w", name, err)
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
	r.Setting = "default settings, on " + o.brokers
	for i, s := range services {
		m, name := measurements[i], s.brokerName+": "+s.scenario.figure
		if errs[i] != nil {
			errs[i] = fmt.Errorf("%s: %w", name, errs[i])
			continue
		}
		f := harness.Single(name, "ms", m.value.Seconds()*1000, m.baseline.Seconds()*1000)
		f.Note = fmt.Sprintf("%d published, %d finished, %d repeated; %s",
			len(s.jobs), s.finishedJobs, s.duplicateAcks, m.detail)
		r.Figures = append(r.Figures, f)
	}
	return r, errors.Join(errs...)
}
