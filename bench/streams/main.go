// Command streams compares the consumer with bare client loops on a private server, and measures it while many retries
// wait. Each run consumes a backlog until the server has confirmed the last ack.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// workers and prefetch are the library's defaults. The bare loops use the same.
	workers  = redeliver.DefaultWorkers
	prefetch = redeliver.DefaultWorkers + redeliver.DefaultMaxHeld
)

var retryInAnHour = topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 1, Delays: []time.Duration{time.Hour}}

// server is a private broker.
type server interface {
	// Topic creates a topic.
	Topic(ctx context.Context, name string) (topic, error)
	Close()
}

// topic is a topic on a server. The server fills the map loops with its bare loops, which are baselines that use the
// broker's client directly. compareLoops adds the library's loop.
type topic struct {
	topics.Topic
	loops map[string]loop
}

// loop consumes n messages, and returns when their acks are confirmed.
type loop func(ctx context.Context, n int) (time.Duration, error)

var servers = map[string]func(context.Context) (server, error){"nats": startNATS, "redis": startRedis}

type options struct {
	harness.Options
	broker         string
	waitingRetries int
	sidecar        bool
}

func main() {
	o := options{Options: harness.Options{Messages: 30_000, Runs: 9, Limit: 90 * time.Second}}
	flag.StringVar(&o.broker, "broker", "nats", fmt.Sprintf("one of %q", slices.Sorted(maps.Keys(servers))))
	flag.IntVar(&o.waitingRetries, "waiting", 50_000, "retries that wait")
	flag.BoolVar(&o.sidecar, "sidecar", false, "measure redeliver consume instead, on NATS")
	harness.Main(&o.Options, o.measure)
}

const libraryName = "library"

func (o *options) measure(ctx context.Context) (r harness.Report, err error) {
	start, known := servers[o.broker]
	if !known || o.waitingRetries < 1 {
		return r, harness.UsageError("name a known broker and positive numbers; see -help")
	}
	if o.sidecar {
		return measureSidecar(ctx, o.Options)
	}
	s, err := start(ctx)
	if err != nil {
		return r, err
	}
	defer s.Close()
	r.Setting = fmt.Sprintf("%s, runs of %d messages of %d bytes", o.broker, o.Messages, topics.BodySize)
	r.Figures, err = o.compareLoops(ctx, s)
	return r, err
}

// compareLoops runs each loop on a plain topic and on a topic with waiting retries.
func (o *options) compareLoops(ctx context.Context, s server) (figures []harness.Figure, err error) {
	var pair [2]topic
	for i, name := range []string{"plain", "burdened"} {
		if pair[i], err = s.Topic(ctx, name); err != nil {
			return nil, err
		}
		pair[i].loops[libraryName] = pair[i].libraryLoop(redeliver.Ack())
	}
	// Create the waiting retries. Pass a nil error, so that the consumer does not take so many failures for an outage.
	retryAll := pair[1].libraryLoop(redeliver.RetryAfter(time.Hour, nil))
	if _, err := pair[1].rate(retryAll, o.waitingRetries)(ctx); err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(pair[0].loops))
	var cases []harness.Case[float64]
	for _, name := range names {
		for _, t := range pair {
			cases = append(cases, harness.Case[float64]{Name: name, Run: t.rate(t.loops[name], o.Messages)})
		}
	}
	rates, err := harness.Rounds(ctx, o.Options, cases...)
	if err != nil {
		return nil, err
	}
	library := rates[2*slices.Index(names, libraryName)]
	for i, name := range names {
		plain, burdened := rates[2*i], rates[2*i+1]
		if name != libraryName {
			figures = append(figures, harness.Compare("library / "+name, harness.MessagesPerSecond, library, plain))
		}
		name = fmt.Sprintf("%s: %d waiting / none", name, o.waitingRetries)
		figures = append(figures, harness.Compare(name, harness.MessagesPerSecond, burdened, plain))
	}
	return figures, nil
}

// rate returns a run that publishes n messages, and measures how many a loop consumes per second.
func (t topic) rate(consume loop, n int) harness.Rate {
	return func(ctx context.Context) (float64, error) {
		if err := t.Fill(ctx, n); err != nil {
			return 0, err
		}
		elapsed, err := consume(ctx, n)
		return float64(n) / elapsed.Seconds(), err
	}
}

// libraryLoop returns a loop that runs our consumer with its defaults. Its time includes the shutdown, which waits for
// the confirmations.
func (t topic) libraryLoop(outcome redeliver.Outcome) loop {
	return func(ctx context.Context, n int) (time.Duration, error) {
		runCtx, stop := context.WithCancel(ctx)
		defer stop()
		var handled atomic.Int64
		handle := func(context.Context, *redeliver.Message) redeliver.Outcome {
			if handled.Add(1) == int64(n) {
				stop()
			}
			return outcome
		}
		c, err := t.Open(ctx, topics.Quiet(), redeliver.HandlerFunc(handle))
		if err != nil {
			return 0, err
		}
		start := time.Now()
		err = c.Run(runCtx)
		return time.Since(start), errors.Join(err, ctx.Err())
	}
}
