package main

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// holder consumes all messages of a topic's work queue, closes allHeld once it has them, and holds them (keeps them
// unacked) until ctx is done.
type holder func(ctx context.Context, t *topic, allHeld chan<- struct{}) error

// holdRunner returns a runner that measures the memory and goroutines needed to hold many deliveries at a time.
func holdRunner(h holder) runner {
	return onTopic(retryInPlace, func(ctx context.Context, p *testbed, t *topic) (s sample, err error) {
		if err := t.fill(ctx, p.heldCount); err != nil {
			return sample{}, err
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		baseline := memoryInUse()
		allHeld, loopErr := make(chan struct{}), make(chan error, 1)
		go func() { loopErr <- h(ctx, t, allHeld) }()
		select {
		case <-allHeld:
			s = sample{memory: float64(memoryInUse() - baseline), goroutines: float64(runtime.NumGoroutine())}
		case err := <-loopErr:
			return sample{}, errors.Join(err, errors.New("the loop ended before it held everything"))
		}
		cancel()
		return s, <-loopErr
	})
}

// holdOurs holds the deliveries in our consumer, as messages that wait for an in-place retry.
func holdOurs(ctx context.Context, t *topic, allHeld chan<- struct{}) error {
	n := t.testbed.heldCount
	cfg := redeliver.Config{Workers: heldWorkers, MaxHeld: n, Prefetch: n + heldWorkers}
	fail := func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Retry(nil) }
	return t.consumeWith(ctx, cfg, fail, func(c *rabbitmq.Consumer) {
		go func() {
			if harness.Until(ctx, 10*time.Millisecond, func() bool { return c.Stats().Held >= n }) == nil {
				close(allHeld)
			}
		}()
	})
}

// holdBare is the baseline: it consumes with amqp091-go directly, and holds the deliveries in a slice.
func holdBare(ctx context.Context, t *topic, allHeld chan<- struct{}) error {
	n := t.testbed.heldCount
	_, deliveries, err := t.consume(ctx, n+heldWorkers)
	if err != nil {
		return err
	}
	list := make([]amqp091.Delivery, 0, n)
	for d := range deliveries {
		list = append(list, d)
		if len(list) == n {
			close(allHeld)
		}
	}
	runtime.KeepAlive(list)
	return unlessDone(ctx, errClosed)
}

// collectGarbage collects garbage, so that a run does not pay for the previous run's garbage.
func collectGarbage() {
	runtime.GC()
	runtime.GC() // sync.Pool contents survive one collection
}

// memoryInUse returns the size of the live heap and the stacks, in bytes.
func memoryInUse() int64 {
	collectGarbage()
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	return int64(mem.HeapAlloc + mem.StackInuse)
}
