// Command bench compares this module's consumer and publisher with bare amqp091-go loops
// that do the same work, on one broker, in one run.
//
//	make bench
//	bin/withbroker -- bin/bench -only ack_coalesced_p1000_w8 -messages 50000 -runs 3 -cpuprofile bin/cpu
//
// Absolute figures vary between machines and from hour to hour, so every figure is compared with the bare loop's. The
// two loops alternate, and each run has its own prefilled queue. A figure's ratio is the median of the ratios of its
// pairs of runs.
//
// The rates count settlements that the queue has processed, not calls that returned. With prefetch p, a quorum queue
// delivers message n + p only after it has processed the n-th settlement. So a queue is filled with n + p messages, and
// the time runs from the first delivery to the last. Then p more messages are published. Their arrival proves that
// every earlier message was settled, and a duplicate would show in the count.
//
// See cases.go for the list of comparisons.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"runtime/pprof"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

const exitUsage = 64

// options say how much is measured, and where the results go.
type options struct {
	url        string
	messages   int            // timed in each run
	heldCount  int            // deliveries that the memory comparison keeps unacked
	runs       int            // of each loop
	filter     *regexp.Regexp // the figures to measure; nil is all of them
	output     string         // the file for the results; "" is none
	cpuProfile string
	memProfile string
}

func main() {
	o := options{heldCount: heldDeliveries}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&o.url, "url", "", "the broker's AMQP `URL`, with the vhost to use (default: that of withbroker)")
	flags.IntVar(&o.messages, "messages", 25_000, "how many messages a run settles")
	flags.IntVar(&o.runs, "runs", 3, "how many runs each loop has where a rate has a goal (5 at most elsewhere): on a shared machine even the median of 5 moves by 0.1, and 15 are good")
	flags.StringVar(&o.output, "o", "", "write the results to this `file`, as JSON")
	flags.StringVar(&o.cpuProfile, "cpuprofile", "", "write CPU profiles of the last run of each loop to files whose names begin with this `prefix`")
	flags.StringVar(&o.memProfile, "memprofile", "", "write a profile of all allocations to this `file`")
	flags.Func("only", "measure the figures whose name matches this `regexp`", func(s string) (err error) {
		o.filter, err = regexp.Compile(s)
		return err
	})
	if err := flags.Parse(os.Args[1:]); err != nil {
		os.Exit(exitUsage)
	}
	if o.url == "" { // not a default of the flag, which would print the password
		o.url = os.Getenv(rmqtest.EnvAMQPURL)
	}
	if err := o.validate(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(exitUsage)
	}
	if o.memProfile != "" {
		runtime.MemProfileRate = 4 << 10
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func (o options) validate() error {
	switch {
	case o.url == "":
		return fmt.Errorf("no broker: run it with bin/withbroker, or name one with -url or in %s", rmqtest.EnvAMQPURL)
	case o.messages < 1 || o.heldCount < 1 || o.runs < 1:
		return errors.New("-messages and -runs are at least 1")
	default:
		return nil
	}
}

// run measures, prints the table to out and reports each step to progress.
func run(ctx context.Context, o options, out, progress io.Writer) error {
	cases := selectCases(o.filter)
	if len(cases) == 0 {
		return fmt.Errorf("no figure's name matches %q", o.filter)
	}
	p, err := openTestbed(o)
	if err != nil {
		return err
	}
	defer p.close()
	loadBefore := results.LoadAverage()
	fmt.Fprintf(progress, "bench: RabbitMQ %s, load average %s; warming up\n", p.version, loadBefore)
	if err := warmUp(ctx, p); err != nil {
		return err
	}
	var rows []row
	for _, c := range cases {
		caseRows, err := c.measure(ctx, p, progress)
		if err != nil {
			return err
		}
		rows = append(rows, caseRows...)
	}
	if o.memProfile != "" {
		if err := writeAllocs(o.memProfile); err != nil {
			return err
		}
	}
	if err := printTable(out, p, loadBefore, rows); err != nil {
		return err
	}
	if o.output == "" {
		return nil
	}
	return writeResults(o.output, rows)
}

func writeAllocs(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("creating the memory profile: %w", err)
	}
	runtime.GC() // the profile is as of the last collection
	return errors.Join(pprof.Lookup("allocs").WriteTo(f, 0), f.Close())
}
