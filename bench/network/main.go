// Command network measures consumers behind a proxy that adds a round trip time: their rate, their busy workers and
// their peak memory, on Linux. Each run is a process on a backlog of its own. scripts/build-bench-network.sh builds
// those programs beside this one. The brokers are private, and Amazon SQS is our fake.
// With -waiting, it measures healthy messages on loopback, while failing ones wait for their retry.
// With -deploy, it measures a rolling deploy while they wait.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

const allBrokers = "rabbitmq,nats,redis,kafka,sqs"

// largeKB is the size from which a body is large.
const largeKB = 100

type options struct {
	harness.Options
	// These are lists, separated by commas.
	brokers, roundTrips, bodies, handlers, contenders, failing string

	rabbitMQ            string
	warmUp, time, stall time.Duration
	backlogMB           int
	isWaiting           bool
	isDeploy            bool
	patience            time.Duration
}

func main() {
	o := options{Options: harness.Options{Messages: 100_000, Runs: 3}}
	flag.StringVar(&o.brokers, "broker", allBrokers, "the brokers; commas separate the items of all lists")
	flag.StringVar(&o.roundTrips, "rtt", "0,2,20", "the round trips, in ms")
	flag.StringVar(&o.bodies, "body", "1,100", "the sizes of a body, in KB")
	flag.StringVar(&o.handlers, "handler", "8x1,64x10", "the workers and the ms of a call; 8x0 is an empty handler")
	flag.StringVar(&o.contenders, "who", "default,fixed256,fixed1024,fdf4b567,peer,unbounded",
		"the contenders: default, fixedN for a prefetch of N, a commit, peer or unbounded")
	flag.StringVar(&o.rabbitMQ, "rabbitmq", "", "the RabbitMQ series, such as 4.3 (default: the installed server)")
	flag.DurationVar(&o.warmUp, "warmup", 700*time.Millisecond, "the time from the first message to the measurement")
	flag.DurationVar(&o.time, "time", 1500*time.Millisecond, "the measured time of a run, if its backlog lasts")
	flag.IntVar(&o.backlogMB, "backlog", 400, "the largest backlog, in MB; -messages limits it too")
	flag.BoolVar(&o.isWaiting, "waiting", false, "measure healthy messages behind failing ones, without -rtt and -handler")
	flag.StringVar(&o.failing, "failing", "",
		"with -waiting or -deploy, the numbers of failing messages; a ratio needs 0 (default: as in docs/performance.md)")
	flag.DurationVar(&o.stall, "stall", 4*time.Second, "with -waiting or -deploy, the time without a call that is a stall")
	flag.BoolVar(&o.isDeploy, "deploy", false, "measure a rolling deploy while failing messages wait")
	flag.DurationVar(&o.patience, "patience", 20*time.Second, "with -deploy, the longest wait that is measured")
	harness.Main(&o.Options, o.measure)
}

func (o *options) measure(ctx context.Context) (r harness.Report, _ error) {
	contenders, err := parseContenders(o.contenders)
	if err != nil {
		return r, err
	}

	hasUnbounded := slices.ContainsFunc(contenders, func(c contender) bool { return c.name == unbounded })
	switch {
	case hasUnbounded && (o.isWaiting || o.isDeploy):
		return r, harness.UsageError("the unbounded loop has no retries: remove it from -who")
	case o.isWaiting:
		return o.measureWaiting(ctx, contenders)
	case o.isDeploy:
		return o.measureDeploys(ctx, contenders)
	}

	scenes, err := o.scenes()
	if err != nil {
		return r, err
	}

	r.Setting = fmt.Sprintf("behind a delaying proxy, up to %s of warm-up and %s measured", o.warmUp, o.time)
	for name := range strings.SplitSeq(o.brokers, ",") {
		figures, brokerErr := o.measureBroker(ctx, name, scenes, contenders)
		r.Figures = append(r.Figures, figures...)
		err = errors.Join(err, brokerErr)
	}
	return r, err
}

// measureBroker continues after a failed run, so that the other figures are printed.
func (o *options) measureBroker(
	ctx context.Context, name string, scenes []scene, contenders []contender,
) (figures []harness.Figure, failures error) {
	b, err := o.start(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	defer b.Close()

	for _, s := range scenes {
		title := fmt.Sprintf("%s, %s", name, s)

		samples, err := o.measureScene(ctx, b, name, s, contenders)
		if ctx.Err() != nil {
			return figures, ctx.Err()
		}
		failures = errors.Join(failures, err)
		figures = append(figures, figuresOf(title, samples)...)
	}
	return figures, failures
}

// measureScene returns each contender's median run. Only large bodies need several rounds, in which they take turns.
func (o *options) measureScene(
	ctx context.Context, b broker, name string, s scene, contenders []contender,
) (medians []sample, failures error) {
	rounds := 1
	if s.bodyKB >= largeKB {
		rounds = o.Runs
	}

	samples := make([][]sample, len(contenders))
	for range rounds {
		for i, c := range contenders {
			if !c.runsOn(name) || ctx.Err() != nil {
				continue
			}

			got, err := c.run(ctx, b, o.job(name, s, c), s.roundTrip)
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s, %s, %s: %w", name, s, c.name, err))
				continue
			}
			harness.Logf("%s, %s, %s: %.0f a second, %s", name, s, c.name, got.Rate(), got.note())
			samples[i] = append(samples[i], got)
		}
	}

	for _, runs := range samples {
		if len(runs) > 0 {
			slices.SortFunc(runs, func(a, b sample) int { return cmp.Compare(a.Rate(), b.Rate()) })
			medians = append(medians, runs[len(runs)/2])
		}
	}
	return medians, failures
}
