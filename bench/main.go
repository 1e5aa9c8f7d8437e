// Command bench compares this module's consumer and publisher with bare amqp091-go loops
// that do the same work, and with Watermill's subscriber, on one broker, in one run.
//
//	make bench
//	bin/withbroker -- bin/bench -only ack_coalesced_p1000_w8 -runs 3 -cpuprofile bin/cpu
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
// See cases.go for the list of comparisons, and package contest for the rule of the first five.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/pprof"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// options say how much is measured.
type options struct {
	harness.Options
	url        string
	heldCount  int // deliveries that the memory comparison keeps unacked
	memProfile string
}

func main() {
	o := options{Options: contest.Defaults(), heldCount: heldDeliveries}
	flag.StringVar(&o.url, "url", "", "the broker's AMQP `URL`, with the vhost to use (default: that of withbroker)")
	flag.StringVar(&o.memProfile, "memprofile", "", "write a profile of all allocations to this `file`")
	harness.Main(&o.Options, o.measure)
}

func (o *options) measure(ctx context.Context) (r harness.Report, _ error) {
	// The variable is not the flag's default, because -help would print the password.
	if o.url = cmp.Or(o.url, os.Getenv(rmqtest.EnvAMQPURL)); o.url == "" {
		return r, harness.UsageError("no broker: run it with bin/withbroker, or name one with -url")
	}
	cases := selectCases(o.Only)
	if len(cases) == 0 {
		return r, fmt.Errorf("no figure's name matches %q", o.Only)
	}
	if o.memProfile != "" {
		runtime.MemProfileRate = 4 << 10
	}
	p, err := openTestbed(ctx, *o)
	if err != nil {
		return r, err
	}
	defer p.conn.Close()
	r.Setting = fmt.Sprintf("RabbitMQ %s, runs of at least %s, persistent messages of %d bytes in a quorum queue",
		p.conn.Properties["version"], o.MinTime, topics.BodySize)
	if err := warmUp(ctx, p); err != nil {
		return r, err
	}
	for _, c := range cases {
		figures, err := c.measure(ctx, p)
		if err != nil {
			return r, err
		}
		r.Figures = append(r.Figures, figures...)
	}
	if o.memProfile != "" {
		err = writeAllocs(o.memProfile)
	}
	return r, err
}

func writeAllocs(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("creating the memory profile: %w", err)
	}
	runtime.GC() // the profile is as of the last collection
	return errors.Join(pprof.Lookup("allocs").WriteTo(f, 0), f.Close())
}
