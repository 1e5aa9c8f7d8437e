package publisher

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/follow"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Connect opens the transport for a manifest.
type Connect func(context.Context, topology.Manifest) (Transport, error)

// follower wraps a publisher, and replaces it whenever the manifest has a new version.
type follower struct {
	cfg     redeliver.PublisherConfig
	connect Connect
	poller  *follow.Poller
	stop    context.CancelFunc
	// background tracks the poller, and the replaced publishers that are still finishing their calls.
	background sync.WaitGroup

	mu      sync.Mutex
	current *Publisher
}

// Settings completes a publisher's settings with those of the consumer in the same configuration.
func Settings(cfg redeliver.PublisherConfig, consumer redeliver.Config) redeliver.PublisherConfig {
	cfg.Logger = cmp.Or(cfg.Logger, consumer.Logger, slog.Default())
	cfg.WaitForBroker = cmp.Or(cfg.WaitForBroker, consumer.WaitForBroker)
	return cfg
}

// Open opens a publisher that switches to each new version of its manifest, if the manifest is polled.
func Open(ctx context.Context, m redeliver.Manifest, cfg redeliver.PublisherConfig, connect Connect,
) (redeliver.Publisher, error) {
	f := &follower{cfg: cfg, connect: connect, poller: follow.Start(ctx, m)}
	first, log := topology.ManifestOf(f.poller.Manifest()), cmp.Or(cfg.Logger, slog.Default())
	transport, err := follow.OpenWhenUp(ctx, cfg.WaitForBroker, log.With("topic", first.Topic),
		func(ctx context.Context) (Transport, error) { return connect(ctx, first) })
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	f.current = New(first, cfg, transport, time.Now)
	if m.PollInterval() == 0 {
		return f.current, nil
	}
	ctx, f.stop = context.WithCancel(context.WithoutCancel(ctx))
	f.background.Go(func() { f.poller.Run(ctx, log, f.apply) })
	return f, nil
}

// apply connects a publisher for a version of the manifest, and closes the previous publisher in the background.
func (f *follower) apply(ctx context.Context, m redeliver.Manifest) error {
	transport, err := f.connect(ctx, topology.ManifestOf(m))
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.current
	f.background.Go(func() { _ = old.Close() }) // its calls have returned their own errors
	f.current = New(topology.ManifestOf(m), f.cfg, transport, time.Now)
	return nil
}

// Publish implements redeliver.Publisher.
func (f *follower) Publish(ctx context.Context, msgs ...redeliver.Outgoing) error {
	f.mu.Lock()
	p := f.current
	// Register the call under the lock, before p can be replaced and closed.
	isOpen := p.beginCall()
	f.mu.Unlock()
	return p.publish(ctx, isOpen, msgs)
}

// Close implements redeliver.Publisher.
func (f *follower) Close() error {
	f.stop()
	f.background.Wait()
	return f.current.Close()
}

// Health implements redeliver.HealthReporter.
func (f *follower) Health() redeliver.Health {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.current.Health()
	f.poller.Degrade(&h)
	return h
}
