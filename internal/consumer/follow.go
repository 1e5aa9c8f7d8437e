package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/follow"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Follower consumes a topic as the newest version of its manifest says. It changes the policy of running engines if it
// can. Otherwise it starts new engines and then drains the old ones, as a rolling deploy does. An engine is the
// [Consumer] of one queue, and [Shards] groups the engines of a topic.
type Follower struct {
	options Options
	// runs counts the Run calls of current and draining shards. done is closed after they have returned.
	runs sync.WaitGroup
	done chan struct{}

	// changeMu is held while the engines change, for a new manifest or an operator's pause. applied is their manifest.
	changeMu sync.Mutex
	applied  redeliver.Manifest

	mu      sync.Mutex
	current *Shards
	// draining has the replaced shards that are still shutting down. drainedStats sums the counters of the shards that
	// have finished.
	draining     []*Shards
	drainedStats redeliver.Stats
	// stop ends Run, and stopCurrent only the current shards. Both are nil before Run.
	stop, stopCurrent context.CancelFunc
	// paused is set by Pause, and not by the manifest or an operator.
	paused, closed bool
	result         error
}

var _ redeliver.Runner = (*Follower)(nil)

// Follow opens a consumer. It sets the manifest and the queues of the options.
func Follow(ctx context.Context, m redeliver.Manifest, o Options) (_ *Follower, err error) {
	o.poller = follow.Start(ctx, m)
	o.budget = &processBudget
	o.keyCalls = newKeyCalls()
	o.pauseSwitch, _ = ctx.Value(pauseSwitchKey{}).(*PauseSwitch)
	if o.pauseSwitch == nil {
		o.pauseSwitch = NewPauseSwitch(WithDefaults(o.Config).Logger.With("topic", m.Topic()))
	}

	f := &Follower{options: o, applied: o.poller.Manifest(), done: make(chan struct{})}
	if f.current, err = openAll(ctx, f.optionsFor(f.applied)); err != nil {
		return nil, err
	}
	o.pauseSwitch.setFollower(f)

	// Only the first open waits for the broker. If opening for a later manifest fails, the next poll tries again.
	f.options.Config.WaitForBroker = 0
	return f, nil
}

func (f *Follower) optionsFor(m redeliver.Manifest) Options {
	o := f.options
	o.Manifest = topology.ManifestOf(m)
	o.paused = o.Manifest.Paused && !o.Dead
	o.isIdle = o.paused || o.pauseSwitch.IsOn()
	if o.isIdle {
		o.Connect = connectIdle
	}
	return o
}

func openAll(ctx context.Context, o Options) (*Shards, error) {
	switch {
	case !o.Dead:
		return Open(ctx, o, o.Manifest.WorkQueues()...)
	case o.Manifest.DeadLetter == nil:
		return nil, fmt.Errorf("topic %q has no dead-letter queue any more; close this consumer", o.Manifest.Topic)
	default:
		return Open(ctx, o, o.Manifest.DeadLetter.ManifestQueue)
	}
}

// Run implements redeliver.Runner.
func (f *Follower) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if err := f.begin(ctx, stop); err != nil {
		return err
	}
	defer close(f.done)
	defer f.options.pauseSwitch.setFollower(nil)

	var pauses sync.WaitGroup
	defer pauses.Wait()
	pauses.Go(func() { f.followPauseSwitch(ctx) })

	f.options.poller.Run(ctx, WithDefaults(f.options.Config).Logger, f.apply)
	f.runs.Wait()
	return f.result
}

func (f *Follower) begin(ctx context.Context, stop context.CancelFunc) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.closed:
		return errClosed
	case f.stop != nil:
		return errRunTwice
	}
	f.stop = stop
	f.start(ctx)
	return nil
}

