// Command provider measures the cost of a large configuration: a real terraform applies, plans and destroys thousands
// of queues with the provider, and the same requests are then sent bare (without Terraform), in the same run, to the
// same broker.
//
//	make bench-provider
//	make bench-provider BENCHFLAGS='-plan-only -topics 1000'
//	make bench-provider BENCHFLAGS='-pause-only -retry-delay 20s'
//	bin/withbroker -- bin/bench-provider -provider bin/terraform-provider-redeliver -topics 50
//
// A proxy between the provider and the broker records the requests. The apply's writes are then resent to another
// vhost, through the same proxy and with Terraform's parallelism, which gives the bare time. Terraform's own time is
// measured with a provider that has the same schemas and states but does nothing (idle.go). The time of an apply is
// compared with the sum of the two.
//
// It also measures how long consumers pause while an apply migrates a busy queue (pause.go).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
)

const exitUsage = 64

// options say what is measured.
type options struct {
	provider, terraform, output string
	topics, parallelism         int
	// skipDestroy skips the destroy. Deleting the vhost then removes the queues.
	skipDestroy bool
	// withoutAMQP measures another destroy, without AMQP endpoints.
	withoutAMQP bool
	// planOnly measures only the plan without changes.
	planOnly bool
	// pauseOnly measures only the consumers' pause during a migration.
	pauseOnly bool
	// retryDelay is how long one message waits during that migration.
	retryDelay time.Duration
}

func main() {
	if isPlugin() {
		if err := serveIdle(); err != nil {
			fmt.Fprintln(os.Stderr, "bench-provider:", err)
			os.Exit(1)
		}
		return
	}
	var o options
	flags := flag.NewFlagSet("bench-provider", flag.ContinueOnError)
	flags.StringVar(&o.provider, "provider", "", "the provider's `program`")
	flags.StringVar(&o.terraform, "terraform", "terraform", "the `program` that applies, terraform or tofu")
	flags.IntVar(&o.topics, "topics", 50, "how many topics, each with three tiers, a dead-letter queue and a parked queue")
	flags.IntVar(&o.parallelism, "parallelism", 10, "how many walkers terraform has, and how many senders the bare run")
	flags.BoolVar(&o.skipDestroy, "no-destroy", false, "measure no destroy, the longest of the three")
	flags.BoolVar(&o.withoutAMQP, "without-amqp", false, "apply once more, and measure a destroy without amqp_endpoints")
	flags.BoolVar(&o.planOnly, "plan-only", false, "measure only a plan without changes; bare requests create the topics")
	flags.BoolVar(&o.pauseOnly, "pause-only", false, "measure only the consumers' pause during a migration")
	flags.DurationVar(&o.retryDelay, "retry-delay", 2*time.Minute, "how long one message waits during the migration")
	flags.StringVar(&o.output, "o", "", "write the results to this `file`, as JSON")
	if err := flags.Parse(os.Args[1:]); err != nil {
		os.Exit(exitUsage)
	}
	if o.provider == "" || o.topics < 1 || o.parallelism < 1 {
		fmt.Fprintln(os.Stderr, "bench-provider: -provider names the provider's program; -topics and -parallelism are at least 1")
		os.Exit(exitUsage)
	}
	if (o.planOnly || o.pauseOnly) && o.output != "" {
		fmt.Fprintln(os.Stderr, "bench-provider: -plan-only and -pause-only write no results: leave out -o (LONG=1)")
		os.Exit(exitUsage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-provider:", err)
		os.Exit(1)
	}
}

// run measures everything, prints the table to out, saves the results and reports each step to progress.
func run(ctx context.Context, o options, out, progress io.Writer) (err error) {
	b, err := openBroker()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return fmt.Errorf("making a directory to work in: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if o.provider, err = filepath.Abs(o.provider); err != nil {
		return fmt.Errorf("finding the provider: %w", err)
	}
	idleProgram, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program, which is the idle provider too: %w", err)
	}

	stateFile := filepath.Join(dir, "states.json")
	fmt.Fprintf(progress, "bench-provider: RabbitMQ %s, load average %s; with the provider\n",
		b.version, results.LoadAverage())
	proxy, err := b.openProxy(ctx)
	if err != nil {
		return err
	}
	defer proxy.close()
	if o.planOnly {
		return comparePlans(ctx, o, out, progress, b, dir, idleProgram, proxy)
	}
	pause, err := measurePause(ctx, o, b, filepath.Join(dir, "pause"), proxy)
	if err != nil {
		return fmt.Errorf("migrating a busy topic: %w", err)
	}
	if o.pauseOnly {
		return writeFigures(o, out, pause, nil)
	}
	withProvider, err := measure(ctx, o, progress, b, filepath.Join(dir, "real"), o.provider, stateFile, proxy)
	if err != nil {
		return err
	}
	fmt.Fprintf(progress, "bench-provider: load average %s; the same requests, bare\n", results.LoadAverage())
	vhost := vhostPrefix + "bare"
	if err := b.makeVHost(ctx, vhost); err != nil {
		return err
	}
	// Keep the queues until the end. Idle quorum queues use some CPU, and Terraform must run under the same load with
	// the idle provider as with the real provider.
	defer func() { err = errors.Join(err, b.deleteVHost(ctx, vhost)) }()
	bare, err := replay(ctx, b.viaProxy(proxy), o.parallelism, withProvider, vhost)
	if err != nil {
		return fmt.Errorf("sending the same requests bare: %w", err)
	}
	fmt.Fprintf(progress, "bench-provider: writes %.1f s, reads %.1f s; load average %s; terraform alone\n",
		bare.writes.Seconds(), bare.reads.Seconds(), results.LoadAverage())
	idle, err := measure(ctx, o, progress, b, filepath.Join(dir, "idle"), idleProgram, stateFile, nil)
	if err != nil {
		return fmt.Errorf("with a provider that does nothing: %w", err)
	}
	bare.deletes, err = b.viaProxy(proxy).sendWrites(ctx, o.parallelism, withProvider.vhost, vhost,
		withProvider.destroy, "bindings", "queues", "exchanges", "policies")
	if err != nil {
		return fmt.Errorf("sending the same deletes bare: %w", err)
	}
	return report(o, out, b, withProvider, idle, bare, pause)
}
