//go:build linux

// Command status measures the requests and peak memory of "redeliver status --listen" on a growing RabbitMQ vhost. Run
// it with make bench-status.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
)

func main() {
	program := flag.String("redeliver", "bin/redeliver", "the `program` to measure")
	topics := flag.Int("topics", 1000, "the number of topics; a tenth of it is measured too")
	harness.Main(&harness.Options{}, func(ctx context.Context) (harness.Report, error) {
		return run(ctx, *program, max(10, *topics))
	})
}

func run(ctx context.Context, program string, topics int) (r harness.Report, err error) {
	e := &estate{}
	if e.broker, err = rabbit.Open(ctx); err != nil {
		return r, err
	}
	if e.dir, err = os.MkdirTemp("", "bench-status-"); err != nil {
		return r, err
	}
	e.vhost, r.Setting = filepath.Base(e.dir), "RabbitMQ "+e.broker.Version
	defer func() { err = errors.Join(err, e.broker.DeleteVHost(ctx, e.vhost), os.RemoveAll(e.dir)) }()
	if err := e.broker.MakeVHost(ctx, e.vhost); err != nil {
		return r, err
	}
	for _, n := range []int{topics / 10, topics} {
		if err := e.grow(ctx, n); err != nil {
			return r, err
		}
		for _, source := range []struct {
			name  string
			files []string
		}{{"manifests", e.manifests}, {"discovery", nil}} {
			name := fmt.Sprintf("%d topics from %s", n, source.name)
			m, err := measure(ctx, program, e, source.files)
			if err != nil {
				return r, fmt.Errorf("%s: %w", name, err)
			}
			r.Figures = append(r.Figures,
				harness.Single(name+": requests", "requests", float64(m.requests), 0),
				harness.Single(name+": peak memory", "MiB", m.peakBytes/(1<<20), 0),
				harness.Single(name+": poll", "s", m.value("poll_duration_seconds"), 0),
				harness.Single(name+": scrape", "ms", m.elapsed.Seconds()*1000, 0),
				harness.Single(name+": scrape size", "MB", float64(len(m.text))/1e6, 0))
		}
	}
	return r, nil
}
