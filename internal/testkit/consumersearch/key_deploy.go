package consumersearch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// keyHeader has a message's key under [Scenario].WorkersPerKey.
const keyHeader = "key"

const (
	fleetSize     = 3
	fleetKeyLimit = 2
)

// keyFleet is the instances of a service with a limit for each key. Its jobs are slow until isQuick is set.
type keyFleet struct {
	t      *testing.T
	broker Broker
	runs   sync.WaitGroup

	mu      sync.Mutex
	isQuick bool
	// calls and running are by instance. running counts only the busy customer's calls.
	calls, running []int
	isAcked        map[string]bool
}

// start starts an instance. stop waits for its shutdown.
func (f *keyFleet) start(ctx context.Context) (stop func()) {
	f.mu.Lock()
	index := len(f.calls)
	f.calls = append(f.calls, 0)
	f.running = append(f.running, 0)
	f.mu.Unlock()

	cfg := redeliver.Config{
		Logger:   slog.New(slog.DiscardHandler),
		KeyLimit: redeliver.KeyLimit{Key: redeliver.KeyFromHeader(keyHeader), Workers: fleetKeyLimit},
	}
	handle := func(ctx context.Context, m *redeliver.Message) redeliver.Outcome { return f.handle(ctx, index, m) }
	instance, err := f.broker.Open(ctx, cfg, redeliver.HandlerFunc(handle))
	if err != nil {
		f.t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	f.runs.Go(func() {
		defer close(done)
		if err := instance.Run(ctx); err != nil {
			f.t.Errorf("instance %d: %v", index, err)
		}
		instance.Kill()
	})
	return func() {
		cancel()
		<-done
	}
}

func (f *keyFleet) handle(ctx context.Context, instance int, m *redeliver.Message) redeliver.Outcome {
	busy := 0
	if redeliver.KeyFromHeader(keyHeader)(m) == "busy" {
		busy = 1
	}

	f.mu.Lock()
	f.calls[instance]++
	f.running[instance] += busy
	if n := f.running[instance]; n > fleetKeyLimit {
		f.t.Errorf("instance %d runs %d calls for one key", instance, n)
	}
	isQuick := f.isQuick
	f.mu.Unlock()

	if !isQuick {
		_ = sleep.For(ctx, 2*time.Second) // a shutdown leaves time for that
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.running[instance] -= busy
	f.isAcked[fmt.Sprint(m.Headers[idHeader])] = true
	return redeliver.Ack()
}

func (f *keyFleet) publish(key string, n int) {
	messages := make([]redeliver.Message, n)
	for i := range messages {
		id := fmt.Sprint(key, "-", i)
		messages[i] = redeliver.Message{ID: id, Body: []byte("x"), Headers: map[string]any{idHeader: id, keyHeader: key}}
	}
	if err := f.broker.Publish(messages...); err != nil {
		f.t.Fatal(err)
	}
}

// await fails the test unless isDone becomes true. isDone runs under f.mu.
func (f *keyFleet) await(ctx context.Context, what string, isDone func() bool) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	for {
		f.mu.Lock()
		done := isDone()
		progress := fmt.Sprint(len(f.isAcked), " jobs are acked, and the instances have had these calls: ", f.calls)
		f.mu.Unlock()

		if done {
			return
		}
		if sleep.For(ctx, 50*ms) != nil {
			f.t.Fatalf("waiting until %s: %s", what, progress)
		}
	}
}

// checkKeyDeploy replaces three instances in turn, while they have read past one customer's backlog. A new instance
// starts before an old one stops, as on Kubernetes.
func checkKeyDeploy(t *testing.T, b Broker) {
	t.Helper()
	const backlog = 1000 // its slow jobs outlast the deploy

	f := &keyFleet{t: t, broker: b, isAcked: map[string]bool{}}
	ctx, cancel := context.WithCancel(t.Context())
	defer f.runs.Wait()
	defer cancel()

	var stops []func()
	for range fleetSize {
		stops = append(stops, f.start(ctx))
	}

	f.publish("busy", backlog)
	f.publish("before", 1)
	f.await(ctx, "another customer's job is done", func() bool { return f.isAcked["before-0"] })

	for _, stopOld := range stops {
		f.start(ctx)
		stopOld()
	}
	f.publish("after", 1)
	f.await(ctx, "another customer's job is done after the deploy", func() bool { return f.isAcked["after-0"] })
	f.await(ctx, "each new instance has work", func() bool { return !slices.Contains(f.calls[fleetSize:], 0) })

	f.mu.Lock()
	if len(f.isAcked) > backlog/2 {
		t.Errorf("the other customers have waited for %d jobs", len(f.isAcked))
	}
	f.isQuick = true
	f.mu.Unlock()
	f.await(ctx, "all jobs are acked", func() bool { return len(f.isAcked) == backlog+2 })

	if failed, err := b.Failed(); err != nil || len(failed) > 0 {
		t.Errorf("%d jobs are dead-lettered: %v", len(failed), err)
	}
}
