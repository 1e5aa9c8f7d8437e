// Command streams compares the consumer with bare client loops on a private server, and measures it while many retries
// wait. Each run consumes a backlog until the server has confirmed the last ack.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	bodySize = 256
	// workers and prefetch are the library's defaults. The bare loops use the same.
	workers  = redeliver.DefaultWorkers
	prefetch = redeliver.DefaultWorkers + redeliver.DefaultMaxHeld
)

// server is a private broker.
type server interface {
	// Topic creates a topic.
	Topic(ctx context.Context, name string) (topic, error)
	Close()
}

// topic is a topic on a server. The server fills the map loops with its bare loops, which are baselines that use the
// broker's client directly. The function measure adds the library's loop.
type topic struct {
	manifest  topology.Manifest
	publisher redeliver.Publisher
	open      func(context.Context, redeliver.Config, redeliver.Handler) (redeliver.Runner, error)
	loops     map[string]loop
}

// loop consumes n messages, and returns when their acks are confirmed.
type loop func(ctx context.Context, n int) (time.Duration, error)

var servers = map[string]func(context.Context) (server, error){"nats": startNATS, "redis": startRedis}

type options struct {
	broker, output                 string
	messages, waitingRetries, runs int
	timeLimit                      time.Duration
	sidecar                        bool
}

func main() {
	var o options
	flag.StringVar(&o.broker, "broker", "nats", fmt.Sprintf("one of %q", slices.Sorted(maps.Keys(servers))))
	flag.IntVar(&o.messages, "messages", 30_000, "messages in each run")
	flag.IntVar(&o.waitingRetries, "waiting", 50_000, "retries that wait")
	flag.IntVar(&o.runs, "runs", 9, "runs of each case")
	flag.DurationVar(&o.timeLimit, "limit", 90*time.Second, "start no further round after this time")
	flag.StringVar(&o.output, "o", "", "write the figures to this JSON file")
	flag.BoolVar(&o.sidecar, "sidecar", false, "measure redeliver consume instead, on NATS")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

const libraryName = "library"

// rates are the messages per second of each loop, by its name and round.
type rates map[string][]float64

func run(ctx context.Context, o options) error {
	start, known := servers[o.broker]
	if !known || o.messages < 1 || o.waitingRetries < 1 || o.runs < 1 {
		return errors.New("name a known broker and positive numbers; see -help")
	}
	if o.sidecar {
		return runSidecar(ctx, o)
	}
	s, err := start(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	plain, withRetries, err := measure(ctx, s, o)
	if err != nil {
		return err
	}
	var figures []results.Figure
	for _, name := range slices.Sorted(maps.Keys(plain)) {
		if name != libraryName {
			figures = append(figures, results.Compare("library / "+name, plain[libraryName], plain[name]))
		}
		figures = append(figures,
			results.Compare(fmt.Sprintf("%s: %d waiting / none", name, o.waitingRetries), withRetries[name], plain[name]))
	}
	fmt.Printf("%s: medians of %d runs of %d messages; load average %s\n",
		o.broker, len(plain[libraryName]), o.messages, results.LoadAverage())
	return report(figures, o.output)
}

// report prints the figures, and writes them to the file output unless that is "".
func report(figures []results.Figure, output string) error {
	for _, f := range figures {
		fmt.Printf("%-55s %8.0f / %8.0f %s = %.2f\n", f.Name, f.Value, f.Baseline, f.Unit, f.Ratio)
	}
	if output == "" {
		return nil
	}
	return results.Write(output, figures)
}

// measure runs each loop on a plain topic and on a topic with waiting retries. The loops take turns.
func measure(ctx context.Context, s server, o options) (plain, withRetries rates, err error) {
	deadline := time.Now().Add(o.timeLimit)
	var topics [2]topic
	for i, name := range []string{"plain", "burdened"} {
		if topics[i], err = s.Topic(ctx, name); err != nil {
			return nil, nil, err
		}
		topics[i].loops[libraryName] = topics[i].libraryLoop(redeliver.Ack())
	}
	// Create the waiting retries. Pass a nil error, so that the consumer does not take so many failures for an outage.
	retryAll := topics[1].libraryLoop(redeliver.RetryAfter(time.Hour, nil))
	if _, err := topics[1].rate(ctx, retryAll, o.waitingRetries); err != nil {
		return nil, nil, err
	}
	names, topicRates := slices.Sorted(maps.Keys(topics[0].loops)), [2]rates{{}, {}}
	for round := 0; round < o.runs && (round == 0 || time.Now().Before(deadline)); round++ {
		for i := range len(names) * len(topics) {
			name, topicIndex := names[(round+i/len(topics))%len(names)], (round+i)%len(topics)
			rate, err := topics[topicIndex].rate(ctx, topics[topicIndex].loops[name], o.messages)
			if err != nil {
				return nil, nil, fmt.Errorf("%s: %w", name, err)
			}
			topicRates[topicIndex][name] = append(topicRates[topicIndex][name], rate)
		}
	}
	return topicRates[0], topicRates[1], nil
}

// rate publishes n messages, and returns how many a loop consumes per second.
func (t topic) rate(ctx context.Context, consume loop, n int) (float64, error) {
	if err := t.publisher.Publish(ctx, slices.Repeat([]redeliver.Outgoing{{Body: make([]byte, bodySize)}}, n)...); err != nil {
		return 0, err
	}
	elapsed, err := consume(ctx, n)
	return float64(n) / elapsed.Seconds(), err
}

// libraryLoop returns a loop that runs our consumer with its defaults. Its time includes the shutdown, which waits for
// the confirmations.
func (t topic) libraryLoop(outcome redeliver.Outcome) loop {
	return func(ctx context.Context, n int) (time.Duration, error) {
		runCtx, stop := context.WithCancel(ctx)
		defer stop()
		var handled atomic.Int64
		c, err := t.open(ctx, redeliver.Config{Logger: slog.New(slog.DiscardHandler)}, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			if handled.Add(1) == int64(n) {
				stop()
			}
			return outcome
		}))
		if err != nil {
			return 0, err
		}
		start := time.Now()
		err = c.Run(runCtx)
		return time.Since(start), errors.Join(err, ctx.Err())
	}
}
