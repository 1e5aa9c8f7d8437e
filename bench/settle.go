package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// runTimeout bounds a run. A run that takes this long has stalled.
const runTimeout = 5 * time.Minute

// warmUpPrefetch is the prefetch of the warm-up run.
const warmUpPrefetch = 1000

// errBusy is why the handlers of retried messages fail.
var errBusy = errors.New("payments answers 503")

// loop consumes a topic's work queue, counts every delivery in the meter and settles it, until ctx is done. It returns
// nil then.
type loop func(ctx context.Context, t *topic, m *meter) error

// working gives a loop a handler that sleeps.
func working(l loop) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		m.work = contest.Work
		return l(ctx, t, m)
	}
}

// settleRunner returns a runner that measures how fast a loop settles messages. It fills the queue with one prefetch
// window of extra messages. The broker delivers the last of them only after it has processed the measured settlements,
// so that delivery ends the timing.
func settleRunner(schedule func(*rmqtopology.Spec), prefetch int, l loop) runner {
	return onTopic(schedule, func(ctx context.Context, p *testbed, t *topic) (s sample, err error) {
		timedCount := p.runSize + prefetch
		if err := t.fill(ctx, timedCount); err != nil {
			return sample{}, err
		}
		m := newMeter(timedCount, timedCount+prefetch)
		if err := p.withProfile(func() error { return t.run(ctx, l, m, prefetch) }); err != nil {
			return sample{}, err
		}
		for _, q := range t.Doc.HoldQueues {
			if err := t.checkMinDepth(q.Name, timedCount); err != nil {
				return sample{}, err
			}
		}
		return sampleBetween(m.begin, m.end, p.runSize, timedCount), nil
	})
}

// run runs a loop until the meter has counted all messages. The parameter tail is how many more messages it publishes
// after the timing ends. Their arrival proves that the earlier messages were settled.
func (t *topic) run(ctx context.Context, l loop, m *meter, tail int) error {
	loopCtx, stop := context.WithCancel(ctx)
	defer stop()
	loopErr := make(chan error, 1)
	go func() { loopErr <- l(loopCtx, t, m) }()
	wait := func(done <-chan struct{}) error {
		select {
		case <-done:
			return nil
		case err := <-loopErr:
			loopErr <- nil
			return fmt.Errorf("the loop ended after %d of %d deliveries: %w", m.count.Load(), m.totalCount, err)
		case <-ctx.Done():
			return fmt.Errorf("after %d of %d deliveries: %w", m.count.Load(), m.totalCount, context.Cause(ctx))
		}
	}
	err := wait(m.timedDone)
	if err == nil {
		err = t.fill(ctx, tail)
	}
	if err == nil {
		err = wait(m.allDone)
	}
	stop()
	if err := errors.Join(err, <-loopErr); err != nil {
		return err
	}
	if n := m.count.Load(); n != m.totalCount {
		return fmt.Errorf("%d deliveries of %d messages: some came twice", n, m.totalCount)
	}
	return nil
}

// consumer returns a loop that runs our consumer as an application would, with a handler that always returns outcome.
func consumer(cfg redeliver.Config, outcome redeliver.Outcome) loop {
	return consumerOf(cfg, func(uint64) redeliver.Outcome { return outcome })
}

// someFail retries every failingEvery-th delivery, and acks the others.
func someFail(n uint64) redeliver.Outcome {
	if n%failingEvery == 0 {
		return redeliver.Retry(errBusy)
	}
	return redeliver.Ack()
}

// consumerOf is like consumer, but calls outcome with the number of each delivery, counted from 1.
func consumerOf(cfg redeliver.Config, outcome func(n uint64) redeliver.Outcome) loop {
	var n atomic.Uint64
	return func(ctx context.Context, t *topic, m *meter) error {
		return t.consumeWith(ctx, cfg, func(context.Context, *redeliver.Message) redeliver.Outcome {
			m.countDelivery()
			return outcome(n.Add(1))
		}, func(*rabbitmq.Consumer) {})
	}
}

// consumeWith opens a consumer, passes it to onOpen, and runs it until ctx is done.
func (t *topic) consumeWith(
	ctx context.Context, cfg redeliver.Config, handle redeliver.HandlerFunc, onOpen func(*rabbitmq.Consumer),
) error {
	// Log only warnings and errors, so that logging does not distort the measurement.
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c, err := rabbitmq.Open(ctx, rabbitmq.Config{URL: t.testbed.url, Manifest: t.Manifest, Handler: handle, Consumer: cfg})
	if err != nil {
		return err
	}
	onOpen(c)
	if err := c.Run(ctx); err != nil {
		return err
	}
	if s := c.Stats(); s.SessionsLost > 0 || s.Dropped > 0 {
		return fmt.Errorf("the consumer lost its session: %+v", s)
	}
	return nil
}

// warmUp does one unmeasured run, because the broker is slower the first time.
func warmUp(ctx context.Context, p *testbed) error {
	if _, err := p.caseOf("warm-up", inPlace(warmUpPrefetch, ackMultiple(warmUpPrefetch))).Run(ctx); err != nil {
		return fmt.Errorf("warming up: %w", err)
	}
	return nil
}
