// Command provider measures the cost of a large configuration: a real terraform applies, plans and destroys thousands
// of queues with the provider, and the same requests are then sent bare (without Terraform), in the same run, to the
// same broker.
//
//	make bench-provider
//	make bench-provider BENCHFLAGS='-plan-only -topics 1000'
//	make bench-provider BENCHFLAGS='-pause-only -retry-delay 20s'
//	make bench-provider BENCHFLAGS='-bulk-only -topics 40'
//	bin/withbroker -- bin/bench-provider -provider bin/terraform-provider-redeliver -topics 50
//
// A proxy between the provider and the broker records the requests. The apply's writes are then resent to another
// vhost, through the same proxy and with Terraform's parallelism, which gives the bare time. Terraform's own time is
// measured with a provider that has the same schemas and states but does nothing (idle.go). The time of an apply is
// compared with the sum of the two.
//
// It also measures how long consumers pause while an apply migrates a busy queue (pause.go), and how long an
// edit of many busy topics takes (bulk.go).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
)

// vhostPrefix starts the names of the vhosts that the benchmark creates and deletes.
const vhostPrefix = "bench-provider-"

// options say what is measured.
type options struct {
	harness.Options
	provider, terraform string
	topics, parallelism int
	// skipDestroy skips the destroy. Deleting the vhost then removes the queues.
	skipDestroy bool
	// withoutAMQP measures another destroy, without AMQP endpoints.
	withoutAMQP bool
	// planOnly measures only the plan without changes.
	planOnly bool
	// pauseOnly measures only the consumers' pause during a migration.
	pauseOnly bool
	// bulkOnly measures only an edit of all topics under traffic.
	bulkOnly bool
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
	flag.StringVar(&o.provider, "provider", "", "the provider's `program`")
	flag.StringVar(&o.terraform, "terraform", "terraform", "the `program` that applies, terraform or tofu")
	flag.IntVar(&o.topics, "topics", 50, "how many topics, each with three tiers, a dead-letter queue and a parked queue")
	flag.IntVar(&o.parallelism, "parallelism", 10, "how many walkers terraform has, and how many senders the bare run")
	flag.BoolVar(&o.skipDestroy, "no-destroy", false, "measure no destroy, the longest of the three")
	flag.BoolVar(&o.withoutAMQP, "without-amqp", false, "apply once more, and measure a destroy without amqp_endpoints")
	flag.BoolVar(&o.planOnly, "plan-only", false, "measure only a plan without changes; bare requests create the topics")
	flag.BoolVar(&o.pauseOnly, "pause-only", false, "measure only the consumers' pause during a migration")
	flag.BoolVar(&o.bulkOnly, "bulk-only", false, "measure only a new first delay for all topics, under traffic")
	flag.DurationVar(&o.retryDelay, "retry-delay", 2*time.Minute, "how long one message waits during the migration")
	harness.Main(&o.Options, func(ctx context.Context) (harness.Report, error) { return run(ctx, o) })
}

func run(ctx context.Context, o options) (r harness.Report, err error) {
	if o.provider == "" || o.topics < 1 || o.parallelism < 1 {
		return r, harness.UsageError("-provider names the provider's program; -topics and -parallelism are at least 1")
	}
	if (o.planOnly || o.pauseOnly) && o.Output != "" {
		return r, harness.UsageError("-plan-only and -pause-only write no results: leave out -o (LONG=1)")
	}
	b, err := rabbit.Open(ctx)
	if err != nil {
		return r, err
	}
	r.Setting = fmt.Sprintf("RabbitMQ %s, %d topics, %d resources, %d queues",
		b.Version, o.topics, o.topics*resourcesPerTopic, o.topics*queuesPerTopic)
	if o.bulkOnly {
		r.Setting = fmt.Sprintf("RabbitMQ %s, %d topics", b.Version, o.topics)
	}
	r.Figures, err = measureAll(ctx, o, b)
	return r, err
}

func measureAll(ctx context.Context, o options, b *rabbit.Broker) (_ []harness.Figure, err error) {
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return nil, fmt.Errorf("making a directory to work in: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if o.provider, err = filepath.Abs(o.provider); err != nil {
		return nil, fmt.Errorf("finding the provider: %w", err)
	}
	idleProgram, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("finding this program, which is the idle provider too: %w", err)
	}

	stateFile := filepath.Join(dir, "states.json")
	proxy := b.OpenProxy()
	defer proxy.Close()
	if o.planOnly {
		return comparePlans(ctx, o, b, dir, idleProgram, proxy)
	}
	if o.bulkOnly {
		return compareBulkEdits(ctx, o, b, dir, proxy)
	}
	pause, err := measurePause(ctx, o, b, filepath.Join(dir, "pause"), proxy)
	if err != nil {
		return nil, fmt.Errorf("migrating a busy topic: %w", err)
	}
	if o.pauseOnly {
		return pause, nil
	}
	withProvider, err := measure(ctx, o, b, filepath.Join(dir, "real"), o.provider, stateFile, proxy)
	if err != nil {
		return nil, err
	}
	harness.Logf("the same requests, bare")
	vhost := vhostPrefix + "bare"
	if err := b.MakeVHost(ctx, vhost); err != nil {
		return nil, err
	}
	// Keep the queues until the end. Idle quorum queues use some CPU, and Terraform must run under the same load with
	// the idle provider as with the real provider.
	defer func() { err = errors.Join(err, b.DeleteVHost(ctx, vhost)) }()
	bare, err := replay(ctx, &proxy.Broker, o.parallelism, withProvider, vhost)
	if err != nil {
		return nil, fmt.Errorf("sending the same requests bare: %w", err)
	}
	harness.Logf("writes %.1f s, reads %.1f s; terraform alone", bare.writes.Seconds(), bare.reads.Seconds())
	idle, err := measure(ctx, o, b, filepath.Join(dir, "idle"), idleProgram, stateFile, nil)
	if err != nil {
		return nil, fmt.Errorf("with a provider that does nothing: %w", err)
	}
	bare.deletes, err = sendWrites(ctx, &proxy.Broker, o.parallelism, withProvider.vhost, vhost,
		withProvider.destroy, "bindings", "queues", "exchanges", "policies")
	if err != nil {
		return nil, fmt.Errorf("sending the same deletes bare: %w", err)
	}
	return append(estateFigures(o, withProvider, idle, bare), pause...), nil
}
