package redeliver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// DefaultPollInterval is how often a followed manifest, which is a manifest from [FollowManifest], is read.
const DefaultPollInterval = 3 * time.Second

// sourceTimeout bounds one read of a source.
const sourceTimeout = 10 * time.Second

// ManifestSource returns the current text of a manifest, in any form that [ParseManifest] accepts. A followed manifest
// never calls it concurrently. Its errors appear in logs and health, so they must contain no secret.
type ManifestSource func(ctx context.Context) ([]byte, error)

// ManifestFile returns a source that opens the path for each read. It therefore sees a file that was replaced, as in a
// mounted ConfigMap.
func ManifestFile(path string) ManifestSource {
	return func(context.Context) ([]byte, error) {
		m, err := LoadManifest(path)
		return m.text, err
	}
}

// FollowManifest reads a manifest from a source. Consumers and publishers that are opened with the result poll the
// source, and apply each change without a restart. An interval of 0 is [DefaultPollInterval]. The context applies only
// to the first read.
//
//   - New delays and retry limits apply from the next failure on. Waiting messages keep their counts and due times.
//   - For new queues or another strategy, a consumer subscribes again, and then drains its old subscription.
//   - While the manifest is paused, a consumer has no subscription. Publishers and HandleDead continue.
//   - A manifest that cannot be read or used changes nothing. Health is degraded, and says why.
func FollowManifest(ctx context.Context, source ManifestSource, interval time.Duration) (Manifest, error) {
	if source == nil || interval < 0 {
		return Manifest{}, errors.New("following a manifest needs a source, such as redeliver.ManifestFile, " +
			"and an interval of 0 or more")
	}
	return Manifest{feed: &feed{source: source, interval: cmp.Or(interval, DefaultPollInterval)}}.Latest(ctx)
}

// PollInterval is how often a followed manifest is read. It is 0 for any other manifest.
func (m Manifest) PollInterval() time.Duration {
	if m.feed == nil {
		return 0
	}
	return m.feed.interval
}

// Latest returns the newest valid version of a followed manifest. Any other manifest is returned unchanged. Latest
// reads the source at most about once per poll interval. If the last read failed, it also returns the error.
func (m Manifest) Latest(ctx context.Context) (Manifest, error) {
	f := m.feed
	if f == nil {
		return m, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	var timeoutErr error
	select {
	case <-f.poll(ctx):
	case <-ctx.Done():
		timeoutErr = fmt.Errorf("the manifest's source has not answered: %w", ctx.Err())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest, cmp.Or(timeoutErr, f.err)
}

// feed shares the reads of a source between its consumers and publishers.
type feed struct {
	source   ManifestSource
	interval time.Duration

	mu     sync.Mutex
	latest Manifest
	err    error
	// readDone is closed when the latest read ends. No other read starts before that, or before nextReadAt.
	readDone   chan struct{}
	isReading  bool
	nextReadAt time.Time
}

// poll starts a read if one is due. It returns a channel that is closed when the latest read ends.
func (f *feed) poll(ctx context.Context) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); !f.isReading && !now.Before(f.nextReadAt) {
		// Allow the next read a tenth of the interval early, so that a caller that ticks at the interval reads each
		// time.
		f.isReading, f.readDone, f.nextReadAt = true, make(chan struct{}), now.Add(f.interval-f.interval/10)
		go f.read(context.WithoutCancel(ctx))
	}
	return f.readDone
}

func (f *feed) read(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	text, err := f.source(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		err = f.accept(text)
	}
	f.isReading, f.err = false, err
	close(f.readDone)
}

// accept parses text and, if it is valid, stores it as the latest version. The caller holds f.mu.
func (f *feed) accept(text []byte) error {
	isFirst := f.latest.feed == nil
	if !isFirst && bytes.Equal(text, f.latest.text) {
		return nil
	}
	next, err := ParseManifest(text)
	if err != nil {
		return err
	}
	newLocation := brokers.All.Location(topology.ManifestOf(next))
	oldLocation := brokers.All.Location(topology.ManifestOf(f.latest))
	if !isFirst && newLocation != oldLocation {
		return fmt.Errorf("the new manifest has its topic %s, not %s; restore it, or restart the service to move it",
			newLocation, oldLocation)
	}
	if !isFirst && next.Topic() != f.latest.Topic() {
		// Refuse another topic, because the handler could ack messages that it does not understand.
		return fmt.Errorf("the new manifest is for topic %q, not %q; restore it, or restart the service after a rename",
			next.Topic(), f.latest.Topic())
	}
	next.feed = f
	f.latest = next
	return nil
}
