//go:build linux

// Command status measures the requests and peak memory of "redeliver status --listen" on a growing RabbitMQ vhost. Run
// it with make bench-status.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func main() {
	program := flag.String("redeliver", "bin/redeliver", "the `program` to measure")
	topics := flag.Int("topics", 1000, "the number of topics; a tenth of it is measured too")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *program, max(10, *topics))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-status:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, program string, topics int) (err error) {
	e := &estate{}
	if e.management, err = url.Parse(os.Getenv(rmqtest.EnvManagementURL)); err != nil || e.management.User == nil {
		return errors.New("no broker is set: run make bench-status")
	}
	if e.dir, err = os.MkdirTemp("", "bench-status-"); err != nil {
		return err
	}
	e.vhost = filepath.Base(e.dir)
	defer func() { err = errors.Join(err, e.remove(ctx)) }()
	if err := e.create(ctx); err != nil {
		return err
	}
	fmt.Print("| topics | source | requests | peak RSS | poll | scrape | scrape size | load average |\n",
		"| --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, n := range []int{topics / 10, topics} {
		if err := e.grow(ctx, n); err != nil {
			return err
		}
		for _, source := range []struct {
			name  string
			files []string
		}{{"manifests", e.manifests}, {"discovery", nil}} {
			m, err := measure(ctx, program, e, source.files)
			if err != nil {
				return fmt.Errorf("%d topics from %s: %w", n, source.name, err)
			}
			fmt.Printf("| %d | %s | %d | %.0f MiB | %.4s s | %d ms | %.1f MB | %s |\n", n, source.name, m.requests, m.peakMiB,
				m.value("poll_duration_seconds"), m.elapsed.Milliseconds(), float64(len(m.text))/1e6, results.LoadAverage())
		}
	}
	return nil
}
