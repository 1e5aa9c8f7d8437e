// Command streams compares the consumer with a peer and with bare client loops on a private NATS or Redis server, by
// the rule of package contest. It also measures the consumer while many retries wait.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var retryInAnHour = topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 1, Delays: []time.Duration{time.Hour}}

// server is a private broker.
type server interface {
	// Topic creates a topic.
	Topic(ctx context.Context, name string) (topic, error)
	// Peer returns another library's consumer, which has its own queue.
	Peer(ctx context.Context) (contest.Consumer, error)
	Close()
}

// topic is a topic on a server.
type topic struct {
	topics.Topic
	// bareLoop returns a loop that uses the broker's client directly, and is as safe as the library.
	bareLoop func(prefetch int) contest.Loop
	// finish checks that all messages are settled, and removes them.
	finish func(context.Context) error
}

var servers = map[string]func(context.Context) (server, error){"nats": startNATS, "redis": startRedis}

type options struct {
	harness.Options
	broker         string
	waitingRetries int
	sidecar        bool
}

func main() {
	o := options{Options: contest.Defaults()}
	flag.StringVar(&o.broker, "broker", "nats", fmt.Sprintf("one of %q", slices.Sorted(maps.Keys(servers))))
	flag.IntVar(&o.waitingRetries, "waiting", 50_000, "retries that wait")
	flag.BoolVar(&o.sidecar, "sidecar", false, "measure redeliver consume instead, on NATS")
	harness.Main(&o.Options, o.measure)
}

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
	r.Setting = contest.Setting(o.broker, o.Options)
	r.Figures, err = o.compare(ctx, s)
	return r, err
}

func (o *options) compare(ctx context.Context, s server) ([]harness.Figure, error) {
	t, err := s.Topic(ctx, "plain")
	if err != nil {
		return nil, err
	}
	peer, err := s.Peer(ctx)
	if err != nil {
		return nil, err
	}
	burdened, err := o.burdened(ctx, s)
	if err != nil {
		return nil, err
	}
	library := t.consumer("library", t.libraryLoop(redeliver.Ack()))
	ratios := contest.Ratios(library, peer, t.consumer("bare", t.bareLoop(contest.Prefetch)),
		t.consumer("unbounded", t.bareLoop(contest.Unbounded)))
	return contest.Measure(ctx, o.Options, append(ratios, contest.Ratio{Ours: burdened, Baseline: library}))
}

// burdened returns the library on a topic with waiting retries. They are created before its first run.
func (o *options) burdened(ctx context.Context, s server) (contest.Consumer, error) {
	t, err := s.Topic(ctx, "burdened")
	createRetries := sync.OnceValue(func() error {
		if err := t.Fill(ctx, o.waitingRetries); err != nil {
			return err
		}
		// Pass a nil error, so that the consumer does not take so many failures for an outage.
		return t.libraryLoop(redeliver.RetryAfter(time.Hour, nil))(ctx, contest.NewMeter(o.waitingRetries, 0))
	})
	return contest.Consumer{
		Name: fmt.Sprintf("%d waiting", o.waitingRetries), Loop: t.libraryLoop(redeliver.Ack()),
		Fill: func(ctx context.Context, n int) error { return errors.Join(createRetries(), t.Fill(ctx, n)) },
	}, err
}

// consumer runs a loop on the topic, and leaves the topic empty.
func (t topic) consumer(name string, loop contest.Loop) contest.Consumer {
	return contest.Consumer{Name: name, Fill: t.Fill, Loop: func(ctx context.Context, m *contest.Meter) error {
		if err := loop(ctx, m); err != nil {
			return err
		}
		return t.finish(ctx)
	}}
}

// libraryLoop returns a loop that runs our consumer with its defaults. Its time includes the shutdown, which waits for
// the confirmations.
func (t topic) libraryLoop(outcome redeliver.Outcome) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		runCtx, stop := context.WithCancel(ctx)
		defer stop()
		handle := func(context.Context, *redeliver.Message) redeliver.Outcome {
			if m.Handle() {
				stop()
			}
			return outcome
		}
		err := t.Consume(runCtx, topics.Quiet(), redeliver.HandlerFunc(handle))
		m.Extend()
		return errors.Join(err, ctx.Err())
	}
}