// start runs the current shards. Run ends when they end, unless they were replaced. f.mu is held.
func (f *Follower) start(ctx context.Context) {
	s := f.current
	shardsCtx, stop := context.WithCancel(ctx)
	f.stopCurrent = stop
	for _, e := range s.engines {
		// Mark the engine as running now. Otherwise health would be down until the goroutine below starts.
		e.health.setPhase("")
		e.updateCalls()
	}
	f.runs.Go(func() {
		defer stop()
		err := s.Run(shardsCtx)
		f.mu.Lock()
		defer f.mu.Unlock()
		if s == f.current {
			f.closed = true
			f.stop()
		} else {
			f.draining = slices.DeleteFunc(f.draining, func(other *Shards) bool { return other == s })
			f.drainedStats = f.drainedStats.Add(CountersOf(s.Stats()))
		}
		switch {
		case err == nil, ctx.Err() == nil:
			// Ignore the error of replaced shards while Run continues. Their engines have logged the unfinished
			// messages.
		case f.result == nil:
			f.result = err
		default:
			f.result = errors.Join(f.result, err)
		}
	})
}

// CountersOf returns the stats of a consumer that has ended, without its gauges.
func CountersOf(s redeliver.Stats) redeliver.Stats {
	s.Held, s.Waiting, s.Prefetched, s.Running, s.InFlight, s.LastDeliveries = 0, 0, 0, 0, 0, 0
	return s
}

// apply switches to a new manifest. It changes nothing if it fails.
func (f *Follower) apply(ctx context.Context, m redeliver.Manifest) error {
	f.changeMu.Lock()
	defer f.changeMu.Unlock()

	o, old := f.optionsFor(m), f.shards()
	first := old.engines[0]
	hasSamePause := first.paused == o.paused && first.isIdle == o.isIdle
	hasSamePrefetch := first.cfg.Prefetch == effectiveConfig(o.Config, o.policy()).Prefetch
	if hasSamePause && hasSamePrefetch && brokers.All.SameSubscription(first.manifest, o.Manifest) {
		for _, e := range old.engines {
			e.setPolicy(o)
		}
	} else if err := f.reopen(ctx, o); err != nil {
		return err
	}

	f.applied = m
	return nil
}

// reopen replaces the current shards. It changes nothing if it fails. f.changeMu is held.
func (f *Follower) reopen(ctx context.Context, o Options) error {
	old := f.shards()
	next, err := openAll(ctx, o)
	if err != nil {
		return err
	}
	for i := range min(len(old.engines), len(next.engines)) {
		next.engines[i].predecessor = old.engines[i].workerHandoff
	}
	if !f.replace(ctx, next) {
		return next.Close()
	}
	return nil
}

// replace starts the next shards and drains the current ones, unless a shutdown has begun.
func (f *Follower) replace(ctx context.Context, next *Shards) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if f.paused {
		next.Pause()
	}

	// An idle engine has no deadline either, because it passes on the workers of an engine whose calls may still run.
	isForPause := next.engines[0].isIdle && !next.engines[0].paused
	if isForPause || f.options.pauseSwitch.IsOn() || f.current.engines[0].isIdle {
		for _, e := range f.current.engines {
			e.pauseDrain.Store(f.options.pauseSwitch.newDrain(ctx.Done()))
		}
	}

	f.stopCurrent()
	f.draining, f.current = append(f.draining, f.current), next
	f.start(ctx)
	return true
}

// Close implements redeliver.Runner.
func (f *Follower) Close() error {
	f.mu.Lock()
	stop := f.stop
	f.closed = true
	f.mu.Unlock()
	if stop == nil {
		return f.shards().Close()
	}
	stop()
	<-f.done
	return f.result
}

func (f *Follower) shards() *Shards {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current
}

// Manifest returns the manifest in use.
func (f *Follower) Manifest() redeliver.Manifest { return f.options.poller.Manifest() }

// Health returns the health of the current shards.
func (f *Follower) Health() redeliver.Health { return f.shards().Health() }

// Stats are the counters of all shards so far.
func (f *Follower) Stats() redeliver.Stats {
	f.mu.Lock()
	defer f.mu.Unlock()
	sum := f.drainedStats.Add(f.current.Stats())
	for _, s := range f.draining {
		sum = sum.Add(s.Stats())
	}
	return sum
}

// Pause stops the handler calls until Resume, whatever the manifest says.
func (f *Follower) Pause() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paused = true
	f.current.Pause()
}

// Resume ends a pause that Pause began.
func (f *Follower) Resume() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paused = false
	f.current.Resume()
}

// ResetSequence unblocks a failed key in the current shards.
func (f *Follower) ResetSequence(key string) bool { return f.shards().ResetSequence(key) }
